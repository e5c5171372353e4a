//! The executor state machine, without I/O. It keeps one operation queue per resource, schedules recurring operations,
//! merges duplicates, and handles cancellation, start delays and result reporting.
//!
//! # Drain contract
//! After any call that takes a [`Now`], call [`Executor::poll_output`] until it returns `None`. Then wait for an input,
//! at most until [`Executor::poll_timeout`], and call [`Executor::handle_timeout`] at that time. Spurious calls have no
//! effect. Inputs about agent runs that have already finished are ignored. One call produces outputs only for the
//! operations that it affects. A resource's queue holds at most [`Config::max_queue`] operations; beyond that,
//! [`ExecuteError::QueueFull`] is returned.

mod cancel;
mod checks;
mod conclude;
mod detached;
mod fence;
mod monitors;
mod output;
mod queue;
mod slow;
mod stuck;
mod task;
pub(crate) mod threshold;
mod timers;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use cluster_types::log;
use serde::{Deserialize, Serialize};
use slab::Slab;
use thiserror::Error;

pub(crate) use fence::fence_outcome;
pub(crate) use monitors::Monitored;
pub use output::{
    Alert, Event, EventKind, FenceAction, FenceRequest, Input, Invocation, Now, OperationResult,
    Output, Recipients, RunEnd, RunId, Scope, Signal, Started, Task,
};
pub use slow::SlowRun;
pub use threshold::is_tolerated_failure;

use self::checks::Check;
use self::conclude::Ending;
use self::detached::Detached;
use self::monitors::Health;
use self::task::{Clock, Means, Operation, Phase, Queued, Registration};
use self::timers::{Owner, Timers};
use crate::agent::AgentSpec;
use crate::operation::{Action, CallId, ClientId, Interval, Request, Resource, ResourceId};
use crate::outcome::OcfExit;

/// How an agent is killed when its operation times out.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Termination {
    /// Send SIGKILL immediately, as Pacemaker does. An agent that exits at the last moment keeps its own result.
    Immediate,
    /// Send SIGTERM, then SIGKILL after a grace period. Once SIGTERM is sent, the result is a timeout regardless of the
    /// exit status.
    Graceful {
        /// The time between SIGTERM and SIGKILL. It delays recovery, so keep it to a second or less.
        grace: Duration,
    },
}

/// The configuration for creating an [`Executor`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Config {
    /// How agents are killed on timeout. The default is SIGTERM, then SIGKILL after one second.
    pub termination: Termination,
    /// The maximum number of queued operations per resource; 1,000 by default. A controller normally queues only a few.
    pub max_queue: usize,
    /// The maximum number of alerts and metadata requests running at once; 1,000 by default.
    pub max_detached: usize,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            termination: Termination::Graceful { grace: Duration::from_secs(1) },
            max_queue: 1_000,
            max_detached: 1_000,
        }
    }
}

/// Why an operation was not queued.
#[derive(Debug, Clone, PartialEq, Eq, Error, Serialize, Deserialize)]
pub enum ExecuteError {
    /// The resource is not registered.
    #[error("resource `{0}` is not registered; register it first")]
    NoSuchResource(ResourceId),
    /// The resource's operation queue is full.
    #[error("operation rejected: the queue of resource `{0}` is full ({1} operations waiting)")]
    QueueFull(ResourceId, usize),
    /// Too many alerts and metadata requests are running.
    #[error("request rejected: the limit of {0} running alerts and metadata requests is reached")]
    Busy(usize),
}

/// Why a request to cancel an operation failed.
#[derive(Debug, Clone, PartialEq, Eq, Error, Serialize, Deserialize)]
pub enum CancelError {
    /// The resource is not registered.
    #[error("resource `{0}` is not registered")]
    NoSuchResource(ResourceId),
    /// There is no such operation, or it is a non-recurring operation in flight.
    #[error("no operation of `{0}` with that action and interval can be cancelled")]
    NoSuchOperation(ResourceId),
}

