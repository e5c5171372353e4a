//! The virtual world: nodes, network, disks and a clock, all from one seed.

mod admin;
mod disk;
mod events;
mod faults;
mod file_system;
mod network;
mod pause;
mod remote;
mod requests;
mod store;
mod time;
mod watchdog;

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use cib_model::Document;
use cluster_controller::Controller;
use cluster_lab::order::Event as Traced;
use cluster_messages::tenure::HolderListing;
use cluster_messages::{
    Address, Body, Ending, Envelope, FencingTask, Membership, NodeId, NodeName, Now, Outputs,
    Subsystem, SubsystemId, Target, ToController, ToExecutor, encode,
};
use cluster_subsystems::attributes::Attributes;
use cluster_subsystems::cib::CibManager;
use cluster_subsystems::executor::ExecutorSubsystem;
use cluster_subsystems::fencer::FencerSubsystem;
use cluster_subsystems::messaging::Messaging;
use cluster_subsystems::scheduler::Scheduler;
use cluster_tenure::Refusal;
use cpg::Reservation;
use cpg::identity::Incarnation;
use cpg::node::Node;
use cpg::protocol::{Boot, Output as RingOutput};
use cpg::ring::{RingConfiguration, Timing};
use policy_engine::transition::FEATURE_SET;
use quorum::Votes;
use quorum::device::{Arbiter, LocalDevice};
use quorum::options::{Entry, NodeVotes, Section, Settings};

pub use admin::Command;
use disk::VirtualVotes;
pub use faults::Fault;
use remote::{Lines, RemoteHost, VirtualLinks};
pub use requests::result;
pub use store::{Disk, VirtualStore};

use crate::agents::{PowerCut, Reality, VirtualExecutor, VirtualFence};
use crate::oracle::Policy;

/// Seconds since 1970 at the origin of the virtual clock.
pub const EPOCH: u64 = 1_700_000_000;

/// The time at which a simulation begins.
pub const FIRST_START: Duration = Duration::from_secs(1);

thread_local! {
    /// Every refusal of a claim reaches the executor as a grant.
    pub static WITHOUT_GATE: Cell<bool> = const { Cell::new(false) };
}

pub struct SimNode {
    numbers: Reservation,
    ring: Node,
    messaging: Messaging,
    pub cib: CibManager,
    pub attributes: Attributes,
    attribute_snapshot: Arc<Mutex<Option<Document>>>,
    pub executor: ExecutorSubsystem<VirtualExecutor>,
    pub fencer: FencerSubsystem<VirtualFence>,
    scheduler: Scheduler,
    pub controller: Controller,
    inboxes: BTreeMap<SubsystemId, VecDeque<Envelope>>,
    gone: BTreeSet<SubsystemId>,
    /// Subsystems that take nothing and do nothing.
    hanging: BTreeSet<SubsystemId>,
    /// What the fencer has answered to this controller.
    fence_answers: Vec<Body>,
    cpu: Duration,
    /// The watchdog is fed until then.
    trusted_until: Duration,
}

impl SimNode {
    /// The ring, and what quorum says of it.
    pub fn membership(&self) -> &Membership {
        self.messaging.membership()
    }

    pub fn claims(&self) -> Vec<HolderListing> {
        self.messaging.listing()
    }

    fn subsystem(&mut self, subsystem_id: SubsystemId) -> Option<&mut dyn Subsystem> {
        Some(match subsystem_id {
            SubsystemId::Cib => &mut self.cib,
            SubsystemId::Attributes => &mut self.attributes,
            SubsystemId::Executor => &mut self.executor,
            SubsystemId::Fencer => &mut self.fencer,
            SubsystemId::Scheduler => &mut self.scheduler,
            SubsystemId::Controller => &mut self.controller,
            SubsystemId::Messaging
            | SubsystemId::Clients
            | SubsystemId::Supervisor
            | SubsystemId::Watchdog
            | SubsystemId::Observer => return None,
        })
    }

