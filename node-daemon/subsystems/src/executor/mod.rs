//! The executor subsystem (Pacemaker's execd), built on the `lrm` crate. It registers resources, runs operations on
//! them, and reports results as CIB history entries. It does the same on Pacemaker Remote nodes, over connections that
//! are resources themselves.

mod checks;
mod connections;
#[cfg(feature = "remote")]
mod conversation;
mod gate;
mod links;
mod local;
mod memory;
mod metadata;
#[cfg(feature = "remote")]
mod network;
mod programs;
mod proxied_clients;
mod remote;
mod slow;

pub use links::{LinkEvent, LinkOrder, Links, NoLinks};
pub use local::{LocalExecutor, RealExecutor};
#[cfg(feature = "remote")]
pub use network::NetworkLinks;
#[cfg(feature = "remote")]
pub(crate) use programs::relay_answer;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use cluster_messages::operation::{acceptance, agent_of, attributes, context, lrm_request};
use cluster_messages::tenure::Terms;
use cluster_messages::{
    Address, AgentName, AlertRun, Body, Delivery, DeviceQuestion, Ending, Envelope, ExecutorEvent,
    ExecutorPlace, ExecutorRequest, FenceAnswer, FenceRequest, FencerEvent, FencingTask, Now,
    Operation, OperationEnd, Outputs, RelayedClient, Subsystem, SubsystemId, ToController,
    ToExecutor,
};
use cluster_tenure::Refusal;
use cluster_types::log;
use lrm::agent::AgentSpec;
use lrm::executor::{Alert, Event, EventKind, FenceAction, OperationResult, RunId};
use lrm::history;
use lrm::metadata::{AgentMetadata, Reload};
use lrm::operation::{Action, ClientId, Interval, PRIVATE_PARAMETERS, Resource, ResourceId};
use lrm::outcome::{ExecStatus, OcfExit, Outcome};

use self::checks::Checks;
use self::connections::{Connections, is_connection};
use self::gate::{Asked, Gate};
use self::memory::Memory;
use self::metadata::Agents;
use self::programs::Programs;
use self::proxied_clients::ProxiedClients;

/// The only client: the controller.
const CONTROLLER: ClientId = ClientId(1);

/// The executor subsystem of one node. See the [module](self).
#[doc(alias = "execd")]
pub struct ExecutorSubsystem<E> {
    name: String,
    local: E,
    connections: Connections,
    agents: Agents,
    /// Agents with a failed monitor since their last start.
    failed_agents: BTreeSet<AgentSpec>,
    gate: Gate,
    memory: Memory,
    fences: BTreeMap<u64, RunId>,
    next_fence: u64,
    programs: Programs,
    checks: Checks,
    proxied_clients: ProxiedClients,
    /// As last reported to the controller.
    dead_links: BTreeMap<String, String>,
    stuck_agents: BTreeMap<String, String>,
    stopping: bool,
}

impl<E> std::fmt::Debug for ExecutorSubsystem<E> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ExecutorRoom").field("name", &self.name).finish_non_exhaustive()
    }
}

impl<E: LocalExecutor> ExecutorSubsystem<E> {
    /// Creates the executor subsystem of the named node. `local` is the backend that runs agents.
    pub fn new(name: &str, local: E) -> ExecutorSubsystem<E> {
        ExecutorSubsystem {
            name: name.to_owned(),
            local,
            connections: Connections::new(Box::new(NoLinks::default())),
            agents: Agents::default(),
            failed_agents: BTreeSet::new(),
            gate: Gate::default(),
            memory: Memory::default(),
            fences: BTreeMap::new(),
            next_fence: 1,
            programs: Programs::new(Now::default()),
            checks: Checks::default(),
            proxied_clients: ProxiedClients::default(),
            dead_links: BTreeMap::new(),
            stuck_agents: BTreeMap::new(),
            stopping: false,
        }
    }

