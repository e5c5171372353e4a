//! Handles control requests from administrators and corosync clients.

use cluster_configuration::keys::{Effect, KeyChange};
use cluster_ipc::control::Response;
use cluster_ipc::control::admin::{Answer, Code, Counters, Order};
use cluster_ipc::control::server::Caller;
use cluster_types::log;
use cpg::node::NodeEvent;
use mio::Token;
use quorum::votes::{Refusal, Request};

use super::clients::CorosyncClients;
use super::{RingError, RingLoop, SupervisorRequest, reopened};
use crate::messaging::driver::logging;
use crate::messaging::reload;
use crate::messaging::services::map::Value;
use crate::messaging::services::{Client, Code as Outcome, Order as ClientRequest};

/// Callers from this number on are corosync clients; the others use the control socket.
pub(super) const FIRST_CLIENT: u64 = 1 << 62;

fn caller(client: Client) -> Caller {
    Caller(FIRST_CLIENT + client.0)
}

/// The same result as client libraries know it.
fn result(answer: &Answer) -> Outcome {
    match answer.refused.as_ref().map(|refused| refused.code) {
        None if answer.errors.is_empty() => Outcome::Ok,
        None => Outcome::FailedOperation,
        Some(Code::InvalidParam) => Outcome::InvalidParam,
        Some(Code::NameNotFound) => Outcome::NameNotFound,
        Some(Code::TryAgain) => Outcome::TryAgain,
        Some(Code::Access) => Outcome::Access,
        Some(Code::NotExist) => Outcome::NotExist,
        Some(Code::NameTooLong) => Outcome::NameTooLong,
        Some(Code::NoMemory) => Outcome::NoMemory,
    }
}

impl RingLoop {
    /// A corosync client sees the change before it gets the answer.
    pub(super) fn answer(&mut self, caller: Caller, answer: &Answer) {
        match caller.0.checked_sub(FIRST_CLIENT) {
            None => self.control.respond(caller, &Response::Admin(answer.clone())),
            Some(client) => self.answer_client(Client(client), result(answer)),
        }
    }

    pub(super) fn answer_quorum_request(
        &mut self,
        caller: Caller,
        notification: Result<(), Refusal>,
    ) {
        match caller.0.checked_sub(FIRST_CLIENT) {
            None => self.answer(caller, &notification.into()),
            Some(client) => {
                self.answer_client(
                    Client(client),
                    notification.map_or_else(Outcome::from, |()| Outcome::Ok),
                );
            }
        }
    }

    fn answer_client(&mut self, client: Client, result: Outcome) {
        self.update_view();
        if let Some(clients) = &mut self.clients {
            clients.answer(client, result);
        }
    }

    pub(super) fn execute(&mut self, caller: Caller, order: Order) -> Result<(), RingError> {
        let answer = match order {
            Order::Reload => {
                self.reload_input(reload::Input::Request(caller.0));
                return Ok(());
            }
            Order::ShutDown => {
                self.answer(caller, &Answer::default());
                (self.notify_supervisor)(SupervisorRequest::ShutDown);
                return Ok(());
            }
            Order::Kill(node) => self.kill(node),
            Order::ReopenLogs => {
                (self.notify_supervisor)(SupervisorRequest::FollowLog);
                reopened(logging::configure(&self.running.node.cluster().logging))
            }
            Order::ClearCounters(counters) => {
                self.driver.clear_counters(
                    matches!(counters, Counters::Ring | Counters::All),
                    matches!(counters, Counters::Links | Counters::All),
                    matches!(counters, Counters::Misses | Counters::All),
                );
                Answer::default()
            }
            Order::Key(change) => match self.own_keys.change(&self.running.node, &change) {
                Ok(Effect::CancelWaiting) => return self.ask(caller, Request::CancelWaiting),
                effect => self.apply_key_change(effect)?,
            },
            Order::Expected(expected) => return self.ask(caller, Request::SetExpected(expected)),
            Order::CancelWaiting => return self.ask(caller, Request::CancelWaiting),
            Order::Votes { node, votes } => match self.messaging.node_of(&node) {
                Some(id) => {
                    return self.ask(caller, Request::SetVotes { node: Some(id.into()), votes });
                }
                None => {
                    let reason = format!("node {node} is not known");
                    Answer::refused(Code::NameNotFound, &reason)
                }
            },
        };
        self.answer(caller, &answer);
        Ok(())
    }

