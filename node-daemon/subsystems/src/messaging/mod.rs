//! Totally ordered messaging between the subsystems of a cluster's nodes, and the quorum state of each membership.
//!
//! Each kind of subsystem that communicates between nodes has a process group. Its broadcasts and unicasts are
//! delivered in that group in one total order, and the group's membership shows the nodes on which the subsystem runs.
//! The quorum service has its own group, as do the tenures and claims that decide whether a resource may start.
//!
//! `Messaging` does no I/O: the owner of the [`cpg::node::Node`] (a driver, or a simulation) passes in the node's
//! events and lends it the node for sending. `driver` runs it on real sockets, and serves the control socket.
//!
//! ```
//! use cluster_messages::{NodeId, Now, SubsystemId};
//! use cluster_subsystems::messaging::{Messaging, VotesStore};
//! use cpg::node::Node;
//! use cpg::protocol::Boot;
//! use cpg::ring::RingConfiguration;
//! use quorum::options::{NodeVotes, Section, Settings};
//! use quorum::store::Persistent;
//!
//! struct Nowhere;
//! impl VotesStore for Nowhere {
//!     fn save(&mut self, _: &Persistent) -> Result<(), String> {
//!         Ok(())
//!     }
//! }
//!
//! # fn main() -> Result<(), Box<dyn std::error::Error>> {
//! // A cluster of one node, on a clock that stands still.
//! let me = cpg::NodeId::new(1).ok_or("an id")?;
//! let votes = NodeVotes { id: NodeId::from(me).into(), votes: 1 };
//! let (settings, _) = Settings::start(votes.id, &Section::default(), &[votes])?;
//! let votes = quorum::Votes::new(settings, Persistent::default());
//! let mut messaging = Messaging::new(NodeId::from(me), vec![], votes, Box::new(Nowhere));
//! messaging.attach(SubsystemId::Controller);
//!
//! let boot = Boot { ring_sequence: 0, incarnation: cpg::identity::Incarnation(1) };
//! let mut time = cpg::Time::ZERO;
//! let mut node = Node::new(RingConfiguration::new(me, vec![me]), boot, time);
//! while !messaging.membership().settled {
//!     node.handle_timeout(time);
//!     messaging.flush(&mut node, time);
//!     while node.poll_output().is_some() {} // nobody else is there
//!     while let Some(event) = node.poll_event() {
//!         messaging.event(Now::default(), event);
//!     }
//!     time = node.poll_timeout().unwrap_or(time).max(time);
//! }
//! assert!(messaging.membership().quorate);
//! # Ok(())
//! # }
//! ```

#![forbid(unsafe_code)]

pub mod calls;
mod device;
pub mod driver;
mod fragments;
mod lease;
mod names;
mod orders;
mod presence;
mod receiving;
mod recorder;
mod releases;
pub mod reload;
mod reloading;
mod sending;
pub mod services;
mod task_lease;
mod tenures;
mod verdict;
mod waiting;

pub use cluster_ipc::control::report::{GroupReport, LinkReport, NodeReport, RingName, RingReport};
pub use fragments::{Fragments, MAX_CHUNK, split};
pub use orders::DeviceChange;
pub use task_lease::{Confirmations, TaskLease};

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use bytes::Bytes;
use cluster_messages::{
    Address, Addressed, Body, Envelope, Membership, NodeId, NodeName, Now, Parcel, SubsystemId,
    Target, ToController, ToFencer,
};
use cpg::GroupName;
use cpg::group::{ClientId, ProcessId};
use cpg::node::Node;
use quorum::device::QuorumDevice;
use quorum::store::Persistent;
use quorum::{Votes, votes};

use self::device::Device;
use self::names::Names;
use self::recorder::Recorder;
use self::tenures::Tenures;
use self::waiting::Waiting;

/// Persistent storage for the state of the quorum service.
pub trait VotesStore: Send {
    /// Persists the quorum state.
    ///
    /// # Errors
    /// When durability cannot be guaranteed.
    fn save(&mut self, value: &Persistent) -> Result<(), String>;
}