    fn put(&mut self, subsystem: SubsystemId, envelope: Envelope) {
        if !self.gone.contains(&subsystem) {
            self.inboxes.entry(subsystem).or_default().push_back(envelope);
        }
    }
}

pub const SUBSYSTEMS: [SubsystemId; 6] = [
    SubsystemId::Cib,
    SubsystemId::Fencer,
    SubsystemId::Executor,
    SubsystemId::Attributes,
    SubsystemId::Scheduler,
    SubsystemId::Controller,
];

/// Something that will happen.
#[derive(Debug, Clone)]
pub enum Event {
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
    Start(NodeId),
    StartRemote(NodeId),
    /// The disk of a node has what this store gave it so far.
    Synced(NodeId, u64),
    /// The disk of a node answers the write of the limit of its ring numbers.
    Reserved(NodeId),
    /// A subsystem that crashed, and those that ended with it, are started again.
    Respawn(NodeId, SubsystemId),
    Fault(Fault),
    /// A machine that stood still goes on.
    GoOn(NodeId),
    /// A subsystem that hangs is ended and started again.
    Unhang(NodeId, SubsystemId),
    /// The watchdog of a machine is due, unless it was fed since.
    Watchdog(NodeId),
    /// A fence agent that has outlived its fencer takes effect.
    OrphanedFenceAgent(PowerCut),
}

pub struct World {
    pub now: Duration,
    pub nodes: BTreeMap<NodeId, SimNode>,
    pub reality: Arc<Mutex<Reality>>,
    pub everyone: Vec<NodeId>,
    /// Machines without a cluster stack, and those of them that run.
    pub machines: Vec<NodeId>,
    remotes: BTreeMap<NodeId, RemoteHost>,
    lines: Arc<Mutex<Lines>>,
    /// Requests to remote nodes wait in their sockets.
    pub remotes_suspended: bool,
    disks: BTreeMap<NodeId, Arc<Mutex<Disk>>>,
    /// In memory, so lost with the power.
    stored_claims: BTreeMap<NodeId, Arc<Mutex<Vec<u8>>>>,
    ring_times: BTreeMap<NodeId, Arc<Mutex<Duration>>>,
    /// The records that each controller has saved since its node started.
    definitions: BTreeMap<NodeId, Arc<Mutex<Records>>>,
    pub events: events::Records,
    queue: BTreeMap<(Duration, u64), Event>,
    sequence: u64,
    /// Nothing gets from the one to the other, since then.
    cut: BTreeMap<(NodeId, NodeId), Duration>,
    /// Machines that stand still, from when and until when.
    paused: BTreeMap<NodeId, Range<Duration>>,
    /// By how many seconds the wall clock of a node is wrong.
    clocks: BTreeMap<NodeId, i64>,
    pub random: fastrand::Rng,
    boots: u64,
    pub loss: f64,
    /// The operations that the gate has refused because the resource may run elsewhere.
    pub refused: Vec<(String, String)>,
    /// Writes asked for by token, and those that were acknowledged.
    asked: BTreeMap<u64, (String, bool)>,
    pub acknowledged: BTreeSet<String>,
    /// The nodes that had each of those in memory when it was acknowledged, or have it by now.
    holders: BTreeMap<String, BTreeSet<NodeId>>,
    /// Writes that were acknowledged without a majority, and by which node. They must be kept or saved.
    pub acknowledged_locally: BTreeMap<String, NodeId>,
    next_write: u64,
    pub log: VecDeque<String>,
    /// Send every envelope through its bytes.
    encode_all: bool,
    /// Nodes told to leave, and those told twice.
    leaving: BTreeSet<NodeId>,
    escalated: BTreeSet<NodeId>,
    /// The `quorum` section, beside the provider.
    pub quorum_options: Vec<(&'static str, &'static str)>,
    /// The votes of each node in `everyone`.
    pub votes: Vec<u32>,
    /// A cluster node that is fenced or reset does not start again.
    pub nodes_stay_off: bool,
    /// Feature sets of nodes that are of another release.
    pub releases: BTreeMap<NodeId, &'static str>,
    /// Every machine has a watchdog.
    pub watchdogs: bool,
    /// Disks may be full.
    pub disks_fill: bool,
    /// What local clients were answered.
    pub answers: Vec<(NodeId, Body)>,
    /// Nodes may leave while services run: they are not managed.
    pub services_stay: bool,
    /// Two lead in one ring, and since when.
    rivals: Option<Duration>,
    /// Disks may take seconds.
    pub slow_disks: bool,
    /// What waits in the sockets of machines that stand still. It is lost if they are switched off.
    unread: BTreeMap<NodeId, Vec<(Duration, Event)>>,
    /// Above so many nodes the CIB is kept as in a large cluster.
    pub large_above: usize,
    /// By how much packets from the one to the other are late.
    slow_links: BTreeMap<(NodeId, NodeId), Duration>,
    /// Machines that are not reached by their names.
    pub addresses: BTreeMap<&'static str, NodeId>,
    /// That of the quorum device, which every running node can reach.
    pub arbiter: Option<Arc<Mutex<Arbiter>>>,
    /// The time of watchdogs that are armed, and when each will reset its machine.
    pub watchdog_timeout: Option<Duration>,
    resets: BTreeMap<NodeId, Duration>,
    /// A watchdog stands still with its machine, as in a VM.
    pub watchdogs_pause: bool,
}

