//! The server's state machine: handshakes, limits and timeouts of connections.

use std::cmp::Reverse;
use std::collections::{BTreeMap, VecDeque};
use std::net::IpAddr;
use std::time::Duration;

use super::cluster::{Cluster, Node, Rules};
use super::{MAX_CLUSTER_NODES, MAX_NODES, MAX_PENDING, NodeReport, Notice, Reason};
use crate::device::net::settings::HEARTBEAT;
use crate::device::net::{Complaint, MAX_LENGTH, Message, Stream, Tls};
use crate::id::NodeId;

/// Longest time from accepting a connection until it has identified a node.
pub(super) const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// Longest cluster name, in bytes.
const MAX_NAME: usize = 255;

/// Identifies an open connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ConnectionId(pub usize);

/// How the client or the network ended a connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Closure {
    /// The client ended the TLS session.
    Notified,
    /// The TCP connection was closed. A proxy can do that while the client still counts the vote.
    EndOfFile,
    /// Any other failure, which the client may not have noticed.
    Failed(String),
}

/// An event on a connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Input<'a> {
    /// A client at this address has connected.
    Accepted(IpAddr),
    /// Plaintext was received.
    Received(&'a [u8]),
    /// The TLS handshake has completed.
    Secured {
        /// The client's certificate, in DER.
        certificate: &'a [u8],
        /// Whether the client is part of an Understudy node.
        native: bool,
    },
    /// The connection has ended.
    Closed(Closure),
}

/// An action for the driver. Actions must be performed in sequence.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// Send these bytes.
    Send(ConnectionId, Vec<u8>),
    /// Start TLS. The bytes were received already, and begin its handshake.
    Secure(ConnectionId, Vec<u8>),
    /// Close the connection.
    Close(ConnectionId),
    /// Log this.
    Notice(Notice),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    AwaitingPreinit,
    AwaitingStartTls,
    Securing,
    AwaitingInit,
    Online(NodeId),
}

#[derive(Debug)]
struct Session {
    address: IpAddr,
    accepted: Duration,
    phase: Phase,
    stream: Stream,
    /// Only a claim until TLS is established.
    cluster: String,
    native: bool,
}

impl Session {
    /// How long after its last message the client may count the vote, with a margin.
    ///
    /// Understudy's client stops after 1.25 heartbeat intervals. `corosync-qdevice` stops after two; if it is killed,
    /// corosync counts the vote for another `device.timeout`, which ends after at most 2.25.
    fn lease(&self, heartbeat: Duration) -> Duration {
        heartbeat * if self.native { 3 } else { 5 } / 2
    }

    fn handshake_deadline(&self) -> Option<Duration> {
        (!matches!(self.phase, Phase::Online(_))).then_some(self.accepted + HANDSHAKE_TIMEOUT)
    }
}

/// The arbiter for any number of clusters, without I/O. After every call, drain [`poll_output`](Server::poll_output).
#[derive(Debug)]
pub struct Server {
    started: Duration,
    /// The certificate of each cluster that is served.
    enrolled: BTreeMap<String, Vec<u8>>,
    sessions: BTreeMap<ConnectionId, Session>,
    clusters: BTreeMap<String, Cluster>,
    outputs: VecDeque<Output>,
}

impl Server {
    /// A server without clusters. Its predecessor, if any, must have stopped by `now`.
    #[must_use]
    pub fn new(now: Duration) -> Server {
        Server {
            started: now,
            enrolled: BTreeMap::new(),
            sessions: BTreeMap::new(),
            clusters: BTreeMap::new(),
            outputs: VecDeque::new(),
        }
    }

    /// Serves exactly these clusters, given by name and DER certificate. Clients with any other certificate are
    /// disconnected.
    pub fn enroll(&mut self, now: Duration, clusters: BTreeMap<String, Vec<u8>>) {
        let before = std::mem::replace(&mut self.enrolled, clusters);
        let revoked: Vec<_> = self
            .sessions
            .iter()
            .filter(|(_, s)| matches!(s.phase, Phase::AwaitingInit | Phase::Online(_)))
            .filter(|(_, s)| before.get(&s.cluster) != self.enrolled.get(&s.cluster))
            .map(|(id, s)| (*id, Reason::NotEnrolled(s.cluster.clone())))
            .collect();
        for (id, reason) in revoked {
            self.close(now, id, reason, false);
        }
    }

