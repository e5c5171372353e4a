//! The agents of a [`TestCluster`](crate::TestCluster), and the check that nothing runs twice.

use std::cell::RefCell;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, VecDeque};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use cib_text::rust;
use cluster_messages::{Body, Envelope, NodeId, Now, Outputs, Subsystem, SubsystemId};
use cluster_subsystems::attributes::update;
use cluster_subsystems::executor::{ExecutorSubsystem, LocalExecutor};
use cluster_subsystems::fencer::FenceAgents;
use cpg::Time;
use fencing::agent::{Action as FenceAction, Metadata};
use fencing::executor::AgentRun;
use fencing::process::Finished;
use lrm::agent::{AgentSpec, Standard};
use lrm::executor::{
    self as core, Alert, CancelError, Event, ExecuteError, FenceRequest, Input, Invocation, Output,
    RunEnd, RunId, Started, Task,
};
use lrm::in_process::{Factories, Instance};
use lrm::operation::{
    Action, CallId, ClientId, Interval, Parameters, Request, Resource, ResourceId,
};
use lrm::outcome::{ExecStatus, OcfExit, Outcome, ProcessEnd};

use crate::crashes::Crashes;
use crate::tasks::Tasks;
use crate::wiring::fence_agents::METADATA as FENCE_METADATA;

const METADATA: &str = "<resource-agent name='simulated'><version>1.1</version><parameters/><actions/></resource-agent>";

/// An active resource that is no task.
struct Active {
    node: NodeId,
    id: String,
    is_promoted: bool,
    is_rust: bool,
    /// Its process has crashed, so no agent finds or stops it.
    is_orphaned: bool,
}

/// What really runs.
#[derive(Default)]
pub(super) struct Reality {
    active: Vec<Active>,
    pub tasks: BTreeMap<NodeId, Arc<Tasks>>,
    /// Until then, the node's tasks may be unaware that their lease has ended.
    pub paused_until: BTreeMap<NodeId, Duration>,
    /// The nodes that have yet to lose their power.
    pub fenced: Vec<String>,
}

impl Reality {
    pub fn holders(&self, id: &str) -> impl Iterator<Item = NodeId> {
        let tasks =
            self.tasks.iter().filter(move |(_, tasks)| tasks.runs(id)).map(|(node, _)| *node);
        tasks.chain(self.active.iter().filter(move |it| it.id == id).map(|it| it.node))
    }

    pub fn process_ended(&mut self, node: NodeId) {
        self.tasks.remove(&node);
        self.paused_until.remove(&node);
        self.active
            .iter_mut()
            .filter(|it| it.node == node && it.is_rust)
            .for_each(|it| it.is_orphaned = true);
    }

    pub fn power_lost(&mut self, node: NodeId) {
        self.active.retain(|it| it.node != node);
    }

    fn own(&mut self, node: NodeId, id: &str) -> Option<&mut Active> {
        self.active.iter_mut().find(|it| it.node == node && it.id == id && !it.is_orphaned)
    }

    fn stopped(&mut self, node: NodeId, id: &str) {
        self.active.retain(|it| it.node != node || it.id != id || it.is_orphaned);
    }

    /// Panics if the resource has more instances than its parameters allow.
    fn check(&self, now: Duration, id: &str, parameters: &Parameters) {
        let limit =
            |name| parameters.get(name).and_then(|limit: &str| limit.parse().ok()).unwrap_or(1);
        let is_excused = |node: &NodeId| {
            self.paused_until.get(node).is_some_and(|until| now <= *until)
                && self.tasks[node].runs(id)
        };
        let holders =
            Vec::from_iter(self.holders(id).filter(|node| !is_excused(node)).map(NodeId::get));
        assert!(
            holders.len() <= limit("CRM_meta_clone_max"),
            "{id} runs twice after {now:?}, on the nodes with the ids {holders:?}"
        );
        let promoted = Vec::from_iter(
            self.active.iter().filter(|it| it.id == id && it.is_promoted).map(|it| it.node.get()),
        );
        assert!(
            promoted.len() <= limit("CRM_meta_promoted_max"),
            "{id} is promoted twice after {now:?}, on the nodes with the ids {promoted:?}"
        );
    }
}

/// Runs each operation at once.
struct Agents {
    node: (NodeId, String),
    core: core::Executor,
    factories: Factories,
    resources: BTreeMap<(ResourceId, String), Instance>,
    tasks: Arc<Tasks>,
    reality: Rc<RefCell<Reality>>,
    events: VecDeque<Event>,
    fences: VecDeque<FenceRequest>,
    attributes: Vec<(String, Option<String>)>,
}

