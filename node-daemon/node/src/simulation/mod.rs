//! Nodes in one thread, with virtual time, a virtual network and virtual disks, all from one seed.
//!
//! The ring and the subsystems are the real ones. A [`World`] adds the agents and the faults: that of
//! [`TestCluster`](crate::TestCluster), or the larger one of the daemon's tests.

mod disk;
mod file_system;
mod host;
mod network;
mod pause;
mod store;
mod world;

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use cluster_messages::{Address, Body, Envelope, NodeId, Now, SubsystemId, Target};
use quorum::device::Arbiter;

pub use host::{Host, Ring, SUBSYSTEMS};
pub use pause::NOTICED;
pub use store::{Disk, VirtualStore};
pub use world::World;

/// Seconds since 1970 at the origin of the virtual clock.
pub const EPOCH: u64 = 1_700_000_000;
/// The time at which a simulation begins.
pub const FIRST_START: Duration = Duration::from_secs(1);

/// Something that will happen.
enum Event<Own> {
    Packet {
        to: NodeId,
        from: NodeId,
        bytes: Bytes,
    },
    /// Node `of` learns whether it can reach `other`.
    Evidence {
        of: NodeId,
        other: NodeId,
    },
    /// The disk of a node has what this store gave it so far.
    Synced(NodeId, u64),
    /// The disk of a node answers the write of the limit of its ring numbers.
    Reserved(NodeId),
    /// A paused machine resumes.
    GoOn(NodeId),
    Own(Own),
}

type Timed<W> = (Duration, Event<<W as World>::Event>);

/// The state that all worlds have.
pub struct Core<W: World> {
    pub now: Duration,
    pub nodes: BTreeMap<NodeId, Host<W>>,
    pub everyone: Vec<NodeId>,
    /// The name and the votes of each node in `everyone`.
    pub names: Vec<String>,
    pub votes: Vec<u32>,
    /// The `quorum` section, beside the provider.
    pub quorum_options: Vec<(&'static str, &'static str)>,
    /// That of the quorum device, which every running node can reach.
    pub arbiter: Option<Arc<Mutex<Arbiter>>>,
    pub token_timeout: Duration,
    pub disks: BTreeMap<NodeId, Arc<Mutex<Disk>>>,
    /// Disks may take seconds.
    pub slow_disks: bool,
    /// In memory, so lost with the power.
    pub stored_claims: BTreeMap<NodeId, Arc<Mutex<Vec<u8>>>>,
    /// The records that each controller has saved since its machine booted.
    pub definitions: BTreeMap<NodeId, Arc<Mutex<host::Records>>>,
    ring_times: BTreeMap<NodeId, Arc<Mutex<Duration>>>,
    queue: BTreeMap<(Duration, u64), Event<W::Event>>,
    sequence: u64,
    pub boots: u64,
    pub random: fastrand::Rng,
    /// The share of packets that are lost.
    pub loss: f64,
    /// Nothing gets from the one to the other, since then.
    pub cut: BTreeMap<(NodeId, NodeId), Duration>,
    /// By how much packets from the one to the other are late.
    pub slow_links: BTreeMap<(NodeId, NodeId), Duration>,
    /// Paused machines, from when and until when.
    pub paused: BTreeMap<NodeId, Range<Duration>>,
    /// What waits in the sockets of paused machines. It is lost if they are switched off.
    unread: BTreeMap<NodeId, Vec<Timed<W>>>,
    /// By how many seconds the wall clock of a node is wrong.
    pub clocks: BTreeMap<NodeId, i64>,
}

impl<W: World> Core<W> {
    /// The nodes get the ids 1, 2, 3 and so on.
    pub fn new(names: Vec<String>, seed: u64, random: fastrand::Rng) -> Core<W> {
        let everyone = Vec::from_iter((1..).map_while(NodeId::new).take(names.len()));
        let disk = |node: NodeId| Mutex::new(Disk::new(seed ^ u64::from(node.get()) << 32));
        Core {
            now: FIRST_START,
            nodes: BTreeMap::new(),
            disks: everyone.iter().map(|node| (*node, Arc::new(disk(*node)))).collect(),
            everyone,
            votes: vec![1; names.len()],
            names,
            quorum_options: Vec::new(),
            arbiter: None,
            token_timeout: Duration::from_secs(1),
            slow_disks: false,
            stored_claims: BTreeMap::new(),
            definitions: BTreeMap::new(),
            ring_times: BTreeMap::new(),
            queue: BTreeMap::new(),
            sequence: 0,
            boots: 0,
            random,
            loss: 0.0,
            cut: BTreeMap::new(),
            slow_links: BTreeMap::new(),
            paused: BTreeMap::new(),
            unread: BTreeMap::new(),
            clocks: BTreeMap::new(),
        }
    }

    pub fn name(&self, node: NodeId) -> &str {
        &self.names[node.get() as usize - 1]
    }

    pub fn schedule(&mut self, at: Duration, event: W::Event) {
        self.enqueue(at, Event::Own(event));
    }

    fn enqueue(&mut self, at: Duration, event: Event<W::Event>) {
        self.sequence += 1;
        self.queue.insert((at, self.sequence), event);
    }

    pub fn time(&self) -> cpg::Time {
        cpg::Time::ZERO + self.now
    }

    /// The clocks of a node that is about to act.
    pub fn moment(&self, node: NodeId) -> Now {
        W::acts(self.now, node);
        let cpu = self.nodes.get(&node).map_or(Duration::ZERO, |node| node.cpu) + self.now / 1000;
        let seconds = EPOCH.saturating_add_signed(self.clocks.get(&node).copied().unwrap_or(0));
        Now { elapsed: self.now, wall: self.now + Duration::from_secs(seconds), cpu }
    }

    /// Sends a body to a subsystem as a local client.
    pub fn deliver(&mut self, node: NodeId, subsystem: SubsystemId, body: Body) {
        self.deliver_from(SubsystemId::Clients, node, subsystem, body);
    }

    pub fn deliver_from(
        &mut self,
        sender: SubsystemId,
        node: NodeId,
        subsystem: SubsystemId,
        body: Body,
    ) {
        let from = Address { node, subsystem: sender };
        if let Some(sim) = self.nodes.get_mut(&node) {
            let envelope = Envelope { from, to: Target::Here(subsystem), body };
            sim.put(subsystem, envelope);
        }
    }

    /// Whether the verdict of a node's votes is that it may act.
    pub fn is_quorate(&self, node: NodeId) -> bool {
        self.nodes.get(&node).is_some_and(|sim| {
            let membership = sim.membership();
            membership.quorate && membership.settled
        })
    }

    /// Whether every running node knows that all are in one ring.
    pub fn is_one_ring(&self) -> bool {
        self.nodes.values().all(|sim| {
            let membership = sim.membership();
            membership.settled && membership.members.len() == self.nodes.len()
        })
    }

    /// Whether every running node is settled under one DC.
    pub fn is_stable(&self) -> bool {
        let mut dcs = self.nodes.values().map(|sim| sim.controller.dc());
        let agree = dcs.next().is_some_and(|first| dcs.all(|dc| dc == first));
        let quiet = self
            .nodes
            .values()
            .all(|sim| sim.controller.is_settled() && sim.inboxes.values().all(VecDeque::is_empty));
        let led = self.nodes.values().filter(|sim| sim.controller.leads()).count() == 1;
        self.nodes.values().all(|sim| sim.hanging.is_empty()) && quiet && led && agree
    }
}
