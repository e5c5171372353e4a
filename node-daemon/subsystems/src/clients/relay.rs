//! Relays client messages unchanged to the executor. The executor serves its own IPC endpoint, and on a Pacemaker
//! Remote node also the endpoints of the cluster's daemons.

use cluster_ipc::frame::flag;
use cluster_messages::{HiddenText, Outputs, RelayAnswer, RelayedClient, SubsystemId};

use super::session::SessionId;
use super::{Clients, Endpoint, Message};

impl Clients {
    /// Whether the executor serves an endpoint.
    pub(super) fn relays(&self, endpoint: Endpoint) -> bool {
        endpoint == Endpoint::Executor || (self.on_remote_node && endpoint != Endpoint::Supervisor)
    }

    pub(super) fn relay_arrival(&mut self, id: SessionId) {
        let Some(session) = self.sessions.get(&id).filter(|s| self.relays(s.endpoint)) else {
            return;
        };
        self.relayed.push_back(RelayedClient::Connected {
            client: id.0,
            endpoint: session.endpoint.name().to_owned(),
            pid: session.access.pid,
            user: session.access.user.clone(),
            privileged: session.access.privileged,
        });
    }

    pub(super) fn relay_message(&mut self, id: SessionId, message: Message) {
        let Message { id: number, flags, text, .. } = message;
        let text = HiddenText(text);
        self.relayed.push_back(RelayedClient::Said { client: id.0, number, flags, text });
    }

    pub(super) fn relay_departure(&mut self, id: SessionId, endpoint: Endpoint) {
        if self.relays(endpoint) {
            self.relayed.push_back(RelayedClient::Gone { client: id.0 });
        }
    }

    /// Forwards the queued client messages to the executor.
    pub fn send_relayed(&mut self, out: &mut Outputs) {
        for word in self.relayed.drain(..) {
            out.here(SubsystemId::Executor, word);
        }
        for answer in self.answers.drain(..) {
            out.here(SubsystemId::Executor, answer);
        }
    }

    pub(super) fn relay_answer(&mut self, answer: RelayAnswer) {
        match answer {
            RelayAnswer::Began => {
                let served = self.sessions.iter().filter(|(_, s)| self.relays(s.endpoint));
                let served: Vec<SessionId> = served.map(|(id, _)| *id).collect();
                served.into_iter().for_each(|id| self.close(id));
                self.forget_proxied();
            }
            RelayAnswer::Respond { client, number, text } => {
                let id = SessionId(client);
                let Some(session) = self.sessions.get(&id) else { return };
                let (layout, flags) = (session.layout, flag::RESPONSE_WANTED);
                let question = Message { id: number, flags, layout, text: String::new() };
                self.respond(id, &question, &text.0);
            }
            RelayAnswer::Tell { client, text } => self.event(SessionId(client), &text.0),
            RelayAnswer::Dismiss { client } => self.close(SessionId(client)),
        }
    }
}