pub fn id(number: u32) -> NodeId {
    NodeId::new(number).unwrap()
}

pub fn name(node: NodeId) -> String {
    format!("node{node}")
}

impl World {
    pub fn new(nodes: u32, seed: u64) -> World {
        let everyone: Vec<NodeId> = (1..=nodes).map(id).collect();
        let mut random = fastrand::Rng::with_seed(seed);
        let reality =
            Reality { random: fastrand::Rng::with_seed(random.u64(..)), ..Reality::default() };
        let disk = |node: NodeId| Mutex::new(Disk::new(seed ^ u64::from(node.get()) << 32));
        World {
            now: FIRST_START,
            nodes: BTreeMap::new(),
            reality: Arc::new(Mutex::new(reality)),
            disks: everyone.iter().map(|node| (*node, Arc::new(disk(*node)))).collect(),
            everyone,
            machines: Vec::new(),
            remotes: BTreeMap::new(),
            lines: Arc::default(),
            remotes_suspended: false,
            stored_claims: BTreeMap::new(),
            ring_times: BTreeMap::new(),
            definitions: BTreeMap::new(),
            events: events::Records::new(seed),
            queue: BTreeMap::new(),
            sequence: 0,
            cut: BTreeMap::new(),
            paused: BTreeMap::new(),
            clocks: BTreeMap::new(),
            encode_all: random.u8(0..8) == 0,
            random,
            boots: 0,
            loss: 0.0,
            refused: Vec::new(),
            asked: BTreeMap::new(),
            acknowledged: BTreeSet::new(),
            holders: BTreeMap::new(),
            acknowledged_locally: BTreeMap::new(),
            next_write: 1,
            log: VecDeque::new(),
            leaving: BTreeSet::new(),
            escalated: BTreeSet::new(),
            quorum_options: Vec::new(),
            votes: vec![1; nodes as usize],
            nodes_stay_off: false,
            releases: BTreeMap::new(),
            watchdogs: false,
            disks_fill: false,
            answers: Vec::new(),
            services_stay: false,
            rivals: None,
            slow_disks: false,
            unread: BTreeMap::new(),
            large_above: 16,
            slow_links: BTreeMap::new(),
            addresses: BTreeMap::new(),
            arbiter: None,
            watchdog_timeout: None,
            resets: BTreeMap::new(),
            watchdogs_pause: false,
        }
    }