    /// Processes an event. `now` is monotonic time, read after the event.
    pub fn handle(&mut self, now: Duration, id: ConnectionId, input: Input<'_>) {
        let result = match input {
            Input::Accepted(address) => return self.accept(now, id, address),
            Input::Closed(closure) => return self.closed(now, id, closure),
            Input::Received(bytes) => self.receive(now, id, bytes),
            Input::Secured { certificate, native } => self.authenticate(id, certificate, native),
        };
        if let Err(reason) = result {
            if let Reason::Refused(complaint) = reason {
                let reply = Message::ServerError { error: complaint.code() };
                self.outputs.push_back(Output::Send(id, reply.encode()));
            }
            self.close(now, id, reason, false);
        }
    }

    /// Processes the timers that are due.
    pub fn expire(&mut self, now: Duration) {
        let is_late = |session: &Session| session.handshake_deadline().is_some_and(|at| at <= now);
        let late = self.sessions.iter().filter(|(_, session)| is_late(session));
        let mut late: Vec<_> = late.map(|(id, _)| (*id, Reason::HandshakeTimeout)).collect();
        for (name, cluster) in &mut self.clusters {
            late.extend(cluster.expire(now));
            cluster.announce(now, name, &mut self.outputs);
        }
        for (id, reason) in late {
            self.close(now, id, reason, false);
        }
        self.clusters.retain(|_, cluster| !cluster.is_idle());
    }

    /// When to call [`expire`](Server::expire) next.
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Duration> {
        let handshakes = self.sessions.values().filter_map(Session::handshake_deadline);
        handshakes.chain(self.clusters.values().filter_map(Cluster::poll_timeout)).min()
    }

    /// The next action to perform.
    pub fn poll_output(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }

    /// The connected nodes, by cluster and id.
    #[must_use]
    pub fn nodes(&self) -> Vec<NodeReport> {
        self.clusters.iter().flat_map(|(name, cluster)| cluster.reports(name)).collect()
    }

    fn accept(&mut self, now: Duration, id: ConnectionId, address: IpAddr) {
        if let Some(displaced) = self.displaceable() {
            self.close(now, displaced, Reason::Displaced, false);
        }
        let (phase, stream, cluster) = (Phase::AwaitingPreinit, Stream::default(), String::new());
        let session = Session { address, accepted: now, phase, stream, cluster, native: false };
        self.sessions.insert(id, session);
    }

    /// At the limit, the oldest handshake of the address that has the most, so that a flood displaces only itself.
    fn displaceable(&self) -> Option<ConnectionId> {
        let pending = self.sessions.iter().filter(|(_, s)| s.handshake_deadline().is_some());
        if pending.clone().count() < MAX_PENDING {
            return None;
        }
        let mut counts: BTreeMap<IpAddr, usize> = BTreeMap::new();
        for (_, session) in pending.clone() {
            *counts.entry(session.address).or_default() += 1;
        }
        pending.min_by_key(|(_, s)| (Reverse(counts[&s.address]), s.accepted)).map(|(id, _)| *id)
    }

    fn authenticate(
        &mut self,
        id: ConnectionId,
        certificate: &[u8],
        native: bool,
    ) -> Result<(), Reason> {
        let session = self.sessions.get_mut(&id).filter(|s| s.phase == Phase::Securing);
        let session = session.ok_or(Reason::Unexpected)?;
        if self.enrolled.get(&session.cluster).is_none_or(|enrolled| enrolled != certificate) {
            return Err(Reason::NotEnrolled(session.cluster.clone()));
        }
        (session.phase, session.native) = (Phase::AwaitingInit, native);
        Ok(())
    }

    fn receive(&mut self, now: Duration, id: ConnectionId, bytes: &[u8]) -> Result<(), Reason> {
        let session = self.sessions.get_mut(&id).filter(|s| s.phase != Phase::Securing);
        session.ok_or(Reason::Unexpected)?.stream.extend(bytes);
        while let Some(session) = self.sessions.get_mut(&id) {
            let request = match session.stream.next_message() {
                Ok(Some(request)) => request,
                Ok(None) => break,
                Err(error) if error.is_unknown_algorithm() => {
                    return Err(Reason::Refused(Complaint::Algorithm));
                }
                Err(error) => return Err(Reason::Malformed(error)),
            };
            self.request(now, id, &request)?;
        }
        Ok(())
    }

