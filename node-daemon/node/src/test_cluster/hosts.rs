//! The world of a [`TestCluster`](crate::TestCluster).

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::{Arc, Mutex};
use std::task::{Context, Waker};
use std::time::Duration;

use cib_model::configuration::initial;
use cib_model::{DateTime, Document};
use cluster_messages::{Ending, NodeId, SubsystemId};
use cluster_subsystems::attributes::Attributes;
use cluster_subsystems::fencer::FencerSubsystem;
use cluster_subsystems::messaging::Confirmations;
use cluster_subsystems::scheduler::Scheduler;
use cluster_types::log;
use cpg::Time;
use quorum::device::{Algorithm, Arbiter};
use quorum::options::TieBreaker;

use super::agents::{Executor, PowerSwitch, Reality};
use crate::crashes::Crashes;
use crate::simulation::{Core, EPOCH, Host, World};
use crate::tasks::Tasks;
use crate::{Builder, Error, policy};

/// The default of [`Builder::token_timeout`].
const TOKEN_TIMEOUT: Duration = Duration::from_secs(2);
const PINGS_PER_TIMEOUT: u32 = 8;

type Build = Box<dyn Fn(&str) -> Builder>;

/// A round of pings.
pub(super) struct Ping;

/// When the others have last confirmed a node's lease, and when it has confirmed theirs.
pub(super) struct Pings {
    received: BTreeMap<NodeId, Time>,
    given: BTreeMap<NodeId, Time>,
    started: Time,
}

pub(super) struct Hosts {
    pub core: Core<Hosts>,
    build: Build,
    reality: Rc<RefCell<Reality>>,
    crashes: BTreeMap<NodeId, Arc<Mutex<Vec<u8>>>>,
}

/// The CIB of a new cluster.
fn first_cib(core: &Core<Hosts>, builder: &Builder) -> Result<Document, Error> {
    let empty = "<cib validate-with='pacemaker-3.9' admin_epoch='0' epoch='1' num_updates='0'><configuration>\
        <crm_config/><nodes/><resources/><constraints/></configuration><status/></cib>";
    let mut cib = Document::parse(empty).map_err(Error::failed)?;
    let nodes = cib.elements().find(|it| it.name() == "nodes").map(|it| it.id());
    for (section, node) in nodes.into_iter().cycle().zip(&core.everyone) {
        let entry = cib.append_element(section, "node");
        cib.set_attribute(entry, "id", &node.to_string());
        cib.set_attribute(entry, "uname", core.name(*node));
    }
    initial::add_to(&mut cib);
    let Some(wanted) = builder.checked_policy()? else { return Ok(cib) };
    let context = cluster_policy::Context::at(DateTime::from_epoch(EPOCH.cast_signed(), 0));
    let plan = cluster_policy::plan(&wanted.policy, &cib, &context).map_err(Error::policy)?;
    policy::check(&plan)?;
    Ok(plan.cib().clone())
}

impl Hosts {
    pub fn new(names: Vec<String>, seed: u64, build: Build) -> Result<Hosts, Error> {
        if names.is_empty() || BTreeSet::from_iter(&names).len() < names.len() {
            return Err(Error::settings("a cluster needs nodes with distinct names"));
        }
        let first = build(&names[0]);
        let mut core = Core::new(names, seed, fastrand::Rng::with_seed(seed));
        core.token_timeout = first.settings.ring.token.unwrap_or(TOKEN_TIMEOUT);
        if first.settings.ring.arbiter.is_some() {
            core.quorum_options = vec![("device.model", "net"), ("device.votes", "1")];
            let arbiter = Arbiter::new(
                Algorithm::FiftyFifty,
                TieBreaker::Lowest,
                core.everyone.iter().map(|node| (*node).into()),
            );
            core.arbiter = Some(Arc::new(Mutex::new(arbiter)));
        } else if core.everyone.len() == 2 {
            core.quorum_options = vec![("two_node", "1")];
        }
        let cib = first_cib(&core, &first)?;
        core.disks.values().for_each(|disk| disk.lock().unwrap().configure(&cib));
        core.schedule(core.now, Ping);
        let mut hosts = Hosts { core, build, reality: Rc::default(), crashes: BTreeMap::new() };
        hosts.core.everyone.clone().into_iter().for_each(|node| hosts.start(node));
        Ok(hosts)
    }

    pub fn named(&self, name: &str) -> Option<NodeId> {
        self.core.everyone.iter().copied().find(|node| self.core.name(*node) == name)
    }

    pub fn holders(&self, resource: &str) -> BTreeSet<NodeId> {
        self.reality.borrow().holders(resource).collect()
    }