impl ExecuteError {
    /// The negative error number of the executor protocol.
    #[must_use]
    pub fn errno(&self) -> i32 {
        match self {
            Self::NoSuchResource(_) => -19,
            Self::QueueFull(..) | Self::Busy(_) => -11,
        }
    }
}

impl CancelError {
    /// The negative error number of the executor protocol.
    #[must_use]
    pub fn errno(&self) -> i32 {
        match self {
            Self::NoSuchResource(_) => -19,
            Self::NoSuchOperation(_) => -95,
        }
    }
}

/// The result of unregistering a resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Unregistered {
    /// The resource was unregistered, or was not registered.
    Done,
    /// The resource was unregistered, but one of its operations is still running.
    Busy,
}

/// A recurring operation, as returned by [`Executor::recurring`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Recurring {
    /// The resource that the operation acts on.
    pub resource: ResourceId,
    /// The action that is repeated.
    pub action: Action,
    /// Time from the end of a run to the next.
    pub interval: Interval,
    /// How long each run may take.
    pub timeout: Duration,
}

/// Whose run it is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Runner {
    Operation(usize),
    Detached(usize),
    Check,
    /// Its operation has a result already.
    Stuck,
}

/// The executor state machine, which queues and times resource operations without I/O; see the [module
/// documentation](self).
#[derive(Debug)]
pub struct Executor {
    config: Config,
    registrations: Slab<Registration>,
    by_id: BTreeMap<ResourceId, usize>,
    /// Released registrations with a run in flight. They block their id, so each id has at most one.
    draining: BTreeMap<ResourceId, usize>,
    operations: Slab<Operation>,
    detached: Slab<Detached>,
    checks: BTreeMap<RunId, Check>,
    check_results: VecDeque<(RunId, Result<String, String>)>,
    runs: BTreeMap<RunId, Runner>,
    timers: Timers,
    outputs: VecDeque<Output>,
    slow_runs: VecDeque<SlowRun>,
    /// Outlasts the registration, which a cleanup removes.
    stuck: BTreeMap<ResourceId, stuck::Stuck>,
    pub(crate) self_healing: bool,
    /// `None` unless a driver drains it.
    monitor_changes: Option<BTreeSet<ResourceId>>,
    last_run: u64,
    last_call: u32,
    last_alert: u64,
}

impl Executor {
    /// An executor that knows no resource.
    #[must_use]
    pub fn new(config: Config) -> Self {
        Self {
            config,
            registrations: Slab::new(),
            by_id: BTreeMap::new(),
            draining: BTreeMap::new(),
            operations: Slab::new(),
            detached: Slab::new(),
            checks: BTreeMap::new(),
            check_results: VecDeque::new(),
            runs: BTreeMap::new(),
            timers: Timers::default(),
            outputs: VecDeque::new(),
            slow_runs: VecDeque::new(),
            stuck: BTreeMap::new(),
            self_healing: false,
            monitor_changes: None,
            last_run: 0,
            last_call: 0,
            last_alert: 0,
        }
    }

    /// Allocates the next call id. One counter serves all requests of all clients. The other methods allocate their own
    /// ids; a server calls this for requests that it answers itself.
    pub fn next_call(&mut self) -> CallId {
        self.last_call = self.last_call.checked_add(1).filter(|n| *n <= 0x7fff_ffff).unwrap_or(1);
        CallId(self.last_call)
    }

    /// The call id of the latest request, including rejected ones.
    #[must_use]
    pub fn last_call(&self) -> CallId {
        CallId(self.last_call)
    }

    /// Registers a resource. Repeating a registration has no effect. Registering the same id with a different agent
    /// replaces the registration and cancels its operations.
    pub fn register(&mut self, now: Now, resource: Resource) -> CallId {
        let call = self.next_call();
        let id = resource.id.clone();
        let known = self.by_id.get(&id).copied();
        let same = known
            .is_some_and(|key| self.registrations[key].resource.agent.same_agent(&resource.agent));
        if !same {
            if let Some(key) = known {
                self.release(now, key);
            }
            let key = self.registrations.insert(Registration::new(resource));
            self.by_id.insert(id.clone(), key);
        }
        self.tell(Recipients::All, EventKind::Registered { resource: id, call });
        call
    }

