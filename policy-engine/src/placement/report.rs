//! Writes the lines of the score report while resources are placed. If a resource's assignment is retried, its lines
//! are written again.

use super::hash_order::hash_order;
use crate::cluster::situation::Situation;
use crate::model::ids::{NodeId, ResourceId};
use crate::model::score_line::{AssignStage, ScoreLine};
use crate::placement::Placement;
use cib_model::Score;

/// Writes a line for each node in a resource's table. Removed resources have none.
pub(super) fn table(placement: &mut Placement<'_, '_>, r: ResourceId, stage: AssignStage) {
    if placement.resource(r).flags.removed {
        return;
    }
    placement.trace.reported(r);
    if !placement.cluster.switches.scores {
        return;
    }
    for &node in &placement.cluster.node_order {
        let resource = placement.resource(r);
        let Some(entry) = placement.table(r).get(node) else { continue };
        let line = ScoreLine::Allocation {
            stage,
            resource: resource.id.clone(),
            node: placement.node(node).name.as_ref().into(),
            score: entry.score,
        };
        placement.score_lines.push(line);
    }
}

/// Writes the table of a collective and those of all its parts.
pub(super) fn tree(placement: &mut Placement<'_, '_>, r: ResourceId, stage: AssignStage) {
    let asked = placement.cluster.switches.scores || placement.trace.enabled();
    if !asked || placement.resource(r).flags.removed {
        return;
    }
    table(placement, r, stage);
    for i in 0..placement.children(r).len() {
        let child = placement.children(r)[i];
        tree(placement, child, stage);
    }
}

/// Writes the promotion score of an instance.
pub(super) fn promotion(
    placement: &mut Placement<'_, '_>,
    r: ResourceId,
    node: Option<NodeId>,
    score: Score,
) {
    if placement.cluster.switches.scores {
        let line = ScoreLine::Promotion {
            resource: placement.resource(r).id.clone(),
            node: node.map(|n| placement.node(n).name.as_ref().into()),
            score,
        };
        placement.score_lines.push(line);
    }
}

/// Writes the remaining capacity of all nodes except bundle nodes.
pub(super) fn capacities(placement: &mut Placement<'_, '_>, comment: &'static str) {
    if !placement.cluster.switches.utilization {
        return;
    }
    for &node in &placement.cluster.node_order {
        if placement.cluster.is_bundle_node(node) {
            continue;
        }
        let n = placement.node(node);
        let values =
            placement.load(node).capacity().map(|(k, v)| (k.to_string(), v.to_string())).collect();
        let line = ScoreLine::Capacity {
            comment,
            node: n.name.as_ref().into(),
            values: in_table_order(values),
        };
        placement.score_lines.push(line);
    }
}

/// Writes what a primitive uses of its node's capacity.
pub(super) fn utilization(placement: &mut Placement<'_, '_>, r: ResourceId, node: NodeId) {
    if !placement.cluster.switches.utilization {
        return;
    }
    let resource = placement.resource(r);
    let values = resource.utilization.iter().map(|(k, v)| (k.to_string(), v.to_string())).collect();
    let line = ScoreLine::Utilization {
        resource: resource.id.clone(),
        node: placement.node(node).name.as_ref().into(),
        values: in_table_order(values),
    };
    placement.score_lines.push(line);
}

fn in_table_order(values: Vec<(String, String)>) -> Vec<(String, String)> {
    let names: Vec<&str> = values.iter().map(|(k, _)| k.as_str()).collect();
    hash_order(&names).into_iter().map(|i| values[i].clone()).collect()
}