    /// The controller of a node, begun anew.
    pub(super) fn controller(&self, node: NodeId, seed: u64) -> Controller {
        let new = Controller::new(node, &name(node), seed).with_watchdog(self.watchdogs);
        let saved = self.definitions.get(&node).cloned().unwrap_or_default();
        let records: Vec<_> = saved.lock().unwrap().values().cloned().collect();
        let new = new.with_definitions(&records, move |name, record| match record {
            Some(record) => _ = saved.lock().unwrap().insert(name.to_owned(), record.to_vec()),
            None => _ = saved.lock().unwrap().remove(name),
        });
        let release = self.releases.get(&node).copied().unwrap_or(FEATURE_SET);
        new.with_summaries_above(self.large_above).of_release(release).unwrap()
    }

    fn note(&mut self, text: String) {
        crate::chronicle::note(self.now, &text);
        if self.log.len() > 400 {
            self.log.pop_front();
        }
        self.log.push_back(format!("{:?} {text}", self.now));
    }

    pub fn trace(&self, node: NodeId, event: impl FnOnce(String) -> Traced) {
        self.reality.lock().unwrap().recorder.record(self.now, node, event);
    }

    /// Precedes the loss of a node's controller.
    fn trace_if_dc(&self, node: NodeId) {
        if self.nodes.get(&node).is_some_and(|sim| sim.controller.leads()) {
            self.trace(node, |_| Traced::DcLost);
        }
    }

    /// Puts a configuration on every disk, as if the cluster had had it before.
    pub fn configure(&mut self, configuration: &str) {
        let document = Document::parse(configuration).unwrap();
        self.reality.lock().unwrap().policy = Policy::of(&document);
        for disk in self.disks.values() {
            disk.lock().unwrap().configure(&document);
        }
    }

    pub fn schedule(&mut self, at: Duration, event: Event) {
        self.sequence += 1;
        self.queue.insert((at, self.sequence), event);
    }

    pub fn start_all(&mut self) {
        for node in self.everyone.clone() {
            let at = self.now + Duration::from_millis(self.random.u64(0..400));
            self.schedule(at, Event::Start(node));
        }
        for node in self.machines.clone() {
            self.start_remote(node);
        }
    }

    fn time(&self) -> cpg::Time {
        cpg::Time::from_nanos(self.now.as_nanos() as u64)
    }

    fn moment(&self, node: NodeId) -> Now {
        crate::chronicle::at(self.now, node);
        let cpu = self.nodes.get(&node).map_or(Duration::ZERO, |node| node.cpu) + self.now / 1000;
        let seconds = EPOCH.saturating_add_signed(self.clocks.get(&node).copied().unwrap_or(0));
        Now { elapsed: self.now, wall: self.now + Duration::from_secs(seconds), cpu }
    }

