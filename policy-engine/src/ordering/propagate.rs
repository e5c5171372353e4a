//! Propagates action flags along orderings until no action changes.

use super::blocking;
use super::evaluate::{self, Changed};
use crate::actions::Graph;
use crate::actions::action::Relation;
use crate::actions::effective::{instances_for, seen_from};
use crate::actions::flags::Event;
use crate::actions::order::Order;
use crate::cluster::situation::Situation;
use crate::model::ids::{ActionId, NodeId, ResourceId};
use crate::model::task::{Key, NotifyPhase, Task};

/// Chains of orderings make this recurse deeply: if less stack than this is left, more is
/// allocated.
const RED_ZONE: usize = 64 * 1024;
const STACK_STEP: usize = 4 * 1024 * 1024;

/// Applies the orderings of every action to its flags, newest action first.
pub fn propagate(graph: &mut Graph<'_, '_>) {
    let mut promotions = live_promotions(graph);
    loop {
        for id in graph.actions.ids().rev() {
            update(graph, id);
        }
        // A clone takes its flags from its instances without updating the actions that wait for it.
        if std::mem::replace(&mut promotions, live_promotions(graph)) >= promotions {
            return;
        }
    }
}

/// The number of required promotions; 0 where the result has to be Pacemaker's.
fn live_promotions(graph: &Graph<'_, '_>) -> usize {
    let actions = graph.actions.ids().take_while(|_| graph.cluster.switches.live);
    actions.map(|id| &graph.actions[id]).filter(|a| a.task == Task::Promote && a.required()).count()
}

/// Applies the orderings between `then` and each action before it. If `then` changes, the actions ordered after it are
/// updated too.
pub fn update(graph: &mut Graph<'_, '_>, then: ActionId) {
    let action = &graph.actions[then];
    if action.plain
        && action.min_inputs == 0
        && action.before.iter().all(Relation::is_mere_sequence)
    {
        return;
    }
    stacker::maybe_grow(RED_ZONE, STACK_STEP, || update_once(graph, then));
}

fn update_once(graph: &mut Graph<'_, '_>, then: ActionId) {
    let entry = graph.actions[then].flags();
    let min_inputs = graph.actions[then].min_inputs;
    let mut count = 0;
    if min_inputs > 0 {
        graph.update(then, Event::Recount);
    }
    let mut then_changed = false;
    for i in (0..graph.actions[then].before.len()).rev() {
        let changed = input(graph, then, i, &mut count);
        then_changed |= changed.then;
        if changed.first {
            let first = graph.actions[then].before[i].other;
            update_after(graph, first);
            update(graph, first);
        }
    }
    if min_inputs > 0 {
        then_changed = graph.actions[then].flags() != entry;
    }
    if !then_changed {
        return;
    }
    if entry.runnable() && !graph.actions[then].runnable() {
        blocking::block_dependents(graph, then);
    }
    update(graph, then);
    update_after(graph, then);
}

pub fn update_after(graph: &mut Graph<'_, '_>, id: ActionId) {
    for i in (0..graph.actions[id].after.len()).rev() {
        let other = graph.actions[id].after[i].other;
        update(graph, other);
    }
}

/// Applies one relation of `then` to an earlier action.
fn input(graph: &mut Graph<'_, '_>, then: ActionId, i: usize, count: &mut u32) -> Changed {
    let relation = graph.actions[then].before[i];
    let first = relation.other;
    if relation.flags.is_empty() {
        return Changed::default();
    }
    if relation.is_mere_sequence() {
        let collective = graph.actions[then].resource.filter(|_| !graph.actions[then].plain);
        if collective.is_none_or(|r| is_made_of_primitives(graph, r)) {
            if collective.is_some() {
                // The relation changes nothing, but the state of the collective's action has to be
                // computed from its parts.
                let node = graph.actions[first].node;
                seen_from(graph, then, node);
            }
            return Changed::default();
        }
    }
    let then_node = node_of(graph, then);
    let first_node = node_of(graph, first);
    if relation.flags.contains(Order::SAME_NODE)
        && let (Some(t), Some(f)) = (then_node, first_node)
        && t != f
    {
        graph.actions[then].before[i].flags = Order::empty();
        return Changed::default();
    }
    if relation.flags.contains(Order::THEN_CANCELS_FIRST) {
        graph.update(first, Event::YieldsTo(then));
    }
    let remapped = remap(graph, first, then);
    if remapped != first {
        let new = graph.actions.relate(remapped, then, relation.flags);
        if new {
            graph.actions[then].before[i].flags = Order::empty();
        }
        return Changed { first: false, then: new };
    }
    let first_seen = seen_from(graph, first, then_node);
    let then_seen = seen_from(graph, then, first_node);
    evaluate::relation(graph, then, i, first_seen, then_seen, count)
}

fn is_made_of_primitives(graph: &Graph<'_, '_>, r: ResourceId) -> bool {
    graph.resource(r).is_group()
        || instances_for(graph, r, Task::Start).all(|part| graph.resource(part).is_primitive())
}

/// The node of an action. For the start of a group, the node that its members share.
fn node_of(graph: &Graph<'_, '_>, id: ActionId) -> Option<NodeId> {
    let a = &graph.actions[id];
    if a.node.is_some() {
        return a.node;
    }
    let r = a.resource.filter(|r| a.task == Task::Start && graph.resource(*r).is_group())?;
    graph.assigned_node(r)
}

/// An action that waits for a collective waits until its operation is complete on all parts, and
/// until all notifications are confirmed.
fn remap(graph: &Graph<'_, '_>, first: ActionId, then: ActionId) -> ActionId {
    let f = &graph.actions[first];
    let Some(r) = f.resource else {
        return first;
    };
    let t = graph.actions[then].resource;
    let res = graph.resource(r);
    if res.is_primitive()
        || t.is_none_or(|t| t == r || graph.cluster.is_ancestor(r, t))
        || res.id.contains("notify")
    {
        return first;
    }
    let Key::Op { task, interval_ms: 0 } = f.key else {
        return first;
    };
    let completion = task.completion();
    if completion == task
        && !matches!(task, Task::Running | Task::Stopped | Task::Promoted | Task::Demoted)
    {
        return first;
    }
    let told = res.flags.notify && (res.is_clone() || graph.cluster.bundle_of(r).is_some());
    let key = if told {
        Key::Notify { phase: NotifyPhase::ConfirmedPost, task: completion }
    } else {
        Key::op(completion)
    };
    graph.actions.oldest(r, key, None).unwrap_or(first)
}