    /// Unregisters a resource and cancels its queued operations. An operation in flight continues, and its result is
    /// marked as `deleted`. If the same id is registered again, new operations wait for that result. Unregistering an
    /// unknown id is not an error.
    pub fn unregister(&mut self, now: Now, id: &ResourceId) -> (CallId, Unregistered) {
        let call = self.next_call();
        let busy = match self.by_id.get(id).copied() {
            Some(key) => {
                let busy = self.registrations[key].active.is_some();
                self.release(now, key);
                busy
            }
            None => false,
        };
        let busy = busy || self.draining.contains_key(id);
        self.tell(Recipients::All, EventKind::Unregistered { resource: id.clone(), call, busy });
        (call, if busy { Unregistered::Busy } else { Unregistered::Done })
    }

    /// Queues an operation, or merges it with a recurring operation that has the same resource, action and interval.
    ///
    /// # Errors
    /// Fails if the resource is not registered or its queue is full. Nothing changes then, except that a rejected
    /// `stop` still cancels the resource's recurring operations.
    pub fn execute(
        &mut self,
        now: Now,
        client: ClientId,
        request: Request,
    ) -> Result<CallId, ExecuteError> {
        let call = self.next_call();
        let Some(&registration) = self.by_id.get(&request.resource) else {
            return Err(ExecuteError::NoSuchResource(request.resource));
        };
        if request.action.is("stop") {
            self.cancel_all_recurring(now, registration, |_| true);
        }
        if !(request.interval.recurs() && self.merge(now, registration, call, &request)) {
            self.enqueue_new(now, registration, client, call, request)?;
        }
        self.examine(now, registration);
        Ok(call)
    }

    /// Cancels a queued or recurring operation.
    ///
    /// # Errors
    /// Fails if there is no such operation, or it is a non-recurring operation in flight.
    pub fn cancel(
        &mut self,
        now: Now,
        resource: &ResourceId,
        action: &Action,
        interval: Interval,
    ) -> Result<CallId, CancelError> {
        let call = self.next_call();
        let Some(&registration) = self.by_id.get(resource) else {
            return Err(CancelError::NoSuchResource(resource.clone()));
        };
        let op = self
            .find(registration, action, interval)
            .ok_or_else(|| CancelError::NoSuchOperation(resource.clone()))?;
        self.cancel_operation(now, op);
        self.examine(now, registration);
        Ok(call)
    }

    /// Reports that a client disconnected. Cancels the recurring operations that the client requested on resources
    /// registered with [`Resource::drop_recurring`].
    pub fn client_gone(&mut self, now: Now, client: ClientId) {
        self.drop_recurring(now, |operation| operation.client == client);
    }

    /// Reports that the last remote client disconnected. Cancels the recurring operations of all resources registered
    /// with [`Resource::drop_recurring`], regardless of which client requested them.
    pub fn remote_clients_gone(&mut self, now: Now) {
        self.drop_recurring(now, |_| true);
    }

    /// Looks up a registered resource by id.
    #[must_use]
    pub fn resource(&self, id: &ResourceId) -> Option<&Resource> {
        self.by_id.get(id).map(|key| &self.registrations[*key].resource)
    }

    /// All registered resources, by id.
    pub fn resources(&self) -> impl Iterator<Item = &Resource> {
        self.by_id.values().map(|key| &self.registrations[*key].resource)
    }

    /// The recurring operations of a resource that have run at least once; `None` if the resource is not registered.
    #[must_use]
    pub fn recurring(&self, id: &ResourceId) -> Option<Vec<Recurring>> {
        let registration = &self.registrations[*self.by_id.get(id)?];
        let list = registration.recurring.iter().map(|op| {
            let request = &self.operations[*op].request;
            Recurring {
                resource: id.clone(),
                action: request.action.clone(),
                interval: request.interval,
                timeout: request.timeout,
            }
        });
        Some(list.collect())
    }