    pub fn start(&mut self, node: NodeId) {
        if self.core.nodes.contains_key(&node) {
            return;
        }
        let name = self.core.name(node).to_owned();
        let agents = (self.build)(&name).agents;
        let tasks = Tasks::new(&name, agents.tasks);
        self.reality.borrow_mut().tasks.insert(node, tasks.clone());
        let mut ring = self.core.boot(node, |messaging| messaging);
        let observer = tasks.clone();
        ring.messaging.observe_task_lease(move |lease| observer.set_lease(lease));
        let file = self.crashes.entry(node).or_default().clone();
        let stored = file.lock().unwrap().clone();
        let save = Box::new(move |record: &[u8]| record.clone_into(&mut file.lock().unwrap()));
        let crashes = Crashes::new(&name, self.core.moment(node).epoch(), &stored, save);
        let (seed, reality) = (self.core.random.u64(..), self.reality.clone());
        let fencer = FencerSubsystem::new(node, &name, PowerSwitch::new(reality.clone()), seed);
        let controller = self.core.new_controller(node, seed).after_crash(crashes.has_orphans());
        let host = Host {
            ring,
            cib: self.core.cib_manager(node),
            attributes: Attributes::new(node, &name),
            executor: Executor::new(node, &name, agents.resources, tasks, crashes, reality),
            fencer: fencer.unwrap_or_else(|error| panic!("{name}: {error}")),
            scheduler: Scheduler::new(0),
            controller,
            inboxes: BTreeMap::new(),
            gone: BTreeSet::new(),
            hanging: BTreeSet::new(),
            cpu: Duration::ZERO,
            own: Pings {
                received: BTreeMap::new(),
                given: BTreeMap::new(),
                started: self.core.time(),
            },
        };
        self.launch(node, host);
    }

    pub fn crash(&mut self, node: NodeId) {
        self.core.paused.remove(&node);
        self.reality.borrow_mut().process_ended(node);
        if self.core.nodes.remove(&node).is_some() {
            self.core.disks[&node].lock().unwrap().interrupt();
            self.core.disconnect(node);
        }
    }

    pub fn pause(&mut self, node: NodeId, time: Duration) {
        if self.core.pause(node, time) {
            self.reality
                .borrow_mut()
                .paused_until
                .insert(node, self.core.now + time + self.core.token_timeout / 3);
        }
    }

    fn running_tasks(&self) -> Vec<(NodeId, Arc<Tasks>)> {
        self.core.going().map(|(node, host)| (*node, host.executor.tasks().clone())).collect()
    }
}

impl World for Hosts {
    type Executor = Executor;
    type FenceAgents = PowerSwitch;
    type Host = Pings;
    type Event = Ping;

    fn core(&self) -> &Core<Hosts> {
        &self.core
    }

    fn core_mut(&mut self) -> &mut Core<Hosts> {
        &mut self.core
    }

    fn event(&mut self, Ping: Ping) {
        let (core, now) = (&self.core, self.core.time());
        let counts = |of: NodeId, other: NodeId| {
            core.is_open(of, other) && core.nodes[&of].membership().members.contains(&other)
        };
        let pairs = core
            .everyone
            .iter()
            .flat_map(|of| core.everyone.iter().map(move |other| (*of, *other)));
        for (of, other) in Vec::from_iter(
            pairs.filter(|(of, other)| of != other && counts(*of, *other) && counts(*other, *of)),
        ) {
            self.core.nodes.entry(other).and_modify(|host| _ = host.own.given.insert(of, now));
            self.core.nodes.entry(of).and_modify(|host| _ = host.own.received.insert(other, now));
        }
        Vec::from_iter(self.core.going().map(|(node, _)| *node))
            .into_iter()
            .for_each(|node| self.ring_work(node));
        self.core.schedule(self.core.now + self.core.token_timeout / PINGS_PER_TIMEOUT, Ping);
    }

    fn ring_turned(&mut self, node: NodeId) {
        let (now, tolerance) = (self.core.time(), self.core.token_timeout);
        let Some(Host { ring, own, .. }) = self.core.nodes.get_mut(&node) else { return };
        let members = ring.messaging.membership().members.clone();
        ring.messaging.check_task_lease(now, || Confirmations {
            ring: ring.node.protocol().ring().map(|(ring, _)| ring.sequence),
            tolerance,
            received: own.received.iter().map(|(other, at)| (*other, *at)).collect(),
            released: own
                .given
                .iter()
                .filter(|(other, _)| !members.contains(other))
                .map(|(_, at)| *at)
                .fold(own.started, Time::max),
        });
    }

    fn ended(&mut self, node: NodeId, subsystem: SubsystemId, ending: Ending) {
        if (subsystem, ending) == (SubsystemId::Controller, Ending::Done) {
            let now = self.core.moment(node);
            self.core.nodes.entry(node).and_modify(|host| host.executor.shut_down(now));
            self.leave(node);
            self.core.disconnect(node);
        }
        self.crash(node);
    }

    fn agents_acted(&mut self) -> bool {
        let fenced = std::mem::take(&mut self.reality.borrow_mut().fenced);
        for node in Vec::from_iter(fenced.iter().filter_map(|name| self.named(name))) {
            self.crash(node);
            self.core.stored_claims.remove(&node);
            self.core.definitions.remove(&node);
            self.reality.borrow_mut().power_lost(node);
        }
        let mut has_results = false;
        for (node, tasks) in self.running_tasks() {
            tasks.poll(&mut Context::from_waker(Waker::noop()));
            let now = self.core.moment(node);
            let out = self.core.nodes.get_mut(&node).map(|host| host.executor.take_results(now));
            if let Some(out) = out.filter(|out| !out.envelopes.is_empty()) {
                has_results = true;
                self.take(node, SubsystemId::Executor, out);
            }
        }
        has_results
    }

    fn own_timeout(&self) -> Option<Duration> {
        self.running_tasks()
            .iter()
            .filter_map(|(_, tasks)| tasks.poll_timeout())
            .min()
            .map(|at| at.since(Time::ZERO))
    }

    fn handle_own_timeout(&mut self) {
        for (node, tasks) in self.running_tasks() {
            if let Err(reason) = tasks.check(self.core.time()) {
                log::error!("executor: {reason}; ending the process");
                self.crash(node);
            }
        }
    }
}
