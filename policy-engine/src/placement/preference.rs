//! Compares nodes for a resource: higher score, then free capacity (strategy `balanced`), fewer
//! assigned resources, the current node, name.

use super::hash_order::hash_order;
use super::utilization;
use crate::cluster::node::Presence;
use crate::cluster::options::PlacementStrategy;
use crate::cluster::situation::Situation;
use crate::model::ids::NodeId;
use crate::model::merge_sort::{first_sorted, merge_sort};
use crate::model::table::NodeTable;
use crate::placement::utilization::Load;
use cib_model::Score;
use std::cmp::Ordering;

/// Sorts a resource's allowed nodes, most preferred first. `current` is the node on which the resource is active.
pub fn node_preference<'d>(
    at: &impl Situation<'d>,
    loads: &[Load<'_>],
    table: &NodeTable,
    current: Option<NodeId>,
) -> Vec<NodeId> {
    if at.cluster().options.placement_strategy == PlacementStrategy::Balanced {
        let mut nodes = unsorted(at, table);
        merge_sort(&mut nodes, &mut |x, y| compare(loads, *x, *y, current));
        return nodes.into_iter().map(|(node, _)| node).collect();
    }
    let mut ranked: Vec<_> = ranks(at, loads, table, current).collect();
    ranked.sort_by_key(|(rank, _)| *rank);
    ranked.into_iter().map(|(_, node)| node).collect()
}

/// The resource's most preferred node. Equivalent to the first result of [`node_preference`], but without sorting the
/// other nodes.
pub fn preferred_node<'d>(
    at: &impl Situation<'d>,
    loads: &[Load<'_>],
    table: &NodeTable,
    current: Option<NodeId>,
) -> Option<NodeId> {
    if at.cluster().options.placement_strategy == PlacementStrategy::Balanced {
        return first_sorted(&unsorted(at, table), &|x, y| compare(loads, *x, *y, current))
            .map(|(node, _)| node);
    }
    ranks(at, loads, table, current).min_by_key(|(rank, _)| *rank).map(|(_, node)| node)
}

/// Sort key of a node, lowest first. The first number has the distance to the highest score and the
/// load, the second whether it is another node than the current one and the rank of its name.
type Rank = (u64, u64);

fn ranks<'d>(
    at: &impl Situation<'d>,
    loads: &[Load<'_>],
    table: &NodeTable,
    current: Option<NodeId>,
) -> impl Iterator<Item = (Rank, NodeId)> {
    let by_load = at.cluster().options.placement_strategy != PlacementStrategy::Minimal;
    let current = current.filter(|_| by_load);
    let entries = table.by_id().zip(loads).enumerate();
    entries.filter_map(move |(i, (entry, n))| {
        let node = NodeId::from(i);
        let score = score_there(at.presence(node), entry?.score);
        let lacks = (Score::INFINITY.value() - score.value()) as u64;
        let load = if by_load { n.count } else { 0 };
        let elsewhere = current.is_some_and(|current| current != node);
        Some((
            (lacks << 32 | u64::from(load), u64::from(elsewhere) << 32 | u64::from(n.name_rank)),
            node,
        ))
    })
}

/// The score that counts: −INFINITY for a node that is not available.
fn score_there(node: Presence, score: Score) -> Score {
    if node.available() { score } else { Score::MINUS_INFINITY }
}

/// The nodes and their scores before a sort by [`compare`]. That is not transitive, so the result depends on this order
/// and on the sort algorithm.
fn unsorted<'d>(at: &impl Situation<'d>, table: &NodeTable) -> Vec<(NodeId, Score)> {
    let score = |n| table.get(n).map_or(Score::MINUS_INFINITY, |e| e.score);
    iteration_order(at, table)
        .into_iter()
        .rev()
        .map(|n| (n, score_there(at.presence(n), score(n))))
        .collect()
}

/// The nodes of a table in the order in which Pacemaker walks it.
pub(super) fn iteration_order<'d>(at: &impl Situation<'d>, table: &NodeTable) -> Vec<NodeId> {
    let nodes: Vec<NodeId> =
        at.cluster().node_order.iter().copied().filter(|n| table.contains(*n)).collect();
    let ids: Vec<&str> = nodes.iter().map(|n| &*at.node(*n).id).collect();
    hash_order(&ids).into_iter().map(|i| nodes[i]).collect()
}

/// Free capacity counts before the load.
fn compare(
    loads: &[Load<'_>],
    (x, x_score): (NodeId, Score),
    (y, y_score): (NodeId, Score),
    current: Option<NodeId>,
) -> Ordering {
    if x_score != y_score {
        return y_score.cmp(&x_score);
    }
    let (nx, ny) = (&loads[x.index()], &loads[y.index()]);
    utilization::compare_capacity(nx, ny)
        .then_with(|| nx.count.cmp(&ny.count))
        .then_with(|| (current != Some(x)).cmp(&(current != Some(y))))
        .then_with(|| nx.name_rank.cmp(&ny.name_rank))
}
