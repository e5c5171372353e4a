//! The real executor core, running simulated resource agents.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use cluster_messages::{NodeId, Now};
use cluster_subsystems::executor::LocalExecutor;
use lrm::agent::{AgentSpec, Standard};
use lrm::executor::{
    Alert, CancelError, Config, Event, ExecuteError, Executor, FenceRequest, Input, Now as LrmNow,
    Output, RunEnd, RunId, Started, Task,
};
use lrm::operation::{Action, CallId, ClientId, Interval, Request, Resource, ResourceId};
use lrm::outcome::{Outcome, ProcessEnd};

use super::resource::Call;
use super::{Delay, Reality, node_named};

const RESOURCE_METADATA: &str = r#"<resource-agent name="Virtual" version="1.0"><version>1.1</version>
<parameters><parameter name="state"><content type="string"/></parameter></parameters>
<actions><action name="start" timeout="20s"/><action name="stop" timeout="20s"/>
<action name="monitor" timeout="20s" interval="10s"/><action name="promote" timeout="20s"/>
<action name="demote" timeout="20s"/><action name="migrate_to" timeout="20s"/>
<action name="migrate_from" timeout="20s"/></actions></resource-agent>"#;

/// A running agent process.
struct Work {
    /// When it takes effect or, once it has, when it exits.
    at: Duration,
    /// How long it runs on after it has taken effect.
    lingers: Duration,
    run: RunId,
    /// None for metadata and alerts.
    call: Option<Call>,
    /// The id of the call in the trace.
    traced: Option<u64>,
    stdout: &'static str,
    killed: bool,
    /// The exit code, once the action has taken effect.
    done: Option<i32>,
    /// For how much longer a failed health check is repeated, if the call has one.
    health_wait: Option<Duration>,
}

/// Lets the attributes that an agent sets reach the attribute manager before the agent exits.
const EXITING: Duration = Duration::from_millis(1);

/// How often an agent that waits for a condition checks it.
const POLL: Duration = Duration::from_secs(1);

/// The executor core with virtual agents.
pub struct VirtualExecutor {
    node: NodeId,
    core: Executor,
    reality: Arc<Mutex<Reality>>,
    work: Vec<Work>,
    /// The time that is left of each cancelled wait, by resource.
    cancelled_waits: BTreeMap<String, Duration>,
    events: VecDeque<Event>,
    fences: VecDeque<FenceRequest>,
}

impl VirtualExecutor {
    pub fn new(node: NodeId, reality: Arc<Mutex<Reality>>) -> VirtualExecutor {
        VirtualExecutor {
            node,
            core: Executor::new(Config::default()),
            reality,
            work: Vec::new(),
            cancelled_waits: BTreeMap::new(),
            events: VecDeque::new(),
            fences: VecDeque::new(),
        }
    }

    /// Nobody who gave it orders is there any more.
    pub fn clients_gone(&mut self, now: Now) {
        self.with(now, Executor::remote_clients_gone);
    }

    /// The executor has crashed. Its successor kills the agents that are still running.
    pub fn orphan(&mut self, now: Duration) {
        let mut reality = self.reality.lock().unwrap();
        self.work.iter().for_each(|work| reality.recorder.ended(now, work.traced, None));
        let unfinished = self.work.drain(..).filter(|work| work.done.is_none());
        for call in unfinished.filter_map(|work| work.call) {
            reality.interrupt(now, &call);
        }
        reality.history_erased(self.node);
    }

