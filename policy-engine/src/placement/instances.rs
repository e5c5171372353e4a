//! Placement of the instances of a clone, or of the containers of a bundle.

use super::primitive::undo;
use super::{Wish, place as place_resource};
use crate::cluster::situation::Situation;
use crate::model::ids::{NodeId, ResourceId};
use crate::model::score_trace::Cause;
use crate::model::table::NodeTable;
use crate::placement::Placement;
use crate::placement::trace::Choice;
use cib_model::Score;

/// Limits for the number of instances.
#[derive(Debug, Clone, Copy)]
pub(super) struct Limits {
    /// The maximum number of instances in the whole cluster.
    pub total: u32,
    /// The maximum number of instances on each node.
    pub per_node: u32,
}

impl Limits {
    pub const NONE: Limits = Limits { total: 0, per_node: 0 };
}

/// Places instances in the given order: first those that may stay on their node, then the rest.
pub(super) fn place_all(
    placement: &mut Placement<'_, '_>,
    k: ResourceId,
    instances: &[ResourceId],
    limits: Limits,
) {
    for (_, entry) in placement.of_mut(k).table.iter_mut() {
        entry.count = 0;
    }
    let table = placement.table(k);
    let available = table.iter().filter(|(n, _)| placement.presence(*n).available()).count() as u32;
    let per_node = limits.total.checked_div(available).unwrap_or(1).max(1);
    let mut assigned = 0;
    for instance in instances {
        if assigned >= limits.total {
            break;
        }
        if let Some(current) = may_stay(placement, k, *instance, per_node)
            && try_current(
                placement,
                k,
                *instance,
                current,
                limits.total - assigned,
                limits.per_node,
            )
        {
            assigned += 1;
        }
    }
    for instance in instances {
        if !placement.of(*instance).unassigned {
            continue;
        }
        if assigned >= limits.total {
            let cause = Cause::InstanceLimit;
            placement.ban_everywhere(*instance, cause);
            note_surplus(placement, *instance);
        } else if place_one(placement, k, *instance, Wish::ANYWHERE, limits.per_node).is_some() {
            assigned += 1;
        }
    }
}

/// The current node of an instance, if it may stay there.
fn may_stay(
    placement: &Placement<'_, '_>,
    k: ResourceId,
    instance: ResourceId,
    per_node: u32,
) -> Option<NodeId> {
    let r = placement.resource(instance);
    if !placement.of(instance).unassigned || r.active_on.is_empty() || r.flags.failed {
        return None;
    }
    let current = placement.current_node(instance)?;
    let node = placement.node(current);
    let crowded = placement.table(k).get(current).is_some_and(|e| u32::from(e.count) >= per_node);
    (placement.presence(current).available() && node.score >= Score::ZERO && !crowded)
        .then_some(current)
}

/// Node tables of a resource and its parts.
fn save_tables(
    placement: &Placement<'_, '_>,
    r: ResourceId,
    out: &mut Vec<(ResourceId, NodeTable)>,
) {
    out.push((r, placement.table(r).clone()));
    for child in placement.children(r) {
        save_tables(placement, *child, out);
    }
}

/// Records for explanations that there are as many instances as allowed.
fn note_surplus(placement: &mut Placement<'_, '_>, instance: ResourceId) {
    if placement.trace.enabled() {
        for leaf in placement.leaves(instance) {
            placement.trace.chose(leaf, || Choice::TooManyInstances);
        }
    }
}

/// Records for explanations that an attempt was undone and the table restored.
fn note_undone(placement: &mut Placement<'_, '_>, r: ResourceId, saved: &NodeTable) {
    if !placement.trace.enabled() {
        return;
    }
    for (node, entry) in saved.iter() {
        let before = placement.positions[r.index()].table.get(node).map(|e| e.score);
        if before != Some(entry.score) {
            placement.trace.scores.note(r, node, before, entry.score, Cause::Undone);
        }
    }
}

/// Tries to keep an instance on its current node. Each node that it prefers is reserved for one of
/// the other instances. If that takes all instances that are left, this one cannot stay.
fn try_current(
    placement: &mut Placement<'_, '_>,
    k: ResourceId,
    instance: ResourceId,
    current: NodeId,
    available: u32,
    per_node: u32,
) -> bool {
    let entry = placement.table(instance).get(current);
    if entry.is_none_or(|e| e.score < Score::ZERO) || !placement.presence(current).available() {
        return false;
    }
    let mut saved = Vec::new();
    save_tables(placement, instance, &mut saved);
    let counters = placement.table(k).clone();
    let wish = Wish { preferred: Some(current), last: false };
    let mut stays = false;
    let mut reserved = 0;
    while reserved < available {
        let chosen = place_one(placement, k, instance, wish, per_node);
        if chosen == Some(current) {
            stays = true;
            break;
        }
        for (r, table) in &saved {
            note_undone(placement, *r, table);
            placement.of_mut(*r).table.clone_from(table);
        }
        if chosen.is_none() {
            placement.of_mut(instance).unassigned = true;
            break;
        }
        reserved += 1;
        undo(placement, instance);
    }
    placement.of_mut(k).table = counters;
    if stays && let Some(entry) = placement.of_mut(k).table.get_mut(current) {
        entry.count = entry.count.saturating_add(1);
    }
    stays
}

/// Places one instance on a node where the clone or bundle is allowed and has room.
fn place_one(
    placement: &mut Placement<'_, '_>,
    k: ResourceId,
    instance: ResourceId,
    wish: Wish,
    per_node: u32,
) -> Option<NodeId> {
    if placement.of(instance).assigning {
        return None;
    }
    ban_closed_nodes(placement, k, instance, per_node);
    let chosen = place_resource(placement, instance, wish);
    if let Some(node) = chosen
        && let Some(entry) = placement.of_mut(k).table.get_mut(node)
    {
        entry.count = entry.count.saturating_add(1);
    }
    chosen
}

fn ban_closed_nodes(
    placement: &mut Placement<'_, '_>,
    k: ResourceId,
    instance: ResourceId,
    per_node: u32,
) {
    let removed = placement.resource(instance).flags.removed;
    let gate = placement.table(k);
    let closed: Vec<NodeId> = placement
        .table(instance)
        .iter()
        .map(|(n, _)| n)
        .filter(|n| {
            let open = gate
                .get(*n)
                .is_some_and(|e| e.score >= Score::ZERO && u32::from(e.count) < per_node);
            removed || !open || !placement.presence(*n).available()
        })
        .collect();
    let mut parts = vec![instance];
    parts.extend(placement.children(instance));
    for r in parts {
        for node in &closed {
            placement.rescore(r, *node, Cause::InstanceLimit, |_| Score::MINUS_INFINITY);
        }
    }
}