    pub fn start(&mut self, node: NodeId) {
        if self.nodes.contains_key(&node) {
            return;
        }
        self.note(format!("start {node}"));
        self.leaving.remove(&node);
        self.escalated.remove(&node);
        self.boots += 1;
        self.trace(node, Traced::PoweredOn);
        self.reality.lock().unwrap().boot(node);
        let disk = self.disks[&node].clone();
        let (numbers, votes) = {
            let mut disk = disk.lock().unwrap();
            let numbers = Reservation::above(disk.ring_sequence, self.random.u64(..));
            disk.reserve(numbers.limit());
            (numbers, disk.votes)
        };
        let peers = self.everyone.iter().map(|node| (*node).into()).collect();
        let mut ring = RingConfiguration::new(node.into(), peers);
        ring.timing = Timing::from_token(Duration::from_millis(1000));
        let boot = Boot { ring_sequence: numbers.first(), incarnation: Incarnation(self.boots) };
        let ring = Node::new(ring, boot, self.time());
        let configured: Vec<NodeName> =
            self.everyone.iter().map(|node| NodeName { id: *node, name: name(*node) }).collect();
        let options = [("provider", "corosync_votequorum")];
        let options = options.iter().chain(&self.quorum_options);
        let section =
            Section::parse(options.map(|(key, value)| Entry { key, value, line: 1 })).unwrap();
        let voters: Vec<NodeVotes> = self
            .everyone
            .iter()
            .zip(&self.votes)
            .map(|(node, &votes)| NodeVotes { id: (*node).into(), votes })
            .collect();
        let (settings, _) = Settings::start(node.into(), &section, &voters).unwrap();
        let votes = Votes::new(settings, votes);
        let mut messaging =
            Messaging::new(node, configured, votes, Box::new(VirtualVotes(disk.clone())));
        messaging = self.events.open(node, messaging, self.boots);
        let claims = self.stored_claims.entry(node).or_default().clone();
        let stored = claims.lock().unwrap().clone();
        messaging = messaging.with_stored_claims(&stored, move |new| {
            new.clone_into(&mut claims.lock().unwrap());
            Ok(())
        });
        let time = self.ring_times.entry(node).or_default().clone();
        let stored = *time.lock().unwrap();
        messaging = messaging.with_ring_time(stored, move |new| *time.lock().unwrap() = new);
        if let Some(arbiter) = self.arbiter.clone() {
            let device =
                LocalDevice::new(node.into(), "arbiter", Duration::from_millis(250), arbiter);
            messaging = messaging.with_device(Box::new(device));
        }
        for subsystem_id in SUBSYSTEMS {
            messaging.attach(subsystem_id);
        }
        let seed = self.random.u64(..);
        let own = name(node);
        let local = VirtualExecutor::new(node, self.reality.clone());
        let links = Box::new(VirtualLinks::new(node, self.lines.clone()));
        let attribute_snapshot = Arc::default();
        self.definitions
            .entry(node)
            .or_default()
            .lock()
            .unwrap()
            .retain(|name, _| name.ends_with('@'));
        let sim = SimNode {
            ring,
            numbers,
            messaging,
            cib: CibManager::new(node, &own, Box::new(VirtualStore::new(disk)), "pacemaker-3.9")
                .with_packing_above(self.large_above),
            attributes: attributes(node, &attribute_snapshot).large_above(self.large_above),
            attribute_snapshot,
            executor: ExecutorSubsystem::new(&own, local).with_links(links),
            fencer: self.fencer(node, seed),
            scheduler: crate::chronicle::scheduler(),
            controller: self.controller(node, seed),
            inboxes: BTreeMap::new(),
            gone: BTreeSet::new(),
            trusted_until: Duration::ZERO,
            hanging: BTreeSet::new(),
            fence_answers: Vec::new(),
            cpu: Duration::from_micros(self.random.u64(0..500)),
        };
        self.nodes.insert(node, sim);
        for subsystem_id in SUBSYSTEMS {
            let now = self.moment(node);
            let mut out = Outputs::default();
            if let Some(subsystem) =
                self.nodes.get_mut(&node).and_then(|n| n.subsystem(subsystem_id))
            {
                subsystem.start(now, &mut out);
            }
            self.take(node, subsystem_id, out);
        }
        for other in self.everyone.clone() {
            for (of, other) in [(node, other), (other, node)] {
                let at = self.now + Duration::from_millis(self.random.u64(1..100));
                self.schedule(at, Event::Evidence { of, other });
            }
        }
        self.ring_work(node);
    }

    /// Whether the verdict of a node's votes is that it may act.
    pub fn is_quorate(&self, node: NodeId) -> bool {
        self.nodes.get(&node).is_some_and(|sim| {
            let membership = sim.messaging.membership();
            membership.quorate && membership.settled
        })
    }