/// Maximum number of messages queued for the ring.
pub const MAX_WAITING: usize = 65_536;

/// Whose message it is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Speaker {
    Votes,
    Subsystem(SubsystemId),
}

/// The replicas of tenures and claims.
const TENURES: Speaker = Speaker::Subsystem(SubsystemId::Messaging);

impl Speaker {
    fn group(self) -> GroupName {
        let name = match self {
            Speaker::Votes => "votes",
            Speaker::Subsystem(subsystem) => subsystem.name(),
        };
        GroupName::new(name).expect("short names")
    }

    fn process(self) -> ProcessId {
        ProcessId(match self {
            Speaker::Votes => 1,
            Speaker::Subsystem(subsystem) => 2 + subsystem as u32,
        })
    }
}

/// A connection to the ring.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Connection {
    /// To be opened, as soon as the ring lets it.
    Wanted,
    /// Joining or joined.
    Open(ClientId),
}

/// See the [module](self).
pub struct Messaging {
    me: NodeId,
    configured: Vec<NodeName>,
    names: Names,
    votes: Votes,
    store: Box<dyn VotesStore>,
    device: Option<Device>,
    connections: BTreeMap<Speaker, Connection>,
    attached: BTreeSet<SubsystemId>,
    ballots: VecDeque<Bytes>,
    waiting: Waiting,
    fragments: Fragments,
    tenures: Tenures,
    recorder: Recorder,
    lease: lease::Lease,
    task_leases: task_lease::TaskLeases,
    calls: calls::Calls,
    releases: releases::Releases,
    /// Of each piece of a message of this node that came to its CIB manager and is not known to be everywhere:
    /// whether it was the last.
    unstable: VecDeque<bool>,
    together: Vec<quorum::NodeId>,
    /// How often each node has come into the ring.
    joins: BTreeMap<NodeId, u32>,
    membership: Membership,
    /// Sequence number of the ring this node was in when it was looked at last.
    present: Option<u64>,
    votes_changed: bool,
    /// `two_node`, as the fencer knows it.
    is_quorum_shared: bool,
    /// See [`ToFencer::QuorumIsMajority`].
    is_quorum_majority: bool,
    /// `None` unless the owner takes part in reloads.
    reloads: reloading::Reloading,
    killed_by: Option<NodeId>,
    replies: VecDeque<(u64, Result<(), votes::Refusal>)>,
    /// What the votes have said of rings, if somebody wants to hear it.
    rulings: Option<VecDeque<votes::Output>>,
    parcels: VecDeque<Parcel>,
    failed: Option<String>,
}

impl Messaging {
    /// Messaging of node `me`.
    pub fn new(
        me: NodeId,
        configured: Vec<NodeName>,
        votes: Votes,
        store: Box<dyn VotesStore>,
    ) -> Messaging {
        let membership = Membership {
            sequence: 0,
            members: Vec::new(),
            quorate: false,
            settled: false,
            configured: configured.clone(),
        };
        Messaging {
            me,
            configured,
            names: Names::default(),
            votes,
            store,
            device: None,
            connections: [Speaker::Votes, TENURES].map(|own| (own, Connection::Wanted)).into(),
            attached: BTreeSet::new(),
            ballots: VecDeque::new(),
            waiting: Waiting::default(),
            fragments: Fragments::default(),
            tenures: Tenures::new(me),
            recorder: Recorder::default(),
            lease: lease::Lease::default(),
            task_leases: task_lease::TaskLeases::default(),
            calls: calls::Calls::default(),
            releases: releases::Releases::default(),
            unstable: VecDeque::new(),
            together: Vec::new(),
            joins: BTreeMap::new(),
            membership,
            present: None,
            votes_changed: false,
            is_quorum_shared: false,
            is_quorum_majority: true,
            reloads: reloading::Reloading::default(),
            killed_by: None,
            replies: VecDeque::new(),
            rulings: None,
            parcels: VecDeque::new(),
            failed: None,
        }
    }

