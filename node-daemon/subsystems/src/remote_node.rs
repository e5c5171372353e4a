//! The state machine of a Pacemaker Remote node: connections from cluster nodes, local clients, and shutdown. No I/O.

pub mod driver;

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use cluster_ipc::frame::flag;
use cluster_messages::{HiddenText, Now, RelayAnswer, RelayedClient};
use cluster_types::log;
use lrm::operation::ClientId;
use lrm::protocol::{Numbered, Payload, ProxyMessage, Service as ClusterService};
use lrm::service::{Service, ServiceOutput, Standing};

use crate::executor::{LocalExecutor, relay_answer};

/// The first number of a program as the executor's client; cluster nodes have lower ones.
const FIRST_PROGRAM: u64 = 1 << 32;
/// The endpoint of the executor itself.
const EXECUTOR: &str = "lrmd";
/// The CIB's endpoint for daemons; on a cluster node it is as good as the usual one.
const CIB_SHARED: &str = "cib_shm";

/// An action that the caller must perform.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Output {
    /// Send a message to the connected cluster node with this connection id.
    Send(u64, String),
    /// Answer a local client.
    Answer(RelayAnswer),
    /// Stop accepting connections.
    Withdraw,
    /// Shutdown is complete; exit.
    End,
    /// The cluster relies on watchdog fencing, but this node has no suitable watchdog.
    Unfit(String),
}

/// How far the end is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    Running,
    /// The cluster is asked to stop what runs here.
    Asked,
    /// The cluster has agreed, and stops what runs here.
    Awaited,
    Over,
}

/// A program that speaks with a daemon of the cluster.
#[derive(Debug)]
struct Session {
    /// Its name between the machines.
    name: String,
    provider: ClientId,
    /// For logs over there.
    program: String,
    user: String,
}

/// The state machine of a Pacemaker Remote node. See the [module](self).
pub struct RemoteNode<E> {
    local: E,
    service: Service,
    /// Cluster nodes that connect programs with the cluster, the latest last.
    providers: Vec<ClientId>,
    sessions: BTreeMap<u64, Session>,
    /// Distinguishes the sessions of this daemon from those of any other.
    seed: u64,
    stage: Stage,
    outputs: VecDeque<Output>,
}

impl<E: LocalExecutor> RemoteNode<E> {
    /// Creates a remote node with no connections. `seed` must be random for each start.
    pub fn new(now: Now, local: E, start_state: Option<String>, seed: u64) -> RemoteNode<E> {
        let began = now.into();
        RemoteNode {
            local,
            service: Service::new(began).with_start_state(start_state),
            providers: Vec::new(),
            sessions: BTreeMap::new(),
            seed,
            stage: Stage::Running,
            outputs: VecDeque::new(),
        }
    }

    /// The next action to perform.
    pub fn poll_output(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }

    /// When to call [`RemoteNode::turn`] at the latest.
    pub fn poll_timeout(&self) -> Option<Duration> {
        self.local.poll_timeout()
    }

    /// Handles a newly connected and authenticated cluster node.
    pub fn connected(&mut self, peer: u64) {
        self.service.connected(ClientId(peer), Standing::Remote);
    }

    /// Handles a message from a cluster node.
    pub fn received(&mut self, now: Now, peer: u64, text: &str) {
        let service = &mut self.service;
        self.local.speak(now, &mut |core, now| {
            service.received(core, now, ClientId(peer), text, None);
        });
        self.settle(now);
    }

    /// Handles the disconnection of a cluster node. Local clients whose requests were proxied through that node are
    /// disconnected too.
    pub fn closed(&mut self, now: Now, peer: u64) {
        let peer = ClientId(peer);
        let service = &mut self.service;
        self.local.speak(now, &mut |core, now| service.closed(core, now, peer));
        self.providers.retain(|provider| *provider != peer);
        let lost = self.sessions.iter().filter(|(_, session)| session.provider == peer);
        for client in lost.map(|(client, _)| *client).collect::<Vec<_>>() {
            self.dismiss(client);
        }
        if self.providers.is_empty() && matches!(self.stage, Stage::Asked | Stage::Awaited) {
            self.end();
        }
        self.settle(now);
    }