    /// Carries what the ring wants out and what it delivers in.
    fn ring_work(&mut self, node: NodeId) {
        loop {
            let (time, now) = (self.time(), self.moment(node));
            let Some(sim) = self.nodes.get_mut(&node) else { return };
            sim.messaging.flush(&mut sim.ring, time);
            let mut idle = true;
            let mut sends = Vec::new();
            let mut must_reserve = false;
            while let Some(output) = sim.ring.poll_output() {
                idle = false;
                match output {
                    RingOutput::Persist { ring_sequence } => {
                        must_reserve |= sim.numbers.used(ring_sequence).is_some()
                    }
                    RingOutput::Send { to, bytes, .. } => {
                        sends.extend(to.iter().map(|to| (NodeId::from(*to), bytes.clone())));
                    }
                }
            }
            while let Some(event) = sim.ring.poll_event() {
                idle = false;
                sim.messaging.event(now, event);
            }
            while let Some(parcel) = sim.messaging.poll_parcel() {
                let mut envelope = parcel.open().expect("of the same version");
                if let Body::ToExecutor(ToExecutor::Decided { refusal, .. }) = &mut envelope.body {
                    refusal.take_if(|_| WITHOUT_GATE.get());
                }
                sim.put(envelope.to.subsystem(), envelope);
            }
            if must_reserve {
                let at = self.end_of_write();
                self.schedule(at, Event::Reserved(node));
            }
            for (to, bytes) in sends {
                self.transmit(node, to, bytes);
            }
            if idle {
                return self.note_quorum(node);
            }
        }
    }

    fn note_quorum(&mut self, node: NodeId) {
        let quorate = self.is_quorate(node);
        let mut reality = self.reality.lock().unwrap();
        reality.exemptions.note_ring(self.now, node, &self.nodes[&node].membership().members);
        if quorate {
            reality.without_quorum.remove(&node);
            reality.exemptions.first_quorate.entry(node).or_insert(self.now);
        } else {
            reality.without_quorum.entry(node).or_insert(self.now);
        }
    }

    /// Takes what a subsystem wants done.
    fn take(&mut self, node: NodeId, subsystem: SubsystemId, out: Outputs) {
        let Some(sim) = self.nodes.get_mut(&node) else { return };
        let from = Address { node, subsystem };
        let news = sim.inboxes.get(&SubsystemId::Controller).is_some_and(|inbox| {
            inbox.iter().any(|envelope| matches!(envelope.body, Body::Membership(_)))
        });
        let membership = sim.messaging.membership();
        let may_fence = subsystem != SubsystemId::Controller
            || news
            || membership.quorate && membership.settled;
        let partition =
            if may_fence || !membership.settled { Vec::new() } else { membership.members.clone() };
        let membership_settled = membership.settled;
        let mut is_for_ring = false;
        for (to, body) in out.envelopes {
            if let Body::FenceRequest(request) = &body
                && let FencingTask::Fence { target, .. } = &request.task
                && !may_fence
                && !(membership_settled && self.reality.lock().unwrap().policy.ignores_quorum())
                && !partition.iter().any(|member| name(*member) == *target)
            {
                // Without quorum only members of the own partition are fenced, and before the verdict nobody.
                let text = format!("{:?}: node {node} without quorum: {request:?}", self.now);
                self.reality.lock().unwrap().violations.push(text);
            }
            if let Body::ToController(ToController::OperationRefused { operation, refusal, .. }) =
                &body
                && matches!(refusal, Refusal::Held { .. } | Refusal::Unfenced(_))
            {
                self.refused.push((operation.action.clone(), operation.resource.clone()));
            }
            let mut envelope = Envelope { from, to, body };
            if self.encode_all
                || matches!(
                    envelope.body,
                    Body::ToController(cluster_messages::ToController::Reviewed(_))
                )
            {
                envelope = Envelope::decode(&encode(&envelope).unwrap()).unwrap();
            }
            match to {
                Target::Here(subsystem) => sim.put(subsystem, envelope),
                Target::Node(other, subsystem) if other == node => sim.put(subsystem, envelope),
                Target::Node(..) | Target::All(_) => {
                    is_for_ring = true;
                    sim.messaging.send(&envelope);
                }
            }
        }
        self.disk_work(node);
        if let Some(ending) = out.ended {
            self.ended(node, subsystem, ending);
        } else if is_for_ring {
            self.ring_work(node);
        }
    }

