//! Counts the running resources in a CIB, for trial changes (`apply --try`), which are reverted if resources fail to
//! run. The client that starts a trial and the DC that evaluates it share this code, so that their counts agree.

use std::collections::BTreeMap;

use cib_model::configuration::trial::{Census, Instances};
use cib_model::{DateTime, Document};
use policy_engine::report::snapshot::{PrimitiveStatus, ResourceStatus};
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