    fn spawn(&mut self, now: Duration, run: RunId, task: &Task) {
        let mut reality = self.reality.lock().unwrap();
        let random = reality.random.u64(1..60);
        let mut delay = Delay { before_ms: reality.agent_ms.unwrap_or(random), after_ms: 0 };
        if reality.sluggish && reality.random.u8(0..8) == 0 {
            delay.before_ms *= 80;
        }
        let (mut call, mut traced, mut health_wait) = (None, None, None);
        if let Task::Resource { key, agent, parameters } = task {
            let begun = call.insert(Call {
                node: self.node,
                resource: key.resource.as_str().to_owned(),
                action: key.action.as_str().to_owned(),
                interval: key.interval.as_millis(),
                definition: format!("{}({})", agent.kind(), parameters.get("state").unwrap_or("")),
                target: parameters.get("CRM_meta_migrate_target").and_then(node_named),
            });
            let meta = |name| parameters.get(&format!("CRM_meta_notify_{name}"));
            if let Some((phase, action)) = meta("type").zip(meta("operation")) {
                let received = reality.notified.entry((self.node, begun.resource.clone()));
                received.or_default().push(format!("{phase}-{action}"));
            }
            let startup = parameters.get("CRM_meta_health_check_startup");
            let left = self.cancelled_waits.remove(&begun.resource);
            health_wait = startup.map(|millis| match &*begun.action {
                "start" => left.unwrap_or(Duration::from_millis(millis.parse().unwrap())),
                _ => Duration::ZERO,
            });
            traced = reality.recorder.began(now, begun, parameters);
            reality.begin(now, begun);
            delay = reality.delay_of(now, begun, delay);
        }
        self.work.push(Work {
            at: now + Duration::from_millis(delay.before_ms),
            lingers: Duration::from_millis(delay.after_ms),
            run,
            call,
            traced,
            stdout: if matches!(task, Task::Metadata { .. }) { RESOURCE_METADATA } else { "" },
            killed: false,
            done: None,
            health_wait,
        });
    }

    fn with<R>(&mut self, now: Now, call: impl FnOnce(&mut Executor, LrmNow) -> R) -> R {
        let lrm_now = LrmNow { monotonic: now.elapsed, epoch: now.epoch() };
        let result = call(&mut self.core, lrm_now);
        while let Some(output) = self.core.poll_output() {
            match output {
                Output::Event(event) => self.events.push_back(event),
                Output::Fence(request) => self.fences.push_back(request),
                Output::Start(invocation) => {
                    let run = invocation.run;
                    self.spawn(now.elapsed, run, &invocation.task);
                    let what = Started::Process { pid: 1 };
                    self.core.handle(lrm_now, Input::Started { run, what });
                }
                Output::Signal { run, .. } => {
                    for work in self.work.iter_mut().filter(|work| work.run == run) {
                        (work.at, work.killed) = (now.elapsed, true);
                    }
                }
                Output::Abandon(_) => {}
            }
        }
        result
    }

    fn is_frozen(&self, work: &Work) -> bool {
        let reality = self.reality.lock().unwrap();
        let is_it = |call: &Call| {
            reality.frozen.iter().any(|(node, id)| *node == self.node && *id == call.resource)
        };
        work.call.as_ref().is_some_and(is_it)
    }

    fn advance(&mut self, now: Now, mut work: Work) {
        let is_held = self.reality.lock().unwrap().recorder.holds(work.traced, work.done.is_some());
        if is_held && !work.killed || self.is_frozen(&work) {
            return self.work.push(Work { at: now.elapsed + POLL, ..work });
        }
        if let (Some(call), None) = (&work.call, work.done) {
            let mut reality = self.reality.lock().unwrap();
            if !work.killed {
                let done = reality.apply(now.elapsed, call);
                let at = now.elapsed + if done.is_some() { work.lingers + EXITING } else { POLL };
                return self.work.push(Work { at, done, ..work });
            }
            reality.interrupt(now.elapsed, call);
        }
        if let (Some(call), Some(0), Some(left)) = (&work.call, work.done, work.health_wait)
            && !work.killed
            && !self.reality.lock().unwrap().is_healthy(now.elapsed, self.node, &call.resource)
        {
            if let health_wait @ Some(_) = left.checked_sub(POLL) {
                return self.work.push(Work { at: now.elapsed + POLL, health_wait, ..work });
            }
            work.done = Some(1);
        }
        if let Some(call) = &work.call {
            let (mut reality, code) =
                (self.reality.lock().unwrap(), work.done.filter(|_| !work.killed));
            reality.exited(call, code);
            reality.recorder.ended(now.elapsed, work.traced, code);
        }
        let (standard, code, stdout) = (Standard::Ocf, work.done.unwrap_or(0), work.stdout.into());
        let end = if work.killed { ProcessEnd::Signaled(9) } else { ProcessEnd::Exited(code) };
        let end = RunEnd::Process { standard, end, stdout, stderr: Vec::new() };
        self.with(now, |core, at| core.handle(at, Input::Ended { run: work.run, end }));
    }
}