    /// Handles expired timers and reports completed operations.
    pub fn turn(&mut self, now: Now) {
        self.local.turn(now);
        self.settle(now);
    }

    /// Starts a graceful shutdown by asking the cluster to stop this node's resources first.
    pub fn stop(&mut self) {
        match (self.stage, self.providers.last().copied()) {
            (Stage::Running, Some(provider)) => {
                log::info!(
                    "remote: shutdown requested; asking the cluster to stop this node's resources"
                );
                self.stage = Stage::Asked;
                self.service.forward(provider, ProxyMessage::ShutdownRequest);
                self.outputs.push_back(Output::Withdraw);
                self.send();
            }
            (Stage::Running, None) => self.end(),
            (Stage::Asked | Stage::Awaited, _) => {
                log::info!("remote: still waiting for the cluster to stop this node's resources");
            }
            (Stage::Over, _) => {}
        }
    }

    /// Handles a local client's connection, message or disconnection.
    pub fn program(&mut self, now: Now, word: RelayedClient) {
        match word {
            RelayedClient::Began => {}
            RelayedClient::Connected { client, endpoint, pid, user, privileged } => {
                if endpoint == EXECUTOR {
                    let standing = if privileged { Standing::Local } else { Standing::Guest };
                    self.service.connected(ClientId(FIRST_PROGRAM + client), standing);
                } else {
                    // The cluster knows privileged users by name, and this daemon's own user is one of them.
                    let is_own = privileged && !cib_model::acl::is_exempt(&user);
                    self.open(
                        client,
                        &endpoint,
                        pid,
                        if is_own { "hacluster".to_owned() } else { user },
                    );
                }
            }
            RelayedClient::Said { client, number, flags, text } => {
                if self.sessions.contains_key(&client) {
                    self.forward(client, number, flags, &text.0);
                } else {
                    let waits = flags & flag::RESPONSE_WANTED != 0;
                    let frame = u32::try_from(number).ok().filter(|_| waits);
                    let (service, id) = (&mut self.service, ClientId(FIRST_PROGRAM + client));
                    self.local.speak(now, &mut |core, now| {
                        service.received(core, now, id, &text.0, frame);
                    });
                }
            }
            RelayedClient::Gone { client } => match self.sessions.remove(&client) {
                Some(Session { name, provider, .. }) => {
                    self.service.forward(provider, ProxyMessage::Close { session: name });
                }
                None => {
                    let (service, id) = (&mut self.service, ClientId(FIRST_PROGRAM + client));
                    self.local.speak(now, &mut |core, now| service.closed(core, now, id));
                }
            },
        }
        self.settle(now);
    }

    fn open(&mut self, client: u64, endpoint: &str, pid: i32, user: String) {
        let wanted = if endpoint == CIB_SHARED { "cib_rw" } else { endpoint };
        let (Some(provider), Ok(service)) =
            (self.providers.last().copied(), wanted.parse::<ClusterService>())
        else {
            log::warn!("remote: {endpoint}: rejected process {pid}: no cluster node is connected");
            return self.outputs.push_back(Output::Answer(RelayAnswer::Dismiss { client }));
        };
        let name = format!("{:016x}-{client}", self.seed);
        let program = format!("proxy-{endpoint}-{pid}-{client}");
        self.service.forward(provider, ProxyMessage::Open { session: name.clone(), service });
        self.sessions.insert(client, Session { name, provider, program, user });
    }

    fn forward(&mut self, client: u64, number: i32, flags: u32, text: &str) {
        let Some(session) = self.sessions.get(&client) else { return };
        let (Ok(payload), Ok(id)) = (Payload::new(text), u32::try_from(number)) else {
            log::warn!("remote: client {} sent invalid XML; disconnecting it", session.program);
            let session = session.name.clone();
            let provider = self.sessions[&client].provider;
            self.service.forward(provider, ProxyMessage::Close { session });
            return self.dismiss(client);
        };
        let request = ProxyMessage::Request {
            session: session.name.clone(),
            client: session.program.clone(),
            user: session.user.clone(),
            id,
            flags: ProxyMessage::PROXIED | flags & ProxyMessage::WANTS_RESPONSE,
            payload,
        };
        self.service.forward(session.provider, request);
    }