    /// Sets the transport for connections to Pacemaker Remote nodes.
    #[must_use]
    pub fn with_links(mut self, links: Box<dyn Links + Send>) -> ExecutorSubsystem<E> {
        self.connections = Connections::new(links);
        self
    }

    /// Lets drills run their checks with this binary.
    #[must_use]
    pub fn with_checks(mut self, program: std::path::PathBuf) -> ExecutorSubsystem<E> {
        self.checks.program = Some(program);
        self
    }

    /// Registers the connections to Pacemaker Remote nodes with `mio`, using tokens from `first` upwards.
    ///
    /// # Errors
    /// When a system call fails.
    pub fn settle_links(&mut self, registry: &mio::Registry, first: usize) -> std::io::Result<()> {
        self.connections.register(registry, first)
    }

    /// The backend that runs agents, mutably.
    pub fn local_mut(&mut self) -> &mut E {
        &mut self.local
    }

    /// The backend that runs agents.
    pub fn local(&self) -> &E {
        &self.local
    }

    /// Takes a request of the controller.
    fn asked(
        &mut self,
        now: Now,
        place: ExecutorPlace,
        request: ExecutorRequest,
        out: &mut Outputs,
    ) {
        self.admit(now, Asked { place, request, terms: Terms::STRICTEST }, out);
    }

    fn admit(&mut self, now: Now, asked: Asked, out: &mut Outputs) {
        if let Some(Asked { place, request, .. }) = self.gate.admit(asked, out) {
            self.admitted(now, place, request, out);
        }
    }

    fn admitted(
        &mut self,
        now: Now,
        place: ExecutorPlace,
        request: ExecutorRequest,
        out: &mut Outputs,
    ) {
        if let ExecutorRequest::Execute(operation) = &request {
            self.accept(now, &place, operation, out);
        }
        self.request(now, place, request, out);
    }

    fn message(&mut self, now: Now, message: ToExecutor, out: &mut Outputs) {
        match message {
            ToExecutor::Execute { place, operation, terms } => {
                let request = ExecutorRequest::Execute(*operation);
                self.admit(now, Asked { place, request, terms }, out);
            }
            ToExecutor::RemoteWatchdogs(nodes) => self.connections.require_watchdogs(now, nodes),
            ToExecutor::Units { here, remote } => {
                self.local.set_managed_units(here);
                self.connections.set_managed_units(now, remote);
            }
            ToExecutor::CancelWait(resource) => self.local.cancel_wait(now, &resource),
            ToExecutor::SelfHealing(is_on) => {
                self.local.speak(now, &mut |core, _| core.set_self_healing(is_on));
            }
            ToExecutor::Progress(stamp) => {
                self.gate.progress(stamp);
            }
            ToExecutor::Decided { key, refusal } => {
                self.decided(now, &key, refusal, out);
            }
        }
    }

    fn decided(&mut self, now: Now, key: &str, refusal: Option<Refusal>, out: &mut Outputs) {
        let Some((place, operation)) = self.gate.decided(key, refusal.is_none()) else { return };
        match refusal {
            None => self.admitted(now, place, ExecutorRequest::Execute(operation), out),
            Some(refusal) => {
                out.send(ToController::OperationRefused {
                    place,
                    operation: Box::new(operation),
                    refusal,
                });
            }
        }
        for asked in self.gate.take_deferred() {
            self.admit(now, asked, out);
        }
    }

    /// Says what is about to be done, also if it has to wait: whoever plans anew meanwhile has to reckon with it.
    fn accept(
        &mut self,
        now: Now,
        place: &ExecutorPlace,
        operation: &Operation,
        out: &mut Outputs,
    ) {
        let Ok(agent) = agent_of(operation) else { return };
        // That the connection to another machine is lost says it all.
        if matches!(place, ExecutorPlace::Remote(node) if !self.connections.is_open(node)) {
            return;
        }
        let node = remote::name_at(place, &self.name);
        let accepted = acceptance(now, node, operation, self.agents.known(&agent));
        let Some(acceptance) = accepted else { return };
        if !is_connection(&agent) {
            self.memory.begun(place, operation, &acceptance);
        }
        remote::tell(place, ExecutorEvent::Accepted(acceptance), out);
    }