    /// Adds a quorum device.
    #[must_use]
    pub fn with_device(mut self, device: Box<dyn QuorumDevice + Send>) -> Messaging {
        self.device = Some(Device::new(device));
        self
    }

    /// Enables queuing of quorum notifications for [`Messaging::poll_ruling`].
    #[must_use]
    pub fn with_rulings(self) -> Messaging {
        Messaging { rulings: Some(VecDeque::new()), ..self }
    }

    /// The next notification from the quorum service: a change of membership, quorum state or expected votes.
    pub fn poll_ruling(&mut self) -> Option<votes::Output> {
        self.rulings.as_mut()?.pop_front()
    }

    /// The process groups for internal communication between nodes, which are not for CPG clients.
    pub fn groups() -> impl Iterator<Item = GroupName> {
        let subsystems = SubsystemId::ALL
            .into_iter()
            .filter(|subsystem| subsystem.has_group())
            .map(Speaker::Subsystem);
        subsystems.chain([Speaker::Votes, TENURES]).map(Speaker::group)
    }

    /// Sets the nodes that have no name in the configuration and announce their own. `own` is this node's name if it is
    /// one of them. Also call this before each [`Messaging::reload`].
    pub fn expect_names(&mut self, own: Option<String>, nameless: BTreeSet<NodeId>) {
        self.names.expect(own, nameless);
    }

    /// The current membership and quorum state.
    pub fn membership(&self) -> &Membership {
        &self.membership
    }

    /// The quorum service, for status displays.
    pub fn votes(&self) -> &Votes {
        &self.votes
    }

    /// Whether the status of the votes may have changed since the last call. Votes and the device's flags
    /// also change without a ruling.
    pub fn take_votes_changed(&mut self) -> bool {
        std::mem::take(&mut self.votes_changed)
    }

    /// The fatal error that forces the node to stop, if any.
    pub fn failed(&self) -> Option<&str> {
        self.failed.as_deref()
    }

    /// Records that a local subsystem has started.
    pub fn attach(&mut self, subsystem: SubsystemId) {
        self.attached.insert(subsystem);
        self.lease.subsystem_started(subsystem);
        if subsystem == SubsystemId::Scheduler && self.attached.contains(&SubsystemId::Controller) {
            self.notify(ToController::SchedulerStarted);
        }
        self.announce_presence(subsystem);
        self.tenures.gate.attach(subsystem);
        self.drain_tenures();
        if subsystem.has_group() {
            self.connections.insert(Speaker::Subsystem(subsystem), Connection::Wanted);
        }
        if subsystem == SubsystemId::Fencer && self.is_quorum_shared {
            self.notify(ToFencer::SharedQuorum(true));
        }
        if subsystem == SubsystemId::Fencer && !self.is_quorum_majority {
            self.notify(ToFencer::QuorumIsMajority(false));
        }
        if self.membership.sequence > 0 {
            self.tell(subsystem, self.membership.clone());
        }
    }

    /// Records that a local subsystem has exited.
    pub fn detach(&mut self, subsystem: SubsystemId, node: &mut Node, time: cpg::Time) {
        self.attached.remove(&subsystem);
        self.tenures.gate.detach(subsystem);
        self.record_exit(subsystem);
        self.announce_presence(subsystem);
        self.waiting.forget(Speaker::Subsystem(subsystem));
        if let Some(Connection::Open(client)) =
            self.connections.remove(&Speaker::Subsystem(subsystem))
        {
            node.close(client, time);
        }
    }

    /// Whether [`Messaging::flush`] and [`Messaging::handle_timeout`] would do nothing now.
    pub fn rests(&self, now: Now, node: &Node) -> bool {
        let due = self.poll_timeout().is_some_and(|at| at <= now.elapsed);
        !due && !self.is_waiting() && !self.has_lost_its_ring(node)
    }

