//! Placement of a primitive.

use super::colocation::{apply, influence, lists, merge};
use super::preference::{node_preference, preferred_node};
use super::remote::update_remote_node;
use super::{Wish, place as place_resource, report, utilization};
use crate::cluster::constraint::Direction;
use crate::cluster::options::{NoQuorumPolicy, PlacementStrategy};
use crate::cluster::situation::Situation;
use crate::model::ids::{ColocationId, NodeId, ResourceId};
use crate::model::role::Role;
use crate::model::score_trace::Cause;
use crate::placement::Placement;
use crate::placement::position::Assignment;
use crate::placement::trace::{Candidate, Choice};
use cib_model::Score;

/// Places a primitive. Its parent is placed first, and so are the resources to which it is
/// colocated.
pub(super) fn place(
    placement: &mut Placement<'_, '_>,
    r: ResourceId,
    wish: Wish,
) -> Option<NodeId> {
    if let Some(parent) = placement.resource(r).parent
        && !placement.of(parent).assigning
    {
        place_resource(placement, parent, wish);
    }
    if !placement.of(r).unassigned {
        return placement.assigned(r);
    }
    if placement.of(r).assigning {
        return None;
    }
    placement.of_mut(r).assigning = true;
    apply_colocations(placement, r);
    settle_next_role(placement, r);
    report::table(placement, r, crate::model::score_line::AssignStage::Primitive);
    settle_node(placement, r, wish);
    placement.of_mut(r).assigning = false;
    if placement.resource(r).flags.remote_connection {
        update_remote_node(placement, r);
    }
    placement.assigned(r)
}

fn apply_colocations(placement: &mut Placement<'_, '_>, r: ResourceId) {
    let this_with = lists::this_with(placement, r);
    let with_this = lists::with_this(placement, r);
    for mandatory in [true, false] {
        let due = |placement: &Placement<'_, '_>, c: &ColocationId| {
            placement.colocation(*c).is_mandatory() == mandatory
        };
        for c in &this_with {
            if due(placement, c) {
                apply::follow_primary(placement, r, *c);
            }
        }
        for c in &with_this {
            if due(placement, c) {
                consider_dependent(placement, r, *c);
            }
        }
    }
}

/// Adds the preferences of a dependent to the primary's own table.
pub(super) fn consider_dependent(
    placement: &mut Placement<'_, '_>,
    primary: ResourceId,
    c: ColocationId,
) {
    if !influence::has_influence(placement, c, None) {
        return;
    }
    let colocation = placement.colocation(c);
    let dependent = colocation.dependent;
    let mode = merge::Mode {
        rollback: true,
        positive_only: placement.resource(primary).is_clone(),
        direction: Direction::WithThis,
    };
    let factor = merge::factor(colocation.score);
    merge::into_own_table(placement, dependent, primary, c, factor, mode);
}

fn settle_next_role(placement: &mut Placement<'_, '_>, r: ResourceId) {
    let frozen = !placement.cluster.quorate
        && placement.cluster.options.no_quorum_policy == NoQuorumPolicy::Freeze
        && placement.next_role(r) > placement.current_role(r);
    if placement.next_role(r) == Role::Stopped {
        placement.ban_everywhere(r, Cause::TargetRole);
    } else if frozen {
        let current = placement.current_role(r);
        placement.of_mut(r).next_role = current;
    }
}

fn settle_node(placement: &mut Placement<'_, '_>, r: ResourceId, wish: Wish) {
    let cluster = placement.cluster;
    if cluster.options.fencing_enabled
        && !cluster.fence_device_exists
        && !cluster.resource(r).is_task()
    {
        placement.of_mut(r).managed = false;
    }
    if !placement.of(r).managed {
        let current = placement.current_role(r);
        placement.of_mut(r).next_role = current;
        let assignment = placement
            .current_node(r)
            .map(|node| Assignment { node, score: placement.node(node).score });
        placement.trace.chose(r, || Choice::Unmanaged(assignment.map(|a| a.node)));
        commit(placement, r, assignment, wish.last);
    } else if placement.cluster.options.stop_all_resources {
        placement.trace.chose(r, || Choice::StopAll);
        commit(placement, r, None, wish.last);
    } else if placement.of(r).unassigned {
        let assignment = choose(placement, r, wish);
        commit(placement, r, assignment, wish.last);
    }
}