    /// Of the node's ring. Its own replica may lag behind the one that the DC has decided on.
    fn newest_cib_near(&self, node: NodeId) -> Option<&cib_model::Document> {
        let members = &self.nodes.get(&node)?.messaging.membership().members;
        let sims = members.iter().chain([&node]).filter_map(|member| self.nodes.get(member));
        let cibs = sims.map(|sim| sim.cib.document());
        cibs.max_by_key(|cib| {
            cib.root().attribute("epoch").and_then(|text| text.parse::<u64>().ok())
        })
    }

    /// A subsystem has ended: in order, so that it is started again, or so that the node ends.
    fn ended(&mut self, node: NodeId, subsystem: SubsystemId, ending: Ending) {
        self.note(format!("{subsystem} of {node} ended: {ending:?}"));
        if subsystem == SubsystemId::Controller && ending == Ending::Done {
            let time = self.time();
            let left = self.newest_cib_near(node).map_or_else(Vec::new, |cib| {
                self.reality.lock().unwrap().left_behind(self.now, node, cib)
            });
            self.disarm(node);
            if let Some(sim) = self.nodes.get_mut(&node) {
                if !left.is_empty() && !self.services_stay && !self.escalated.contains(&node) {
                    let text = format!("{:?}: node {node} left with {left:?} active", self.now);
                    self.reality.lock().unwrap().violations.push(text);
                }
                self.disks[&node].lock().unwrap().sync();
                sim.gone.insert(SubsystemId::Controller);
                sim.messaging.detach(SubsystemId::Controller, &mut sim.ring, time);
                sim.messaging.record(cluster_incident::event::Event::Stopped);
                sim.ring.shut_down(time);
            }
            self.ring_work(node);
            self.nodes.remove(&node);
            self.excuse_lost_quorum(node);
            self.disconnect(node);
        } else if ending == Ending::Failed {
            self.crash(node, subsystem);
        } else {
            self.kill(node);
        }
    }

    /// Whether every running node knows that all are in one ring.
    pub fn is_one_ring(&self) -> bool {
        self.nodes.values().all(|sim| {
            let membership = sim.messaging.membership();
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

    /// What differs between the replicas of running nodes.
    pub fn replicas(&self) -> BTreeSet<String> {
        self.nodes
            .values()
            .map(|sim| cib_model::digest::on_wire(sim.cib.document().root()))
            .collect()
    }

    pub fn states(&self) -> String {
        let mut text = String::new();
        for (node, sim) in &self.nodes {
            text += &format!(
                "node{node}: {} dc {:?} quorate {} ring {:?}\n",
                sim.controller.state(),
                sim.controller.dc().map(NodeId::get),
                self.is_quorate(*node),
                sim.messaging.membership().members,
            );
        }
        text
    }
}

/// An attribute manager that starts from the node's snapshot and updates it.
fn attributes(node: NodeId, snapshot: &Arc<Mutex<Option<Document>>>) -> Attributes {
    let (previous, snapshot) = (snapshot.lock().unwrap().clone(), snapshot.clone());
    let save = move |new: &Document| *snapshot.lock().unwrap() = Some(new.clone());
    Attributes::new(node, &name(node)).with_snapshots(previous.as_ref(), save)
}

type Records = BTreeMap<String, Vec<u8>>;

/// What ends with a subsystem.
fn with(subsystem: SubsystemId) -> &'static [SubsystemId] {
    match subsystem {
        SubsystemId::Cib => &[
            SubsystemId::Cib,
            SubsystemId::Controller,
            SubsystemId::Attributes,
            SubsystemId::Fencer,
        ],
        SubsystemId::Scheduler => &[SubsystemId::Scheduler],
        SubsystemId::Fencer => &[SubsystemId::Fencer],
        SubsystemId::Executor => &[SubsystemId::Executor, SubsystemId::Controller],
        SubsystemId::Attributes => &[SubsystemId::Attributes],
        _ => &[SubsystemId::Controller],
    }
}
