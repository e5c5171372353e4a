//! The order in which the instances of a clone, or the containers of a bundle, are placed.

use super::colocation::influence::has_influence;
use super::colocation::lists;
use super::colocation::merge::{self, Mode};
use crate::cluster::constraint::Direction;
use crate::cluster::resource::Variant;
use crate::cluster::situation::Situation;
use crate::model::ids::{NodeId, ResourceId};
use crate::model::merge_sort::merge_sort;
use crate::placement::Placement;
use cib_model::Score;
use std::cmp::Ordering;

/// The properties of an instance that determine its place in the order.
#[derive(Debug, Clone)]
pub(super) struct SortKey {
    instance: ResourceId,
    active_nodes: usize,
    allowed: bool,
    /// The node on which it is active; none if it is not allowed to stay there.
    current: Option<NodeId>,
    priority: Score,
    available: bool,
    /// Number of instances counted on the current node; none if the clone or bundle is not allowed
    /// there.
    neighbours: Option<u16>,
    failed: bool,
    number: u64,
    colocation_score: Option<Score>,
}

impl SortKey {
    pub(super) fn of(
        placement: &Placement<'_, '_>,
        parent: ResourceId,
        instance: ResourceId,
    ) -> SortKey {
        let r = placement.resource(instance);
        let at = placement.current_node(instance);
        let allowed = at.is_none_or(|n| {
            placement.table(instance).get(n).is_some_and(|e| e.score >= Score::ZERO)
        });
        let current = at.filter(|_| allowed);
        let table = placement.table(parent);
        SortKey {
            instance,
            active_nodes: r.active_on.len(),
            allowed,
            current,
            priority: placement.priority(instance),
            available: current.is_some_and(|n| placement.presence(n).available()),
            neighbours: current.and_then(|n| table.get(n)).map(|e| e.count),
            failed: r.flags.failed
                || placement.children(instance).iter().any(|c| placement.resource(*c).flags.failed),
            number: number(placement, parent, instance),
            colocation_score: None,
        }
    }
}

fn number(placement: &Placement<'_, '_>, parent: ResourceId, instance: ResourceId) -> u64 {
    match &placement.resource(parent).variant {
        Variant::Bundle(b) => {
            b.replicas.iter().find(|r| r.container == instance).map_or(0, |r| u64::from(r.offset))
        }
        _ => placement.resource(instance).instance.map_or(0, u64::from),
    }
}

pub(super) fn sort_instances(
    placement: &mut Placement<'_, '_>,
    parent: ResourceId,
    instances: Vec<ResourceId>,
) -> Vec<ResourceId> {
    let mut keys: Vec<SortKey> =
        instances.iter().map(|i| SortKey::of(placement, parent, *i)).collect();
    let mut positions: Vec<usize> = (0..instances.len()).collect();
    merge_sort(&mut positions, &mut |a, b| compare(placement, &mut keys, *a, *b));
    positions.into_iter().map(|i| instances[i]).collect()
}

/// `Less` if the first is placed before the second.
pub(super) fn compare(
    placement: &mut Placement<'_, '_>,
    keys: &mut [SortKey],
    a: usize,
    b: usize,
) -> Ordering {
    let (x, y) = (&keys[a], &keys[b]);
    if x.active_nodes > 0 && y.active_nodes > 0 && x.active_nodes != y.active_nodes {
        return x.active_nodes.cmp(&y.active_nodes);
    }
    let decided = y.allowed.cmp(&x.allowed).then_with(|| y.priority.cmp(&x.priority));
    if decided != Ordering::Equal {
        return decided;
    }
    if x.current.is_none() || y.current.is_none() {
        return y.current.is_some().cmp(&x.current.is_some());
    }
    if x.available != y.available {
        return y.available.cmp(&x.available);
    }
    let (Some(nx), Some(ny)) = (x.neighbours, y.neighbours) else {
        return y.neighbours.is_some().cmp(&x.neighbours.is_some());
    };
    let decided = nx.cmp(&ny).then_with(|| x.failed.cmp(&y.failed));
    if decided != Ordering::Equal {
        return decided;
    }
    let (sx, sy) = (colocation_score(placement, keys, a), colocation_score(placement, keys, b));
    sy.cmp(&sx).then_with(|| keys[a].number.cmp(&keys[b].number))
}

/// The score of an instance's current node after merging the preferences of the resources colocated
/// with it.
fn colocation_score(placement: &mut Placement<'_, '_>, keys: &mut [SortKey], i: usize) -> Score {
    if let Some(known) = keys[i].colocation_score {
        return known;
    }
    let Some(node) = keys[i].current else { return Score::ZERO };
    let instance = keys[i].instance;
    let mut score = placement.node(node).score;
    let mode =
        |positive_only| Mode { rollback: false, positive_only, direction: Direction::WithThis };
    for c in lists::this_with(placement, instance) {
        let source = placement.colocation(c).primary;
        score = merge::into_single_node(placement, source, instance, (node, score), c, mode(false));
    }
    for c in lists::with_this(placement, instance) {
        if has_influence(placement, c, Some(instance)) {
            let source = placement.colocation(c).dependent;
            score =
                merge::into_single_node(placement, source, instance, (node, score), c, mode(true));
        }
    }
    keys[i].colocation_score = Some(score);
    score
}
