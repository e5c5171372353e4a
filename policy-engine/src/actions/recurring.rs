//! Recurring operations, usually monitors.

use crate::actions::Graph;
use crate::actions::flags::Event;
use crate::actions::order::Order;
use crate::actions::relations::End;
use crate::cluster::demand::Site;
use crate::cluster::history::entry::rc;
use crate::cluster::situation::Situation;
use crate::model::ids::{ActionId, NodeId, ResourceId};
use crate::model::role::Role;
use crate::model::task::{Key, Task};
use cib_model::elements::Op;

/// A recurring operation as configured. Without role it runs in every active role but the promoted
/// one.
struct Recurring {
    task: Task,
    interval_ms: u64,
    role: Option<Role>,
}

/// Creates the recurring actions of a primitive, and cancels those that do not fit its next role.
pub fn create(graph: &mut Graph<'_, '_>, r: ResourceId) {
    let res = graph.resource(r);
    if res.flags.blocked || res.flags.maintenance {
        return;
    }
    let operations = configured(graph, r);
    let assigned = graph.assigned(r);
    let active = assigned.is_some_and(|n| !graph.node(n).maintenance)
        && (graph.next_role(r) != Role::Stopped || !graph.is_managed(r));
    let start = active.then(|| graph.request(r, Task::Start, 0, assigned, true));
    for op in operations {
        if op.role == Some(Role::Stopped) {
            monitor_stopped(graph, r, &op, assigned);
        } else if let Some(start) = start {
            monitor_active(graph, r, &op, assigned, start);
        }
    }
}

/// The recurring operations that are valid and enabled, in document order.
fn configured(graph: &mut Graph<'_, '_>, r: ResourceId) -> Vec<Recurring> {
    let definition = graph.resource(r).definition;
    let operations = &graph.cluster.definitions[definition.index()].operations;
    if operations.iter().all(|op| op.interval_ms == 0) {
        return Vec::new();
    }

    let mut out = Vec::new();
    for op in operations {
        let same = |o: &&crate::cluster::resource::OperationDefinition<'_>| {
            o.name == op.name && o.interval_ms == op.interval_ms
        };
        if op.interval_ms == 0
            || op.element.xml_id().is_none()
            || matches!(
                op.name,
                "start"
                    | "stop"
                    | "promote"
                    | "demote"
                    | "reload-agent"
                    | "migrate_to"
                    | "migrate_from"
            )
            || operations.iter().filter(same).count() > 1
            || !op.enabled
        {
            continue;
        }
        let role = match Op(op.element).role().text() {
            None => None,
            Some(text) => match Role::parse(text) {
                Some(role) if role != Role::Unknown => Some(role),
                _ => continue,
            },
        };
        let task = graph.names.task(op.name);
        out.push(Recurring { task, interval_ms: op.interval_ms, role });
    }
    out
}

/// Monitors the resource on its assigned node, in the role for which the operation is configured.
fn monitor_active(
    graph: &mut Graph<'_, '_>,
    r: ResourceId,
    op: &Recurring,
    assigned: Option<NodeId>,
    start: ActionId,
) {
    let key = Key::recurring(op.task, op.interval_ms);
    let already = start_optional(graph, start) && {
        let mut any = false;
        let mut reschedule = false;
        for id in graph.actions.besides_probes(r) {
            let a = &graph.actions[*id];
            if a.key == key && a.node == assigned {
                any = true;
                reschedule |= a.reschedule;
            }
        }
        any && !reschedule
    };
    let (current, next, managed) = (graph.current_role(r), graph.next_role(r), graph.is_managed(r));
    let matches = match op.role {
        None => next != Role::Promoted,
        Some(role) => next == role,
    };
    let Some(node) = assigned else {
        return;
    };
    if !matches {
        if already {
            let cancel = graph.cancel(r, op.task, op.interval_ms, Site::of(graph, r, node), None);
            order_cancel(graph, r, cancel, current, next);
        }
        return;
    }
    let id = graph.request(r, op.task, op.interval_ms, assigned, already);
    graph.update(id, Event::Watches(Some(start)));
    if next == Role::Promoted {
        graph.actions[id].target_rc = Some(rc::PROMOTED);
    }
    if managed {
        let then = End::Action(id);
        let on = |task| End::of(r, task);
        let strong = Order::FIRST_REQ | Order::FIRST_BLOCKS;
        graph.defer(on(Task::Start), then, strong);
        graph.defer(on(Task::ReloadAgent), then, strong);
        let weak = Order::ORDER | Order::FIRST_BLOCKS;
        if next == Role::Promoted {
            graph.defer(on(Task::Promote), then, weak);
        } else if current == Role::Promoted {
            graph.defer(on(Task::Demote), then, weak);
        }
    }
}

