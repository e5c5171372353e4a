//! Counts what runs and what has failed. The client that starts a trial change (`apply --try`) and the DC that
//! evaluates it share this code, so that their counts agree.

mod degraded;

pub use degraded::{DEGRADED, degraded, failing_new_checks};

use std::collections::BTreeMap;

use cib_model::configuration::trial::{Instances, RunningCounts};
use cib_model::{DateTime, Document};

use crate::healing::{failure_attributes, failures};
use crate::status::{NodeState, Role, Status};

/// Counts the running resource instances in a CIB of the current schema. Failed and starting instances do not count.
pub fn running_counts(cib: &Document, now: DateTime) -> RunningCounts {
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
    RunningCounts {
        online_nodes: status
            .nodes()
            .iter()
            .filter(|node| node.state == NodeState::Online && !node.standby)
            .count(),
        resources: counts.into_iter().map(instances).collect(),
    }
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
