//! Orderings between clones with `interleave=true`: each instance waits only for the instance on
//! its own node.

use super::evaluate::{self, Changed};
use crate::actions::Graph;
use crate::actions::effective::{effective, instances_for};
use crate::actions::order::Order;
use crate::cluster::resource::Variant;
use crate::cluster::situation::Situation;
use crate::model::ids::{ActionId, NodeId, ResourceId};
use crate::model::task::{Key, Task};
use cib_model::settings::MetaAttribute;

pub fn is_interleaved(graph: &Graph<'_, '_>, r: ResourceId) -> bool {
    graph.resource(r).meta(MetaAttribute::Interleave).and_then(cib_model::scalar::parse_boolean)
        == Some(true)
}

/// Returns true if the ordering of the two actions applies instance by instance.
pub fn applies(graph: &Graph<'_, '_>, first: ActionId, then: ActionId) -> bool {
    let (Some(f), Some(t)) = (graph.actions[first].resource, graph.actions[then].resource) else {
        return false;
    };
    let collective = |r: ResourceId| graph.resource(r).is_clone() || graph.resource(r).is_bundle();
    if f == t || !collective(f) || !collective(t) {
        return false;
    }
    let key = graph.actions[then].key;
    let backwards = key.ends_in(Task::Stop) || key.ends_in(Task::Demote);
    is_interleaved(graph, if backwards { f } else { t })
}

/// Applies one ordering flag to each pair of interleaved clone instances that share a node.
pub fn apply(
    graph: &mut Graph<'_, '_>,
    first: ActionId,
    then: ActionId,
    flag: Order,
    node: Option<NodeId>,
) -> Changed {
    let mut changed = Changed::default();
    let (Some(f), Some(t)) = (graph.actions[first].resource, graph.actions[then].resource) else {
        return changed;
    };
    let first_key = graph.actions[first].key;
    let current = first_key.ends_in(Task::Stopped) || first_key.ends_in(Task::Demoted);
    let instances: Vec<_> = instances_for(graph, t, Task::Start).collect();
    for instance in instances {
        let Some(partner) = partner(graph, instance, f, current) else {
            if !current && (flag == Order::FIRST_BLOCKS || flag == Order::FIRST_REQ) {
                changed.then |= unassign(graph, instance);
            }
            continue;
        };
        changed.join(apply_pair(graph, first, then, (partner, instance), flag, node));
    }
    changed
}

/// Takes an instance off its node because it has no partner there. Returns true if it was assigned
/// to one.
fn unassign(graph: &mut Graph<'_, '_>, instance: ResourceId) -> bool {
    let mut any = false;
    for leaf in graph.leaves(instance) {
        any |= graph.assigned(leaf).is_some();
        graph.withdraw(leaf);
    }
    any
}

fn apply_pair(
    graph: &mut Graph<'_, '_>,
    first: ActionId,
    then: ActionId,
    pair: (ResourceId, ResourceId),
    flag: Order,
    node: Option<NodeId>,
) -> Changed {
    let (Some(f), Some(t)) = (graph.actions[first].resource, graph.actions[then].resource) else {
        return Changed::default();
    };
    let own = match graph.actions[first].key {
        Key::Notify { task, .. } => task,
        _ => graph.actions[first].task,
    };
    let plain_children = graph.resource(f).is_bundle()
        || graph.children(f).first().is_some_and(|c| graph.resource(*c).is_primitive());
    let first_task = if plain_children { own.plain() } else { own };
    let then_task = graph.actions[then].task;
    let leaving = matches!(own, Task::Stop | Task::Stopped);
    let role_change =
        matches!(then_task, Task::Promote | Task::Promoted | Task::Demote | Task::Demoted);
    let (fr, f_node) = part(graph, f, pair.0, !leaving, node);
    let (tr, t_node) = part(graph, t, pair.1, role_change, node);
    let (Some(fa), Some(ta)) =
        (graph.actions.newest(fr, first_task, f_node), graph.actions.newest(tr, then_task, t_node))
    else {
        return Changed::default();
    };
    let mut changed = Changed::default();
    if graph.actions.relate(fa, ta, flag) {
        changed = Changed { first: true, then: true };
    }
    let seen = effective(graph, fa, node);
    changed.join(evaluate::apply(graph, fa, ta, seen, flag, node));
    changed
}

/// For a container of a bundle, the instance inside if `inside` says so; its actions are looked up
/// on any node.
fn part(
    graph: &Graph<'_, '_>,
    collective: ResourceId,
    instance: ResourceId,
    inside: bool,
    node: Option<NodeId>,
) -> (ResourceId, Option<NodeId>) {
    let child = graph
        .resource(collective)
        .as_bundle()
        .filter(|_| inside)
        .and_then(|b| b.replicas.iter().find(|r| r.container == instance))
        .and_then(|r| r.child);
    match child {
        Some(child) => (child, None),
        None => (instance, node),
    }
}

/// Finds the instance of clone or bundle `f` that is on the same node as `instance`. Compares current nodes if
/// `current` is set, otherwise assigned nodes.
pub fn partner(
    graph: &Graph<'_, '_>,
    instance: ResourceId,
    f: ResourceId,
    current: bool,
) -> Option<ResourceId> {
    let at = |node: NodeId| {
        instances_for(graph, f, Task::Start)
            .find(|c| !graph.cluster.is_blocked(*c) && location(graph, *c, current) == Some(node))
    };
    if let Some(node) = location(graph, instance, current) {
        return at(node);
    }
    graph.node_preference(instance).into_iter().find_map(at)
}

/// The one node of a resource's primitives: now, or after the transition.
fn location(graph: &Graph<'_, '_>, r: ResourceId, current: bool) -> Option<NodeId> {
    if !current {
        return graph.assigned_node(r);
    }
    if matches!(graph.resource(r).variant, Variant::Primitive) {
        return graph.current_node(r);
    }
    let mut found = None;
    for leaf in graph.leaves(r) {
        match (graph.current_node(leaf), found) {
            (None, _) => {}
            (node, None) => found = node,
            (Some(a), Some(b)) if a == b => {}
            _ => return None,
        }
    }
    found
}