fn start_optional(graph: &Graph<'_, '_>, start: ActionId) -> bool {
    graph.actions[start].optional()
}

fn order_cancel(
    graph: &mut Graph<'_, '_>,
    r: ResourceId,
    cancel: ActionId,
    current: Role,
    next: Role,
) {
    let lower = matches!(current, Role::Started | Role::Unpromoted);
    let then = if lower && next == Role::Promoted {
        Task::Promote
    } else if lower && next == Role::Stopped {
        Task::Stop
    } else if current == Role::Promoted {
        Task::Demote
    } else {
        return;
    };
    graph.defer(End::Action(cancel), End::of(r, then), Order::FIRST_BLOCKS);
}

/// Monitors with `role=Stopped`: they run on all other nodes and check that the resource is not
/// active there.
fn monitor_stopped(
    graph: &mut Graph<'_, '_>,
    r: ResourceId,
    op: &Recurring,
    assigned: Option<NodeId>,
) {
    let top = graph.cluster.top(r);
    if graph.resource(top).is_clone() && !graph.resource(r).flags.unique {
        return;
    }
    let key = Key::recurring(op.task, op.interval_ms);
    let exists = |c: &Graph<'_, '_>, node: NodeId| {
        c.actions.with_key(r, key).any(|a| c.actions[a].node == Some(node))
    };
    for &node in &graph.cluster.node_order {
        if Some(node) == assigned {
            if exists(graph, node) {
                let cancel =
                    graph.cancel(r, op.task, op.interval_ms, Site::of(graph, r, node), None);
                if matches!(graph.next_role(r), Role::Started | Role::Unpromoted) {
                    let start = End::of(r, Task::Start);
                    graph.defer(End::Action(cancel), start, Order::FIRST_BLOCKS);
                }
            }
            continue;
        }
        let optional = exists(graph, node);
        let id = graph.request(r, op.task, op.interval_ms, Some(node), optional);
        graph.actions[id].target_rc = Some(rc::NOT_RUNNING);
        order_stopped_monitor(graph, r, id, node);
    }
}

fn order_stopped_monitor(graph: &mut Graph<'_, '_>, r: ResourceId, id: ActionId, node: NodeId) {
    let managed = graph.is_managed(r);
    let on_node = |c: &Graph<'_, '_>, wanted: &dyn Fn(Key, Task) -> bool| -> Vec<ActionId> {
        let ids = c.actions.of(r).iter().copied();
        ids.filter(|a| {
            wanted(c.actions[*a].key, c.actions[*a].task) && c.actions[*a].node == Some(node)
        })
        .collect()
    };
    if managed {
        for probe in on_node(graph, &|key, _| key.is_op(Task::Monitor)) {
            graph.actions.relate(probe, id, Order::FIRST_BLOCKS);
        }
        graph.sweeps.relate(r, id, Order::FIRST_BLOCKS | Order::SAME_NODE);
    }
    for stop in on_node(graph, &|_, task| task == Task::Stop) {
        graph.update(id, Event::WatchesAfter(stop));
        if managed {
            graph.actions.relate(stop, id, Order::FIRST_REQ | Order::FIRST_BLOCKS);
        }
    }
    graph.update(id, Event::Watches(None));
}
