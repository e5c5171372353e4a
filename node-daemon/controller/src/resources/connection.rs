//! The state of a Pacemaker Remote node on the cluster node that hosts its connection.

use std::time::Duration;

use cluster_messages::{
    AgentName, ExecutorPlace, OperationEnd, RemoteEvent, RemoteNews, RemoteOrder, RemoteRequest,
    RemoteState, SubsystemId,
};
use cluster_types::log;

use super::Resources;
use crate::context::{Call, Context, ago};
use crate::remote::removal_of_unheard_of;
use crate::task::Task;
use crate::{attributes, remote};

impl Resources {
    /// Handles an event on one of this node's connections to Pacemaker Remote nodes.
    pub fn remote_event(&mut self, cx: &mut Context, event: RemoteEvent) {
        let RemoteEvent { node, news } = event;
        match news {
            RemoteNews::Executor(event) => {
                self.executor_event(cx, &ExecutorPlace::Remote(node), event);
            }
            RemoteNews::Connected { moved, uptime_s, start_state } => {
                self.places.forget(&ExecutorPlace::Remote(node.clone()));
                let running_ms = uptime_s.map(|uptime| uptime.saturating_mul(1000));
                // The history survives a move, unless the daemon has restarted unnoticed, or has cancelled its
                // monitors because the old connection broke first.
                let was_interrupted =
                    cx.remotes.is_up(&node) == Some(true) && cx.remotes.host(&node).is_none();
                if !moved || was_interrupted || cx.remotes.is_new(&node, running_ms, cx.now) {
                    let uptime = uptime_s.map(Duration::from_secs);
                    remote::come_up(cx, &node, uptime, start_state.as_deref());
                } else {
                    let updates = vec![removal_of_unheard_of(&node, &[])];
                    cx.write(updates, Call::Write { what: "Pacemaker Remote node" });
                }
                let remote = cx.remotes.entry(&node);
                (remote.up, remote.host, remote.orphaned) = (true, Some(cx.me), None);
                remote.began = running_ms.map(|running| ago(running, cx.now));
                (remote.connected, remote.is_leaving) = (ago(0, cx.now), false);
                let state = RemoteState::Up { running_ms, connected_ms: 0 };
                remote::tell(cx, node, state);
            }
            RemoteNews::Lost => self.connection_lost(cx, node),
            RemoteNews::Leaving => {
                log::info!("controller: remote node {node} requested a shutdown");
                cx.remotes.entry(&node).is_leaving = true;
                attributes::set_remote(cx, &node, "shutdown", &cx.now.epoch().max(1).to_string());
                cx.out
                    .here(SubsystemId::Executor, RemoteRequest { node, order: RemoteOrder::LetGo });
            }
        }
    }

    fn connection_lost(&mut self, cx: &mut Context, node: String) {
        let place = ExecutorPlace::Remote(node.clone());
        self.places.forget(&place);
        let remote = cx.remotes.entry(&node);
        let was_here = remote.host == Some(cx.me);
        if was_here && remote.in_maintenance {
            // Whoever maintains it may end it: that is no failure.
            return remote::bring_down(cx, &node, false);
        }
        if was_here {
            remote.host = None;
            log::error!("controller: lost the connection to remote node {node}");
            if !self.places.recurs(&ExecutorPlace::Here, &node) {
                // No monitor will tell.
                let provider = Some("pacemaker".to_owned());
                let (class, kind) = ("ocf".to_owned(), "remote".to_owned());
                let agent = AgentName { class, provider, kind };
                let reason = "Lost connection to remote executor";
                self.fail_resource(cx, &ExecutorPlace::Here, &node, agent, reason);
            }
        }
        remote::tell(cx, node, RemoteState::Unreachable);
    }

    /// Drops this node's connection to a node that was fenced, if it has one.
    pub fn remote_fenced(&mut self, cx: &mut Context, node: &str) {
        if cx.remotes.host(node) == Some(cx.me) {
            let order = RemoteOrder::GiveUp;
            cx.out.here(SubsystemId::Executor, RemoteRequest { node: node.to_owned(), order });
        }
        // In maintenance no monitor reports the loss, so the connection has to be probed.
        if self.places.known(&ExecutorPlace::Here, node).is_some_and(|it| it.agent.is_connection())
            && cx.remotes.entry(node).in_maintenance
        {
            self.delete_resource(cx, &ExecutorPlace::Here, node);
        }
    }

    /// An action of a connection has ended here.
    pub(super) fn connection_acted(&mut self, cx: &mut Context, end: &OperationEnd) {
        if Task::named(&end.action) != Task::Stop || end.exit != 0 || end.status != 0 {
            return;
        }
        let node = end.resource.as_str();
        let place = ExecutorPlace::Remote(node.to_owned());
        let is_empty = !self.places.of(&place).values().any(|known| known.was_active());
        self.places.forget(&place);
        let elsewhere = cx.remotes.host(node).is_some_and(|host| host != cx.me);
        if !elsewhere && cx.remotes.is_up(node) == Some(true) {
            let remote = cx.remotes.entry(node);
            let has_shut_down =
                remote.is_leaving && remote.host.is_some() && !remote.in_maintenance;
            remote::bring_down(cx, node, has_shut_down && is_empty);
        }
    }
}
