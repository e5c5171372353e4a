//! Describes factors that affect a resource's placement but do not appear in its scores.

use super::chain::Chains;
use super::reason::Decider;
use super::source::Source;
use crate::actions::Graph;
use crate::cluster::Cluster;
use crate::cluster::constraint::{Colocation, Location};
use crate::cluster::situation::Situation;
use crate::model::ids::{ColocationId, ResourceId};
use crate::model::role::Role;
use crate::model::task::Task;
use cib_model::{DateTime, Element, Score};

/// Kind of the remark about an operation that is wanted and not possible.
pub(super) const BLOCKED: &str = "blocked";

/// Kind of the remark with the deciding reason.
pub(super) const DECISION: &str = "decision";

/// All remarks about a resource.
pub(super) fn of(graph: &Graph<'_, '_>, decider: &Decider<'_, '_>, r: ResourceId) -> Vec<Source> {
    let chains = &decider.chains;
    let text = decider.decide(r).sentence();
    let mut remarks = vec![Source { kind: DECISION, constraint: None, text }];
    let idle = graph.cluster.locations.iter().filter(|l| l.resource == r && l.nodes.is_empty());
    remarks.extend(idle.filter_map(|l| without_effect(graph.cluster, l)));
    remarks.extend(opt_in(graph, chains, r));
    remarks.extend(graph.placement.colocations().enumerate().filter_map(|(id, colocation)| {
        set_aside(graph, chains, r, ColocationId::from(id), colocation)
    }));
    remarks.extend(blocked(graph, r));
    let deadlock = decider.deadlocks.get(&*graph.resource(r).id).cloned();
    remarks.extend(deadlock.map(|text| Source { kind: BLOCKED, constraint: None, text }));
    remarks
}

/// A location constraint whose rule gives no node a score.
pub(super) fn without_effect(cluster: &Cluster<'_>, location: &Location<'_>) -> Option<Source> {
    let constraint = cluster.lookups.location(&location.id)?;
    let rule = cluster.lookups.rule_of(constraint)?;
    let id = constraint.xml_id()?;
    let text = match end(rule, cluster.now) {
        Some(end) => format!("{id} no longer has any effect: its rule expired at {end}"),
        None => format!("{id} has no effect: its rule matches no node"),
    };
    Some(Source { kind: "location", constraint: Some(id.to_owned()), text })
}

/// When a rule ended that holds no more, as the configuration has it.
pub(super) fn end<'d>(rule: Element<'d>, now: DateTime) -> Option<&'d str> {
    if rule.attribute("boolean-op").is_some_and(|op| op.eq_ignore_ascii_case("or")) {
        return None;
    }
    let ends = rule.children_named("date_expression").filter_map(|date| date.attribute("end"));
    let is_past = |end: &&str| DateTime::parse(end, now).is_ok_and(|end| end <= now);
    ends.into_iter().find(is_past)
}

/// Where `symmetric-cluster` is false, a resource runs only where a location constraint allows it.
fn opt_in(graph: &Graph<'_, '_>, chains: &Chains<'_>, r: ResourceId) -> Option<Source> {
    let is_top = graph.resource(r).parent.is_none();
    let is_allowed = graph.cluster.node_order.iter().any(|node| chains.has(r, *node));
    if graph.cluster.options.symmetric || !is_top || is_allowed {
        return None;
    }
    let text =
        "no node is allowed: symmetric-cluster is false, and no location constraint names one";
    Some(Source { kind: "opt-in", constraint: None, text: text.to_owned() })
}

/// A configured colocation that does not hold for the nodes that were chosen.
fn set_aside(
    graph: &Graph<'_, '_>,
    chains: &Chains<'_>,
    r: ResourceId,
    id: ColocationId,
    colocation: &Colocation<'_>,
) -> Option<Source> {
    let Colocation { dependent, primary, score, .. } = *colocation;
    let several = |r: ResourceId| graph.resource(r).is_clone() || graph.resource(r).is_bundle();
    if dependent != r
        || !colocation.explicit
        || score == Score::ZERO
        || several(r)
        || several(primary)
    {
        return None;
    }
    let differs = |role: Role, r| role != Role::Unknown && role != graph.next_role_of(r);
    if differs(colocation.dependent_role, r) || differs(colocation.primary_role, primary) {
        return None;
    }
    let place = |r| {
        let node = graph.node(graph.assigned_node(r)?);
        match &*colocation.node_attribute {
            "#uname" => Some(&*node.name),
            attribute => node.attributes.get(attribute).map(|value| &**value),
        }
    };
    let are_together = place(r)? == place(primary)?;
    if are_together == (score > Score::ZERO) {
        return None;
    }
    let counted = graph.leaves(r).iter().any(|leaf| chains.follows(*leaf, id));
    let name = &graph.resource(r).id;
    let reason = match (colocation.is_mandatory(), counted) {
        (true, _) => format!("{name} could not be placed accordingly"),
        (false, true) => {
            format!("its score {score} is only a preference, and other scores outweigh it")
        }
        (false, false) => {
            format!("its score {score} is only a preference, and would leave no node for {name}")
        }
    };
    let text = format!("colocation {} is not satisfied: {reason}", colocation.id);
    Some(Source { kind: "colocation", constraint: Some(colocation.id.to_string()), text })
}

/// A start or promotion that is needed and not possible.
fn blocked(graph: &Graph<'_, '_>, r: ResourceId) -> Option<Source> {
    let node = graph.resource(r).is_primitive().then(|| graph.assigned_node(r))??;
    let id = *graph.actions.of(r).iter().find(|id| {
        let action = &graph.actions[**id];
        action.node == Some(node)
            && matches!(action.task, Task::Start | Task::Promote)
            && action.required()
            && !action.runnable()
    })?;
    let text = format!("{} on {} is not possible", graph.key_text(id), graph.node(node).name);
    Some(Source { kind: BLOCKED, constraint: None, text })
}
