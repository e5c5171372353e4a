//! Colocations whose primary is a bundle.

use super::apply::apply as apply_part;
use super::clone_primary::{ban_others, give_up_if_mandatory};
use crate::cluster::resource::Replica;
use crate::cluster::situation::Situation;
use crate::model::ids::{ColocationId, NodeId, ResourceId};
use crate::model::role::Role;
use crate::placement::Placement;
use crate::placement::preference::node_preference;
use cib_model::Score;

pub(super) fn apply(
    placement: &mut Placement<'_, '_>,
    d: ResourceId,
    m: ResourceId,
    c: ColocationId,
) -> Score {
    if placement.of(m).unassigned {
        return Score::ZERO;
    }
    let colocation = placement.colocation(c);
    let (score, role) = (colocation.score, colocation.primary_role);
    let dependent = placement.resource(colocation.dependent);
    if dependent.is_clone() || dependent.is_bundle() {
        return match partner(placement, d, m) {
            Some(container) => apply_part(placement, d, container, c),
            None => {
                give_up_if_mandatory(placement, d, c);
                Score::ZERO
            }
        };
    }
    let replicas = placement.resource(m).as_bundle().map_or_else(Vec::new, |b| b.replicas.clone());
    if score < Score::INFINITY {
        return replicas.iter().map(|r| apply_part(placement, d, r.container, c)).sum();
    }
    let qualifies = |r: &Replica| {
        let promoted = r.child.is_some_and(|c| placement.next_role_of(c) == Role::Promoted);
        !placement.cluster.is_blocked(r.container) && (role != Role::Promoted || promoted)
    };
    let nodes: Vec<NodeId> = replicas
        .iter()
        .filter(|r| qualifies(r))
        .filter_map(|r| placement.assigned_node(r.container))
        .collect();
    ban_others(placement, d, &nodes, c);
    Score::ZERO
}

/// The container on the dependent's node. If the dependent has none yet, the container on the best
/// node in its table.
fn partner(placement: &Placement<'_, '_>, d: ResourceId, m: ResourceId) -> Option<ResourceId> {
    let replicas = &placement.resource(m).as_bundle()?.replicas;
    let at = |node: NodeId| {
        let host = host_of(placement, node)?;
        replicas.iter().map(|r| r.container).find(|container| {
            placement.assigned_node(*container) == Some(host)
                && !placement.cluster.is_blocked(*container)
        })
    };
    match placement.assigned_node(d) {
        Some(node) => at(node),
        None => node_preference(placement, &placement.loads, placement.table(d), None)
            .into_iter()
            .find_map(at),
    }
}

/// The host of a bundle node's container; other nodes are their own host.
fn host_of(placement: &Placement<'_, '_>, node: NodeId) -> Option<NodeId> {
    if !placement.cluster.is_bundle_node(node) {
        return Some(node);
    }
    let launcher = placement.cluster.launcher_of(node)?;
    placement.assigned_node(launcher)
}
