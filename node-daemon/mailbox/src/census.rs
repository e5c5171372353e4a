//! Counts the running resources in a CIB, for trial changes (`apply --try`), which are reverted if resources fail to
//! run. The client that starts a trial and the DC that evaluates it share this code, so that their counts agree.

use std::collections::BTreeMap;

use cib_model::configuration::trial::{Census, Instances};
use cib_model::{DateTime, Document};
use policy_engine::report::monitor::monitor;
use policy_engine::report::snapshot::{PrimitiveStatus, ResourceStatus};
use policy_engine::report::status::Display;

/// Counts the running resource instances in a CIB of the current schema. Failed and starting instances do not count.
pub fn census(cib: &Document, now: DateTime) -> Census {
    let snapshot = monitor(cib, now, &Display { pending: true, ..Display::monitor() }).snapshot;
    let mut counts: BTreeMap<&str, (usize, usize)> = BTreeMap::new();
    for primitive in snapshot.resources.iter().flat_map(primitives) {
        let facts = &primitive.facts;
        if primitive.removed || facts.disabled || !facts.managed {
            continue;
        }
        let is_well = matches!(primitive.role, "Started" | "Unpromoted" | "Promoted")
            && (!facts.failed || facts.failure_ignored)
            && primitive.nodes.iter().any(|(_, _, is_online)| *is_online);
        let (active, promoted) =
            counts.entry(facts.id.split(':').next().unwrap_or_default()).or_default();
        *active += usize::from(is_well);
        *promoted += usize::from(is_well && primitive.role == "Promoted");
    }
    let instances = |(id, (active, promoted)): (&str, _)| Instances {
        resource: id.to_owned(),
        active,
        promoted,
    };
    Census {
        online_nodes: snapshot
            .nodes
            .iter()
            .filter(|node| node.online && !node.unclean && !node.standby)
            .count(),
        resources: counts.into_iter().map(instances).collect(),
    }
}

/// All primitive resources in `resource`, which may be a group, a clone, a bundle or itself a primitive.
pub fn primitives(resource: &ResourceStatus) -> Vec<&PrimitiveStatus> {
    match resource {
        ResourceStatus::Primitive(primitive) => vec![primitive],
        ResourceStatus::Group { members: parts, .. }
        | ResourceStatus::Clone { instances: parts, .. } => {
            parts.iter().flat_map(primitives).collect()
        }
        ResourceStatus::Bundle { replicas, .. } => {
            replicas.iter().flatten().flat_map(primitives).collect()
        }
    }
}
