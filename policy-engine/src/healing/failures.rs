//! The failed operations and the fail counts in a CIB.

use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

use cib_model::settings::{MetaAttribute, Settings};
use cib_model::{Document, Element, ElementId};
use cib_text::without_number;

use crate::cluster::history::entry::{rc, status};

/// A failed operation in the history.
#[non_exhaustive]
pub struct Failure<'c> {
    /// Differs for each run, and needs no clock. It is stored in the record of a trial.
    pub id: String,
    pub node: &'c str,
    /// With the instance number in a globally unique clone.
    pub resource: &'c str,
    pub primitive: &'c str,
    /// False if the node was unreachable, or a probe has only found that the resource cannot run there.
    pub counts: bool,
    pub element: ElementId,
    pub(super) operation: &'c str,
    /// Whether it bans the resource, whatever the fail count.
    pub(super) is_hard: bool,
    interval: Duration,
    on_fail: std::sync::OnceLock<String>,
}

impl Failure<'_> {
    /// The configured `on-fail` of the operation, in lower case; empty if there is none.
    pub fn on_fail(&self, settings: &Settings<'_>) -> &str {
        self.on_fail.get_or_init(|| {
            let name = if self.operation == "probe" { "monitor" } else { self.operation };
            let values = settings.operation(self.primitive, name, self.interval);
            values.text(MetaAttribute::OnFail).unwrap_or_default().to_ascii_lowercase()
        })
    }
}

impl fmt::Display for Failure<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of {} failed on {}", self.operation, self.resource, self.node)
    }
}

/// A fail count, or the time of the last failure.
#[non_exhaustive]
pub struct FailureAttribute<'c> {
    pub node: &'c str,
    pub primitive: &'c str,
    pub name: &'c str,
    pub value: &'c str,
    pub element: ElementId,
}

impl FailureAttribute<'_> {
    /// It is stored in the record of a trial.
    pub fn id(&self) -> String {
        format!("{}/{}", self.node, self.name)
    }
}

/// The elements of the status with this tag, each with the name of its node.
pub fn per_node<'c>(cib: &'c Document, tag: &str) -> impl Iterator<Item = (&'c str, Element<'c>)> {
    let all = cib.root().child("status").into_iter().flat_map(Element::descendants);
    all.filter(move |it| it.name() == tag)
        .filter_map(|it| Some((it.ancestors().find_map(|state| state.attribute("uname"))?, it)))
}

pub fn failures(cib: &Document) -> impl Iterator<Item = Failure<'_>> {
    per_node(cib, "lrm_rsc_op").filter_map(|(node, entry)| {
        let number = |name| entry.attribute(name)?.parse::<i32>().ok();
        let (key, operation) = (entry.attribute("transition-key")?, entry.attribute("operation")?);
        let exit = match number("rc-code")? {
            rc::DEGRADED => rc::OK,
            rc::DEGRADED_PROMOTED => rc::PROMOTED,
            exit => exit,
        };
        let is_probe = operation == "monitor" && number("interval") == Some(0);
        let status = number("op-status")?;
        match status {
            status::PENDING | status::CANCELLED => return None,
            status::DONE if is_probe && matches!(exit, rc::OK | rc::PROMOTED | rc::NOT_RUNNING) => {
                return None;
            }
            status::DONE | status::HARD | status::FATAL | status::NOT_INSTALLED
                if exit
                    == key
                        .split(':')
                        .nth(2)
                        .and_then(|expected| expected.parse().ok())
                        .unwrap_or(rc::OK) =>
            {
                return None;
            }
            _ => {}
        }
        let (resource, call) = (entry.parent()?.xml_id()?, number("call-id")?);
        let is_unreachable = call < 0 || matches!(status, status::NOT_CONNECTED | status::INVALID);
        let counts =
            !(is_unreachable || is_probe && matches!(exit, rc::NOT_INSTALLED | rc::INVALID));
        Some(Failure {
            id: format!("{node}/{resource}/{call}/{}", key.trim()),
            node,
            resource,
            primitive: without_number(resource),
            counts,
            is_hard: counts && (rc::INVALID..=rc::NOT_CONFIGURED).contains(&exit),
            interval: Duration::from_millis(
                entry.attribute("interval").and_then(|text| text.parse().ok()).unwrap_or(0),
            ),
            on_fail: Default::default(),
            element: entry.id(),
            operation: if is_probe { "probe" } else { operation },
        })
    })
}

pub fn failure_attributes(cib: &Document) -> impl Iterator<Item = FailureAttribute<'_>> {
    per_node(cib, "nvpair").filter_map(|(node, pair)| {
        let (name, value) = (pair.attribute("name")?, pair.attribute("value")?);
        let rest = name.strip_prefix("fail-count-").or(name.strip_prefix("last-failure-"))?;
        Some(FailureAttribute {
            node,
            primitive: rest.split([':', '#']).next()?,
            name,
            value,
            element: pair.id(),
        })
    })
}

/// The primitives that a failed start bans from some node.
pub fn failed_to_start(cib: &Document) -> BTreeSet<String> {
    let starts = failure_attributes(cib).filter(|count| count.name.ends_with("#start_0"));
    starts.map(|count| count.primitive.to_owned()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failed_start_counts_but_the_findings_of_a_probe_do_not() {
        for (operation, expected, exit, counts) in [
            ("start", 0, 0, None),
            ("start", 0, 5, Some(true)),
            ("monitor", 7, 0, None),
            ("monitor", 7, 5, Some(false)),
            ("monitor", 7, 1, Some(true)),
        ] {
            let cib = format!(
                "<cib><status><node_state uname='anna'><lrm_resource id='web'>
                <lrm_rsc_op operation='{operation}' interval='0' call-id='3' op-status='0' rc-code='{exit}'
                    transition-key='1:2:{expected}:00000000-0000-0000-0000-000000000000'/>
                </lrm_resource></node_state></status></cib>"
            );
            let cib = Document::parse(&cib).unwrap();
            let found = failures(&cib).next().map(|failure| failure.counts);
            assert_eq!(found, counts, "{operation} exits with {exit}");
        }
    }
}