    /// The quorum service answers later.
    fn ask(&mut self, caller: Caller, request: Request) -> Result<(), RingError> {
        self.messaging.ask(self.now(), caller.0, request);
        Ok(())
    }

    fn kill(&mut self, node: u32) -> Answer {
        let ring = self.driver.endpoint().node().protocol().ring();
        let member = ring.and_then(|(_, members)| members.iter().find(|id| id.get() == node));
        match member.copied() {
            Some(member) => {
                self.messaging.order_end(member.into());
                Answer::default()
            }
            None => {
                Answer::refused(Code::NotExist, &format!("node {node} is not a member of the ring"))
            }
        }
    }

    pub(super) fn serve_clients(&mut self, ready: &[Token]) -> Result<(), RingError> {
        let now = self.now().elapsed;
        let Some(clients) = &mut self.clients else { return Ok(()) };
        clients.note(ready);
        self.is_view_stale |= clients.are_due_to_count(now);
        if !clients.is_idle(now) {
            self.update_view();
        }
        if let Some(clients) = &mut self.clients {
            self.driver.act(|node, time| clients.serve(node, time))?;
        }
        while let Some((client, wanted)) = self.clients.as_mut().and_then(|p| p.poll_order()) {
            let order = match wanted {
                ClientRequest::Nodes => {
                    let report = self.report("");
                    if let Some(clients) = &mut self.clients {
                        clients.show_nodes(client, &report);
                    }
                    continue;
                }
                // The built-in client is the only one: a second would take its session or unregister its votes.
                ClientRequest::Votes(Request::Device(_)) => {
                    log::warn!(
                        "refused a program's quorum device request: this node has its own client, \
                         and does not need corosync-qdevice"
                    );
                    self.answer_client(client, Outcome::Access);
                    continue;
                }
                ClientRequest::Votes(request) => {
                    self.ask(caller(client), request)?;
                    continue;
                }
                ClientRequest::Kill { node, reason } => {
                    log::warn!("a corosync client requested that node {node} be killed: {reason}");
                    Order::Kill(node.get())
                }
                ClientRequest::Key { key, value } => {
                    let shown = |value: Value| (value.type_name().to_owned(), value.to_string());
                    Order::Key(KeyChange { key, value: value.map(shown) })
                }
                ClientRequest::Reload => Order::Reload,
                ClientRequest::ReopenLogs => Order::ReopenLogs,
                ClientRequest::Stop => Order::ShutDown,
            };
            self.execute(caller(client), order)?;
        }
        Ok(())
    }

    /// Returns the event unless it is for a corosync client.
    pub(super) fn notify_clients(&mut self, event: NodeEvent) -> Option<NodeEvent> {
        match (&mut self.clients, event) {
            (Some(clients), NodeEvent::Client(id, event)) => {
                clients.group_event(id, event).map(|event| NodeEvent::Client(id, event))
            }
            (_, event) => Some(event),
        }
    }

    fn update_view(&mut self) {
        if !std::mem::take(&mut self.is_view_stale) {
            return;
        }
        let (report, now) = (self.report(""), self.now().elapsed);
        if let Some(clients) = &mut self.clients {
            clients.show(&report, now);
        }
    }

    /// Sends quorum notifications and other queued output.
    pub(super) fn flush_clients(&mut self) -> Result<(), RingError> {
        let mut notifications = Vec::new();
        while let Some(notification) = self.messaging.poll_ruling() {
            notifications.push(notification);
        }
        self.is_view_stale |= self.messaging.take_votes_changed() || !notifications.is_empty();
        // The report grows with the cluster, and a new ring is the worst moment to make one for nobody.
        if self.clients.as_ref().is_some_and(CorosyncClients::are_connected) {
            self.update_view();
        }
        let Some(clients) = &mut self.clients else { return Ok(()) };
        if !notifications.is_empty() {
            let has_device = self.messaging.votes().status().device.is_some();
            notifications
                .into_iter()
                .for_each(|notification| clients.notification(notification, has_device));
        }
        self.driver.act(|node, time| clients.flush(node, time))?;
        Ok(())
    }
}
