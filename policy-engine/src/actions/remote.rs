//! Determines the state of Pacemaker Remote connections, and orders actions on remote nodes relative to the start and
//! stop of their connection.

use crate::actions::Graph;
use crate::actions::action::Action;
use crate::actions::order::Order;
use crate::actions::relations::End;
use crate::cluster::situation::Situation;
use crate::model::ids::{ActionId, NodeId, ResourceId};
use crate::model::role::Role;
use crate::model::task::Task;

/// State of the connection to a remote node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum State {
    /// No cluster node hosts the connection, or the remote node has been fenced and has not reconnected yet.
    Unknown,
    /// The connection is active on a cluster node that is online and not unclean.
    Alive,
    /// The cluster node that hosted the connection is lost, and another node will re-establish the connection.
    Resting,
    /// The connection has not failed, and will be stopped.
    Stopped,
    /// The connection is lost, and no cluster node can re-establish it.
    Failed,
}

pub fn state(graph: &Graph<'_, '_>, node: NodeId) -> State {
    let Some(connection) = graph.node(node).connection else {
        return State::Unknown;
    };
    let r = graph.resource(connection);
    let (host, all, _) = graph.current_node_and_counts(connection);
    let host = host.map(|h| graph.presence(h));
    if graph.next_role(connection) == Role::Stopped || graph.assigned(connection).is_none() {
        if host.is_some_and(|h| h.unclean) {
            return State::Failed;
        }
        if !graph.has_failed(connection) {
            return State::Stopped;
        }
        let n = graph.node(node);
        let shutdown = n.attributes.get("shutdown").is_some_and(|v| v != "0");
        if graph.next_role(connection) == Role::Stopped
            && r.reconnect_interval_ms > 0
            && n.remote_fenced
            && !shutdown
        {
            return State::Unknown;
        }
        return State::Failed;
    }
    let Some(host) = host else {
        return State::Unknown;
    };
    let migrating = all > 1 && graph.partial_migration(connection).is_some();
    if host.unclean || !host.online || migrating { State::Resting } else { State::Alive }
}

/// Orders actions on Pacemaker Remote nodes relative to starts and stops of the connections.
pub fn order_connections(graph: &mut Graph<'_, '_>) {
    if !graph.cluster.nodes.iter().any(|n| n.is_pacemaker_remote()) {
        return;
    }
    for id in graph.actions.ids().rev() {
        let a = &graph.actions[id];
        let Some(r) = a.resource else {
            continue;
        };
        if graph.resource(r).flags.remote_connection && a.task == Task::ClearFailcount {
            let start = End::of(r, Task::Start);
            graph.defer(End::Action(id), start, Order::ORDER);
            continue;
        }
        let Some(node) = a.node.filter(|_| !a.pseudo()) else {
            continue;
        };
        let n = graph.node(node);
        let Some(connection) = n.connection.filter(|_| n.is_pacemaker_remote()) else {
            continue;
        };
        let task = a.task;
        if task == Task::Start {
            order_moves(graph, r, node, connection);
        }
        if graph.cluster.is_guest(node) {
            order_on_guest(graph, id, node, connection, task);
        } else {
            order_on_remote(graph, id, node, connection, task);
        }
    }
}

/// For a start on a remote node: stops of the same resource on other nodes wait for the connection
/// as well.
fn order_moves(graph: &mut Graph<'_, '_>, r: ResourceId, node: NodeId, connection: ResourceId) {
    for i in 0..graph.actions.of(r).len() {
        let stop = graph.actions.of(r)[i];
        let a = &graph.actions[stop];
        if a.task == Task::Stop && a.node.is_some() && a.node != Some(node) {
            let up = End::of(connection, Task::Start);
            graph.defer(up, End::Action(stop), Order::ORDER);
        }
    }
}

fn up(graph: &mut Graph<'_, '_>, connection: ResourceId, action: ActionId, extra: Order) {
    let start = End::of(connection, Task::Start);
    graph.defer(start, End::Action(action), Order::GUEST_OK | Order::FIRST_BLOCKS | extra);
}

fn down(graph: &mut Graph<'_, '_>, connection: ResourceId, action: ActionId, extra: Order) {
    let stop = End::of(connection, Task::Stop);
    graph.defer(End::Action(action), stop, Order::GUEST_OK | extra);
}

