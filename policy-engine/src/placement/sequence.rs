//! The order in which top-level resources are placed.

use super::colocation::merge;
use super::preference::node_preference;
use super::{Wish, place, report};
use crate::cluster::options::PlacementStrategy;
use crate::cluster::situation::Situation;
use crate::model::ids::{NodeId, ResourceId};
use crate::model::merge_sort::merge_sort;
use crate::model::role::Role;
use crate::model::score_trace::Cause;
use crate::model::table::NodeTable;
use crate::placement::Placement;
use cib_model::Score;
use std::cmp::Ordering;

/// Places all resources, those first that connect Pacemaker Remote nodes.
pub(super) fn place_all(placement: &mut Placement<'_, '_>) {
    if placement.cluster.options.placement_strategy != PlacementStrategy::Default {
        sort_resources(placement);
    }
    report::capacities(placement, "Original");
    let order = placement.order.clone();
    let connections = placement.cluster.nodes.iter().any(|n| n.is_pacemaker_remote());
    let is_connection =
        |c: &Placement<'_, '_>, r: ResourceId| connections && c.resource(r).flags.remote_connection;
    for r in &order {
        if is_connection(placement, *r) {
            let preferred = placement.resource(*r).partial_migration.map(|m| m.target);
            place(placement, *r, Wish { preferred, last: true });
        }
    }
    for r in &order {
        if !is_connection(placement, *r) {
            place(placement, *r, Wish::ANYWHERE);
        }
    }
    report::capacities(placement, "Remaining");
    conclude(placement);
}

/// Gives each primitive a next role, and the instances of promotable clones, whose priorities have
/// served to rank them, that of their clone.
fn conclude(placement: &mut Placement<'_, '_>) {
    for (i, resource) in placement.cluster.resources.iter().enumerate() {
        let position = &mut placement.positions[i];
        if resource.is_primitive() && position.next_role == Role::Unknown {
            position.next_role =
                if position.assigned.is_some() { Role::Started } else { Role::Stopped };
        }
        if resource.is_clone() && resource.flags.promotable {
            let priority = position.priority;
            for instance in &resource.children {
                placement.of_mut(*instance).priority = priority;
            }
        }
    }
}

struct SortKey {
    priority: Score,
    at_current: Score,
    table: NodeTable,
}

impl SortKey {
    fn of(placement: &mut Placement<'_, '_>, r: ResourceId) -> SortKey {
        let table = merge::extended_table(placement, r);
        let current = placement.current_node(r);
        let at_current = current.map_or(Score::MINUS_INFINITY, |n| score_at(&table, n));
        SortKey { priority: placement.priority(r), at_current, table }
    }
}

fn score_at(table: &NodeTable, node: NodeId) -> Score {
    table.get(node).map_or(Score::MINUS_INFINITY, |e| e.score)
}

fn sort_resources(placement: &mut Placement<'_, '_>) {
    let mut base = NodeTable::default();
    for node in &placement.cluster.node_order {
        base.insert(*node, placement.cluster.base_entry(*node));
    }
    let nodes = node_preference(placement, &placement.loads, &base, None);
    let order = placement.order.clone();
    let keys: Vec<SortKey> = order.iter().map(|r| SortKey::of(placement, *r)).collect();
    let mut positions: Vec<usize> = (0..order.len()).collect();
    merge_sort(&mut positions, &mut |a, b| {
        let (a, b) = (&keys[*a], &keys[*b]);
        let by_node = |n: &NodeId| score_at(&b.table, *n).cmp(&score_at(&a.table, *n));
        b.priority.cmp(&a.priority).then(b.at_current.cmp(&a.at_current)).then_with(|| {
            nodes.iter().map(by_node).find(|o| *o != Ordering::Equal).unwrap_or(Ordering::Equal)
        })
    });
    placement.order = positions.into_iter().map(|i| order[i]).collect();
    order_retries(placement);
}

/// A retry gets only the capacity that is left, so that no attempt displaces another resource. Once its start is in
/// flight, it keeps that capacity, since others would have to wait for its stop.
fn order_retries(placement: &mut Placement<'_, '_>) {
    let cluster = placement.cluster;
    let (mut first, mut others, mut last) = (Vec::new(), Vec::new(), Vec::new());
    for top in std::mem::take(&mut placement.order) {
        let leaves = cluster.leaves(top);
        let is_up = leaves.iter().any(|leaf| cluster.runs_well(cluster.resource(*leaf)));
        let retried =
            Vec::from_iter(leaves.into_iter().filter(|it| !is_up && cluster.is_retried(*it)));
        let starts = retried.iter().filter_map(|leaf| {
            Some((*leaf, cluster.resource(*leaf).pending.filter(|it| it.task == "start")?.node))
        });
        let starts = Vec::from_iter(starts);
        for (leaf, node) in &starts {
            placement.rescore(*leaf, *node, Cause::Stickiness, |score| score + Score::INFINITY);
        }
        match (retried.is_empty(), starts.is_empty()) {
            (true, _) => others.push(top),
            (false, true) => last.push(top),
            (false, false) => first.push(top),
        }
    }
    placement.order = [first, others, last].concat();
}
