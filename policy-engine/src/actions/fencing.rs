//! Fencing and shutdown of nodes, and how actions of resources are ordered around them.

use super::notify;
use crate::actions::Graph;
use crate::actions::action::Needs;
use crate::actions::flags::Event;
use crate::actions::order::Order;
use crate::actions::relations::End;
use crate::cluster::fencing::can_fence;
use crate::cluster::situation::Situation;
use crate::model::ids::{ActionId, NodeId, ResourceId};
use crate::model::notes::Level;
use crate::model::task::Task;

/// Schedules fencing for unclean nodes and shutdown for nodes that requested it. The DC is fenced or shut down last.
pub fn create(graph: &mut Graph<'_, '_>) {
    let have_managed = (0..graph.cluster.resources.len()).any(|r| graph.is_managed(r.into()));
    let mut dc_action = None;
    let mut fencings: Vec<ActionId> = Vec::new();
    let mut shutdowns: Vec<ActionId> = Vec::new();
    for &node in &graph.cluster.node_order {
        if graph.cluster.is_guest(node) {
            if graph.presence(node).remote_reset && have_managed && can_fence(graph, node) {
                fence_guest(graph, node);
            }
            continue;
        }
        let n = graph.node(node);
        let is_dc = n.is_dc;
        if graph.presence(node).unclean && have_managed && can_fence(graph, node) {
            let fencing = graph.require_fencing(node, None, "node is unclean");
            order_resources(graph, node, fencing);
            if is_dc {
                dc_action = Some(fencing);
            } else {
                if !graph.cluster.options.concurrent_fencing
                    && let Some(last) = fencings.last()
                {
                    graph.actions.relate(*last, fencing, Order::ORDER);
                }
                fencings.push(fencing);
            }
        } else if !n.is_pacemaker_remote()
            && graph.presence(node).online
            && graph.presence(node).shutdown
        {
            let shutdown = shut_down(graph, node);
            if is_dc {
                dc_action = Some(shutdown);
            } else {
                shutdowns.push(shutdown);
            }
        } else if graph.presence(node).unclean {
            let text = format!(
                "Resource functionality and data integrity cannot be guaranteed (configure, enable, and test fencing to correct this): node {} is unclean",
                n.name
            );
            graph.notes.message(Level::Warning, text);
        }
    }
    let Some(dc) = dc_action else {
        return;
    };
    if graph.actions[dc].task == Task::DoShutdown {
        for shutdown in shutdowns {
            graph.actions.relate(shutdown, dc, Order::ORDER);
        }
    }
    if graph.cluster.options.concurrent_fencing {
        for fencing in fencings {
            graph.actions.relate(fencing, dc, Order::ORDER);
        }
    } else if let Some(last) = fencings.last() {
        graph.actions.relate(*last, dc, Order::ORDER);
    }
}

/// Creates the shutdown of a node, which waits until all resources are stopped there. It also waits for the tasks of other
/// nodes that shut down, whose leases may need its vote.
fn shut_down(graph: &mut Graph<'_, '_>, node: NodeId) -> ActionId {
    let name = format!("do_shutdown-{}", graph.node(node).name);
    let (id, _) = graph.named_action(Task::DoShutdown, &name, Some(node));
    graph.update(id, Event::Needed);
    graph.actions[id].set_meta("op_no_wait", "true");
    let node_maintenance = graph.node(node).maintenance;
    for stop in graph.actions.ids().rev() {
        let a = &graph.actions[stop];
        let (Some(r), Task::Stop) = (a.resource, a.task) else {
            continue;
        };
        let flags = graph.resource(r).flags;
        let is_leaving = |other| other != node && graph.presence(other).shutdown;
        if graph.resource(r).is_task() && a.node.is_some_and(is_leaving) {
            graph.defer(End::Action(stop), End::Action(id), Order::ORDER);
            continue;
        }
        if a.node != Some(node)
            || node_maintenance
            || flags.maintenance
            || (!graph.is_managed(r) && !flags.blocked)
        {
            continue;
        }
        graph.update(stop, Event::Needed);
        graph.defer(End::Action(stop), End::Action(id), Order::ORDER | Order::FIRST_BLOCKS);
    }
    id
}

