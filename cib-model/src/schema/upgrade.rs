//! Upgrades a document one schema version at a time.

use super::notes::Notes;
use super::too_large::TooLarge;
use super::{Schema, SchemaSet, to_2_0, to_3_0, to_4_0};
use crate::document::Document;
use crate::validate::conforming;

/// The warning that CLI tools print on standard error when `validate-with` is `none`.
pub const VALIDATION_DISABLED: &str = "Schema validation of configuration is disabled (support for \
     validate-with set to \"none\" is deprecated and will be removed in a future release)";

/// The result of a schema upgrade.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct UpgradeReport {
    /// The schema in `validate-with` before the upgrade.
    pub from: Schema,
    /// The schema in `validate-with` after the upgrade.
    pub to: Schema,
    /// Whether the content was transformed, in addition to changing `validate-with`.
    pub transformed: bool,
    /// Notes for the administrator on settings that were dropped or rewritten, one sentence each.
    pub notes: Vec<String>,
}

impl UpgradeReport {
    /// Returns [`VALIDATION_DISABLED`] if `validate-with` is `none`.
    pub fn warning(&self) -> Option<&'static str> {
        (self.to == Schema::None).then_some(VALIDATION_DISABLED)
    }
}

/// Why a document cannot be upgraded to a schema that the scheduler accepts. CLI tools exit with status 78 for every
/// variant.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum UpgradeError {
    /// `validate-with` is missing or names an unknown schema. CLI tools print no message for this error.
    #[error(
        "the configuration claims {}: validate-with must be pacemaker-1.0 to {newest} or none",
        claim.as_ref().map_or("no schema".to_owned(), |claim| format!("the unknown schema {claim:?}")),
        newest = Schema::NEWEST
    )]
    UnknownSchema {
        /// The text of `validate-with`; absent if there is none.
        claim: Option<String>,
    },
    /// The document validates against neither its declared schema nor any newer one.
    #[error(
        "Cannot upgrade configuration (claiming {claim} schema) to at least {required} because it \
         does not validate with any schema from {claim} to the latest"
    )]
    Invalid {
        /// The schema that `validate-with` names.
        claim: Schema,
        /// The minimum schema that the upgrade had to reach.
        required: Schema,
    },
    /// The document validates against `reached`, but cannot be upgraded further.
    #[error(
        "Cannot upgrade configuration (claiming {claim} schema) to at least {required} because it \
         would not upgrade past {reached}"
    )]
    Stuck {
        /// The schema that `validate-with` names.
        claim: Schema,
        /// The minimum schema that the upgrade had to reach.
        required: Schema,
        /// The newest schema reached.
        reached: Schema,
    },
}

impl UpgradeError {
    /// Whether CLI tools print this error. They fail silently if `validate-with` is missing or unknown.
    pub fn is_printed(&self) -> bool {
        !matches!(self, UpgradeError::UnknownSchema { .. })
    }
}

/// Why [`upgrade_to`] stopped before the requested schema.
#[derive(Copy, Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum WalkError {
    /// The document validates against neither its declared schema nor any newer one.
    #[error("the configuration does not conform to its schema or a newer one")]
    Validation,
    /// The transformation from this schema to the next would produce an invalid document.
    #[error("the configuration cannot be converted from {0} to its successor")]
    Transform(Schema),
}

/// The result of [`upgrade_to`]: how far the upgrade got, and why it stopped.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Walk {
    /// The original schema, the schema reached, and notes on the changes.
    pub report: UpgradeReport,
    /// The newest schema that the document validated against during the upgrade, if any.
    pub best: Option<Schema>,
    /// The reason why the upgrade stopped early, if it did.
    pub error: Option<WalkError>,
}

/// The schema that a document declares in `validate-with`.
pub fn claimed(document: &Document) -> Result<Schema, UpgradeError> {
    let claim = document.root().attribute("validate-with");
    claim
        .and_then(|claim| claim.parse().ok())
        .ok_or_else(|| UpgradeError::UnknownSchema { claim: claim.map(str::to_owned) })
}

/// Upgrades a document to a schema that the scheduler accepts: at least the first schema of the newest major version.
///
/// The document is unchanged if it already has such a schema, if `validate-with` is `none`, or on error. The CIB's
/// version numbers are never changed.
pub fn upgrade(document: &mut Document) -> Result<UpgradeReport, UpgradeError> {
    let claim = claimed(document)?;
    let required = Schema::OLDEST_ACCEPTED;
    if claim >= required {
        return Ok(UpgradeReport { from: claim, to: claim, transformed: false, notes: Vec::new() });
    }
    // A document that conforms all the way needs no copy: only its claim changes.
    let way = SchemaSet::between(claim, Schema::NEWEST);
    if way.without(conforming(document)).is_empty() {
        document.set_attribute(document.root_id(), "validate-with", Schema::NEWEST.name());
        let (from, to) = (claim, Schema::NEWEST);
        return Ok(UpgradeReport { from, to, transformed: false, notes: Vec::new() });
    }
    let mut copy = document.clone();
    let walk = upgrade_to(&mut copy, Schema::NEWEST, true)?;
    match walk.best {
        None => Err(UpgradeError::Invalid { claim, required }),
        Some(reached) if reached < required => {
            Err(UpgradeError::Stuck { claim, required, reached })
        }
        Some(_) => {
            *document = copy;
            Ok(walk.report)
        }
    }
}

