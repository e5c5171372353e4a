//! Placement of a clone.

use super::colocation::lists;
use super::instance_order::sort_instances;
use super::instances::{self, Limits};
use super::primitive::consider_dependent;
use super::{Wish, place as place_resource, promotion, promotion_score, report};
use crate::cluster::situation::Situation;
use crate::model::ids::ResourceId;
use crate::model::score_line::AssignStage;
use crate::placement::Placement;

/// Places the instances of a clone and chooses their roles.
pub(super) fn place(placement: &mut Placement<'_, '_>, c: ResourceId, wish: Wish) {
    let flags = placement.resource(c).flags;
    if !placement.of(c).unassigned || placement.of(c).assigning {
        return;
    }
    placement.of_mut(c).assigning = true;
    if flags.promotable {
        promotion_score::add_to_tables(placement, c);
    }
    for colocation in lists::this_with(placement, c) {
        let primary = placement.colocation(colocation).primary;
        place_resource(placement, primary, wish);
    }
    for colocation in lists::with_this(placement, c) {
        consider_dependent(placement, c, colocation);
    }
    report::tree(placement, c, AssignStage::Clone);
    let sorted = sort_instances(placement, c, placement.children(c).to_vec());
    placement.of_mut(c).children = sorted.clone().into();
    let limits = placement
        .resource(c)
        .as_clone()
        .map_or(Limits::NONE, |v| Limits { total: v.clone_max, per_node: v.clone_node_max });
    instances::place_all(placement, c, &sorted, limits);
    if flags.promotable {
        promotion::choose_roles(placement, c);
    }
    let position = placement.of_mut(c);
    (position.assigning, position.unassigned) = (false, false);
}