impl Agents {
    fn with<R>(&mut self, now: Now, call: impl FnOnce(&mut core::Executor, core::Now) -> R) -> R {
        let at = core::Now { monotonic: now.elapsed, epoch: now.epoch() };
        let result = call(&mut self.core, at);
        while let Some(output) = self.core.poll_output() {
            match output {
                Output::Event(event) => self.events.push_back(event),
                Output::Fence(request) => self.fences.push_back(request),
                Output::Start(invocation) => {
                    let run = invocation.run;
                    self.core.handle(at, Input::Started { run, what: Started::Caller });
                    if let Some(end) = self.run(now.elapsed, invocation) {
                        self.core.handle(at, Input::Ended { run, end });
                    }
                }
                Output::Signal { .. } | Output::Abandon(_) => {}
            }
        }
        result
    }

    /// `None` for a task, which answers later.
    fn run(&mut self, now: Duration, invocation: Invocation) -> Option<RunEnd> {
        let Task::Resource { key, agent, parameters } = invocation.task.clone() else {
            let (standard, end) = (Standard::Ocf, ProcessEnd::Exited(0));
            return Some(RunEnd::Process {
                standard,
                end,
                stdout: METADATA.into(),
                stderr: Vec::new(),
            });
        };
        let (node, id, action) = (self.node.0, key.resource.as_str(), key.action.as_str());
        let is_rust = agent.provider() == Some(rust::RESOURCE);
        let mut reality = self.reality.borrow_mut();
        match (action, reality.own(node, id)) {
            _ if agent.provider() == Some(rust::TASK) => {
                self.tasks.begin(Time::ZERO + now, invocation)
            }
            ("start" | "migrate_from", None) => {
                reality.active.push(Active {
                    node,
                    id: id.to_owned(),
                    is_promoted: false,
                    is_rust,
                    is_orphaned: false,
                });
            }
            ("promote", Some(active)) => active.is_promoted = true,
            _ => {}
        }
        reality.check(now, id, &parameters);
        let exit = match (action, reality.own(node, id)) {
            _ if agent.provider() == Some(rust::TASK) => return None,
            ("monitor", None) => OcfExit::NotRunning,
            ("monitor", Some(active)) if active.is_promoted => OcfExit::Promoted,
            _ => OcfExit::Ok,
        };
        let mut outcome = Outcome::new(exit, ExecStatus::Done, "");
        if is_rust {
            let instance =
                match self.resources.entry((key.resource.clone(), agent.kind().to_owned())) {
                    Entry::Occupied(known) => Ok(known.into_mut()),
                    Entry::Vacant(new) => self
                        .factories
                        .instance(agent.kind(), &self.node.1, key.resource.clone())
                        .map(|it| new.insert(it)),
                };
            let attributes;
            (outcome, attributes) = instance
                .map_or_else(|missing| (missing, Vec::new()), |it| it.run(action, &parameters));
            self.attributes.extend(attributes);
        }
        match (action, reality.own(node, id)) {
            ("demote", Some(active)) if outcome.is_ok() => active.is_promoted = false,
            ("stop" | "migrate_to", _) if outcome.is_ok() => reality.stopped(node, id),
            _ if matches!(outcome.exit, OcfExit::NotRunning | OcfExit::NotInstalled) => {
                reality.stopped(node, id)
            }
            _ => {}
        }
        Some(RunEnd::Answered(outcome))
    }

    fn answer(&mut self, now: Now, run: RunId, outcome: Outcome) {
        self.with(now, |core, at| {
            core.handle(at, Input::Ended { run, end: RunEnd::Answered(outcome) })
        });
    }
}

impl LocalExecutor for Agents {
    fn register(&mut self, now: Now, resource: Resource) -> CallId {
        self.with(now, |core, at| core.register(at, resource))
    }

    fn unregister(&mut self, now: Now, id: &ResourceId) {
        self.with(now, |core, at| core.unregister(at, id));
    }

    fn execute(
        &mut self,
        now: Now,
        client: ClientId,
        request: Request,
    ) -> Result<(), ExecuteError> {
        self.with(now, |core, at| core.execute(at, client, request)).map(drop)
    }

    fn cancel(
        &mut self,
        now: Now,
        resource: &ResourceId,
        action: &Action,
        interval: Interval,
    ) -> Result<(), CancelError> {
        self.with(now, |core, at| core.cancel(at, resource, action, interval)).map(drop)
    }

    fn metadata(
        &mut self,
        now: Now,
        client: ClientId,
        agent: Arc<AgentSpec>,
    ) -> Result<(), ExecuteError> {
        self.with(now, |core, at| core.metadata(at, client, agent)).map(drop)
    }

    fn alert(&mut self, now: Now, alert: Alert) -> Result<(), ExecuteError> {
        self.with(now, |core, at| core.alert(at, alert)).map(drop)
    }

    fn fence_answered(&mut self, now: Now, run: RunId, outcome: Outcome) {
        self.answer(now, run, outcome);
    }

    fn fencer_lost(&mut self, now: Now) {
        self.with(now, |core, at| core.handle(at, Input::FencerLost));
    }

    fn speak(&mut self, now: Now, speaker: &mut dyn FnMut(&mut core::Executor, core::Now)) {
        self.with(now, speaker);
    }

