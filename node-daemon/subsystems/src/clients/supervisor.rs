//! The IPC endpoint for clients of the supervisor (Pacemaker's `pacemakerd`).

use std::time::Duration;

use cib_model::Document;
use cluster_ipc::frame::Layout;
use cluster_ipc::parts::Message;
use cluster_messages::{ControllerRequest, Now, Outputs, SubsystemId};

use super::authority::Right;
use super::envelope::{Answerer, Request};
use super::session::SessionId;
use super::tag::Tag;
use super::{Clients, Kind};

/// How long the controller may take to say how it is, before it counts as not there yet.
const WAIT_LIMIT: Duration = Duration::from_secs(2);

impl Clients {
    /// Handles a stop request.
    pub(super) fn stop(&mut self, now: Now, out: &mut Outputs) {
        if self.sbd.stop(now.elapsed) {
            let others = self.sessions.iter().filter(|(_, it)| !self.sbd.serves(it.endpoint));
            for id in others.map(|(id, _)| *id).collect::<Vec<_>>() {
                self.close(id);
            }
        }
        self.sbd.exit_if_due(now, out);
    }

    pub(super) fn supervisor_message(
        &mut self,
        now: Now,
        id: SessionId,
        message: &Message,
        document: &Document,
        out: &mut Outputs,
    ) {
        let Some(request) = Request::read(document) else {
            return self.acknowledge(id, message, 76);
        };
        let payload = match request.task.as_str() {
            "ping" => {
                self.acknowledge(id, message, 112);
                let sender = document.root().attribute("crm_sys_from").unwrap_or_default();
                if sender.contains("sbd") && self.has(id, Right::ActAsSbd) {
                    self.sbd.pinged(id);
                }
                let token = self.ask(id, message.clone(), Kind::Supervisor(request));
                if self.relay.on_remote_node {
                    return self.supervisor_state(now, token, None);
                }
                // The controller is the last to start and the first to stop.
                self.wait_limit.push_back((now.elapsed + WAIT_LIMIT, token));
                return out
                    .here(SubsystemId::Controller, ControllerRequest::Ping { token, node: None });
            }
            "quit" => {
                self.acknowledge(id, message, 112);
                // A remote daemon is its service manager's to end.
                let allowed = self.has(id, Right::ShutDown)
                    && !self.relay.on_remote_node
                    && !self.down.contains(&SubsystemId::Controller);
                if allowed {
                    out.here(SubsystemId::Controller, ControllerRequest::Shutdown);
                }
                Tag::new("shutdown")
                    .attribute("op-status", if allowed { "0" } else { "4" })
                    .closed()
            }
            "rm_node_cache" => return self.acknowledge(id, message, 0),
            _ => return self.acknowledge(id, message, 76),
        };
        let Some(session) = self.sessions.get(&id) else { return };
        let from = Answerer { system: "pacemakerd", node: None };
        let text = request.answer(session, now, from, &request.task, &payload);
        self.event(id, &text);
    }

    /// Answers a ping with the supervisor's state, as the state of the controller tells it.
    pub(super) fn supervisor_state(&mut self, now: Now, token: u64, controller: Option<&str>) {
        let Some(pending) = self.answered(token) else { return };
        let (Kind::Supervisor(request), Some(session)) =
            (&pending.kind, self.sessions.get(&pending.session))
        else {
            return;
        };
        let state = match controller {
            // Clients of the 2.1 series up to 2.1.5 give up when they hear of a state that they do not know.
            _ if self.relay.on_remote_node && session.layout == Layout::Old => "running",
            _ if self.relay.on_remote_node => "remote",
            None if self.down.contains(&SubsystemId::Controller) => {
                self.sbd.state(now.elapsed).unwrap_or("starting_daemons")
            }
            None | Some("S_STARTING") => "starting_daemons",
            Some("S_STOPPING" | "S_TERMINATE") => "shutting_down",
            Some(_) => "running",
        };
        let payload = Tag::new("ping_response")
            .attribute("crm_subsystem", "pacemakerd")
            .attribute("pacemakerd_state", state)
            .attribute("crm-timestamp", &now.epoch().to_string())
            .attribute("result", "ok")
            .closed();
        let from = Answerer { system: "pacemakerd", node: None };
        let text = request.answer(session, now, from, &request.task, &payload);
        self.event(pending.session, &text);
    }
}