    fn request(
        &mut self,
        now: Duration,
        id: ConnectionId,
        request: &Message,
    ) -> Result<(), Reason> {
        let session = self.sessions.get_mut(&id).ok_or(Reason::Unexpected)?;
        match (session.phase, request) {
            (Phase::AwaitingPreinit, Message::Preinit { cluster, .. })
                if cluster.len() <= MAX_NAME =>
            {
                (session.phase, session.cluster) = (Phase::AwaitingStartTls, cluster.clone());
                let reply = Message::PreinitReply { tls: Tls::Required };
                self.outputs.push_back(Output::Send(id, reply.encode_reply(request)));
            }
            (Phase::AwaitingStartTls, Message::StartTls { .. }) => {
                session.phase = Phase::Securing;
                self.outputs.push_back(Output::Secure(id, session.stream.take_rest()));
            }
            (Phase::AwaitingStartTls, _) => return Err(Reason::NoTls),
            (Phase::AwaitingInit, _) => {
                let result = self.admit(now, id, request);
                let error = match &result {
                    Ok(()) => 0,
                    Err(Reason::Refused(complaint)) => complaint.code(),
                    Err(_) => return result,
                };
                let reply = Message::InitReply { error, max_request: MAX_LENGTH as u32 };
                self.outputs.push_back(Output::Send(id, reply.encode_reply(request)));
                if let Err(reason) = result {
                    self.close(now, id, reason, false);
                }
            }
            (Phase::Online(node), _) => {
                let cluster = self.clusters.get_mut(&session.cluster).ok_or(Reason::Unexpected)?;
                if let Some(reply) = cluster.request(now, node, request)? {
                    self.outputs.push_back(Output::Send(id, reply.encode_reply(request)));
                }
                cluster.announce(now, &session.cluster, &mut self.outputs);
            }
            _ => return Err(Reason::Unexpected),
        }
        Ok(())
    }

    fn admit(&mut self, now: Duration, id: ConnectionId, request: &Message) -> Result<(), Reason> {
        let (Some(session), Message::Init { node, algorithm, heartbeat, tie_breaker, ring, .. }) =
            (self.sessions.get_mut(&id), request)
        else {
            return Err(Reason::Unexpected);
        };
        let heartbeat = Duration::from_millis((*heartbeat).into());
        if !(HEARTBEAT.0..=HEARTBEAT.1).contains(&heartbeat) {
            return Err(Reason::Refused(Complaint::Heartbeat));
        }
        let total: usize = self.clusters.values().map(Cluster::connected).sum();
        let rules = Rules { algorithm: *algorithm, tie_breaker: tie_breaker.clone() };
        let (name, address) = (session.cluster.clone(), session.address);
        let cluster = self.clusters.entry(name.clone());
        let cluster = cluster.or_insert_with(|| Cluster::new(rules.clone()));
        if total >= MAX_NODES || cluster.connected() >= MAX_CLUSTER_NODES {
            return Err(Reason::Full);
        }
        let record = Node::new(now, id, address, session.lease(heartbeat), *ring);
        cluster.admit(self.started, *node, rules, record).map_err(Reason::Refused)?;
        session.phase = Phase::Online(*node);
        let notice = Notice::Connected { cluster: name, node: *node, address };
        self.outputs.push_back(Output::Notice(notice));
        Ok(())
    }

    fn closed(&mut self, now: Duration, id: ConnectionId, closure: Closure) {
        let is_online = self.sessions.get(&id).is_some_and(|s| matches!(s.phase, Phase::Online(_)));
        match closure {
            Closure::Notified => self.close(now, id, Reason::Closed, true),
            Closure::EndOfFile if is_online => {
                let cause = "the connection was closed without a TLS shutdown";
                self.close(now, id, Reason::Failed(cause.to_owned()), false);
            }
            Closure::EndOfFile => self.close(now, id, Reason::Closed, false),
            Closure::Failed(error) => self.close(now, id, Reason::Failed(error), false),
        }
    }

    /// `released`: the client is known to count the vote no longer.
    fn close(&mut self, now: Duration, id: ConnectionId, reason: Reason, released: bool) {
        let Some(Session { address, phase, cluster: name, .. }) = self.sessions.remove(&id) else {
            return;
        };
        self.outputs.push_back(Output::Close(id));
        match (phase, self.clusters.get_mut(&name)) {
            (Phase::Online(node), Some(cluster)) => {
                let notice = Notice::Disconnected { cluster: name.clone(), node, reason };
                self.outputs.push_back(Output::Notice(notice));
                cluster.remove(now, node, released);
                cluster.announce(now, &name, &mut self.outputs);
            }
            // A check whether the port is open.
            (Phase::AwaitingPreinit, _) if reason == Reason::Closed => {}
            (Phase::AwaitingStartTls, _) if reason == Reason::Closed => {
                let notice = Notice::Rejected { address, reason: Reason::NoTls };
                self.outputs.push_back(Output::Notice(notice));
            }
            _ => self.outputs.push_back(Output::Notice(Notice::Rejected { address, reason })),
        }
    }
}