    /// Carries a request out, or has it wait behind what waits for the same resource.
    fn request(
        &mut self,
        now: Now,
        place: ExecutorPlace,
        request: ExecutorRequest,
        out: &mut Outputs,
    ) {
        match self.agents.ahead_of(&place, &request) {
            Some(waiting) => waiting.push_back((place, request)),
            None => self.carry_out(now, place, request, out),
        }
    }

    fn carry_out(
        &mut self,
        now: Now,
        place: ExecutorPlace,
        request: ExecutorRequest,
        out: &mut Outputs,
    ) {
        match (place, request) {
            (place, ExecutorRequest::Execute(operation)) => {
                self.execute(now, place, operation, out)
            }
            (ExecutorPlace::Remote(node), request) => self.request_there(now, &node, request),
            (_, ExecutorRequest::Cancel { resource, action, interval_ms }) => {
                let cancelled =
                    ResourceId::new(&resource).and_then(|id| Ok((id, Action::new(&action)?)));
                let interval = Interval::from_millis(interval_ms);
                let done = cancelled.is_ok_and(|(id, action)| match self.connections.has(&id) {
                    true => self.connections.cancel(now, &id, &action, interval).is_ok(),
                    false => self.local.cancel(now, &id, &action, interval).is_ok(),
                });
                if !done {
                    out.here(
                        SubsystemId::Controller,
                        ExecutorEvent::NotCancelled { resource, action, interval_ms },
                    );
                }
            }
            (_, ExecutorRequest::Unregister { resource }) => {
                self.memory.forget(&resource);
                if let Ok(id) = ResourceId::new(&resource) {
                    self.connections.unregister(now, &id);
                    self.local.unregister(now, &id);
                    self.programs.forgotten_by_cluster(&id);
                }
                out.here(SubsystemId::Controller, ExecutorEvent::Unregistered { resource });
            }
            (_, ExecutorRequest::Alert(run)) => self.alert(now, run, out),
            (_, ExecutorRequest::Recall) => {
                let connected = |node: &str| self.connections.is_open(node);
                let (ended, in_flight) = self.memory.recall(connected);
                // A restarted controller knows of no connection, and opens them again.
                self.connections.forget_all(now);
                self.dead_links.clear();
                self.stuck_agents.clear();
                out.here(SubsystemId::Controller, ExecutorEvent::Recalled { ended, in_flight });
            }
            (_, ExecutorRequest::Echo(round)) => {
                out.here(SubsystemId::Controller, ExecutorEvent::Echo(round));
            }
        }
    }

    /// Runs an operation, once the agent's metadata is at hand if the record needs it.
    fn execute(&mut self, now: Now, place: ExecutorPlace, operation: Operation, out: &mut Outputs) {
        let agent = match agent_of(&operation) {
            Ok(agent) => agent,
            Err(error) => {
                let text = error.to_string();
                let exit = OcfExit::NotConfigured;
                return refuse(
                    &mut self.gate,
                    &place,
                    &operation,
                    exit,
                    ExecStatus::Error,
                    text,
                    out,
                );
            }
        };
        if history::needs_metadata(agent.standard(), &operation.action) {
            // Running the agent once more would only prolong the outage.
            let refresh = operation.action == "start"
                && !(self.failed_agents.remove(&agent) && self.local.is_unchanged(&agent));
            let local = &mut self.local;
            let ask = || match local.metadata(now, CONTROLLER, Arc::new(agent.clone())) {
                Ok(()) => true,
                Err(error) => {
                    log::warn!(
                        "executor: failed to request the metadata of agent {agent}: {error}"
                    );
                    false
                }
            };
            if let Some(waiting) = self.agents.queue_for(&agent, refresh, ask) {
                return waiting.push_back((place, ExecutorRequest::Execute(operation)));
            }
        }
        self.run(now, place, agent, operation, out);
    }