fn order_on_remote(
    graph: &mut Graph<'_, '_>,
    id: ActionId,
    node: NodeId,
    connection: ResourceId,
    task: Task,
) {
    let state = state(graph, node);
    let recurring = graph.actions[id].key.interval_ms() > 0;
    match task {
        Task::Start | Task::Promote => {
            let extra = if state == State::Failed { Order::FIRST_REQ } else { Order::empty() };
            up(graph, connection, id, extra);
        }
        Task::Stop | Task::MigrateTo | Task::MigrateFrom => match state {
            State::Alive => down(graph, connection, id, Order::THEN_REQ),
            State::Failed => {
                let reason = "resources are active but connection is unrecoverable";
                graph.mark_for_fencing(node, reason);
            }
            _ if graph.next_role(connection) == Role::Stopped => {
                down(graph, connection, id, Order::THEN_REQ);
            }
            _ => up(graph, connection, id, Order::empty()),
        },
        Task::Demote => {
            if matches!(state, State::Resting | State::Unknown) {
                up(graph, connection, id, Order::empty());
            }
        }
        _ if recurring => up(graph, connection, id, Order::FIRST_REQ),
        _ => {
            if task == Task::Monitor && state == State::Failed {
                let reason = "resources are in unknown state and connection is unrecoverable";
                graph.mark_for_fencing(node, reason);
            }
            if graph.current_node(connection).is_some() && state == State::Stopped {
                down(graph, connection, id, Order::FIRST_BLOCKS);
            } else {
                up(graph, connection, id, Order::empty());
            }
        }
    }
}

fn order_on_guest(
    graph: &mut Graph<'_, '_>,
    id: ActionId,
    node: NodeId,
    connection: ResourceId,
    task: Task,
) {
    let Some(launcher) = graph.resource(connection).launcher else {
        return;
    };
    let launcher_failed = graph.has_failed(launcher);
    if launcher_failed {
        graph.mark_for_fencing(node, "container failed");
    }
    let recurring = graph.actions[id].key.interval_ms() > 0;
    match task {
        Task::Start | Task::Promote => {
            let start = End::of(launcher, Task::Start);
            let flags = Order::GUEST_OK | Order::FIRST_BLOCKS | Order::FIRST_REQ;
            graph.defer(start, End::Action(id), flags);
            up(graph, connection, id, Order::empty());
        }
        Task::Stop | Task::Demote | Task::MigrateTo | Task::MigrateFrom => {
            if !launcher_failed {
                down(graph, connection, id, Order::empty());
            }
        }
        Task::Cancel | Task::Other(_) if recurring => {}
        _ if recurring => up(graph, connection, id, Order::FIRST_REQ),
        _ => up(graph, connection, id, Order::empty()),
    }
}

/// The task of an action; for a notification, the operation that it is about.
fn effective_task(a: &Action<'_>) -> Task {
    if matches!(a.task, Task::Notify | Task::Notified) {
        return a.meta("notify_operation").and_then(Task::from_known_name).unwrap_or(a.task);
    }
    a.task
}

/// The cluster node through which an action on a Pacemaker Remote node is executed. While the
/// connection moves, that is the old host for stops and the new one for starts.
pub fn router(graph: &Graph<'_, '_>, a: &Action<'_>) -> Option<NodeId> {
    let node = graph.node(a.node?);
    if !node.is_pacemaker_remote() || a.task == Task::Stonith {
        return None;
    }
    let connection = node.connection?;
    let r = graph.resource(connection);
    let began = graph.current_node(connection);
    let ended = graph.assigned(connection);
    match (began, ended) {
        (None, other) | (other, None) => other,
        (Some(b), Some(e)) if b == e => Some(b),
        _ => match effective_task(a) {
            Task::Cancel | Task::Stop | Task::Demote | Task::MigrateFrom | Task::MigrateTo
                if r.launcher.is_some() || graph.partial_migration(connection).is_none() =>
            {
                began
            }
            _ => ended,
        },
    }
}

/// The host of the guest node on which an action is executed: the present host for stops, the
/// future one for starts.
pub fn physical_host(graph: &Graph<'_, '_>, a: &Action<'_>) -> Option<NodeId> {
    let node = a.node?;
    if !graph.cluster.is_guest(node) {
        return None;
    }
    let launcher = graph.cluster.launcher_of(node)?;
    match effective_task(a) {
        Task::Stop | Task::Stopped | Task::Demote | Task::Demoted => graph.current_node(launcher),
        Task::Start | Task::Running | Task::Monitor | Task::Promote | Task::Promoted => {
            graph.assigned(launcher)
        }
        _ => None,
    }
}