impl LocalExecutor for VirtualExecutor {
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
        let key = (self.node, request.resource.as_str().to_owned(), request.user_data.to_string());
        let mut reality = self.reality.lock().unwrap();
        if !reality.keys.insert(key) {
            let text = format!("{:?}: {request:?} is executed twice", now.elapsed);
            reality.violations.push(text);
        }
        let operation = (self.node, request.resource.to_string(), request.action.to_string());
        reality.exemptions.requested.insert(operation, now.elapsed);
        drop(reality);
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

    fn cancel_wait(&mut self, now: Now, resource: &str) {
        let waits = |work: &Work| {
            let is_start = |call: &Call| call.resource == resource && call.action == "start";
            work.call.as_ref().is_some_and(is_start)
                && work.done == Some(0)
                && work.health_wait.is_some()
        };
        let Some(index) = self.work.iter().position(waits) else { return };
        let Work { run, traced, health_wait, .. } = self.work.remove(index);
        self.cancelled_waits.extend(health_wait.map(|left| (resource.to_owned(), left)));
        self.reality.lock().unwrap().recorder.ended(now.elapsed, traced, None);
        let end = RunEnd::Answered(Outcome::cancelled(lrm::outcome::OcfExit::Ok));
        self.with(now, |core, at| core.handle(at, Input::Ended { run, end }));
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
        let variable = |name| alert.environment.iter().find(|(known, _)| known == name)?.1.clone();
        self.reality
            .lock()
            .unwrap()
            .alerts
            .extend(variable("CRM_alert_kind").zip(variable("CRM_alert_desc")));
        self.with(now, |core, at| core.alert(at, alert)).map(drop)
    }

    fn dead_links(&self) -> std::collections::BTreeMap<String, String> {
        let is_unplugged = self.reality.lock().unwrap().unplugged.contains(&self.node);
        is_unplugged.then(|| ("eth1".to_owned(), "192.0.2.0/24".to_owned())).into_iter().collect()
    }

    fn stuck_agents(&self) -> BTreeMap<String, String> {
        let stuck = self.work.iter().filter(|work| work.killed && self.is_frozen(work));
        stuck
            .flat_map(|work| &work.call)
            .map(|call| (call.resource.clone(), call.action.clone()))
            .collect()
    }

    fn speak(&mut self, now: Now, speaker: &mut dyn FnMut(&mut Executor, LrmNow)) {
        self.with(now, speaker);
    }

    fn fence_answered(&mut self, now: Now, run: RunId, outcome: Outcome) {
        let end = RunEnd::Answered(outcome);
        self.with(now, |core, at| core.handle(at, Input::Ended { run, end }));
    }

    fn fencer_lost(&mut self, now: Now) {
        self.with(now, |core, at| core.handle(at, Input::FencerLost));
    }

    fn turn(&mut self, now: Now) {
        while let Some(index) = self.work.iter().position(|work| work.at <= now.elapsed) {
            let work = self.work.remove(index);
            self.advance(now, work);
        }
        self.with(now, Executor::handle_timeout);
    }

    fn poll_event(&mut self) -> Option<Event> {
        self.events.pop_front()
    }

    fn poll_fence(&mut self) -> Option<FenceRequest> {
        self.fences.pop_front()
    }

    fn poll_slow_run(&mut self) -> Option<lrm::executor::SlowRun> {
        self.core.poll_slow_run()
    }

    fn poll_timeout(&self) -> Option<Duration> {
        let work = self.work.iter().map(|work| work.at).min();
        [work, self.core.poll_timeout()].into_iter().flatten().min()
    }

    fn alerts_running(&self) -> usize {
        self.core.alerts_running()
    }
}