    fn run(
        &mut self,
        now: Now,
        place: ExecutorPlace,
        spec: AgentSpec,
        mut operation: Operation,
        out: &mut Outputs,
    ) {
        let spec = Arc::new(spec);
        if matches!(&*operation.action, "reload" | "reload-agent") {
            // What a transition calls by either name agents do by the one that they know.
            let legacy = self.agents.known(&spec).map(AgentMetadata::reload);
            let name = if legacy == Some(Reload::Legacy) { "reload" } else { "reload-agent" };
            name.clone_into(&mut operation.action);
        }
        let parameters = self.agents.known(&spec).into_iter().flat_map(|it| &it.parameters);
        let private = Vec::from_iter(parameters.filter(|it| it.private).map(|it| &*it.name));
        if !private.is_empty() {
            let names = (PRIVATE_PARAMETERS.to_owned(), private.join(" "));
            operation.parameters = operation.parameters.into_iter().chain([names]).collect();
        }
        let request = match lrm_request(&operation) {
            Ok(request) => request,
            Err(error) => {
                let text = error.to_string();
                let exit = OcfExit::NotConfigured;
                return refuse(
                    &mut self.gate,
                    &place,
                    &operation,
                    exit,
                    ExecStatus::Error,
                    text,
                    out,
                );
            }
        };
        if let ExecutorPlace::Remote(node) = &place {
            return self.run_there(now, node, spec, request);
        }
        let queued = if is_connection(&spec) {
            self.connections.execute(now, spec, request)
        } else {
            let id = request.resource.clone();
            let resource = Resource { id: id.clone(), agent: spec, drop_recurring: false };
            let call = self.local.register(now, resource);
            self.programs.yield_to_cluster(id, call);
            self.local.execute(now, CONTROLLER, request)
        };
        if let Err(error) = queued {
            let text = error.to_string();
            self.memory.refused(&place, &operation);
            refuse(
                &mut self.gate,
                &place,
                &operation,
                OcfExit::Error,
                ExecStatus::NotConnected,
                text,
                out,
            );
        }
    }

    fn alert(&mut self, now: Now, run: AlertRun, out: &mut Outputs) {
        if self.stopping {
            return;
        }
        let environment =
            run.environment.into_iter().map(|(name, value)| (name, Some(value))).collect();
        let timeout = Duration::from_millis(run.timeout_ms);
        let alert = Alert { id: run.id, path: run.path.into(), environment, timeout };
        if let Err(error) = self.local.alert(now, alert.clone()) {
            log::warn!("executor: failed to start an alert agent: {error}");
            out.send(ToController::Alerted(Delivery::of(&alert, Some(error.to_string()))));
        }
    }

    fn event(&mut self, now: Now, event: Event, out: &mut Outputs) {
        match event.kind {
            EventKind::Completed(result) => self.completed(ExecutorPlace::Here, &result, out),
            EventKind::Metadata { agent, result, .. } => self.learn(now, &agent, result, out),
            EventKind::Alerted { alert, outcome } => {
                let error = (!outcome.is_ok()).then(|| {
                    log::warn!("executor: alert {} failed: {}", alert.id, outcome.exit.text());
                    outcome.reason.unwrap_or_else(|| "its program exited with an error".to_owned())
                });
                out.send(ToController::Alerted(Delivery::of(&alert, error)));
            }
            EventKind::Registered { .. } | EventKind::Unregistered { .. } => {}
        }
    }

    fn learn(
        &mut self,
        now: Now,
        agent: &AgentSpec,
        result: Result<String, String>,
        out: &mut Outputs,
    ) {
        let answer =
            result.and_then(|xml| AgentMetadata::from_xml(&xml).map_err(|e| e.to_string()));
        if let Err(error) = &answer {
            log::warn!(
                "executor: failed to get the metadata of agent {agent}: {error}; continuing without it"
            );
        }
        for (place, request) in self.agents.learn(agent, answer.ok()) {
            match request {
                // It waited for this answer, whatever it is.
                ExecutorRequest::Execute(operation)
                    if agent_of(&operation).is_ok_and(|own| own == *agent) =>
                {
                    self.run(now, place, agent.clone(), operation, out);
                }
                request => self.request(now, place, request, out),
            }
        }
    }

