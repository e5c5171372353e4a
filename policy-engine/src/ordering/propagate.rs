//! Applies the relations to the actions until nothing changes any more.

use super::blocking;
use super::effective::{instances_for, seen_from};
use super::evaluate::{self, Changed};
use crate::cluster::Cluster;
use crate::model::action::{Order, Relation};
use crate::model::ids::{ActionId, NodeId, ResourceId};
use crate::model::task::{Key, NotifyPhase, Task};
use crate::model::trace::By;

/// Chains of orderings make this recurse deeply: if less stack than this is left, more is
/// allocated.
const RED_ZONE: usize = 64 * 1024;
const STACK_STEP: usize = 4 * 1024 * 1024;

/// Updates every action, newest first.
pub fn propagate(cluster: &mut Cluster<'_>) {
    for id in cluster.actions.ids().rev() {
        update(cluster, id);
    }
}

/// Applies all relations to the actions before this one. If it has changed, the actions after it
/// are updated.
pub fn update(cluster: &mut Cluster<'_>, then: ActionId) {
    let action = &cluster.actions[then];
    if action.plain
        && action.min_inputs == 0
        && action.before.iter().all(Relation::is_mere_sequence)
    {
        return;
    }
    stacker::maybe_grow(RED_ZONE, STACK_STEP, || update_once(cluster, then));
}

fn update_once(cluster: &mut Cluster<'_>, then: ActionId) {
    let entry = cluster.actions[then].flags;
    let min_inputs = cluster.actions[then].min_inputs;
    let mut count = 0;
    if min_inputs > 0 {
        cluster.actions[then].flags.runnable = false;
    }
    let mut then_changed = false;
    for i in (0..cluster.actions[then].before.len()).rev() {
        let changed = input(cluster, then, i, &mut count);
        then_changed |= changed.then;
        if changed.first {
            let first = cluster.actions[then].before[i].other;
            update_after(cluster, first);
            update(cluster, first);
        }
    }
    if min_inputs > 0 {
        then_changed = cluster.actions[then].flags != entry;
    }
    if !then_changed {
        return;
    }
    if entry.runnable && !cluster.actions[then].flags.runnable {
        blocking::block_dependents(cluster, then);
    }
    update(cluster, then);
    update_after(cluster, then);
}

pub fn update_after(cluster: &mut Cluster<'_>, id: ActionId) {
    for i in (0..cluster.actions[id].after.len()).rev() {
        let other = cluster.actions[id].after[i].other;
        update(cluster, other);
    }
}

/// Applies one relation of `then` to an earlier action.
fn input(cluster: &mut Cluster<'_>, then: ActionId, i: usize, count: &mut u32) -> Changed {
    let relation = cluster.actions[then].before[i];
    let first = relation.other;
    if relation.flags.is_empty() {
        return Changed::default();
    }
    if relation.is_mere_sequence() {
        let collective = cluster.actions[then].resource.filter(|_| !cluster.actions[then].plain);
        if collective.is_none_or(|r| is_made_of_primitives(cluster, r)) {
            if collective.is_some() {
                // The relation changes nothing, but the state of the collective's action has to be
                // computed from its parts.
                let node = cluster.actions[first].node;
                seen_from(cluster, then, node);
            }
            return Changed::default();
        }
    }
    let then_node = node_of(cluster, then);
    let first_node = node_of(cluster, first);
    if relation.flags.has(Order::SAME_NODE)
        && let (Some(t), Some(f)) = (then_node, first_node)
        && t != f
    {
        cluster.actions[then].before[i].flags = Order::NONE;
        return Changed::default();
    }
    if relation.flags.has(Order::THEN_CANCELS_FIRST) && cluster.actions[then].required() {
        let before = cluster.actions[first].flags;
        if cluster.actions[first].required() {
            cluster.actions[first].flags.optional = true;
        }
        let f = &cluster.actions[first];
        let after = f.flags;
        if f.task == Task::ReloadAgent
            && let Some(r) = f.resource
        {
            cluster.resource_mut(r).flags.reload = false;
        }
        cluster.trace.acted(first, before, after, By::Relation(then, relation.flags));
    }
    let remapped = remap(cluster, first, then);
    if remapped != first {
        let new = cluster.actions.relate(remapped, then, relation.flags);
        if new {
            cluster.actions[then].before[i].flags = Order::NONE;
        }
        return Changed { first: false, then: new };
    }
    let first_seen = seen_from(cluster, first, then_node);
    let then_seen = seen_from(cluster, then, first_node);
    evaluate::relation(cluster, then, i, first_seen, then_seen, count)
}

fn is_made_of_primitives(cluster: &Cluster<'_>, r: ResourceId) -> bool {
    cluster.resource(r).is_group()
        || instances_for(cluster, r, Task::Start).all(|part| cluster.resource(part).is_primitive())
}

/// The node of an action. For the start of a group, the node that its members share.
fn node_of(cluster: &Cluster<'_>, id: ActionId) -> Option<NodeId> {
    let a = &cluster.actions[id];
    if a.node.is_some() {
        return a.node;
    }
    let r = a.resource.filter(|r| a.task == Task::Start && cluster.resource(*r).is_group())?;
    cluster.assigned_node(r)
}

/// An action that waits for a collective waits until its operation is complete on all parts, and
/// until all notifications are confirmed.
fn remap(cluster: &Cluster<'_>, first: ActionId, then: ActionId) -> ActionId {
    let f = &cluster.actions[first];
    let Some(r) = f.resource else {
        return first;
    };
    let t = cluster.actions[then].resource;
    let res = cluster.resource(r);
    if res.is_primitive()
        || t.is_none_or(|t| t == r || cluster.is_ancestor(r, t))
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
    let told = res.flags.notify && (res.is_clone() || cluster.bundle_of(r).is_some());
    let key = if told {
        Key::Notify { phase: NotifyPhase::ConfirmedPost, task: completion }
    } else {
        Key::op(completion)
    };
    cluster.actions.oldest(r, key, None).unwrap_or(first)
}
