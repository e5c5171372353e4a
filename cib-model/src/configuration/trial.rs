//! A change on trial: the DC reverts it at a deadline unless the required resources are running.
//!
//! The trial is a set of cluster options that is committed together with the change. So it is on every node's disk,
//! outlives the client and the DC, and needs no message that an older release would not understand. The DC removes the
//! set and records the outcome in the status, both in the same transaction as the revert.

use base64::prelude::{BASE64_STANDARD, Engine};
use lz4_flex::block::{compress_prepend_size, decompress, uncompressed_size};

use super::read::without_status;
use super::records::{self, value};
use crate::patch::{AttributeOrder, Patch};
use crate::schema::claimed;
use crate::validate::validate;
use crate::{Document, Element};

/// Id of the set, and prefix of the names in it. Also the name of the outcome's element.
pub const ID: &str = "understudy-trial";
/// LZ4 expands a block by less than this factor.
const MAX_EXPANSION: usize = 256;

/// How many instances of a primitive run, or have to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Instances {
    pub resource: String,
    pub active: usize,
    pub promoted: usize,
}

/// What runs in a cluster, or has to.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Census {
    pub online_nodes: usize,
    /// The primitives that are managed and not disabled.
    pub resources: Vec<Instances>,
}

impl Census {
    /// The requirements that `actual` misses. A clone may have lost one instance with each node, but not all.
    pub fn shortfall(&self, actual: &Census) -> Vec<String> {
        let lost_nodes = self.online_nodes.saturating_sub(actual.online_nodes);
        let at_least = |count: usize| count.saturating_sub(lost_nodes).max(count.min(1));
        let found: std::collections::BTreeMap<_, _> =
            actual.resources.iter().map(|found| (&found.resource, found)).collect();
        let missing = |Instances { resource, active, promoted }: &Instances| {
            // Otherwise an operator has stopped, unmanaged or deleted it since.
            let found = found.get(resource)?;
            if found.active == 0 {
                Some(format!("{resource} is not running"))
            } else if found.active < at_least(*active) {
                Some(format!("{resource} runs {} of {active} instances", found.active))
            } else {
                (found.promoted < at_least(*promoted))
                    .then(|| format!("{resource} is not promoted"))
            }
        };
        self.resources.iter().filter_map(missing).collect()
    }
}

#[derive(Debug, Clone)]
pub struct Trial {
    /// Seconds since 1970. It also identifies the trial.
    pub deadline: i64,
    pub required: Census,
    /// A patch without versions, so that it leaves later, unrelated changes alone.
    pub undo: Document,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    Kept,
    /// With the cause.
    Reverted(String),
    /// With both causes.
    RevertFailed(String),
}

/// The deadline of the trial that is pending in a `configuration` element.
pub fn deadline(configuration: Element<'_>) -> Option<i64> {
    value(records::find_in(configuration, ID)?, "deadline")?.parse().ok()
}

/// Removes a pending trial from a CIB.
pub fn remove(cib: &mut Document) {
    records::remove(cib, ID);
}

impl Trial {
    pub fn new(before: &Document, after: &Document, deadline: i64, required: Census) -> Trial {
        let mut undo = Patch::between(
            &without_status(after),
            &without_status(before),
            AttributeOrder::Ignored,
        )
        .unwrap_or_default();
        undo.changes.retain(|change| change.path().starts_with("/cib/configuration"));
        Trial {
            deadline,
            required,
            undo: Patch { changes: undo.changes, ..Patch::default() }.to_document(),
        }
    }

    /// Adds the trial to a CIB.
    pub fn write(&self, cib: &mut Document) {
        let entry =
            |item: &Instances| format!("{}:{}:{}", item.resource, item.active, item.promoted);
        let undo = compress_prepend_size(self.undo.root().to_xml_compact().as_bytes());
        records::write(
            cib,
            ID,
            [
                ("deadline", self.deadline.to_string()),
                ("nodes", self.required.online_nodes.to_string()),
                (
                    "resources",
                    self.required.resources.iter().map(entry).collect::<Vec<_>>().join(" "),
                ),
                ("undo", BASE64_STANDARD.encode(undo)),
            ],
        );
    }

