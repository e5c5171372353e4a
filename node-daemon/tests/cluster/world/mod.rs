//! The virtual world: nodes, network, disks and a clock, all from one seed.

mod admin;
mod events;
mod faults;
mod hooks;
mod remote;
mod requests;
mod watchdog;
mod writes;

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::{Deref, DerefMut};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use cib_model::Document;
use cluster_controller::Controller;
use cluster_lab::order::Event as Traced;
use cluster_messages::{Body, NodeId, SubsystemId};
use cluster_node::simulation::{Core, Host, World as Simulated};
pub use cluster_node::simulation::{Disk, EPOCH, FIRST_START, SUBSYSTEMS, VirtualStore};
use cluster_subsystems::attributes::Attributes;
use cluster_subsystems::executor::ExecutorSubsystem;
use policy_engine::transition::FEATURE_SET;

pub use admin::Command;
pub use faults::Fault;
use remote::{Lines, RemoteHost, VirtualLinks};
pub use requests::result;

use crate::agents::{PowerCut, Reality, VirtualExecutor};
use crate::oracle::Policy;

thread_local! {
    /// Every refusal of a claim reaches the executor as a grant.
    pub static WITHOUT_GATE: Cell<bool> = const { Cell::new(false) };
}

pub type SimNode = Host<World>;

/// What this world keeps for a running node.
#[derive(Default)]
pub struct Own {
    attribute_snapshot: Arc<Mutex<Option<Document>>>,
    /// What the fencer has answered to this controller.
    fence_answers: Vec<Body>,
    /// The watchdog is fed until then.
    trusted_until: Duration,
}

/// Something that will happen.
#[derive(Debug, Clone)]
pub enum Event {
    Start(NodeId),
    StartRemote(NodeId),
    /// A subsystem that crashed, and those that ended with it, are started again.
    Respawn(NodeId, SubsystemId),
    Fault(Fault),
    /// A subsystem that hangs is ended and started again.
    Unhang(NodeId, SubsystemId),
    /// The watchdog of a machine is due, unless it was fed since.
    Watchdog(NodeId),
    /// A fence agent that has outlived its fencer takes effect.
    OrphanedFenceAgent(PowerCut),
}

pub struct World {
    core: Core<World>,
    pub reality: Arc<Mutex<Reality>>,
    /// Machines without a cluster stack, and those of them that run.
    pub machines: Vec<NodeId>,
    remotes: BTreeMap<NodeId, RemoteHost>,
    lines: Arc<Mutex<Lines>>,
    /// Requests to remote nodes wait in their sockets.
    pub remotes_suspended: bool,
    pub events: events::Records,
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
    /// Above so many nodes the CIB is kept as in a large cluster.
    pub large_above: usize,
    /// Machines that are not reached by their names.
    pub addresses: BTreeMap<&'static str, NodeId>,
    /// The time of watchdogs that are armed, and when each will reset its machine.
    pub watchdog_timeout: Option<Duration>,
    resets: BTreeMap<NodeId, Duration>,
    /// A watchdog stands still with its machine, as in a VM.
    pub watchdogs_pause: bool,
}

impl Deref for World {
    type Target = Core<World>;

    fn deref(&self) -> &Core<World> {
        &self.core
    }
}

impl DerefMut for World {
    fn deref_mut(&mut self) -> &mut Core<World> {
        &mut self.core
    }
}

pub fn id(number: u32) -> NodeId {
    NodeId::new(number).unwrap()
}

pub fn name(node: NodeId) -> String {
    format!("node{node}")
}

impl World {
    pub fn new(nodes: u32, seed: u64) -> World {
        let mut random = fastrand::Rng::with_seed(seed);
        let reality =
            Reality { random: fastrand::Rng::with_seed(random.u64(..)), ..Reality::default() };
        World {
            reality: Arc::new(Mutex::new(reality)),
            machines: Vec::new(),
            remotes: BTreeMap::new(),
            lines: Arc::default(),
            remotes_suspended: false,
            events: events::Records::new(seed),
            encode_all: random.u8(0..8) == 0,
            core: Core::new((1..=nodes).map(id).map(name).collect(), seed, random),
            refused: Vec::new(),
            asked: BTreeMap::new(),
            acknowledged: BTreeSet::new(),
            holders: BTreeMap::new(),
            acknowledged_locally: BTreeMap::new(),
            next_write: 1,
            log: VecDeque::new(),
            leaving: BTreeSet::new(),
            escalated: BTreeSet::new(),
            nodes_stay_off: false,
            releases: BTreeMap::new(),
            watchdogs: false,
            disks_fill: false,
            answers: Vec::new(),
            services_stay: false,
            rivals: None,
            large_above: 16,
            addresses: BTreeMap::new(),
            watchdog_timeout: None,
            resets: BTreeMap::new(),
            watchdogs_pause: false,
        }
    }

