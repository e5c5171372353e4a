//! Finds the running resources, the failures and the pending actions in a CIB. The client that starts a trial change
//! (`apply --try`) and the DC that evaluates it share this code, so that their counts agree. Commands also share the loop
//! in which they wait, and the account of what has happened meanwhile.
//!
//! **Internal to `node-daemon`.**

#![doc(hidden)]
#![forbid(unsafe_code)]
#![allow(missing_docs, reason = "items are documented where the name does not suffice")]

mod account;
mod pending;
pub mod wait;

pub use account::{Account, Unannounced};
pub use pending::{Pending, in_flight, scheduled, summary};

use std::collections::BTreeMap;
use std::fmt;

use cib_model::configuration::trial::{Census, Instances};
use cib_model::{DateTime, Document, Element, ElementId};
use lrm::history::{expected_exit, is_failure};
use lrm::outcome::{ExecStatus, OcfExit};
use policy_engine::status::{NodeState, Role, Status};

/// Counts the running resource instances in a CIB of the current schema. Failed and starting instances do not count.
pub fn census(cib: &Document, now: DateTime) -> Census {
    let status = Status::of_current(cib, now);
    let mut counts: BTreeMap<&str, (usize, usize)> = BTreeMap::new();
    for instance in status.instances().filter(|it| it.managed && !it.removed) {
        if matches!(instance.target_role, Some(Role::Stopped | Role::Unpromoted)) {
            continue;
        }
        let (active, promoted) = counts.entry(&instance.primitive).or_default();
        *active += usize::from(instance.is_running());
        *promoted += usize::from(instance.runs_as(Role::Promoted));
    }
    let instances = |(id, (active, promoted)): (&str, _)| Instances {
        resource: id.to_owned(),
        active,
        promoted,
    };
    Census {
        online_nodes: status
            .nodes()
            .iter()
            .filter(|node| node.state == NodeState::Online && !node.standby)
            .count(),
        resources: counts.into_iter().map(instances).collect(),
    }
}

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
    operation: &'c str,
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
fn per_node<'c>(cib: &'c Document, tag: &str) -> impl Iterator<Item = (&'c str, Element<'c>)> {
    let all = cib.root().child("status").into_iter().flat_map(Element::descendants);
    all.filter(move |it| it.name() == tag)
        .filter_map(|it| Some((it.ancestors().find_map(|state| state.attribute("uname"))?, it)))
}

pub fn failures(cib: &Document) -> impl Iterator<Item = Failure<'_>> {
    use OcfExit::{InvalidParameter, NotInstalled, NotRunning, Ok, Promoted};
    per_node(cib, "lrm_rsc_op").filter_map(|(node, entry)| {
        let number = |name| entry.attribute(name)?.parse::<i32>().ok();
        let (key, operation) = (entry.attribute("transition-key")?, entry.attribute("operation")?);
        let status = ExecStatus::from_code(number("op-status")?)?;
        let exit = OcfExit::from_code(number("rc-code")?).map_or(OcfExit::Error, OcfExit::healthy);
        let is_probe = operation == "monitor" && number("interval") == Some(0);
        let is_finding =
            is_probe && status == ExecStatus::Done && matches!(exit, Ok | Promoted | NotRunning);
        if is_finding || !is_failure(exit, status, expected_exit(key)) {
            return None;
        }
        let (resource, call) = (entry.parent()?.xml_id()?, number("call-id")?);
        let is_unreachable =
            call < 0 || matches!(status, ExecStatus::NotConnected | ExecStatus::Invalid);
        Some(Failure {
            id: format!("{node}/{resource}/{call}/{}", key.trim()),
            node,
            resource,
            primitive: resource.split(':').next()?,
            counts: !(is_unreachable
                || is_probe && matches!(exit, NotInstalled | InvalidParameter)),
            element: entry.id(),
            operation: if is_probe { "probe" } else { operation },
        })
    })
}

/// The CIB after a cleanup whose probes find nothing new. `is_selected` gets a primitive and a node.
pub fn without_failures(cib: &Document, is_selected: impl Fn(&str, &str) -> bool) -> Document {
    let counts = failure_attributes(cib).map(|count| (count.primitive, count.node, count.element));
    let entries = failures(cib).map(|failure| (failure.primitive, failure.node, failure.element));
    let mut cleared = cib.clone();
    for (primitive, node, element) in counts.chain(entries) {
        if is_selected(primitive, node) {
            cleared.remove(element);
        }
    }
    cleared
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
