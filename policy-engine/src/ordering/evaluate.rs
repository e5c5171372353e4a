//! Applies each flag of an ordering to the ordered actions and, for a group, clone or bundle, to its members' actions.
//! The effect of each ordering flag is defined in [`flags`](crate::actions::flags).

use super::interleave;
use super::propagate::{update, update_after};
use crate::actions::Graph;
use crate::actions::effective::{Effective, instances_for};
use crate::actions::flags::{Event, Link};
use crate::actions::order::Order;
use crate::cluster::resource::Variant;
use crate::cluster::situation::Situation;
use crate::model::ids::{ActionId, NodeId, ResourceId};
use crate::model::task::Task;

/// Records whether applying an ordering changed its `first` action, its `then` action, or both.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Changed {
    pub first: bool,
    pub then: bool,
}

impl Changed {
    pub fn join(&mut self, other: Changed) {
        self.first |= other.first;
        self.then |= other.then;
    }
}

/// Kinds that also apply to the members or instances of a collective, in the order in which they
/// are evaluated.
const DESCENDING: [Order; 9] = [
    Order::RESTART,
    Order::THEN_REQ,
    Order::PROMOTED_THEN_REQ,
    Order::NESTED_PROBE,
    Order::FIRST_BLOCKS,
    Order::NEEDS_MIGRATABLE_THEN,
    Order::FALLBACK,
    Order::ORDER,
    Order::ASYM,
];

/// Applies the ordering at index `i` of the `then` action's `before` list, one ordering flag at a time.
pub fn relation(
    graph: &mut Graph<'_, '_>,
    then: ActionId,
    i: usize,
    first_seen: Effective,
    then_seen: Effective,
    count: &mut u32,
) -> Changed {
    let first = graph.actions[then].before[i].other;
    let mut flags = graph.actions[then].before[i].flags;
    let mut changed = Changed::default();
    // Of a collective's members and instances all are meant, also those that have no node.
    let then_node = graph.actions[then].node;
    let mut node = then_node;
    if graph.actions[then].resource.is_none() {
        without_resource(graph, first, then, flags, first_seen, count, &mut changed);
    } else {
        if flags.contains(Order::SAME_NODE_FIRST_REQ) {
            flags = (flags & !Order::SAME_NODE_FIRST_REQ) | Order::FIRST_REQ;
            graph.actions[then].before[i].flags = flags;
            node = graph.actions[first].node;
        }
        if flags.contains(Order::FIRST_REQ) {
            changed.join(apply(graph, first, then, first_seen, Order::FIRST_REQ, node));
        }
        node = then_node;
        for flag in DESCENDING {
            if !flags.contains(flag) {
                continue;
            }
            if flag == Order::NESTED_PROBE {
                let r = graph.actions[first].resource;
                let active = r.is_some_and(|r| !graph.resource(r).active_on.is_empty());
                if !first_seen.runnable && active {
                    graph.actions[then].before[i].flags = Order::empty();
                    return changed;
                }
                changed.join(apply(graph, first, then, first_seen, Order::FIRST_BLOCKS, node));
                continue;
            }
            changed.join(apply(graph, first, then, first_seen, flag, node));
        }
    }
    let then_required = !then_seen.optional;
    graph.update(first, Event::DirectlyBefore { then, kinds: flags, then_required });
    let runnable = graph.actions[then].runnable();
    graph.update(then, Event::DirectlyAfter(Link { other: first, kind: flags, first: first_seen }));
    // That an action is forced changes nothing for others.
    changed.then |= graph.actions[then].runnable() != runnable;
    changed
}