    /// The controller of a node, begun anew.
    pub(super) fn controller(&self, node: NodeId, seed: u64) -> Controller {
        let new = self.new_controller(node, seed).with_watchdog(self.watchdogs);
        let release = self.releases.get(&node).copied().unwrap_or(FEATURE_SET);
        new.with_summaries_above(self.large_above).of_release(release).unwrap()
    }

    fn note(&mut self, text: String) {
        crate::chronicle::note(self.core.now, &text);
        if self.log.len() > 400 {
            self.log.pop_front();
        }
        self.log.push_back(format!("{:?} {text}", self.core.now));
    }

    pub fn trace(&self, node: NodeId, event: impl FnOnce(String) -> Traced) {
        self.reality.lock().unwrap().recorder.record(self.core.now, node, event);
    }

    /// Precedes the loss of a node's controller.
    fn trace_if_dc(&self, node: NodeId) {
        if self.core.nodes.get(&node).is_some_and(|sim| sim.controller.leads()) {
            self.trace(node, |_| Traced::DcLost);
        }
    }

    /// Puts a configuration on every disk, as if the cluster had had it before.
    pub fn configure(&mut self, configuration: &str) {
        let document = Document::parse(configuration).unwrap();
        self.reality.lock().unwrap().policy = Policy::of(&document);
        for disk in self.core.disks.values() {
            disk.lock().unwrap().configure(&document);
        }
    }

    pub fn start_all(&mut self) {
        for node in self.core.everyone.clone() {
            let at = self.core.now + Duration::from_millis(self.core.random.u64(0..400));
            self.core.schedule(at, Event::Start(node));
        }
        for node in self.machines.clone() {
            self.start_remote(node);
        }
    }

    pub fn start(&mut self, node: NodeId) {
        if self.core.nodes.contains_key(&node) {
            return;
        }
        self.note(format!("start {node}"));
        self.leaving.remove(&node);
        self.escalated.remove(&node);
        self.trace(node, Traced::PoweredOn);
        self.reality.lock().unwrap().boot(node);
        let run = self.boots + 1;
        let ring = self.core.boot(node, |messaging| self.events.open(node, messaging, run));
        let seed = self.core.random.u64(..);
        let own = name(node);
        let local = VirtualExecutor::new(node, self.reality.clone());
        let links = Box::new(VirtualLinks::new(node, self.lines.clone()));
        let kept = Own::default();
        let sim = SimNode {
            ring,
            cib: self.cib_manager(node).with_packing_above(self.large_above),
            attributes: attributes(node, &kept.attribute_snapshot).large_above(self.large_above),
            executor: ExecutorSubsystem::new(&own, local).with_links(links),
            fencer: self.fencer(node, seed),
            scheduler: crate::chronicle::scheduler(),
            controller: self.controller(node, seed),
            inboxes: BTreeMap::new(),
            gone: BTreeSet::new(),
            hanging: BTreeSet::new(),
            cpu: Duration::from_micros(self.core.random.u64(0..500)),
            own: kept,
        };
        self.launch(node, sim);
    }

    /// Of the node's ring. Its own replica may lag behind the one that the DC has decided on.
    fn newest_cib_near(&self, node: NodeId) -> Option<&cib_model::Document> {
        let members = &self.core.nodes.get(&node)?.membership().members;
        let sims = members.iter().chain([&node]).filter_map(|member| self.core.nodes.get(member));
        let cibs = sims.map(|sim| sim.cib.document());
        cibs.max_by_key(|cib| {
            cib.root().attribute("epoch").and_then(|text| text.parse::<u64>().ok())
        })
    }

    /// What differs between the replicas of running nodes.
    pub fn replicas(&self) -> BTreeSet<String> {
        self.core
            .nodes
            .values()
            .map(|sim| cib_model::digest::on_wire(sim.cib.document().root()))
            .collect()
    }

    pub fn states(&self) -> String {
        let mut text = String::new();
        for (node, sim) in &self.core.nodes {
            text += &format!(
                "node{node}: {} dc {:?} quorate {} ring {:?}\n",
                sim.controller.state(),
                sim.controller.dc().map(NodeId::get),
                self.is_quorate(*node),
                sim.membership().members,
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