    fn completed(&mut self, place: ExecutorPlace, result: &OperationResult, out: &mut Outputs) {
        let (exit, status) = (result.outcome.exit, result.outcome.status);
        if result.interval.recurs()
            && history::is_failure(exit, status, history::expected_exit(&result.user_data))
        {
            self.failed_agents.insert(AgentSpec::clone(&result.agent));
        }
        let metadata = self.agents.known(&result.agent);
        let node = remote::name_at(&place, &self.name);
        let entries = history::entries(result, &context(node, metadata));
        let outcome = history::for_controller(result.outcome.clone());
        let end = OperationEnd {
            resource: result.resource.as_str().to_owned(),
            agent: AgentName {
                class: result.agent.standard().to_string(),
                provider: result.agent.provider().map(str::to_owned),
                kind: result.agent.kind().to_owned(),
            },
            action: result.action.as_str().to_owned(),
            interval_ms: result.interval.as_millis(),
            key: result.user_data.to_string(),
            call: result.call.0,
            exit: outcome.exit.code(),
            status: outcome.status.code(),
            reason: outcome.reason,
            deleted: result.deleted,
            exec_ms: u64::try_from(result.exec_time.as_millis()).unwrap_or(u64::MAX),
            timeout_ms: u64::try_from(result.timeout.as_millis()).unwrap_or(u64::MAX),
            entries: entries.iter().map(attributes).collect(),
        };
        if !is_connection(&result.agent) {
            self.memory.ended(&place, &end);
        }
        self.gate.ended(&place, &end, out);
        remote::tell(&place, ExecutorEvent::Ended(Box::new(end)), out);
    }

    fn fence(&mut self, request: lrm::executor::FenceRequest, out: &mut Outputs) {
        let token = self.next_fence;
        self.next_fence += 1;
        let device = request.device.as_str().to_owned();
        let seconds = |time: Duration| u32::try_from(time.as_secs().max(1)).unwrap_or(u32::MAX);
        let task = match request.action {
            FenceAction::Start { agent, parameters, timeout } => FencingTask::StartDevice {
                device,
                agent: agent.kind().to_owned(),
                parameters: parameters.iter().map(|(n, v)| (n.to_owned(), v.to_owned())).collect(),
                timeout_s: seconds(timeout),
            },
            FenceAction::Stop => FencingTask::StopDevice { device },
            FenceAction::Monitor { timeout } => FencingTask::AskDevice {
                device,
                question: DeviceQuestion::Monitor,
                timeout_s: seconds(timeout),
            },
        };
        self.fences.insert(token, request.run);
        out.here(SubsystemId::Fencer, FenceRequest { token, client: "executor".to_owned(), task });
    }

    /// Takes what the local executor has to tell.
    fn drain(&mut self, now: Now, out: &mut Outputs) {
        self.checks.answer(now, &mut self.local, out);
        // Before the results, so that the DC knows the cause of a failed stop.
        let stuck_agents = self.local.stuck_agents();
        if self.stuck_agents != stuck_agents {
            self.stuck_agents.clone_from(&stuck_agents);
            out.send(ToController::StuckAgents(stuck_agents));
        }
        loop {
            if let Some(event) = self.local.poll_event() {
                if self.programs.tell(&event) {
                    self.event(now, event, out);
                }
            } else if let Some(request) = self.local.poll_fence() {
                self.fence(request, out);
            } else if let Some(run) = self.local.poll_slow_run() {
                slow::record(&run, out);
            } else if let Some(told) = self.connections.poll(now) {
                self.connection_told(now, told, out);
            } else {
                break;
            }
        }
        let dead_links = self.local.dead_links();
        if self.dead_links != dead_links {
            self.dead_links.clone_from(&dead_links);
            out.send(ToController::DeadLinks(dead_links));
        }
        self.proxied_clients.see_off(|node| self.connections.is_open(node), out);
        self.programs.answer(out);
        if self.stopping && self.local.alerts_running() == 0 {
            out.end(Ending::Done);
        }
    }
}