/// Relations whose later action has no resource: fencing, shutdown, or a pseudo-action.
fn without_resource(
    graph: &mut Graph<'_, '_>,
    first: ActionId,
    then: ActionId,
    flags: Order,
    first_seen: Effective,
    count: &mut u32,
    changed: &mut Changed,
) {
    let after = |kind| Event::After(Link { other: first, kind, first: first_seen });
    if flags.intersects(Order::FIRST_REQ | Order::SAME_NODE_FIRST_REQ) {
        changed.then |= graph.update(then, after(Order::FIRST_REQ));
    }
    if flags.contains(Order::THEN_REQ) {
        changed.join(apply(graph, first, then, first_seen, Order::THEN_REQ, None));
    }
    if flags.contains(Order::MIN) && first_seen.runnable {
        *count += 1;
        changed.then |= graph.update(then, Event::Counted(first, *count));
    }
    if flags.contains(Order::FIRST_BLOCKS) {
        changed.then |= graph.update(then, after(Order::FIRST_BLOCKS));
    }
}

/// Applies one ordering flag to a pair of actions. For a group, clone or bundle, it is applied first to the resource's
/// own action and then to the actions of its members or instances.
pub fn apply(
    graph: &mut Graph<'_, '_>,
    first: ActionId,
    then: ActionId,
    first_seen: Effective,
    flag: Order,
    node: Option<NodeId>,
) -> Changed {
    let governing = if flag == Order::THEN_REQ { first } else { then };
    let variant = graph.actions[governing].resource.map(|r| &graph.resource(r).variant);
    match variant {
        None | Some(Variant::Primitive) => apply_to_pair(graph, first, then, first_seen, flag),
        Some(Variant::Group(_)) => {
            let mut changed = apply_to_pair(graph, first, then, first_seen, flag);
            let task = graph.actions[then].task;
            if !reaches_primitives(task, flag) {
                return changed;
            }
            for member in children_of(graph, then) {
                if let Some(id) = graph.actions.newest(member, task, node) {
                    changed.join(apply(graph, first, id, first_seen, flag, node));
                }
            }
            changed
        }
        Some(Variant::Clone(_) | Variant::Bundle(_)) => {
            if interleave::applies(graph, first, then) {
                return interleave::apply(graph, first, then, flag, node);
            }
            let mut changed = apply_to_pair(graph, first, then, first_seen, flag);
            changed.join(apply_to_instances(graph, first, then, first_seen, flag, node));
            changed
        }
    }
}

/// Can a kind of relation of a collective's action change the actions of its primitives? Primitives
/// have no completion tasks, and `ORDER` changes nothing.
fn reaches_primitives(task: Task, flag: Order) -> bool {
    task.plain() == task && flag != Order::ORDER
}

fn children_of(graph: &Graph<'_, '_>, id: ActionId) -> Vec<ResourceId> {
    graph.actions[id].resource.map(|r| graph.children(r).to_vec()).unwrap_or_default()
}

fn apply_to_instances(
    graph: &mut Graph<'_, '_>,
    first: ActionId,
    then: ActionId,
    first_seen: Effective,
    flag: Order,
    node: Option<NodeId>,
) -> Changed {
    let mut changed = Changed::default();
    let Some(r) = graph.actions[then].resource else {
        return changed;
    };
    let task = graph.actions[then].task;
    let parts: Vec<_> = instances_for(graph, r, Task::Start).collect();
    let primitives = parts.iter().all(|part| graph.resource(*part).is_primitive());
    if primitives && !reaches_primitives(task, flag) {
        return changed;
    }
    for instance in parts {
        let Some(id) = graph.actions.newest(instance, task, node) else {
            continue;
        };
        if !crate::actions::effective::effective(graph, id, node).runnable {
            continue;
        }
        let one = apply(graph, first, id, first_seen, flag, node);
        changed.join(one);
        if one.then {
            update_after(graph, id);
        }
    }
    changed
}

/// Applies one kind of relation to two actions.
fn apply_to_pair(
    graph: &mut Graph<'_, '_>,
    first: ActionId,
    then: ActionId,
    first_seen: Effective,
    flag: Order,
) -> Changed {
    if flag == Order::ORDER {
        return Changed::default();
    }
    let link = |other| Link { other, kind: flag, first: first_seen };
    let changed = Changed {
        first: graph.update(first, Event::Before(link(then))),
        then: graph.update(then, Event::After(link(first))),
    };
    if changed.then
        && graph.actions[then].resource.is_some_and(|r| graph.resource(r).parent.is_some())
    {
        update(graph, then);
    }
    changed
}