/// Chooses the node: the preferred one if it is as good as the best, else the best, or the current
/// one if that has the same score.
fn choose(placement: &mut Placement<'_, '_>, r: ResourceId, wish: Wish) -> Option<Assignment> {
    let most_capable = utilization::ban_incapable(placement, r);
    let preferred = wish.preferred.or(most_capable);
    let current = placement.current_node(r);
    let Some(best) = preferred_node(placement, &placement.loads, placement.table(r), current)
    else {
        note_choice(placement, r, current, preferred, None);
        return None;
    };
    let score = |n: NodeId| placement.table(r).get(n).map_or(Score::MINUS_INFINITY, |e| e.score);
    let usable = |n: NodeId| placement.presence(n).available() && score(n) >= Score::ZERO;
    let wanted = preferred
        .filter(|p| placement.table(r).contains(*p) && score(*p) >= score(best) && usable(*p));
    let chosen = wanted.unwrap_or_else(|| stay_or_take(placement, r, best, current));
    let accepted =
        score(chosen) >= Score::ZERO && (usable(chosen) || placement.cluster.is_guest(chosen));
    let assignment = accepted.then(|| Assignment { node: chosen, score: score(chosen) });
    note_choice(placement, r, current, preferred, assignment.map(|a| a.node));
    assignment
}

/// Records the candidates for explanations.
fn note_choice(
    placement: &mut Placement<'_, '_>,
    r: ResourceId,
    current: Option<NodeId>,
    preferred: Option<NodeId>,
    chosen: Option<NodeId>,
) {
    if !placement.trace.enabled() {
        return;
    }
    let nodes = node_preference(placement, &placement.loads, placement.table(r), current);
    let balanced = placement.cluster.options.placement_strategy == PlacementStrategy::Balanced;
    let rank = |n: NodeId| {
        let more = |m: &&NodeId| {
            utilization::compare_capacity(placement.load(**m), placement.load(n)).is_lt()
        };
        if balanced { nodes.iter().filter(more).count() as u32 } else { 0 }
    };
    let table = placement.table(r);
    let candidates = nodes
        .iter()
        .map(|n| Candidate {
            node: *n,
            score: table.get(*n).map_or(Score::MINUS_INFINITY, |e| e.score),
            load: placement.load(*n).count,
            capacity: rank(*n),
        })
        .collect();
    placement.trace.chose(r, || Choice::ByScore { candidates, preferred, chosen });
}

/// The best node, or the current one if it has the same score.
fn stay_or_take(
    placement: &Placement<'_, '_>,
    r: ResourceId,
    best: NodeId,
    current: Option<NodeId>,
) -> NodeId {
    let resource = placement.resource(r);
    let score = |n: NodeId| placement.table(r).get(n).map_or(Score::MINUS_INFINITY, |e| e.score);
    let of_unique_clone = resource
        .parent
        .map(|p| placement.resource(p))
        .is_some_and(|p| p.is_clone() && p.flags.unique);
    if of_unique_clone || score(best) <= Score::ZERO || !placement.presence(best).available() {
        return best;
    }
    let stays = |n: &NodeId| {
        let node = placement.node(*n);
        placement.presence(*n).available() && node.score >= Score::ZERO
    };
    current.filter(stays).filter(|n| score(*n) == score(best)).unwrap_or(best)
}

/// Assigns the primitive to a node, or to none. `last`: if it gets no node it stays stopped;
/// otherwise this was only an attempt.
pub(super) fn commit(
    placement: &mut Placement<'_, '_>,
    r: ResourceId,
    assignment: Option<Assignment>,
    last: bool,
) {
    release(placement, r);
    placement.of_mut(r).unassigned = false;
    placement.of_mut(r).assigned = assignment;
    match assignment {
        Some(Assignment { node, .. }) => {
            placement.loads[node.index()].add(placement.cluster.resource(r));
            report::utilization(placement, r, node);
        }
        None if last => {
            let position = placement.of_mut(r);
            (position.next_role, position.left_out) = (Role::Stopped, true);
        }
        None => {}
    }
}

/// Subtracts the resource from the load of its node and returns the capacity that it uses.
fn release(placement: &mut Placement<'_, '_>, r: ResourceId) {
    if let Some(Assignment { node, .. }) = placement.of_mut(r).assigned.take() {
        placement.loads[node.index()] = placement.load(node).without(placement.resource(r));
    }
}

/// Undoes an attempt to place a resource and its parts.
pub(super) fn undo(placement: &mut Placement<'_, '_>, r: ResourceId) {
    for i in 0..placement.children(r).len() {
        let child = placement.children(r)[i];
        undo(placement, child);
    }
    release(placement, r);
    placement.of_mut(r).unassigned = true;
}
