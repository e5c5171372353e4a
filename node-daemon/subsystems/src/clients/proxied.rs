//! Proxied clients, which run on Pacemaker Remote nodes. They have no local socket: the executor relays their messages
//! in both directions over its connection to their node.

use cluster_ipc::endpoint::Endpoint;
use cluster_ipc::frame::Layout;
use cluster_messages::{HiddenText, Now, Outputs, RelayAnswer, RelayedClient};

use super::session::SessionId;
use super::{Access, Channel, Clients, Message};

/// Largest text for such a program; there are no frames on the way.
const SIZE: usize = usize::MAX;

impl Clients {
    /// Takes what such a program does or says.
    pub(super) fn proxied(&mut self, now: Now, word: RelayedClient, out: &mut Outputs) {
        match word {
            RelayedClient::Began => self.forget_proxied(),
            RelayedClient::Connected { client, endpoint, pid, user, privileged } => {
                // The first announcement has the node's name and no privileges. The second has the user.
                if let Some(session) =
                    self.proxies.get(&client).and_then(|id| self.sessions.get_mut(id))
                {
                    session.access = Access { pid, user, privileged };
                    return;
                }
                let known = Endpoint::ALL.into_iter().find(|known| known.name() == endpoint);
                let Some(endpoint) = known.filter(|known| !self.relays(*known)) else {
                    return self.answers.push_back(RelayAnswer::Dismiss { client });
                };
                let access = Access { pid, user: user.clone(), privileged };
                let id = self.connected_from(endpoint, access, SIZE, &user);
                if let Some(session) = self.sessions.get_mut(&id) {
                    session.proxy = Some(client);
                }
                self.proxies.insert(client, id);
            }
            RelayedClient::Said { client, number, flags, text } => {
                let Some(id) = self.proxies.get(&client).copied() else {
                    return self.answers.push_back(RelayAnswer::Dismiss { client });
                };
                // What programs of either kind understand.
                let message = Message { id: number, flags, layout: Layout::Old, text: text.0 };
                self.received(now, id, message, out);
            }
            RelayedClient::Gone { client } => {
                if let Some(id) = self.proxies.remove(&client) {
                    self.closed(id);
                }
            }
        }
    }

    /// The executor knows none of them any more.
    pub(super) fn forget_proxied(&mut self) {
        for id in std::mem::take(&mut self.proxies).into_values() {
            self.closed(id);
        }
    }

    /// Sends a text to such a program.
    pub(super) fn tell_proxied(&mut self, client: u64, channel: Channel, number: i32, text: &str) {
        let text = HiddenText(text.to_owned());
        self.answers.push_back(match channel {
            Channel::Response => RelayAnswer::Respond { client, number, text },
            Channel::Event => RelayAnswer::Tell { client, text },
        });
    }

    /// Ends its session.
    pub(super) fn dismiss_proxied(&mut self, id: SessionId) {
        if let Some(client) = self.sessions.get(&id).and_then(|session| session.proxy) {
            self.proxies.remove(&client);
            self.answers.push_back(RelayAnswer::Dismiss { client });
        }
    }
}
