//! A change on trial: the DC reverts it at a failure, or at a deadline unless the required resources are running.
//!
//! The trial is a set of cluster options that is committed together with the change. So it is on every node's disk, and
//! outlives the client and the DC. [`Baseline`] and [`Revert`] are further pairs in the set. The DC removes the set
//! when it is done, and records the outcome in the status.

use std::collections::{BTreeMap, BTreeSet};

use data_encoding::BASE64;
use lz4_flex::block::{compress_prepend_size, decompress, uncompressed_size};

use super::records::{self, value};
use super::revert;
use super::stage::Stage;
use crate::patch::{AttributeOrder, Change, Patch};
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
pub struct RunningCounts {
    pub online_nodes: usize,
    /// The primitives that are managed and not disabled.
    pub resources: Vec<Instances>,
}

impl RunningCounts {
    /// The requirements that `actual` misses. A clone may have lost one instance with each node, but not all.
    pub fn shortfall(&self, actual: &RunningCounts) -> Vec<String> {
        let lost_nodes = self.online_nodes.saturating_sub(actual.online_nodes);
        let at_least = |count: usize| count.saturating_sub(lost_nodes).max(count.min(1));
        let found: BTreeMap<_, _> =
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
    pub required: RunningCounts,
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

/// The facts at the commit that distinguish the effects of a trial from other events.
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub struct Baseline {
    /// The ids of the failed operations.
    pub failures: BTreeSet<String>,
    /// The values of the fail counts and failure times, by id.
    pub attributes: BTreeMap<String, String>,
    /// The primitives that the change affects.
    pub touched: BTreeSet<String>,
    /// The primitives whose failures neither count nor are cleared.
    pub exempt: BTreeSet<String>,
    /// The new ids of renamed resources, by their old ones.
    pub(super) renames: BTreeMap<String, String>,
    members: BTreeSet<String>,
    /// Digests of the stops, moves, standby and maintenance after the commit. A stored trial of 0.3.0 has none.
    pub(super) state: Option<BTreeSet<String>>,
}

/// The DC's progress with a trial that has failed.
#[derive(Debug, Clone)]
pub struct Revert {
    pub cause: String,
    pub phase: Phase,
    /// When the phase began, in seconds since 1970.
    pub since: i64,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Phase {
    /// The resources that the revert deletes or replaces are stopping.
    Stopping,
    /// The configuration is restored, and the fail counts are being reset.
    Resetting,
    /// The failed operations with these ids are being erased.
    Erasing(BTreeSet<String>),
}

fn joined(words: &BTreeSet<String>) -> String {
    Vec::from_iter(words.iter().map(String::as_str)).join(" ")
}

fn words(set: Element<'_>, name: &str) -> Option<BTreeSet<String>> {
    Some(value(set, name)?.split_whitespace().map(str::to_owned).collect())
}

fn append(cib: &mut Document, pairs: impl IntoIterator<Item = (&'static str, String)>) {
    let Some(set) = records::find(cib, ID).map(Element::id) else { return };
    for pair in records::new(ID, pairs).root().children() {
        cib.copy_subtree(set, pair);
    }
}

/// The id of each member, with the time at which it became one.
fn members(cib: &Document) -> BTreeSet<String> {
    let states = cib.root().child("status").into_iter().flat_map(Element::children);
    let member = |state: Element<'_>| {
        let since = state.attribute("in_ccm").filter(|it| !matches!(*it, "0" | "false"))?;
        Some(format!("{}@{since}", state.xml_id()?))
    };
    states.filter_map(member).collect()
}

impl Baseline {
    /// The public fields are left empty.
    pub fn new(before: &Document, renames: BTreeMap<String, String>) -> Baseline {
        Baseline { renames, members: members(before), ..Baseline::default() }
    }

    /// Whether a node has left since the commit, even if it is back.
    pub fn has_lost_node(&self, cib: &Document) -> bool {
        !self.members.is_subset(&members(cib))
    }

    /// Adds the baseline to the trial in a CIB.
    pub fn write(&self, cib: &mut Document) {
        let table = |map: &BTreeMap<String, String>| {
            joined(&map.iter().map(|(key, value)| format!("{key}={value}")).collect())
        };
        let pairs = [
            ("failures", joined(&self.failures)),
            ("attributes", table(&self.attributes)),
            ("touched", joined(&self.touched)),
            ("exempt", joined(&self.exempt)),
            ("renames", table(&self.renames)),
            ("members", joined(&self.members)),
        ];
        append(cib, pairs);
        let state = self
            .state
            .clone()
            .unwrap_or_else(|| revert::operators_state(cib).into_values().collect());
        append(cib, [("state", joined(&state))]);
    }

    pub fn read(cib: &Document) -> Option<Baseline> {
        let set = records::find(cib, ID)?;
        let table = |name| {
            let pairs = value(set, name)?.split_whitespace().filter_map(|it| it.split_once('='));
            Some(pairs.map(|(key, value)| (key.to_owned(), value.to_owned())).collect())
        };
        Some(Baseline {
            failures: words(set, "failures")?,
            attributes: table("attributes")?,
            touched: words(set, "touched")?,
            exempt: words(set, "exempt")?,
            renames: table("renames")?,
            members: words(set, "members")?,
            state: words(set, "state"),
        })
    }
}

impl Revert {
    fn write(&self, cib: &mut Document) {
        let (phase, ids) = match &self.phase {
            Phase::Stopping => ("stopping", None),
            Phase::Resetting => ("resetting", None),
            Phase::Erasing(ids) => ("erasing", Some(("erase", joined(ids)))),
        };
        let (cause, since) = (self.cause.clone(), self.since.to_string());
        append(cib, [("cause", cause), ("phase", phase.to_owned()), ("since", since)]);
        append(cib, ids);
    }

    pub fn read(cib: &Document) -> Option<Revert> {
        let set = records::find(cib, ID)?;
        let phase = match value(set, "phase")? {
            "stopping" => Phase::Stopping,
            "resetting" => Phase::Resetting,
            _ => Phase::Erasing(words(set, "erase")?),
        };
        let since = value(set, "since")?.parse().ok()?;
        Some(Revert { cause: value(set, "cause")?.to_owned(), phase, since })
    }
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
    pub fn new(
        before: &Document,
        after: &Document,
        deadline: i64,
        required: RunningCounts,
    ) -> Trial {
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
                ("undo", BASE64.encode(&undo)),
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
        let required =
            RunningCounts { online_nodes: value(set, "nodes")?.parse().ok()?, resources };
        let packed = BASE64.decode(value(set, "undo")?.as_bytes()).ok()?;
        let (size, block) = uncompressed_size(&packed)
            .ok()
            .filter(|(size, block)| size / MAX_EXPANSION <= block.len())?;
        let undo = Document::parse_bytes(&decompress(block, size).ok()?).ok()?;
        Some(Trial { deadline: deadline(configuration)?, required, undo })
    }

    /// Ends the trial: the CIB without it and without its status, reverted if `actual` falls short.
    pub fn decide(&self, cib: &Document, actual: &RunningCounts) -> (Document, Outcome) {
        let kept = without_status(cib);
        let cause = self.required.shortfall(actual).join(", ");
        if cause.is_empty() {
            return (kept, Outcome::Kept);
        }
        match self.revert(cib) {
            Ok(reverted) => (reverted, Outcome::Reverted(cause)),
            Err(error) => (kept, Outcome::RevertFailed(format!("{cause}; {error}"))),
        }
    }

    /// The CIB without the change, the trial and the status.
    pub fn revert(&self, cib: &Document) -> Result<Document, String> {
        let undo = Patch::read(self.undo.root()).map_err(|error| error.to_string())?;
        revert::revert(cib, &undo, &Baseline::read(cib).unwrap_or_default())
    }

    /// The CIB in which the trial has failed for this cause, so that the DC reverts it. `now` is in seconds since 1970.
    pub fn aborted(&self, cib: &Document, cause: &str, now: i64) -> Document {
        let changes = Patch::read(self.undo.root()).map(|patch| patch.changes).unwrap_or_default();
        let mut aborted = cib.clone();
        let revert = Revert { cause: cause.to_owned(), phase: Phase::Stopping, since: now };
        self.write_failed(cib, &mut aborted, changes, &revert);
        aborted
    }

    /// The CIB with the stop stage of a revert.
    pub fn stopping(&self, cib: &Document, stage: &Stage, revert: &Revert) -> Document {
        let plain = without_status(cib);
        let mut staged = plain.clone();
        stage.write(&mut staged);
        // The revert must also remove the stage.
        let undo = Patch::between(&staged, &plain, AttributeOrder::Ignored).into_iter();
        let changes = undo.chain(Patch::read(self.undo.root())).flat_map(|patch| patch.changes);
        self.write_failed(cib, &mut staged, changes.collect(), revert);
        staged
    }

    /// Carries the trial of `cib` over to `reverted`, with nothing left to undo.
    pub fn write_reverted(&self, cib: &Document, reverted: &mut Document, revert: &Revert) {
        self.write_failed(cib, reverted, Vec::new(), revert);
    }

    fn write_failed(
        &self,
        cib: &Document,
        new: &mut Document,
        changes: Vec<Change>,
        revert: &Revert,
    ) {
        let undo = Patch { changes, ..Patch::default() }.to_document();
        remove(new);
        Trial { deadline: self.deadline, required: self.required.clone(), undo }.write(new);
        Baseline::read(cib).inspect(|baseline| baseline.write(new));
        revert.write(new);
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

/// A copy of the root and its `configuration`, without a pending trial or stage.
pub(super) fn without_status(cib: &Document) -> Document {
    let mut copy = Document::new(cib.root().name());
    for (name, value) in cib.root().attributes() {
        copy.set_attribute(copy.root_id(), name, value);
    }
    if let Some(configuration) = cib.root().child("configuration") {
        copy.copy_subtree(copy.root_id(), configuration);
    }
    remove(&mut copy);
    super::stage::remove(&mut copy);
    copy
}