    /// The pending trial of a CIB; `None` if there is none or it is malformed.
    pub fn read(cib: &Document) -> Option<Trial> {
        let configuration = cib.root().child("configuration")?;
        let set = records::find_in(configuration, ID)?;
        let entry = |text: &str| {
            let mut fields = text.split(':');
            let resource = fields.next()?.to_owned();
            Some(Instances {
                resource,
                active: fields.next()?.parse().ok()?,
                promoted: fields.next()?.parse().ok()?,
            })
        };
        let resources =
            value(set, "resources")?.split_whitespace().map(entry).collect::<Option<_>>()?;
        let required = Census { online_nodes: value(set, "nodes")?.parse().ok()?, resources };
        let packed = BASE64_STANDARD.decode(value(set, "undo")?).ok()?;
        let (size, block) = uncompressed_size(&packed)
            .ok()
            .filter(|(size, block)| size / MAX_EXPANSION <= block.len())?;
        let undo = Document::parse_bytes(&decompress(block, size).ok()?).ok()?;
        Some(Trial { deadline: deadline(configuration)?, required, undo })
    }

    /// Ends the trial: the CIB without it and without its status, reverted if `actual` falls short.
    pub fn decide(&self, cib: &Document, actual: &Census) -> (Document, Outcome) {
        let kept = without_status(cib);
        let cause = self.required.shortfall(actual).join(", ");
        if cause.is_empty() {
            return (kept, Outcome::Kept);
        }
        match self.revert(kept.clone()) {
            Ok(reverted) => (reverted, Outcome::Reverted(cause)),
            Err(error) => (kept, Outcome::RevertFailed(format!("{cause}; {error}"))),
        }
    }

    fn revert(&self, mut cib: Document) -> Result<Document, String> {
        let undo = Patch::read(self.undo.root()).map_err(|error| error.to_string())?;
        // The patch goes on after a change whose element has been deleted since.
        if let Err(error) = undo.apply_changes(&mut cib) {
            log::warn!("part of the change on trial was overwritten and is not reverted: {error}");
        }
        // A move or a ban during the trial may name a resource that the revert deletes.
        let is_orphan = |element: &Element<'_>| {
            super::run_time::RunTimeState::default().includes(*element)
                && element.attribute("rsc").is_some_and(|id| cib.get_by_id(id).is_none())
        };
        for orphan in cib.elements().filter(is_orphan).map(Element::id).collect::<Vec<_>>() {
            cib.remove(orphan);
        }
        match validate(&cib, claimed(&cib).map_err(|error| error.to_string())?).first() {
            Some(finding) => {
                Err(format!("a later change conflicts with the revert: {}", finding.problem))
            }
            None => Ok(cib),
        }
    }
}

impl Outcome {
    /// A `status` element that records the outcome of the trial with this deadline.
    pub fn to_status(&self, deadline: i64) -> Document {
        let (word, cause) = match self {
            Outcome::Kept => ("kept", ""),
            Outcome::Reverted(cause) => ("reverted", cause.as_str()),
            Outcome::RevertFailed(cause) => ("revert-failed", cause.as_str()),
        };
        let mut status = Document::new("status");
        let record = status.append_element(status.root_id(), ID);
        for (name, value) in
            [("deadline", deadline.to_string().as_str()), ("outcome", word), ("cause", cause)]
        {
            status.set_attribute(record, name, value);
        }
        status
    }

    /// The recorded outcome of the trial with this deadline.
    pub fn read(cib: &Document, deadline: i64) -> Option<Outcome> {
        let record = cib.root().child("status")?.child(ID)?;
        let cause = record.attribute("cause")?.to_owned();
        match record.attribute("outcome")? {
            _ if record.attribute("deadline")?.parse() != Ok(deadline) => None,
            "kept" => Some(Outcome::Kept),
            "reverted" => Some(Outcome::Reverted(cause)),
            _ => Some(Outcome::RevertFailed(cause)),
        }
    }
}