    /// Reports a change of `self.membership`.
    fn tell_all(&mut self) {
        self.tenures.gate.set_membership(&self.membership);
        self.record_quorum();
        let is_shared = self.votes.settings().two_node;
        if std::mem::replace(&mut self.is_quorum_shared, is_shared) != is_shared
            && self.attached.contains(&SubsystemId::Fencer)
        {
            self.notify(ToFencer::SharedQuorum(is_shared));
        }
        let is_majority = !self.membership.settled && self.is_quorum_majority
            || self.votes.verdict().quorum > self.votes.settings().expected_votes / 2;
        if std::mem::replace(&mut self.is_quorum_majority, is_majority) != is_majority
            && self.attached.contains(&SubsystemId::Fencer)
        {
            self.notify(ToFencer::QuorumIsMajority(is_majority));
        }
        for subsystem in self.attached.clone() {
            self.tell(subsystem, self.membership.clone());
        }
    }

    fn notify<M: Addressed>(&mut self, message: M) {
        self.tell(M::RECEIVER, message);
    }

    fn tell(&mut self, subsystem: SubsystemId, body: impl Into<Body>) {
        let from = Address { node: self.me, subsystem: SubsystemId::Messaging };
        let envelope = Envelope { from, to: Target::Here(subsystem), body: body.into() };
        self.parcels.push_back(Parcel::Open(envelope));
    }

    /// The next envelope for a subsystem of this node.
    pub fn poll_parcel(&mut self) -> Option<Parcel> {
        self.drain_tenures();
        self.parcels.pop_front()
    }

    /// Handles expired timers of the quorum service and the quorum device.
    pub fn handle_timeout(&mut self, now: Now) {
        self.recorder.set_wall_clock(now);
        let due = |at: Option<Duration>| at.is_some_and(|at| at <= now.elapsed);
        if due(self.names.awaited(&self.membership.members)) {
            self.names.give_up(now.elapsed);
            self.name();
        }
        if due(self.device.as_ref().and_then(Device::poll_timeout)) {
            self.device_ready(now);
        }
        if due(self.reloads.poll_timeout()) {
            self.reload_input(now, reload::Input::Timeout);
        }
        if due(self.votes.poll_timeout()) {
            self.vote(now, votes::Input::Timeout);
        }
    }

    /// Handles I/O readiness on the quorum device's connection.
    pub fn device_ready(&mut self, now: Now) {
        if let Some(device) = &mut self.device {
            device.turn(now.elapsed);
            self.vote(now, votes::Input::Timeout);
        }
    }

    /// When to call [`Messaging::handle_timeout`] at the latest.
    pub fn poll_timeout(&self) -> Option<Duration> {
        let device = self.device.as_ref().and_then(Device::poll_timeout);
        let names = self.names.awaited(&self.membership.members);
        [
            self.votes.poll_timeout(),
            device,
            names,
            self.reloads.poll_timeout(),
            self.task_leases.poll_timeout(),
        ]
        .into_iter()
        .flatten()
        .min()
    }

    /// A node's name, or its id if it is not in the configuration.
    pub fn name_of(&self, id: u32) -> String {
        let known = self.configured.iter().find(|node| node.id.get() == id);
        known.map_or_else(|| id.to_string(), |node| node.name.clone())
    }

    /// The node of that name, or of that id.
    pub fn node_of(&self, name: &str) -> Option<NodeId> {
        let known = self.configured.iter().find(|node| node.name == name);
        known.map_or_else(|| name.parse().ok().and_then(NodeId::new), |node| Some(node.id))
    }

    /// Takes part in reloads. After every call, the owner drains [`Messaging::poll_reload`].
    #[must_use]
    pub fn with_reloads(self) -> Messaging {
        Messaging { reloads: reloading::Reloading::new(self.me), ..self }
    }

    /// Feeds a request for a reload, or the result of one of its actions.
    pub fn reload_input(&mut self, now: Now, input: reload::Input) {
        self.reloads.handle(now, input, &mut self.tenures);
    }

    /// The next action of a reload. Messages have been sent already.
    pub fn poll_reload(&mut self) -> Option<reload::Output> {
        self.reloads.poll_action()
    }
}

#[cfg(test)]
mod tests;