/// Fences a guest node: a restart of its launcher does that, so the fencing action is a
/// pseudo-action ordered after the launcher's stop.
fn fence_guest(graph: &mut Graph<'_, '_>, node: NodeId) {
    let connection = graph.node(node).connection;
    let launcher = connection.and_then(|c| graph.resource(c).launcher);
    let newest = |c: &Graph<'_, '_>, r: Option<ResourceId>, task| {
        r.and_then(|r| c.actions.newest(r, task, None))
    };
    let restarts = newest(graph, launcher, Task::Start).is_some();
    let op = if restarts { "reboot" } else { "off" };
    let fencing = graph.require_fencing(node, Some(op), "guest is unclean");
    graph.update(fencing, Event::ImpliedByFencing);
    let strong = Order::FIRST_BLOCKS | Order::FIRST_REQ;
    if let Some(stop) = newest(graph, launcher, Task::Stop) {
        if graph.actions[stop].pseudo() {
            if let Some(host) = graph.actions[stop].node {
                let host_fencing = graph.fencing_action(host, None);
                graph.actions.relate(host_fencing, fencing, strong);
            }
        } else {
            graph.actions.relate(stop, fencing, strong);
        }
    } else if let Some(stop) = newest(graph, connection, Task::Stop) {
        graph.actions.relate(stop, fencing, Order::ORDER);
    }
    order_resources(graph, node, fencing);
}

/// Orders actions of all resources after the fencing of a node. Stops on that node become
/// pseudo-actions, since fencing implies them.
fn order_resources(graph: &mut Graph<'_, '_>, node: NodeId, fencing: ActionId) {
    for &top in graph.placement.order() {
        for leaf in graph.leaves(top) {
            if graph.is_managed(leaf) {
                order_starts(graph, leaf, node, fencing);
                order_stops(graph, leaf, node, fencing);
            }
        }
    }
}

fn order_starts(graph: &mut Graph<'_, '_>, r: ResourceId, node: NodeId, fencing: ActionId) {
    for i in 0..graph.actions.of(r).len() {
        let id = graph.actions.of(r)[i];
        let a = &graph.actions[id];
        match a.needs {
            Needs::Fencing => {
                graph.actions.relate(fencing, id, Order::ORDER);
            }
            Needs::Quorum if a.task == Task::Start && !graph.resource(r).is_task() => {
                let allowed = graph.table(r).contains(node);
                if allowed && !state_known(graph, r, node) {
                    graph.actions.relate(fencing, id, Order::ORDER | Order::FIRST_BLOCKS);
                }
            }
            _ => {}
        }
    }
}

/// Is there history of the resource on the node, or of the anonymous clone of which it is an
/// instance?
fn state_known(graph: &Graph<'_, '_>, r: ResourceId, node: NodeId) -> bool {
    let res = graph.resource(r);
    res.known_on.contains(node)
        || res.parent.is_some_and(|p| {
            let parent = graph.resource(p);
            parent.is_clone() && !res.flags.unique && parent.known_on.contains(node)
        })
}

fn order_stops(graph: &mut Graph<'_, '_>, r: ResourceId, node: NodeId, fencing: ActionId) {
    let guest = graph.cluster.is_guest(node);
    let res = graph.resource(r);
    let implicit = res.requires.fencing || guest;
    let bundled = graph.cluster.bundle_of(r).is_some();
    let (failed, notifies) = (graph.has_failed(r), res.flags.notify);
    let top = graph.cluster.top(r);
    let on_node = |c: &Graph<'_, '_>, task| -> Vec<ActionId> {
        let ids = c.actions.of(r).iter().copied();
        ids.filter(|a| c.actions[*a].task == task && c.actions[*a].node == Some(node)).collect()
    };
    for stop in on_node(graph, Task::Stop) {
        graph.update(stop, Event::ImpliedByFencing);
        if implicit {
            if !bundled {
                graph.actions.relate(fencing, stop, Order::GUEST_OK);
            }
            if let Some(top_stop) = graph.actions.newest(top, Task::Stop, None) {
                graph.actions.relate(fencing, top_stop, Order::GUEST_OK);
            }
        }
        if notifies {
            notify::after_fencing(graph, r, stop, fencing);
        }
    }
    if graph.presence(node).is_sound() && !failed {
        return;
    }
    for demote in on_node(graph, Task::Demote) {
        graph.update(demote, Event::ImpliedByFencing);
        if implicit && !bundled {
            graph.actions.relate(fencing, demote, Order::GUEST_OK | Order::ORDER);
        }
    }
}
