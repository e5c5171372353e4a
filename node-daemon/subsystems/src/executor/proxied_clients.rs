//! Proxied clients: processes on Pacemaker Remote nodes that use the cluster's daemons. Like a local client, each has a
//! session in the clients subsystem, but it has no socket.

use std::collections::BTreeMap;

use cluster_ipc::frame::flag;
use cluster_messages::{HiddenText, Outputs, RelayAnswer, RelayedClient, SubsystemId};
use cluster_types::log;
use lrm::protocol::{Payload, ProxyMessage};

/// Most of them at a time.
const MOST: usize = 4_096;

#[derive(Debug)]
struct ProxiedClient {
    /// Where it runs.
    node: String,
    /// What that node calls its session.
    session: String,
    /// The endpoint, until the first request has named the user.
    unidentified: Option<String>,
}

/// See the [module](self).
#[derive(Debug, Default)]
pub(super) struct ProxiedClients {
    /// By the number that this node gave them.
    table: BTreeMap<u64, ProxiedClient>,
    last: u64,
}

impl ProxiedClients {
    fn find(&self, node: &str, session: &str) -> Option<u64> {
        let is_it = |proxied_client: &ProxiedClient| {
            proxied_client.node == node && proxied_client.session == session
        };
        self.table
            .iter()
            .find(|(_, proxied_client)| is_it(proxied_client))
            .map(|(client, _)| *client)
    }

    /// Handles a message from a proxied client (a process on a Pacemaker Remote node that uses the cluster's daemons).
    /// Returns an immediate reply, if there is one.
    pub fn hear(
        &mut self,
        node: &str,
        message: ProxyMessage,
        out: &mut Outputs,
    ) -> Option<ProxyMessage> {
        match message {
            ProxyMessage::Open { session, service } => {
                if self.table.len() >= MOST {
                    log::warn!(
                        "executor: rejected a client on remote node {node}: limit of {MOST} proxied clients reached"
                    );
                    return Some(ProxyMessage::Close { session });
                }
                self.last += 1;
                let client = self.last;
                let endpoint = service.name().to_owned();
                let proxied_client = ProxiedClient {
                    node: node.to_owned(),
                    session,
                    unidentified: Some(endpoint.clone()),
                };
                self.table.insert(client, proxied_client);
                let user = node.to_owned();
                let arrival =
                    RelayedClient::Connected { client, endpoint, pid: 0, user, privileged: false };
                out.here(SubsystemId::Clients, arrival);
                None
            }
            ProxyMessage::Request { session, id, flags, payload, user, .. } => {
                let (Some(client), Ok(number)) = (self.find(node, &session), i32::try_from(id))
                else {
                    return Some(ProxyMessage::Close { session });
                };
                let endpoint = self
                    .table
                    .get_mut(&client)
                    .and_then(|proxied_client| proxied_client.unidentified.take());
                // The remote daemon has this name from its kernel.
                if let Some(endpoint) = endpoint.filter(|_| !user.is_empty()) {
                    let privileged = cib_model::acl::is_exempt(&user);
                    out.here(
                        SubsystemId::Clients,
                        RelayedClient::Connected { client, endpoint, pid: 0, user, privileged },
                    );
                }
                // Answers find their way by their numbers.
                let flags = flags & !flag::PROXIED;
                let text = HiddenText(payload.as_str().to_owned());
                out.here(SubsystemId::Clients, RelayedClient::Said { client, number, flags, text });
                None
            }
            ProxyMessage::Close { session } => {
                let client = self.find(node, &session)?;
                self.table.remove(&client);
                out.here(SubsystemId::Clients, RelayedClient::Gone { client });
                Some(ProxyMessage::Close { session })
            }
            _ => None,
        }
    }