    /// Processes an input event.
    pub fn handle(&mut self, now: Now, input: Input) {
        match input {
            Input::Started { run, what } => self.started(run, what),
            Input::Ended { run, end } => {
                self.release_stuck(now, run);
                self.ended(now, run, end);
            }
            Input::FencerLost => self.fencer_lost(now),
        }
    }

    /// Fires the timers that are due at `now`.
    pub fn handle_timeout(&mut self, now: Now) {
        while let Some(owner) = self.timers.take_due(now.monotonic) {
            match owner {
                Owner::Operation(op) => self.operation_due(now, op),
                Owner::Detached(key) => self.detached_due(now, key),
                Owner::Check(run) => self.check_due(now, run),
            }
        }
    }

    /// The next action for the caller to perform, or `None`.
    #[must_use]
    pub fn poll_output(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }

    /// When to call [`handle_timeout`](Self::handle_timeout) next. Ask again after every call.
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Duration> {
        self.timers.next()
    }

    /// The request behind a run that has neither timed out nor been cancelled, and its deadline if it has one.
    #[cfg(feature = "driver")]
    pub(crate) fn request_of(&self, run: RunId) -> Option<(&Request, Option<Duration>)> {
        let Runner::Operation(op) = *self.runs.get(&run)? else { return None };
        let Operation { request, phase, .. } = &self.operations[op];
        matches!(phase, Phase::Running(running) if running.fate == task::Fate::Own)
            .then(|| (request, self.timers.get(Owner::Operation(op))))
    }

    fn tell(&mut self, to: Recipients, kind: EventKind) {
        self.outputs.push_back(Output::Event(Event { to, kind }));
    }

    fn next_run(&mut self, runner: Runner) -> RunId {
        self.last_run += 1;
        let run = RunId(self.last_run);
        self.runs.insert(run, runner);
        run
    }

    fn agent(&self, registration: usize) -> &Arc<AgentSpec> {
        &self.registrations[registration].resource.agent
    }

    fn enqueue_new(
        &mut self,
        now: Now,
        registration: usize,
        client: ClientId,
        call: CallId,
        request: Request,
    ) -> Result<(), ExecuteError> {
        let waiting = self.registrations[registration].pending.len();
        if waiting >= self.config.max_queue {
            return Err(ExecuteError::QueueFull(request.resource, waiting));
        }
        let ready_at = now.monotonic + request.start_delay;
        let op = self.operations.insert(Operation {
            registration,
            request,
            client,
            call,
            phase: Phase::Queued(Queued { ready_at }),
            clock: Clock { queued: Some(now.monotonic), ..Clock::default() },
            exit: OcfExit::Ok,
            health: Health::Unchecked,
            failures: 0,
            relapses: 0,
            reported: Default::default(),
            regular_run: None,
            told: None,
            time_left: None,
        });
        self.registrations[registration].pending.push_back(op);
        self.note_monitor_change(registration);
        Ok(())
    }

    fn ended(&mut self, now: Now, run: RunId, end: RunEnd) {
        match self.runs.remove(&run) {
            Some(Runner::Operation(op)) => {
                let registration = self.operations[op].registration;
                let ending = self.settle(op, end);
                self.conclude(now, op, ending);
                self.examine(now, registration);
            }
            Some(Runner::Detached(key)) => self.detached_ended(key, end),
            Some(Runner::Check) => self.check_ended(now, run, Some(end)),
            Some(Runner::Stuck) | None => {
                log::debug!("ignoring the late result of abandoned agent run {}", run.number())
            }
        }
    }

    fn started(&mut self, run: RunId, what: Started) {
        let means = match what {
            Started::Process { pid } => Means::Process(Some(pid)),
            Started::Service => Means::Service,
            Started::Caller => Means::Caller,
        };
        match self.runs.get(&run).copied() {
            Some(Runner::Operation(op)) => self.operation_started(op, means),
            Some(Runner::Detached(key)) => self.detached[key].running.means = means,
            Some(Runner::Check | Runner::Stuck) | None => {}
        }
    }
}
