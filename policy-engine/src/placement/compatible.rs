//! Finds the instance of a clone or bundle that is on the node of another resource.

use super::colocation::attribute;
use super::instances_of;
use super::preference::node_preference;
use crate::cluster::situation::Situation;
use crate::model::ids::{NodeId, ResourceId};
use crate::model::role::Role;
use crate::placement::Placement;

/// The conditions that a clone or bundle instance must meet to be paired with a colocated resource.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Match<'a> {
    /// The role that the instance must have after the transition; `Unknown` for any role.
    pub role: Role,
    /// Each node's value of the colocation's `node-attribute`, encoded as an integer. `None` means that the instance
    /// must be on the same node.
    pub attribute: Option<&'a [u32]>,
}

impl Match<'_> {
    fn accepts(self, placement: &Placement<'_, '_>, instance: ResourceId, node: NodeId) -> bool {
        if self.role != Role::Unknown && placement.next_role_of(instance) != self.role {
            return false;
        }
        if placement.cluster.is_blocked(instance) {
            return false;
        }
        let Some(own) = placement.assigned_node(instance) else { return false };
        own == node
            || self.attribute.is_some_and(|classes| {
                attribute::class_of(placement, classes, Some(own), instance)
                    == attribute::class_of(placement, classes, Some(node), instance)
            })
    }
}

/// Finds the instance of clone or bundle `m` on the node that resource `d` is assigned to. If `d` is unassigned,
/// searches its allowed nodes in order of preference.
pub fn compatible_instance(
    placement: &Placement<'_, '_>,
    d: ResourceId,
    m: ResourceId,
    wanted: Match<'_>,
) -> Option<ResourceId> {
    let instances = instances_of(placement, m);
    let at = |node: NodeId| instances.iter().copied().find(|i| wanted.accepts(placement, *i, node));
    match placement.assigned_node(d) {
        Some(node) => at(node),
        None => node_preference(placement, &placement.loads, placement.table(d), None)
            .into_iter()
            .find_map(at),
    }
}