    /// Translates a daemon's answer into a message for a proxied client, with the name of the client's node.
    pub fn answer(&mut self, answer: RelayAnswer) -> Option<(String, ProxyMessage)> {
        let payload = |text: &HiddenText| match Payload::new(&text.0) {
            Ok(payload) => Some(payload),
            Err(error) => {
                log::error!(
                    "executor: failed to encode a message for a client on a remote node: {error}; dropping it"
                );
                None
            }
        };
        Some(match answer {
            RelayAnswer::Began => return None,
            RelayAnswer::Respond { client, number, text } => {
                let ProxiedClient { node, session, .. } = self.table.get(&client)?;
                let id = u32::try_from(number).ok()?;
                let (session, payload) = (session.clone(), payload(&text)?);
                (node.clone(), ProxyMessage::Response { session, id, payload })
            }
            RelayAnswer::Tell { client, text } => {
                let ProxiedClient { node, session, .. } = self.table.get(&client)?;
                let (session, payload) = (session.clone(), payload(&text)?);
                (node.clone(), ProxyMessage::Event { session, payload })
            }
            RelayAnswer::Dismiss { client } => {
                let ProxiedClient { node, session, .. } = self.table.remove(&client)?;
                (node, ProxyMessage::Close { session })
            }
        })
    }

    /// Closes all sessions, because the clients subsystem has restarted and lost them.
    pub fn dismiss_all(&mut self) -> impl Iterator<Item = (String, ProxyMessage)> {
        let all = std::mem::take(&mut self.table).into_values();
        all.map(|ProxiedClient { node, session, .. }| (node, ProxyMessage::Close { session }))
    }

    /// Closes the sessions of clients whose remote node is no longer connected.
    pub fn see_off(&mut self, is_connected: impl Fn(&str) -> bool, out: &mut Outputs) {
        self.table.retain(|client, proxied_client| {
            let stays = is_connected(&proxied_client.node);
            if !stays {
                out.here(SubsystemId::Clients, RelayedClient::Gone { client: *client });
            }
            stays
        });
    }
}

#[cfg(test)]
mod tests {
    use cluster_messages::Body;
    use lrm::protocol::Service;

    use super::*;

    fn said(out: &mut Outputs) -> Vec<String> {
        let word = |body| match body {
            Body::RelayedClient(RelayedClient::Connected {
                client,
                endpoint,
                user,
                privileged: false,
                ..
            }) => {
                format!("{client} of {user} at {endpoint}")
            }
            Body::RelayedClient(RelayedClient::Said { client, number, flags, text }) => {
                format!("{client} #{number} {flags:#x} {}", text.0)
            }
            Body::RelayedClient(RelayedClient::Gone { client }) => format!("{client} gone"),
            other => panic!("{other:?}"),
        };
        out.envelopes.drain(..).map(|(_, body)| word(body)).collect()
    }

    #[test]
    fn a_program_elsewhere_has_a_session_here() {
        let (mut proxied_clients, mut out) = (ProxiedClients::default(), Outputs::default());
        let (session, service) = ("x".to_owned(), Service::Attributes);
        let open = ProxyMessage::Open { session: session.clone(), service };
        assert_eq!(proxied_clients.hear("r1", open.clone(), &mut out), None);
        assert_eq!(proxied_clients.hear("r2", open, &mut out), None);
        assert_eq!(said(&mut out), ["1 of r1 at attrd", "2 of r2 at attrd"]);
        let request = |session: &str| ProxyMessage::Request {
            session: session.to_owned(),
            client: "c".to_owned(),
            user: "u".to_owned(),
            id: 7,
            flags: ProxyMessage::PROXIED | ProxyMessage::WANTS_RESPONSE,
            payload: Payload::new("<a/>").unwrap(),
        };
        assert_eq!(proxied_clients.hear("r2", request("x"), &mut out), None);
        assert_eq!(said(&mut out), ["2 of u at attrd", "2 #7 0x200 <a/>"]);
        let closed = Some(ProxyMessage::Close { session: "y".to_owned() });
        assert_eq!(proxied_clients.hear("r2", request("y"), &mut out), closed);

        let text = HiddenText("<b/>".to_owned());
        let answer = proxied_clients.answer(RelayAnswer::Respond { client: 2, number: 7, text });
        let payload = Payload::new("<b/>").unwrap();
        let response = ProxyMessage::Response { session: session.clone(), id: 7, payload };
        assert_eq!(answer, Some(("r2".to_owned(), response)));

        proxied_clients.see_off(|node| node == "r1", &mut out);
        assert_eq!(said(&mut out), ["2 gone"]);
        let close = ProxyMessage::Close { session };
        assert_eq!(proxied_clients.hear("r1", close.clone(), &mut out), Some(close.clone()));
        assert_eq!(said(&mut out), ["1 gone"]);
        assert_eq!(proxied_clients.hear("r1", close, &mut out), None);
    }
}
