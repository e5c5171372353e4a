//! Placement of a group: its members in order.

use super::{Wish, place as place_resource, report};
use crate::cluster::situation::Situation;
use crate::model::ids::{NodeId, ResourceId};
use crate::model::score_line::AssignStage;
use crate::placement::Placement;

/// Places all members. Returns the first node to which one of them was assigned, if the group is
/// colocated.
pub(super) fn place(
    placement: &mut Placement<'_, '_>,
    r: ResourceId,
    wish: Wish,
) -> Option<NodeId> {
    if !placement.of(r).unassigned || placement.of(r).assigning {
        return None;
    }
    let members = placement.children(r).to_vec();
    let Some(first) = members.first().copied() else {
        placement.of_mut(r).unassigned = false;
        return None;
    };
    let current = placement.current_role(first);
    placement.of_mut(r).assigning = true;
    placement.of_mut(r).current_role = current;
    report::tree(placement, r, AssignStage::Group);
    let mut found = None;
    for member in members {
        found = found.or(place_resource(placement, member, wish));
    }
    let next = placement.next_role(first);
    placement.of_mut(r).next_role = next;
    placement.of_mut(r).unassigned = false;
    placement.of_mut(r).assigning = false;
    found.filter(|_| placement.resource(r).as_group().is_some_and(|g| g.colocated))
}
