//! The server side of Pacemaker's client protocols, so that Pacemaker's unmodified tools work.
//!
//! [`server`] owns the sockets; the rest does no I/O. [`Clients`] holds one session per connection. It translates a
//! client's message into an envelope for a subsystem, tracks the pending request, and translates the subsystem's answer
//! into the client's protocol. Drain [`Clients::poll_action`] after every call. All tables are bounded: a client that
//! has too many pending requests, or does not read, is disconnected.

mod attributes;
mod authority;
mod cib;
mod controller;
mod envelope;
mod features;
mod fencer;
pub(crate) mod legacy;
mod outage;
mod relay;
mod replies;
mod sbd;
pub mod server;
mod session;
mod subscriptions;
mod supervisor;
mod tag;

pub use cluster_ipc::{Access, Channel, Credentials};
pub use features::missing_feature;
pub use server::{MAX_MEMORY, Server};
pub use session::SessionId;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use cib_model::Document;
use cluster_ipc::endpoint::Endpoint;
use cluster_ipc::frame::flag;
use cluster_ipc::parts::{self, Message};
use cluster_messages::{Body, CibError, Envelope, NodeId, Now, Outputs, SubsystemId};
use cluster_types::log;

use self::authority::{Permit, Right};
use self::session::Session;
use self::subscriptions::Subscriptions;
use crate::cib::GroupsOf;

/// Most pending requests of one client, and of all clients of one unprivileged user together.
const MAX_PENDING: usize = 1_000;

/// An I/O action that the caller must perform on a client connection.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    /// Send frames to a client.
    Send {
        /// The client's session.
        session: SessionId,
        /// The channel on which to send the frames: responses or events.
        channel: Channel,
        /// The encoded IPC frames to send, in order.
        frames: Vec<Vec<u8>>,
    },
    /// Close the connection of a session.
    Close(SessionId),
}

/// A request that waits for a subsystem.
#[derive(Debug)]
struct Pending {
    session: SessionId,
    question: Message,
    kind: Kind,
}

/// What the answer will be made of.
#[derive(Debug)]
enum Kind {
    Cib(cib::Call),
    Attributes,
    /// A request to the attribute manager that waits for the ACLs' decision, and whether the client wants an answer.
    AttributePermission(cluster_messages::SharedDocument, bool),
    Controller(controller::Call),
    /// Whether the controller may be asked.
    Permission(controller::Call),
    Fencer(fencer::Call),
    /// Whether the fencer may be given the task.
    FencePermission(fencer::Call, cluster_messages::FencingTask),
    Supervisor(envelope::Request),
}

/// The client sessions of one node. See the [module](self).
#[derive(Debug)]
pub struct Clients {
    me: NodeId,
    node: String,
    /// `None` if it would block. The CIB manager then looks the groups up.
    groups_of: Option<GroupsOf>,
    sessions: BTreeMap<SessionId, Session>,
    pending: BTreeMap<u64, Pending>,
    /// Subsystems that messaging has reported as not running.
    down: BTreeSet<SubsystemId>,
    next_token: u64,
    next_session: u64,
    subscriptions: Subscriptions,
    /// Why the CIB manager must check changes before they are multicast.
    cib_restriction: Option<CibError>,
    /// Until when questions after the supervisor's state wait for the controller.
    wait_limit: VecDeque<(Duration, u64)>,
    actions: VecDeque<Action>,
    relay: relay::Relay,
    sbd: sbd::Handshake,
    /// The names of the cluster nodes, including removed ones.
    names: BTreeMap<NodeId, String>,
}

impl Clients {
    /// Creates the session table of a node. `groups_of` looks up a user's groups.
    pub fn new(me: NodeId, node: &str, groups_of: GroupsOf) -> Clients {
        Clients {
            me,
            groups_of: Some(groups_of),
            node: node.to_owned(),
            sessions: BTreeMap::new(),
            pending: BTreeMap::new(),
            down: BTreeSet::new(),
            next_token: 1,
            next_session: 1,
            subscriptions: Subscriptions::default(),
            cib_restriction: Some(CibError::NotConnected),
            wait_limit: VecDeque::new(),
            actions: VecDeque::new(),
            relay: relay::Relay::new(false),
            sbd: sbd::Handshake::default(),
            names: BTreeMap::new(),
        }
    }

    /// Configures the sessions for a Pacemaker Remote node: requests to the cluster are proxied through the executor.
    pub fn on_remote_node(self) -> Clients {
        Clients { relay: relay::Relay::new(true), ..self }
    }