/// Upgrades a document one schema at a time, up to `max`. A step only changes `validate-with` if the document already
/// validates against the next schema; otherwise it transforms the content, if `transforms` is set. Afterwards
/// `validate-with` names the newest schema reached.
pub fn upgrade_to(
    document: &mut Document,
    max: Schema,
    transforms: bool,
) -> Result<Walk, UpgradeError> {
    walk(document, max, transforms, &mut Vec::new())
}

/// Those notes of [`upgrade`] that are about dropped or disabled settings.
pub fn losses(document: &Document) -> Vec<String> {
    let mut losses = Vec::new();
    walk(&mut document.clone(), Schema::NEWEST, true, &mut losses).map_or(Vec::new(), |_| losses)
}

fn walk(
    document: &mut Document,
    max: Schema,
    transforms: bool,
    losses: &mut Vec<String>,
) -> Result<Walk, UpgradeError> {
    let from = claimed(document)?;
    let max = max.min(Schema::NEWEST);
    let mut walk = Walk {
        report: UpgradeReport { from, to: from, transformed: false, notes: Vec::new() },
        best: None,
        error: None,
    };
    if from >= max {
        walk.best = Some(from);
        return Ok(walk);
    }
    let mut good = conforming(document);
    for schema in SchemaSet::between(from, max).iter() {
        if !good.contains(schema) {
            if walk.best.is_some() {
                break;
            }
            walk.error = Some(WalkError::Validation);
            continue;
        }
        walk.best = Some(schema);
        walk.error = None;
        let Some(next) = schema.successor().filter(|_| schema < max) else { break };
        let Some(convert) = conversion_to(next).filter(|_| transforms) else { continue };
        if good.contains(next) {
            continue;
        }
        let mut copy = document.clone();
        let mut notes = Notes::default();
        let converted = convert(&mut copy, &mut notes).is_ok();
        let conforms_now = conforming(&copy);
        if converted && conforms_now.contains(next) {
            *document = copy;
            good = conforms_now;
            walk.report.transformed = true;
            walk.report.notes.append(&mut notes.all);
            losses.append(&mut notes.losses);
        } else {
            walk.error = Some(WalkError::Transform(schema));
        }
    }
    if let Some(best) = walk.best.filter(|&best| best > from) {
        document.set_attribute(document.root_id(), "validate-with", best.name());
        walk.report.to = best;
    }
    Ok(walk)
}

type Conversion = fn(&mut Document, &mut Notes) -> Result<(), TooLarge>;

