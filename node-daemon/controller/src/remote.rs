//! Pacemaker Remote nodes, including guest nodes: hosts without a cluster stack, on which a cluster node runs agents
//! over a connection.
//!
//! The connection is a resource, `ocf:pacemaker:remote`, whose agent is built into the executor. This module reports
//! the state of such nodes to the CIB, the attribute manager and the other controllers, and handles their reports. The
//! node that hosts the connection tracks it in `resources::connection`.

use std::time::Duration;

use cib_model::Document;
use cluster_messages::{CibUpdate, ControllerPeer, NodeId, RemoteState, SubsystemId};

use crate::context::{Call, Context, ago};
use crate::status::{delete_all, modify_status};
use crate::{alerts, attributes, status};

/// How inexactly it is known when the last connection was lost.
const MARGIN: Duration = Duration::from_secs(20);

/// Whether a Pacemaker Remote node has come up or was lost, as the DC sees a report about it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Presence {
    Came,
    Lost,
}

/// Handles another controller's report about a Pacemaker Remote node.
pub fn told(cx: &mut Context, from: NodeId, node: &str, state: RemoteState) -> Option<Presence> {
    let remote = cx.remotes.entry(node);
    let told = remote.told;
    let has_another_host = remote.host.is_some_and(|host| host != from);
    match state {
        RemoteState::Up { running_ms, connected_ms } => {
            let since = ago(connected_ms, cx.now);
            if has_another_host && remote.connected > since {
                // While the sender was cut off, another has taken the connection over.
                return None;
            }
            (remote.up, remote.host, remote.orphaned) = (true, Some(from), None);
            remote.connected = since;
            remote.began = running_ms.map(|running| ago(running, cx.now));
            remote.told = true;
            let news = ControllerPeer::RemoteState { node: node.to_owned(), state };
            cx.out.here(SubsystemId::Fencer, Box::new(news));
            if !told {
                alerts::member(cx, node, node, true);
            }
            (!told).then_some(Presence::Came)
        }
        RemoteState::Unreachable if has_another_host => None,
        RemoteState::Unreachable => {
            remote.host = None;
            Some(Presence::Lost)
        }
        RemoteState::Down => {
            (remote.up, remote.host, remote.orphaned) = (false, None, None);
            remote.told = false;
            if told {
                alerts::member(cx, node, node, false);
            }
            Some(Presence::Lost)
        }
    }
}

/// Handles a new connection to a Pacemaker Remote node, whether the first or one after a stop or a loss, and discards
/// the node's earlier state.
pub fn come_up(cx: &mut Context, node: &str, uptime: Option<Duration>, start_state: Option<&str>) {
    let orphaned = cx.remotes.entry(node).orphaned;
    let has_stayed = orphaned.is_some_and(|since| {
        uptime.is_some_and(|uptime| uptime + MARGIN >= cx.now.elapsed.saturating_sub(since))
    });
    if !has_stayed {
        attributes::drop_all(cx, node);
    }
    attributes::mark_remote(cx, node);
    write_up(cx, node, start_state);
}

/// Handles a clean disconnection from a Pacemaker Remote node. One that `has_shut_down` with nothing on it needs no
/// fencing until it is connected again, just as after a fencing.
pub fn bring_down(cx: &mut Context, node: &str, has_shut_down: bool) {
    let remote = cx.remotes.entry(node);
    (remote.up, remote.host, remote.orphaned) = (false, None, None);
    attributes::drop_all(cx, node);
    write_down(cx, node, has_shut_down.then(|| cx.now.epoch().max(1)));
    tell(cx, node.to_owned(), RemoteState::Down);
}

pub fn tell(cx: &mut Context, node: String, state: RemoteState) {
    cx.tell_all(ControllerPeer::RemoteState { node, state });
}

/// Reports this node's remote connections to nodes that have just joined.
pub fn tell_connections(cx: &mut Context) {
    for node in &cx.remotes.connected_to(cx.me) {
        attributes::mark_remote(cx, node);
        let running_ms = cx.remotes.running(node, cx.now);
        let connected_ms = cx.remotes.connected_for(node, cx.now);
        tell(cx, node.to_owned(), RemoteState::Up { running_ms, connected_ms });
    }
}

/// On the DC: records which Pacemaker Remote nodes a transition puts into or takes out of maintenance mode, and
/// notifies all controllers.
pub fn change_maintenance(cx: &mut Context, nodes: &[(String, bool)]) {
    write_maintenance(cx, nodes);
    cx.tell_all(ControllerPeer::RemoteMaintenance(nodes.to_vec()));
}

/// On the DC: records that a Pacemaker Remote node was fenced, so it runs no resources and may be reconnected.
pub fn record_fenced(cx: &mut Context, node: &str) {
    attributes::drop_all(cx, node);
    write_down(cx, node, Some(cx.now.epoch()));
    tell(cx, node.to_owned(), RemoteState::Down);
}

/// It is a member without history, and was not fenced since.
fn write_up(cx: &mut Context, node: &str, start_state: Option<&str>) {
    let since = cx.now.epoch().to_string();
    let mut updates = status::history_removal(cx, node);
    updates.push(node_state(node, &[("in_ccm", &since), ("node_fenced", "0")]));
    if let Some(state @ ("standby" | "online")) = start_state {
        let attributes = [("uname", node), ("type", "remote")];
        updates.extend(crate::start_state::updates(node, &attributes, state == "standby"));
    }
    cx.write(updates, Call::Write { what: "Pacemaker Remote node" });
}

/// It is no member, and fenced at this time if it was; then it has no history either.
fn write_down(cx: &mut Context, node: &str, fenced: Option<i64>) {
    let Some(fenced) = fenced else {
        let updates = vec![node_state(node, &[("in_ccm", "0")])];
        return cx.write(updates, Call::Write { what: "Pacemaker Remote node" });
    };
    let attributes = [("in_ccm", "0"), ("node_fenced", &*fenced.to_string())];
    let updates = vec![
        node_state(node, &attributes),
        delete_all(format!("/cib/status/node_state[@uname='{node}']/lrm")),
    ];
    cx.write(updates, Call::Fenced);
}

fn write_maintenance(cx: &mut Context, nodes: &[(String, bool)]) {
    let value = |on: bool| if on { "1" } else { "0" };
    let update =
        |(node, on): &(String, bool)| node_state(node, &[("node_in_maintenance", value(*on))]);
    let updates = nodes.iter().map(update).collect();
    cx.write(updates, Call::Write { what: "maintenance" });
}

/// A part of a Pacemaker Remote node's `node_state`.
fn node_state(node: &str, attributes: &[(&str, &str)]) -> CibUpdate {
    let mut document = Document::new("node_state");
    let root = document.root_id();
    let fixed = [
        ("id", node),
        ("uname", node),
        ("remote_node", "true"),
        ("crm-debug-origin", "controller"),
    ];
    for (name, value) in fixed.iter().chain(attributes) {
        document.set_attribute(root, name, value);
    }
    modify_status(document)
}

/// What is in flight on a Pacemaker Remote node, but not for those who are connected to it now, has no end that
/// anybody hears of, or never got there: those resources are looked for again. `known` are the others.
pub(crate) fn removal_of_unheard_of(node: &str, known: &[&str]) -> CibUpdate {
    let known: String = known.iter().map(|id| format!("[not(@id='{id}')]")).collect();
    let in_flight = "[lrm_rsc_op[@op-status='-1' and @interval='0']]";
    let history = format!("lrm_resource{known}{in_flight}/lrm_rsc_op");
    delete_all(format!("/cib/status/node_state[@uname='{node}']//{history}"))
}