    /// Registers a newly connected client. `size` is the maximum size of a frame sent to it, in bytes.
    pub fn connected(&mut self, endpoint: Endpoint, access: Access, size: usize) -> SessionId {
        let id = SessionId(self.next_session);
        self.next_session += 1;
        self.sessions.insert(id, Session::new(id, endpoint, access, size));
        if let Some(session) = self.sessions.get(&id) {
            self.relay.arrival(id, session);
        }
        id
    }

    /// Registers a client that has connected on a Pacemaker Remote node.
    pub fn connected_from(
        &mut self,
        endpoint: Endpoint,
        access: Access,
        size: usize,
        remote: &str,
    ) -> SessionId {
        let id = self.connected(endpoint, access, size);
        if let Some(session) = self.sessions.get_mut(&id) {
            session.remote = Some(remote.to_owned());
        }
        id
    }

    /// Handles the disconnection of a client.
    pub fn closed(&mut self, id: SessionId) {
        if let Some(session) = self.sessions.remove(&id) {
            self.relay.departure(id, session.endpoint);
        }
        self.pending.retain(|_, pending| pending.session != id);
        self.sbd.closed(id);
    }

    /// How many clients there are.
    pub fn len(&self) -> usize {
        self.sessions.len()
    }

    /// Whether no client is connected.
    pub fn is_empty(&self) -> bool {
        self.sessions.is_empty()
    }

    /// The next I/O action to perform on a connection.
    pub fn poll_action(&mut self) -> Option<Action> {
        self.actions.pop_front()
    }

    /// Handles a message from the client of session `id`.
    pub fn received(&mut self, now: Now, id: SessionId, message: Message, out: &mut Outputs) {
        self.dispatch(now, id, message, out);
        self.fail_unanswerable(now, out);
    }

    fn dispatch(&mut self, now: Now, id: SessionId, message: Message, out: &mut Outputs) {
        let Some(endpoint) = self.sessions.get(&id).map(|session| session.endpoint) else { return };
        let is_relayed = self.relay.serves(endpoint);
        let Some(session) = self.sessions.get_mut(&id) else { return };
        session.layout = message.layout;
        if is_relayed {
            return self.relay.message(id, message);
        }
        let Ok(document) = Document::parse(&message.text) else {
            log::warn!(
                "ipc: {endpoint}: rejected a request from client {}: invalid XML",
                session.name()
            );
            return self.acknowledge(id, &message, 76);
        };
        let session = &self.sessions[&id];
        if self.pending_of(session) >= MAX_PENDING {
            log::warn!(
                "ipc: {endpoint}: client {} has {MAX_PENDING} pending requests; disconnecting it",
                session.name()
            );
            return self.close(id);
        }
        match endpoint {
            Endpoint::CibWrite | Endpoint::CibRead | Endpoint::CibShared => {
                self.cib_message(now, id, message, &document, out);
            }
            Endpoint::Attributes => self.attributes_message(id, message, document, out),
            Endpoint::Controller => self.controller_message(id, message, &document, out),
            Endpoint::Fencer => self.fencer_message(now, id, message, &document, out),
            Endpoint::Executor => {}
            Endpoint::Supervisor => self.supervisor_message(now, id, &message, &document, out),
        }
    }

    /// An unprivileged user must not flood a subsystem through many connections.
    fn pending_of(&self, session: &Session) -> usize {
        if session.access.privileged {
            return session.pending;
        }
        let own = self.sessions.values().filter(|other| other.access.user == session.access.user);
        own.map(|other| other.pending).sum()
    }

    /// Handles a message from a subsystem.
    pub fn handle(&mut self, now: Now, envelope: Envelope, out: &mut Outputs) {
        match envelope.body {
            Body::ToClients(notice) => self.presence_changed(&notice, out),
            Body::CibAnswer(answer) if self.permission(now, &answer, out) => {}
            Body::CibAnswer(answer) if self.subscription_answer(&answer) => {}
            Body::CibAnswer(answer) if self.fence_permission(&answer, out) => {}
            Body::CibAnswer(answer) => self.cib_answer(answer),
            Body::CibChanged(changed) => self.cib_changed(&changed, out),
            Body::AttributesAnswer(answer) => self.attributes_answer(answer),
            Body::ControllerAnswer(answer) => self.controller_answer(now, answer),
            Body::FenceAnswer(answer) => self.fence_answer(answer),
            Body::FencerNotice(notice) => self.fencing_ended(&notice),
            Body::FencerEvent(event) => self.fencer_event(&event),
            Body::RelayAnswer(answer) => self.relay_answer(answer),
            Body::RelayedClient(word) if envelope.from.subsystem == SubsystemId::Executor => {
                self.proxied(now, word, out);
            }
            Body::Stop => self.stop(now, out),
            Body::Membership(ring) => {
                self.names.extend(ring.configured.into_iter().map(|node| (node.id, node.name)));
            }
            Body::GroupView(_) => {}
            other => log::debug!("ipc: ignoring message {other:?}"),
        }
        self.fail_unanswerable(now, out);
    }