    fn dismiss(&mut self, client: u64) {
        self.sessions.remove(&client);
        self.outputs.push_back(Output::Answer(RelayAnswer::Dismiss { client }));
    }

    /// Takes a message of the cluster for a program, or about this node's end.
    fn hear_cluster(&mut self, provider: ClientId, message: ProxyMessage) {
        let client = message.session().and_then(|name| {
            let mine = |(_, session): &(&u64, &Session)| {
                session.name == name && session.provider == provider
            };
            self.sessions.iter().find(mine).map(|(client, _)| *client)
        });
        let text = |payload: &Payload| HiddenText(payload.as_str().to_owned());
        match (message, client) {
            (ProxyMessage::Response { id, payload, .. }, Some(client)) => {
                let Ok(number) = i32::try_from(id) else { return };
                let answer = RelayAnswer::Respond { client, number, text: text(&payload) };
                self.outputs.push_back(Output::Answer(answer));
            }
            (ProxyMessage::Event { payload, .. }, Some(client)) => {
                let answer = RelayAnswer::Tell { client, text: text(&payload) };
                self.outputs.push_back(Output::Answer(answer));
            }
            (ProxyMessage::Close { .. }, Some(client)) => self.dismiss(client),
            (
                ProxyMessage::Response { session, .. } | ProxyMessage::Event { session, .. },
                None,
            ) => {
                // The program has gone meanwhile.
                self.service.forward(provider, ProxyMessage::Close { session });
            }
            (ProxyMessage::ShutdownAccepted, _) if self.stage == Stage::Asked => {
                log::info!(
                    "remote: the cluster accepted the shutdown request and is stopping this node's resources"
                );
                self.stage = Stage::Awaited;
            }
            (ProxyMessage::ShutdownRefused, _) if self.stage == Stage::Asked => {
                log::warn!(
                    "remote: the cluster refused the shutdown request; exiting without waiting for resources to stop"
                );
                self.end();
            }
            _ => {}
        }
    }

    fn end(&mut self) {
        self.stage = Stage::Over;
        self.outputs.push_back(Output::End);
    }

    /// Tells of events, and does what the service wants done.
    fn settle(&mut self, now: Now) {
        while let Some(event) = self.local.poll_event() {
            self.service.event(&event);
        }
        while let Some(request) = self.local.poll_fence() {
            // Fence devices run on cluster nodes only.
            let outcome = lrm::outcome::Outcome::new(
                lrm::outcome::OcfExit::Error,
                lrm::outcome::ExecStatus::NotConnected,
                "No connection to fencer",
            );
            self.local.fence_answered(now, request.run, outcome);
        }
        self.send();
    }

    fn send(&mut self) {
        while let Some(output) = self.service.poll_output() {
            match output {
                ServiceOutput::Send(client, message) if client.0 < FIRST_PROGRAM => {
                    self.outputs.push_back(Output::Send(client.0, message.to_xml()));
                }
                ServiceOutput::Send(client, Numbered { number, message }) => {
                    let answer = relay_answer(client.0 - FIRST_PROGRAM, number, message);
                    self.outputs.extend(answer.map(Output::Answer));
                }
                ServiceOutput::Provider(provider) => {
                    log::info!(
                        "remote: connected to the cluster through {}",
                        self.service.name(provider)
                    );
                    self.providers.retain(|known| *known != provider);
                    self.providers.push(provider);
                }
                ServiceOutput::Proxy(provider, message) => self.hear_cluster(provider, message),
                ServiceOutput::Units(units) => self.local.set_managed_units(units),
                ServiceOutput::CheckWatchdog(timeout) => {
                    self.outputs.extend(timeout.map(Output::Unfit));
                }
            }
        }
    }
}

#[cfg(test)]
mod tests;