/// An operation that cannot even begin: the result says so.
fn refuse(
    gate: &mut Gate,
    place: &ExecutorPlace,
    operation: &Operation,
    exit: OcfExit,
    status: ExecStatus,
    reason: String,
    out: &mut Outputs,
) {
    let end = OperationEnd {
        resource: operation.resource.clone(),
        agent: operation.agent.clone(),
        action: operation.action.clone(),
        interval_ms: operation.interval_ms,
        key: operation.key.clone(),
        call: 0,
        exit: exit.code(),
        status: status.code(),
        reason: Some(reason),
        deleted: false,
        exec_ms: 0,
        timeout_ms: operation.timeout_ms,
        entries: Vec::new(),
    };
    gate.ended(place, &end, out);
    remote::tell(place, ExecutorEvent::Ended(Box::new(end)), out);
}

impl<E: LocalExecutor> Subsystem for ExecutorSubsystem<E> {
    fn id(&self) -> SubsystemId {
        SubsystemId::Executor
    }

    fn start(&mut self, now: Now, _: &mut Outputs) {
        self.programs = Programs::new(now);
    }

    fn handle(&mut self, now: Now, envelope: Envelope, out: &mut Outputs) {
        let Envelope { from: Address { subsystem, .. }, body, .. } = envelope;
        match body {
            Body::ToExecutor(message) => self.message(now, message, out),
            Body::RelayAnswer(answer) if subsystem == SubsystemId::Clients => {
                if let Some((node, message)) = self.proxied_clients.answer(answer) {
                    self.connections.tell_program(now, &node, message);
                }
            }
            Body::RelayedClient(word) if subsystem == SubsystemId::Clients => {
                if word == RelayedClient::Began {
                    for (node, message) in self.proxied_clients.dismiss_all() {
                        self.connections.tell_program(now, &node, message);
                    }
                }
                if !self.checks.handle(now, &mut self.local, &word, out) {
                    self.programs.hear(now, &mut self.local, word);
                }
            }
            Body::ExecutorRequest(request) if subsystem == SubsystemId::Controller => {
                self.asked(now, ExecutorPlace::Here, request, out)
            }
            Body::RemoteRequest(request) if subsystem == SubsystemId::Controller => {
                self.remote_request(now, request, out);
            }
            Body::FenceAnswer(FenceAnswer::Ended { token, result }) => {
                if let Some(run) = self.fences.remove(&token) {
                    let exit = OcfExit::from_code(result.exit).unwrap_or(OcfExit::Error);
                    let status = ExecStatus::from_code(result.status).unwrap_or(ExecStatus::Error);
                    let outcome = if result.ok {
                        Outcome { exit: OcfExit::Ok, status: ExecStatus::Done, reason: None }
                    } else {
                        Outcome::new(exit, status, result.reason.unwrap_or_default())
                    };
                    self.local.fence_answered(now, run, outcome);
                }
            }
            Body::FencerEvent(FencerEvent::Began) if subsystem == SubsystemId::Fencer => {
                self.fences.clear();
                self.local.fencer_lost(now);
            }
            Body::Stop => self.stopping = true,
            _ => {}
        }
        self.drain(now, out);
    }

    fn handle_timeout(&mut self, now: Now, out: &mut Outputs) {
        self.local.turn(now);
        self.connections.turn(now);
        self.drain(now, out);
    }

    fn poll_timeout(&self) -> Option<Duration> {
        [self.local.poll_timeout(), self.connections.poll_timeout()].into_iter().flatten().min()
    }
}

#[cfg(test)]
mod tests;