/// The conversion that leads to `schema`, for the three that changed what older ones accept.
fn conversion_to(schema: Schema) -> Option<Conversion> {
    match schema {
        Schema::V2_0 => Some(to_2_0::convert),
        Schema::V3_0 => Some(to_3_0::convert),
        Schema::V4_0 => Some(to_4_0::convert),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn claiming(claim: &str, resources: &str) -> Document {
        Document::parse(&format!(
            "<cib {claim} admin_epoch='0' epoch='7' num_updates='3'><configuration><crm_config/>\
             <nodes/><resources>{resources}</resources><constraints/></configuration></cib>"
        ))
        .unwrap()
    }

    const PLAIN: &str = "<primitive id='A' class='lsb' type='x'/>";
    const MASTER: &str = "<master id='M'><primitive id='A' class='lsb' type='x'/></master>";
    const WRONG: &str = "<cookie/>";

    #[test]
    fn documents_become_acceptable_or_say_why_not() {
        let cases = [
            ("validate-with='pacemaker-1.0'", PLAIN, Ok((Schema::V4_0, false))),
            ("validate-with='pacemaker-4.0'", WRONG, Ok((Schema::V4_0, false))),
            ("validate-with='none'", WRONG, Ok((Schema::None, false))),
            ("validate-with='pacemaker-2.10'", MASTER, Ok((Schema::V4_0, true))),
            (
                "validate-with='pacemaker-3.1'",
                WRONG,
                Err("Cannot upgrade configuration (claiming pacemaker-3.1 schema) to at least \
                     pacemaker-4.0 because it does not validate with any schema from \
                     pacemaker-3.1 to the latest"),
            ),
            (
                "",
                PLAIN,
                Err("the configuration claims no schema: validate-with must be pacemaker-1.0 to \
                     pacemaker-4.0 or none"),
            ),
            (
                "validate-with='pacemaker-9'",
                PLAIN,
                Err("the configuration claims the unknown schema \"pacemaker-9\": validate-with \
                     must be pacemaker-1.0 to pacemaker-4.0 or none"),
            ),
        ];
        for (claim, resources, expected) in cases {
            let mut document = claiming(claim, resources);
            let before = document.to_xml();
            let result = upgrade(&mut document);
            match expected {
                Ok((to, transformed)) => {
                    let report = result.unwrap();
                    assert_eq!((report.to, report.transformed), (to, transformed), "{claim}");
                    assert_eq!(document.root().attribute("validate-with"), Some(to.name()));
                    assert_eq!(document.root().attribute("epoch"), Some("7"));
                }
                Err(text) => {
                    assert_eq!(result.unwrap_err().to_string(), text);
                    assert_eq!(document.to_xml(), before, "unchanged on error");
                }
            }
        }
    }

    #[test]
    fn the_walk_stops_where_a_document_conforms_no_more() {
        // `requires` is gone in 3.0, but the conversion to it brings the document along.
        let required = "<primitive id='A' class='lsb' type='x'><operations><op id='o' name='start' \
                        interval='0' requires='quorum'/></operations></primitive>";
        let mut document = claiming("validate-with='pacemaker-1.2'", required);
        let walk = upgrade_to(&mut document, Schema::NEWEST, false).unwrap();
        assert_eq!((walk.best, walk.error), (Some(Schema::V2_10), None));
        let walk = upgrade_to(&mut document, Schema::V3_4, true).unwrap();
        assert_eq!((walk.best, walk.report.transformed), (Some(Schema::V3_4), true));
        let walk = upgrade_to(&mut document, Schema::V3_0, true).unwrap();
        assert_eq!((walk.best, walk.report.to), (Some(Schema::V3_4), Schema::V3_4));
        // A document that conforms from a later schema on only is relabelled all the same.
        let podman = "<bundle id='B'><podman image='i'/></bundle>";
        let mut document = claiming("validate-with='pacemaker-2.0'", podman);
        let walk = upgrade_to(&mut document, Schema::V3_1, true).unwrap();
        assert_eq!((walk.best, walk.error), (None, Some(WalkError::Validation)));
        assert_eq!(upgrade(&mut document).unwrap().to, Schema::V4_0);
    }

    #[test]
    fn a_conversion_that_does_not_conform_is_not_kept() {
        // An id that the conversion makes is taken.
        let taken = "<master id='M'><primitive id='A' class='lsb' type='x'/></master><primitive \
                     id='pcmk__3_10_upgrade-promotable-legacy-M-meta_attributes' class='lsb' type='x'/>";
        let mut document = claiming("validate-with='pacemaker-3.10'", taken);
        assert_eq!(
            upgrade(&mut document).unwrap_err().to_string(),
            "Cannot upgrade configuration (claiming pacemaker-3.10 schema) to at least \
             pacemaker-4.0 because it would not upgrade past pacemaker-3.10"
        );
        let walk = upgrade_to(&mut document, Schema::NEWEST, true).unwrap();
        assert_eq!(walk.error, Some(WalkError::Transform(Schema::V3_10)));
    }

    #[test]
    fn the_first_acl_syntax_is_converted() {
        let acls = "</resources><constraints/><acls><acl_user id='u'><role_ref id='ro'/></acl_user>\
            <acl_user id='v'><read id='a' xpath='/cib' attribute='x'/><deny id='b' ref='A' tag='t'/>\
            <write id='c' tag='node' attribute='y'/></acl_user><acl_role id='ro'/></acls></configuration>\
            </cib>";
        let text = claiming("validate-with='pacemaker-1.3'", PLAIN).to_xml();
        let (head, _) = text.split_once("</resources>").unwrap();
        let mut document = Document::parse(&format!("{head}{acls}")).unwrap();
        upgrade(&mut document).unwrap();
        let acls = document.root().child("configuration").unwrap().child("acls").unwrap();
        assert_eq!(
            acls.to_xml_compact().replace('"', "'"),
            "<acls><acl_target id='u'><role id='ro'/></acl_target>\
             <acl_target id='v'><role id='auto-v'/></acl_target><acl_role id='auto-v'>\
             <acl_permission id='a' kind='read' xpath='/cib[@x]'/>\
             <acl_permission id='b' kind='deny' reference='A'/>\
             <acl_permission id='c' kind='write' object-type='node' attribute='y'/></acl_role>\
             <acl_role id='ro'/></acls>"
        );
    }
}