    fn turn(&mut self, now: Now) {
        self.with(now, core::Executor::handle_timeout);
    }

    fn poll_event(&mut self) -> Option<Event> {
        self.events.pop_front()
    }

    fn poll_fence(&mut self) -> Option<FenceRequest> {
        self.fences.pop_front()
    }

    fn poll_timeout(&self) -> Option<Duration> {
        self.core.poll_timeout()
    }

    fn alerts_running(&self) -> usize {
        self.core.alerts_running()
    }
}

/// The executor subsystem of a simulated node.
pub(super) struct Executor {
    subsystem: ExecutorSubsystem<Agents>,
    crashes: Crashes,
}

impl Executor {
    pub fn new(
        node: NodeId,
        name: &str,
        factories: Factories,
        tasks: Arc<Tasks>,
        crashes: Crashes,
        reality: Rc<RefCell<Reality>>,
    ) -> Executor {
        let (resources, events, fences, attributes) = Default::default();
        let (node, core) = ((node, name.to_owned()), core::Executor::new(core::Config::default()));
        let agents =
            Agents { node, core, factories, resources, tasks, reality, events, fences, attributes };
        Executor { subsystem: ExecutorSubsystem::new(name, agents), crashes }
    }

    pub fn tasks(&self) -> &Arc<Tasks> {
        &self.subsystem.local().tasks
    }

    /// Reports what the tasks have done.
    pub fn take_results(&mut self, now: Now) -> Outputs {
        let mut out = Outputs::default();
        while let Some((run, outcome)) = self.tasks().poll_result(&mut out) {
            self.subsystem.local_mut().answer(now, run, outcome);
            self.handle_timeout(now, &mut out);
        }
        out
    }

    /// Stops the Rust resources that maintenance has left running.
    pub fn shut_down(&mut self, now: Now) {
        let mut out = Outputs::default();
        self.crashes.handle(now, &Body::Stop, &mut out);
        self.crashes.observe(now, &mut out);
        let agents = self.subsystem.local_mut();
        for ((id, _), resource) in &mut agents.resources {
            resource.stop();
            agents.reality.borrow_mut().stopped(agents.node.0, id.as_str());
        }
    }

    /// Attributes go before the results of their operations.
    fn finish(&mut self, now: Now, mut results: Outputs, out: &mut Outputs) {
        let Agents { node, attributes, .. } = self.subsystem.local_mut();
        attributes
            .drain(..)
            .for_each(|(name, value)| update(&node.1, &name, value.as_deref(), out));
        self.crashes.observe(now, &mut results);
        out.envelopes.append(&mut results.envelopes);
        out.ended = results.ended;
    }
}

impl Subsystem for Executor {
    fn id(&self) -> SubsystemId {
        self.subsystem.id()
    }

    fn start(&mut self, now: Now, out: &mut Outputs) {
        self.subsystem.start(now, out);
    }

    fn handle(&mut self, now: Now, envelope: Envelope, out: &mut Outputs) {
        let mut results = Outputs::default();
        self.crashes.handle(now, &envelope.body, out);
        self.tasks().handle(Time::ZERO + now.elapsed, &envelope.body, out);
        self.subsystem.handle(now, envelope, &mut results);
        self.finish(now, results, out);
    }

    fn handle_timeout(&mut self, now: Now, out: &mut Outputs) {
        let mut results = Outputs::default();
        self.subsystem.handle_timeout(now, &mut results);
        self.finish(now, results, out);
    }

    fn poll_timeout(&self) -> Option<Duration> {
        self.subsystem.poll_timeout().into_iter().chain(self.crashes.poll_timeout()).min()
    }
}

/// Takes the place of every fence agent.
pub(super) struct PowerSwitch {
    reality: Rc<RefCell<Reality>>,
    finished: Vec<Finished>,
}

impl PowerSwitch {
    pub fn new(reality: Rc<RefCell<Reality>>) -> PowerSwitch {
        PowerSwitch { reality, finished: Vec::new() }
    }
}

impl FenceAgents for PowerSwitch {
    fn run(&mut self, _: Now, run: AgentRun) {
        if matches!(run.action, FenceAction::Off | FenceAction::Reboot) {
            self.reality
                .borrow_mut()
                .fenced
                .extend(run.parameters.get("nodename").map(str::to_owned));
        }
        self.finished.push(Finished::Run(run.run, fencing::outcome::Outcome::ok().into()));
    }

    fn read_metadata(&mut self, _: Now, agent: fencing::name::AgentName) {
        self.finished.push(Finished::Metadata(
            agent,
            Metadata::parse(FENCE_METADATA).map_err(|error| error.to_string()),
        ));
    }

    fn turn(&mut self, _: Now) {}

    fn take_finished(&mut self) -> Vec<Finished> {
        std::mem::take(&mut self.finished)
    }

    fn poll_timeout(&self) -> Option<Duration> {
        (!self.finished.is_empty()).then_some(Duration::ZERO)
    }
}