    /// The deadline for the next call of `handle_timeout`.
    pub fn poll_timeout(&self) -> Option<Duration> {
        self.wait_limit.front().map(|(at, _)| *at).into_iter().chain(self.sbd.exit_at()).min()
    }

    /// Answers pending client queries for the supervisor's state when the controller has not responded in time.
    pub fn handle_timeout(&mut self, now: Now) {
        while let Some((at, token)) = self.wait_limit.front().copied()
            && at <= now.elapsed
        {
            self.wait_limit.pop_front();
            self.supervisor_state(now, token, None);
        }
    }

    /// Remembers a request until it is answered.
    fn ask(&mut self, session: SessionId, mut question: Message, kind: Kind) -> u64 {
        // What it says has been read.
        question.text = String::new();
        let token = self.next_token;
        self.next_token += 1;
        if let Some(session) = self.sessions.get_mut(&session) {
            session.pending += 1;
        }
        self.pending.insert(token, Pending { session, question, kind });
        token
    }

    /// A request is answered.
    fn answered(&mut self, token: u64) -> Option<Pending> {
        let pending = self.pending.remove(&token)?;
        if let Some(session) = self.sessions.get_mut(&pending.session) {
            session.pending = session.pending.saturating_sub(1);
        }
        Some(pending)
    }

    fn permit(&self, id: SessionId, right: Right) -> Permit {
        self.sessions.get(&id).map_or(Permit::Denied, |session| session.permit(right))
    }

    fn has(&self, id: SessionId, right: Right) -> bool {
        self.permit(id, right) == Permit::Granted
    }

    fn close(&mut self, id: SessionId) {
        if let Some(client) = self.sessions.get(&id).and_then(|session| session.proxy) {
            self.relay.dismiss(client);
        }
        self.closed(id);
        self.actions.push_back(Action::Close(id));
    }

    /// Answers a request on the response channel.
    fn respond(&mut self, id: SessionId, question: &Message, text: &str) {
        if question.flags & flag::PROXIED != 0 {
            return self.event(id, text);
        }
        self.send(
            id,
            Channel::Response,
            question.id,
            question.flags & 0xFFFF | flag::INTERNAL,
            text,
        );
    }

    fn event(&mut self, id: SessionId, text: &str) {
        let Some(session) = self.sessions.get_mut(&id) else { return };
        session.events = session.events.wrapping_add(1).max(1);
        let number = session.events;
        self.send(id, Channel::Event, number, flag::EVENT | flag::INTERNAL, text);
    }

    fn send(&mut self, id: SessionId, channel: Channel, number: i32, flags: u32, text: &str) {
        let Some(session) = self.sessions.get(&id) else { return };
        if let Some(client) = session.proxy {
            return self.relay.send_to_proxied(client, channel, number, text);
        }
        let flags = flags & !(flag::COMPRESSED | flag::PART | flag::LAST_PART);
        match parts::frames(number, flags, session.layout, text, session.size) {
            Ok(frames) => self.actions.push_back(Action::Send { session: id, channel, frames }),
            Err(error) => {
                log::error!(
                    "ipc: failed to encode a message for client {}: {error}; disconnecting it",
                    session.name()
                );
                self.close(id);
            }
        }
    }

    /// Acknowledges a request, if it asks for it.
    fn acknowledge(&mut self, id: SessionId, question: &Message, status: u32) {
        if question.flags & flag::RESPONSE_WANTED != 0 {
            self.acknowledge_always(id, question, status);
        }
    }

    fn acknowledge_always(&mut self, id: SessionId, question: &Message, status: u32) {
        let protocol = match self.sessions.get(&id).map(|session| session.endpoint) {
            Some(Endpoint::Attributes) => Some("7"),
            _ => None,
        };
        let status = status.to_string();
        let ack = tag::Tag::new("ack")
            .attribute("function", "ipc")
            .attribute("line", "1")
            .attribute("status", &status)
            .maybe("ipc-protocol-version", protocol);
        self.respond(id, question, &ack.closed());
    }
}
