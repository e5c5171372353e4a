//! Clients whose messages pass through the executor.
//!
//! It serves its own IPC endpoint, and on a Pacemaker Remote node also those of the cluster's daemons. The clients of
//! such a node are *proxied*: they have no socket here, and the executor relays their messages in both directions.

use std::collections::{BTreeMap, VecDeque};

use cluster_ipc::frame::{Layout, flag};
use cluster_messages::{HiddenText, Now, Outputs, RelayAnswer, RelayedClient, SubsystemId};

use super::session::{Session, SessionId};
use super::{Access, Channel, Clients, Endpoint, Message};

/// The longest text for a proxied client, whose messages have no frames.
const SIZE: usize = usize::MAX;

/// The queues to the executor.
#[derive(Debug)]
pub(super) struct Relay {
    /// The cluster's daemons are on other nodes.
    pub on_remote_node: bool,
    /// From local clients.
    relayed: VecDeque<RelayedClient>,
    /// The proxied clients, by the executor's numbers.
    proxies: BTreeMap<u64, SessionId>,
    /// To proxied clients.
    pub(super) answers: VecDeque<RelayAnswer>,
}

impl Relay {
    pub(super) fn new(on_remote_node: bool) -> Relay {
        let relayed = VecDeque::from([RelayedClient::Began]);
        Relay { on_remote_node, relayed, proxies: BTreeMap::new(), answers: VecDeque::new() }
    }

    /// Whether the executor serves an endpoint.
    pub(super) fn serves(&self, endpoint: Endpoint) -> bool {
        endpoint == Endpoint::Executor || (self.on_remote_node && endpoint != Endpoint::Supervisor)
    }

    pub(super) fn arrival(&mut self, id: SessionId, session: &Session) {
        if !self.serves(session.endpoint) {
            return;
        }
        self.relayed.push_back(RelayedClient::Connected {
            client: id.0,
            endpoint: session.endpoint.name().to_owned(),
            pid: session.access.pid,
            user: session.access.user.clone(),
            privileged: session.access.privileged,
        });
    }

    pub(super) fn message(&mut self, id: SessionId, message: Message) {
        let Message { id: number, flags, text, .. } = message;
        let text = HiddenText(text);
        self.relayed.push_back(RelayedClient::Said { client: id.0, number, flags, text });
    }

    pub(super) fn departure(&mut self, id: SessionId, endpoint: Endpoint) {
        if self.serves(endpoint) {
            self.relayed.push_back(RelayedClient::Gone { client: id.0 });
        }
    }

    /// Forwards the queued client messages to the executor.
    pub fn send(&mut self, out: &mut Outputs) {
        for word in self.relayed.drain(..) {
            out.here(SubsystemId::Executor, word);
        }
        for answer in self.answers.drain(..) {
            out.here(SubsystemId::Executor, answer);
        }
    }

    /// Sends a text to a proxied client.
    pub(super) fn send_to_proxied(
        &mut self,
        client: u64,
        channel: Channel,
        number: i32,
        text: &str,
    ) {
        let text = HiddenText(text.to_owned());
        self.answers.push_back(match channel {
            Channel::Response => RelayAnswer::Respond { client, number, text },
            Channel::Event => RelayAnswer::Tell { client, text },
        });
    }

    /// Ends the session of a proxied client.
    pub(super) fn dismiss(&mut self, client: u64) {
        self.proxies.remove(&client);
        self.answers.push_back(RelayAnswer::Dismiss { client });
    }
}

impl Clients {
    pub(super) fn relay_answer(&mut self, answer: RelayAnswer) {
        match answer {
            RelayAnswer::Began => {
                let served = self.sessions.iter().filter(|(_, s)| self.relay.serves(s.endpoint));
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

    /// Handles a connection, message or disconnection of a proxied client.
    pub(super) fn proxied(&mut self, now: Now, word: RelayedClient, out: &mut Outputs) {
        match word {
            RelayedClient::Began => self.forget_proxied(),
            RelayedClient::Connected { client, endpoint, pid, user, privileged } => {
                // The first announcement has the node's name and no privileges. The second has the user.
                if let Some(session) =
                    self.relay.proxies.get(&client).and_then(|id| self.sessions.get_mut(id))
                {
                    session.access = Access { pid, user, privileged };
                    return;
                }
                let known = Endpoint::ALL.into_iter().find(|known| known.name() == endpoint);
                let Some(endpoint) = known.filter(|known| !self.relay.serves(*known)) else {
                    return self.relay.answers.push_back(RelayAnswer::Dismiss { client });
                };
                let access = Access { pid, user: user.clone(), privileged };
                let id = self.connected_from(endpoint, access, SIZE, &user);
                if let Some(session) = self.sessions.get_mut(&id) {
                    session.proxy = Some(client);
                }
                self.relay.proxies.insert(client, id);
            }
            RelayedClient::Said { client, number, flags, text } => {
                let Some(id) = self.relay.proxies.get(&client).copied() else {
                    return self.relay.answers.push_back(RelayAnswer::Dismiss { client });
                };
                // What programs of either kind understand.
                let message = Message { id: number, flags, layout: Layout::Old, text: text.0 };
                self.received(now, id, message, out);
            }
            RelayedClient::Gone { client } => {
                if let Some(id) = self.relay.proxies.remove(&client) {
                    self.closed(id);
                }
            }
        }
    }

    /// The executor knows none of them any more.
    pub(super) fn forget_proxied(&mut self) {
        for id in std::mem::take(&mut self.relay.proxies).into_values() {
            self.closed(id);
        }
    }
}
