//! Runs the executor with real processes, a real clock, D-Bus and a fencer, in one `mio` loop.
//!
//! An application without its own event loop calls [`Driver::turn`] repeatedly and takes events with
//! [`Driver::poll_event`]. An application with an event loop waits on the epoll descriptor of [`Driver`] for at most
//! [`Driver::timeout`], and then calls `turn` with a zero timeout. Only `turn` blocks, and no longer than requested.
#![allow(clippy::disallowed_methods, clippy::disallowed_types)]

mod agent_log;
#[cfg(feature = "dbus")]
mod bus;
mod discovery;
mod early_monitors;
mod follow_up;
mod health_check;
mod journal;
mod process;
mod redaction;
mod secrets;
mod stat;
mod survivors;
#[cfg(feature = "dbus")]
mod units;
mod watch;

use std::collections::{BTreeMap, VecDeque};
use std::ffi::OsString;
use std::io;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, RawFd};
use std::os::unix::fs::DirBuilderExt;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant, SystemTime};

use cluster_types::log;
use mio::{Events, Poll, Token, Waker};

pub use agent_process::User;
#[doc(hidden)]
pub use agent_process::reset_signals;
pub use agent_process::scheduling::{Precedence, run_as_nice, run_first};
#[cfg(feature = "dbus")]
pub use bus::diagnosis::unit_timeouts;
#[cfg(feature = "dbus")]
pub use bus::{SystemdConfig, describe_unit, list_units};
pub use discovery::{AgentPaths, NoAgents};
pub use journal::Orphan;
#[cfg(feature = "dbus")]
#[doc(hidden)]
pub use units::gate as unit_gate;
#[doc(hidden)]
pub use watch::links::LinkMonitor;

use self::journal::Journal;
use self::process::{Launch, Processes, os_text};
use self::redaction::Redactor;
use self::watch::Sources;
use crate::agent::{AgentSpec, Standard};
use crate::executor::{
    Alert, CancelError, Config, Event, ExecuteError, Executor, FenceRequest, Input, Invocation,
    Now, Output, RunEnd, RunId, Scope, Started, Task, Unregistered,
};
use crate::invocation::CommandLine;
use crate::metadata;
use crate::operation::{Action, CallId, ClientId, Interval, Request, Resource, ResourceId};
use crate::outcome::{ExecStatus, OcfExit, Outcome, ProcessEnd, StartError, StartErrorKind};
use crate::watch::Watcher;

/// Whether health checks can use HTTPS.
#[doc(hidden)]
pub const HAS_HTTPS: bool = cfg!(feature = "https");

/// Wakes the loop from another thread.
const WAKE: Token = Token(usize::MAX);

/// The agents of [`Driver::with_own_provider`] declare nothing, so a change of any parameter restarts them.
const OWN_METADATA: &str =
    "<resource-agent name='own'><version>1.1</version><parameters/><actions/></resource-agent>";

/// The configuration for creating a [`Driver`].
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct DriverConfig {
    /// The executor's own settings.
    pub executor: Config,
    /// The directories that hold the agents of each standard.
    pub paths: AgentPaths,
    /// The settings for reaching systemd over D-Bus.
    #[cfg(feature = "dbus")]
    pub systemd: SystemdConfig,
    /// Environment variables for every agent, overriding the inherited ones. A `None` value unsets the variable. See
    /// [`log_environment`](crate::invocation::log_environment).
    pub environment: Vec<(String, Option<OsString>)>,
    /// The user to run alert agents as, if this process runs as root.
    pub alert_user: Option<User>,
    /// The journal file from which the next executor learns which agents this one left running after a crash. It must
    /// be in a directory that is cleared at boot, and be used by one executor at a time. Without it, orphaned agents
    /// keep running undetected.
    pub journal: Option<PathBuf>,
    /// The agents' directory for temporary files, made if missing: `/run/resource-agents`.
    pub agent_directory: Option<PathBuf>,
    /// The directory of secret parameters. Without it, placeholders are passed to agents unchanged.
    pub secrets: Option<PathBuf>,
}

impl DriverConfig {
    /// Checks that agents can be run with these settings, as [`Driver::new`] does.
    ///
    /// # Errors
    /// Returns [`io::ErrorKind::InvalidInput`] with the name of the first invalid setting.
    pub fn check(&self) -> io::Result<()> {
        let refuse = |text: String| Err(io::Error::new(io::ErrorKind::InvalidInput, text));
        if self.executor.max_queue == 0 {
            return refuse("executor.max_queue is 0; expected 1 or more".to_owned());
        }
        for (at, (name, value)) in self.environment.iter().enumerate() {
            if name.is_empty() || name.contains(['=', '\0']) {
                return refuse(format!("environment[{at}]: the name is empty, or has '=' or NUL"));
            }
            if value.as_ref().is_some_and(|value| value.as_encoded_bytes().contains(&0)) {
                return refuse(format!("environment[{at}]: the value of {name} has a NUL"));
            }
        }
        Ok(())
    }
}

/// Executes fence devices. The executor itself runs no fence agent.
pub trait Fencer: Send {
    /// Starts a fence device request. Return the outcome if it is known immediately; otherwise pass it to
    /// [`Driver::fence_answered`] later.
    fn begin(&mut self, request: FenceRequest) -> Option<Outcome>;
}

/// A stub fencer that fails every request as not connected.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct NoFencer;

impl Fencer for NoFencer {
    fn begin(&mut self, _: FenceRequest) -> Option<Outcome> {
        Some(Outcome::new(OcfExit::Error, ExecStatus::NotConnected, "No connection to fencer"))
    }
}

/// Runs the executor on the local host; see the [module documentation](self).
///
/// To run one resource without an event loop, use [`LocalResource`](crate::LocalResource).
pub struct Driver {
    poll: Poll,
    ready: Events,
    executor: Executor,
    processes: Processes,
    survivors: survivors::Survivors,
    watcher: Watcher,
    sources: Sources,
    follow_ups: follow_up::FollowUps,
    /// By resource: how long its cancelled starts have waited for its health check.
    cancelled_waits: BTreeMap<String, Duration>,
    /// A stop removes an entry. A cleanup, which unregisters the resource, must not.
    health: BTreeMap<ResourceId, Arc<Mutex<health_check::History>>>,
    #[cfg(feature = "dbus")]
    systemd: bus::Systemd,
    #[cfg(feature = "dbus")]
    units: BTreeMap<RunId, Invocation>,
    #[cfg(feature = "dbus")]
    host_units: units::Units,
    fencer: Box<dyn Fencer>,
    /// The OCF providers whose operations the caller runs, and those that it has not taken yet.
    own_providers: Vec<String>,
    own_runs: VecDeque<Invocation>,
    own_secrets: BTreeMap<RunId, Redactor>,
    /// The fence agents that are no programs.
    own_fence_agents: Vec<String>,
    config: DriverConfig,
    waker: Arc<Waker>,
    began: Instant,
    events: VecDeque<Event>,
    orphans: Vec<Orphan>,
}

impl std::fmt::Debug for Driver {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Driver").finish_non_exhaustive()
    }
}

impl Driver {
    /// Creates a driver. If a journal is configured, kills the agents that a previous executor left running.
    ///
    /// # Errors
    /// Fails if [`DriverConfig::check`] fails, no epoll descriptor can be created, or the journal cannot be opened or
    /// is in use.
    pub fn new(config: DriverConfig) -> io::Result<Self> {
        config.check()?;
        let poll = Poll::new()?;
        let waker = Arc::new(Waker::new(poll.registry(), WAKE)?);
        let (journal, orphans) = match &config.journal {
            Some(path) => Journal::open(path).map(|(journal, found)| (Some(journal), found))?,
            None => (None, Vec::new()),
        };
        if let Some(directory) = &config.agent_directory {
            make_agent_directory(directory);
        }
        let mut executor = Executor::new(config.executor.clone());
        executor.track_monitors();
        Ok(Self {
            processes: Processes::new(poll.registry().try_clone()?, journal)?,
            survivors: survivors::Survivors::default(),
            watcher: Watcher::default(),
            follow_ups: follow_up::FollowUps::new(),
            cancelled_waits: BTreeMap::new(),
            health: BTreeMap::new(),
            sources: Sources::new(poll.registry(), waker.clone(), &config)?,
            poll,
            ready: Events::with_capacity(256),
            executor,
            #[cfg(feature = "dbus")]
            systemd: bus::Systemd::new(config.systemd.clone(), waker.clone()),
            #[cfg(feature = "dbus")]
            units: BTreeMap::new(),
            #[cfg(feature = "dbus")]
            host_units: units::Units::default(),
            fencer: Box::new(NoFencer),
            own_providers: Vec::new(),
            own_runs: VecDeque::new(),
            own_secrets: BTreeMap::new(),
            own_fence_agents: Vec::new(),
            config,
            waker,
            began: Instant::now(),
            events: VecDeque::new(),
            orphans,
        })
    }

    /// Sets the fencer; without one, every action of a fence device fails.
    #[must_use]
    pub fn with_fencer(mut self, fencer: Box<dyn Fencer>) -> Self {
        self.fencer = fencer;
        self
    }

    /// Makes the caller, instead of the driver, run the operations of all agents of this OCF provider; see
    /// [`Driver::poll_own_run`].
    #[must_use]
    pub fn with_own_provider(mut self, provider: &str) -> Self {
        self.own_providers.push(provider.to_owned());
        self
    }

    /// Names the fence agents that the fencer runs itself, so that no program is asked for their metadata.
    pub fn set_own_fence_agents(&mut self, names: Vec<String>) {
        self.own_fence_agents = names;
    }

    /// The next operation that the caller must run itself, with secrets resolved. The caller enforces the timeout and
    /// reports the result with [`Driver::ended`].
    pub fn poll_own_run(&mut self) -> Option<Invocation> {
        self.own_runs.pop_front()
    }

    /// Kills and reaps the running agents, without results. Only dropping the driver may follow.
    pub fn end_agents(&mut self) {
        self.processes.end_all();
    }

    /// The orphaned agents of a previous executor that were killed at startup.
    #[must_use]
    pub fn orphans(&self) -> &[Orphan] {
        &self.orphans
    }

    /// The resource, action and process id of each agent, or child of one, that cannot be killed.
    pub fn stuck_agents(&self) -> impl Iterator<Item = (&ResourceId, &Action, u32)> {
        self.survivors.all().chain(self.executor.stuck_agents())
    }

    /// Wakes [`turn`](Self::turn) from another thread.
    #[must_use]
    pub fn waker(&self) -> Arc<Waker> {
        self.waker.clone()
    }

    /// Read-only access to the executor state machine.
    #[must_use]
    pub fn executor(&self) -> &Executor {
        &self.executor
    }

    /// The directories that are searched for agents.
    #[must_use]
    pub fn paths(&self) -> &AgentPaths {
        &self.config.paths
    }

    /// The number of running agent processes.
    #[must_use]
    pub fn processes(&self) -> usize {
        self.processes.len()
    }

    /// The current time on the executor's clocks.
    #[must_use]
    pub fn now(&self) -> Now {
        let epoch = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
        Now {
            monotonic: self.began.elapsed(),
            epoch: i64::try_from(epoch.as_secs()).unwrap_or(i64::MAX),
        }
    }

    /// Allocates the next call id; see [`Executor::next_call`].
    pub fn next_call(&mut self) -> CallId {
        self.executor.next_call()
    }

    /// Registers a resource; see [`Executor::register`].
    pub fn register(&mut self, resource: Resource) -> CallId {
        self.with_core(|core, now| core.register(now, resource))
    }

    /// Unregisters a resource; see [`Executor::unregister`].
    pub fn unregister(&mut self, id: &ResourceId) -> (CallId, Unregistered) {
        self.with_core(|core, now| core.unregister(now, id))
    }

    /// Queues an operation; see [`Executor::execute`].
    ///
    /// # Errors
    /// Fails if the resource is not registered or its queue is full.
    pub fn execute(&mut self, client: ClientId, request: Request) -> Result<CallId, ExecuteError> {
        self.with_core(|core, now| core.execute(now, client, request))
    }

    /// Cancels a queued or recurring operation; see [`Executor::cancel`].
    ///
    /// # Errors
    /// Fails if there is no such operation, or it is a non-recurring operation in flight.
    pub fn cancel(
        &mut self,
        resource: &ResourceId,
        action: &Action,
        interval: Interval,
    ) -> Result<CallId, CancelError> {
        self.with_core(|core, now| core.cancel(now, resource, action, interval))
    }

    /// Reports that a client disconnected; see [`Executor::client_gone`].
    pub fn client_gone(&mut self, client: ClientId) {
        self.with_core(|core, now| core.client_gone(now, client));
    }

    /// Reports that the last remote client disconnected; see [`Executor::remote_clients_gone`].
    pub fn remote_clients_gone(&mut self) {
        self.with_core(Executor::remote_clients_gone);
    }

    /// Runs an alert agent; see [`Executor::alert`].
    ///
    /// # Errors
    /// Fails if too many alerts and metadata requests are running.
    pub fn alert(&mut self, alert: Alert) -> Result<CallId, ExecuteError> {
        self.with_core(|core, now| core.alert(now, alert))
    }

    /// Requests an agent's metadata; see [`Executor::metadata`]. For init scripts it is generated from their header
    /// comments.
    ///
    /// # Errors
    /// Fails if too many alerts and metadata requests are running.
    pub fn metadata(
        &mut self,
        client: ClientId,
        agent: Arc<AgentSpec>,
    ) -> Result<CallId, ExecuteError> {
        self.with_core(|core, now| core.metadata(now, client, agent))
    }

    /// Passes in the fencer's result for a request that did not complete immediately.
    pub fn fence_answered(&mut self, run: RunId, outcome: Outcome) {
        let end = RunEnd::Answered(outcome);
        self.with_core(|core, now| core.handle(now, Input::Ended { run, end }));
    }

    /// Reports that the connection to the fencer was lost.
    pub fn fencer_lost(&mut self) {
        self.with_core(|core, now| core.handle(now, Input::FencerLost));
    }

    /// The next event for clients, or `None`. The queue is unbounded, so drain it after every turn.
    pub fn poll_event(&mut self) -> Option<Event> {
        self.events.pop_front()
    }

    /// The longest time that an event loop may wait before calling [`turn`](Self::turn); `None` means no limit.
    #[must_use]
    pub fn timeout(&self) -> Option<Duration> {
        // An edge-triggered loop is not told again of what did not fit into the last turn.
        let was_full = self.ready.iter().count() == self.ready.capacity();
        if was_full || self.processes.has_unread() || !self.events.is_empty() {
            return Some(Duration::ZERO);
        }
        let wakes = [
            self.executor.poll_timeout(),
            self.processes.poll_timeout(),
            self.survivors.poll_timeout(),
            self.watcher.poll_timeout(),
            self.sources.poll_timeout(),
            #[cfg(feature = "dbus")]
            self.systemd.poll_timeout(),
            #[cfg(feature = "dbus")]
            self.host_units.poll_timeout(),
        ];
        let at = wakes.into_iter().flatten().min()?;
        Some(at.saturating_sub(self.began.elapsed()))
    }

    /// An alias of [`timeout`](Self::timeout): the longest time that an event loop may wait before the next turn.
    #[must_use]
    pub fn wait_time(&self) -> Option<Duration> {
        self.timeout()
    }

    /// Waits at most `longest` for events, and processes them.
    ///
    /// # Errors
    /// Fails if polling fails.
    pub fn turn(&mut self, longest: Option<Duration>) -> io::Result<()> {
        let wait = match (self.timeout(), longest) {
            (Some(own), Some(longest)) => Some(own.min(longest)),
            (own, longest) => own.or(longest),
        };
        match self.poll.poll(&mut self.ready, wait) {
            Err(error) if error.kind() != io::ErrorKind::Interrupted => return Err(error),
            _ => {}
        }
        let mut tokens: Vec<Token> = self.ready.iter().map(|event| event.token()).collect();
        tokens.extend(self.processes.take_unread());
        for token in tokens {
            if token == WAKE {
                continue;
            }
            if token.0 >= watch::FIRST_TOKEN {
                self.watch(|driver, now| driver.sources.ready(now, token, &mut driver.watcher));
            } else if let Some((run, end)) = self.processes.ready(token) {
                self.ended(run, end);
            }
        }
        self.processes.watch_output(self.began.elapsed());
        self.survivors.check(self.began.elapsed());
        self.collect_follow_ups();
        self.turn_systemd();
        self.watch(|driver, now| {
            driver.sources.collect(now, &mut driver.watcher);
            driver.watcher.handle_timeout(now);
        });
        if self.executor.poll_timeout().is_some() {
            self.with_core(Executor::handle_timeout);
        }
        Ok(())
    }

    /// Reports the end of a run, such as one from [`Driver::poll_own_run`].
    pub fn ended(&mut self, run: RunId, mut end: RunEnd) {
        if let Some(redactor) = self.own_secrets.remove(&run) {
            redactor.redact_end(&mut end);
        }
        self.run_ended(run, end);
        self.drain();
    }

    /// Calls a closure with the executor state machine, as a [`Service`](crate::service::Service) needs, and then
    /// performs the resulting outputs. The other methods are shortcuts for single calls.
    pub fn with_core<R>(&mut self, call: impl FnOnce(&mut Executor, Now) -> R) -> R {
        let now = self.now();
        let result = call(&mut self.executor, now);
        self.drain();
        result
    }

    /// Performs the outputs of the executor and of the watcher, which can cause each other.
    fn drain(&mut self) {
        loop {
            while let Some((run, mut line)) = self.executor.poll_check_command() {
                line.environment.splice(0..0, self.config.environment.iter().cloned());
                let now = self.began.elapsed();
                let redactor = Redactor::default();
                let launch = Launch { line: &line, user: None, timer_slack_ns: None, redactor };
                if let Err(error) = self.processes.spawn(now, run, Standard::Ocf, launch) {
                    self.tell_core(Input::Ended { run, end: RunEnd::NotStarted(error) });
                }
            }
            while let Some(output) = self.executor.poll_output() {
                self.perform(output);
            }
            if !self.step_watcher() {
                return self.sources.flush(self.began.elapsed());
            }
        }
    }

    fn perform(&mut self, output: Output) {
        match output {
            Output::Event(event) => {
                #[cfg(feature = "dbus")]
                if let crate::executor::EventKind::Completed(result) = &event.kind {
                    self.unit_run_completed(result);
                }
                self.events.push_back(event);
            }
            Output::Start(invocation) => self.start(invocation),
            Output::Signal { run, signal, scope } => {
                self.processes.signal(run, signal, scope);
                if let Some((request, pid)) = self.executor.process_of(run)
                    && scope == Scope::Group
                {
                    let now = self.began.elapsed();
                    self.survivors.signalled(now, pid, &request.resource, &request.action);
                }
                self.interrupt_follow_up(run);
            }
            Output::Abandon(run) => {
                self.follow_ups.remove(&run);
                self.own_secrets.remove(&run);
                #[cfg(feature = "dbus")]
                {
                    self.systemd.abandon(run);
                    self.units.remove(&run);
                }
                log::debug!(
                    "abandoned agent run {}; no longer waiting for its result",
                    run.number()
                );
            }
            Output::Fence(request) => {
                let run = request.run;
                if let Some(outcome) = self.fencer.begin(request) {
                    self.tell_core(Input::Ended { run, end: RunEnd::Answered(outcome) });
                }
            }
        }
    }

    /// Like [`with_core`](Self::with_core), inside its loop, which drains what this leads to.
    fn tell_core(&mut self, input: Input) {
        let now = self.now();
        self.executor.handle(now, input);
    }

    fn start(&mut self, mut invocation: Invocation) {
        let run = invocation.run;
        #[cfg(feature = "dbus")]
        self.unit_run_begins(run, &invocation.task);
        if let Task::Resource { key, .. } = &invocation.task
            && key.action.is("stop")
        {
            self.cancelled_waits.remove(key.resource.as_str());
            self.health.remove(&key.resource);
        }
        let is_own =
            |agent: &AgentSpec| self.own_providers.iter().any(|own| agent.provider() == Some(own));
        let is_own_device = |agent: &AgentSpec| {
            *agent.standard() == Standard::Stonith
                && self.own_fence_agents.iter().any(|name| name == agent.kind())
        };
        if matches!(&invocation.task, Task::Metadata { agent } if is_own(agent) || is_own_device(agent))
        {
            return self.tell_core(Input::Ended { run, end: printed(OWN_METADATA.to_owned()) });
        }
        if let Task::Resource { key, agent, parameters } = &mut invocation.task
            && is_own(agent)
        {
            let stored = self.config.secrets.as_ref().map_or(Ok(Vec::new()), |directory| {
                secrets::substitute_parameters(directory, key, parameters)
            });
            match stored {
                Ok(stored) => self.own_secrets.insert(run, Redactor::new(&invocation.task, stored)),
                Err(error) => {
                    return self.tell_core(Input::Ended { run, end: RunEnd::NotStarted(error) });
                }
            };
            self.own_runs.push_back(invocation);
            return self.tell_core(Input::Started { run, what: Started::Caller });
        }
        let (standard, path) = match &invocation.task {
            Task::Alert(alert) => (Standard::Alert, Some(alert.path.clone())),
            Task::Metadata { agent } | Task::Resource { agent, .. } => {
                (agent.standard().clone(), self.config.paths.find(agent))
            }
        };
        match (&invocation.task, &standard, path) {
            (Task::Metadata { agent }, Standard::Lsb, path)
            | (Task::Metadata { agent }, Standard::Service, path @ Some(_)) => {
                let end = lsb_metadata(agent, path);
                self.tell_core(Input::Ended { run, end });
            }
            (Task::Resource { agent, .. }, Standard::Systemd, _)
            | (Task::Resource { agent, .. }, Standard::Service, None) => {
                self.start_unit(&invocation, agent);
            }
            (_, Standard::Service, Some(path)) => self.spawn(&invocation, Standard::Lsb, path),
            (Task::Resource { agent, .. }, Standard::Lsb, None) => {
                let path = self.config.paths.init_script(agent.kind());
                self.spawn(&invocation, Standard::Lsb, path);
            }
            (_, _, Some(path)) => self.spawn(&invocation, standard, path),
            (Task::Metadata { agent } | Task::Resource { agent, .. }, _, None) => {
                let error = StartError {
                    kind: StartErrorKind::NotInstalled,
                    text: format!("{}: No such file or directory", agent.kind()),
                };
                self.tell_core(Input::Ended { run, end: RunEnd::NotStarted(error) });
            }
            (Task::Alert(_), _, None) => {}
        }
    }

    fn spawn(&mut self, invocation: &Invocation, standard: Standard, path: PathBuf) {
        let run = invocation.run;
        let input = match self.try_spawn(invocation, standard, path) {
            Ok(pid) => Input::Started { run, what: Started::Process { pid } },
            Err(error) => Input::Ended { run, end: RunEnd::NotStarted(error) },
        };
        self.tell_core(input);
    }

    fn try_spawn(
        &mut self,
        invocation: &Invocation,
        standard: Standard,
        path: PathBuf,
    ) -> Result<u32, StartError> {
        let root = &self.config.paths.ocf_root;
        let mut line = CommandLine::of_task(&invocation.task, &standard, &path, root);
        line.environment.splice(0..0, self.config.environment.iter().cloned());
        let stored = match &self.config.secrets {
            Some(directory) => secrets::substitute(directory, &invocation.task, &mut line)?,
            None => Vec::new(),
        };
        let redactor = Redactor::new(&invocation.task, stored);
        let user = match standard {
            Standard::Alert if rustix::process::geteuid().is_root() => self.config.alert_user,
            _ => None,
        };
        // A helper that a monitor leaves running must not cause the next monitor when it exits.
        let tag = match &invocation.task {
            Task::Resource { key, .. } if !key.action.asks_status() => {
                Some(self.sources.tags.of(&key.resource))
            }
            _ => None,
        };
        line.environment.push((watch::TAG_VARIABLE.into(), tag.map(|tag| tag.to_string().into())));
        let now = self.began.elapsed();
        let launch = Launch { line: &line, user, timer_slack_ns: tag, redactor };
        self.processes.spawn(now, invocation.run, standard, launch)
    }

    #[cfg(feature = "dbus")]
    fn start_unit(&mut self, invocation: &Invocation, agent: &AgentSpec) {
        let run = invocation.run;
        self.tell_core(Input::Started { run, what: Started::Service });
        let start = self.executor.request_of(run).filter(|(request, _)| request.action.is("start"));
        match start.and_then(|(request, _)| self.unit_steps(request, agent.kind())) {
            Some(steps) if !steps.is_single => {
                let sequel = follow_up::Sequel::StartUnit(invocation.clone());
                self.follow_up(run, sequel, move |allowed| steps.before_start(&allowed));
            }
            _ => self.call_systemd(invocation),
        }
    }

    #[cfg(feature = "dbus")]
    fn call_systemd(&mut self, invocation: &Invocation) {
        let Task::Resource { key, agent, .. } = &invocation.task else { return };
        let (run, action, kind) = (invocation.run, key.action.as_str(), agent.kind());
        let script = *agent.standard() == Standard::Service;
        let request = self.executor.request_of(run).map(|(request, _)| request);
        let verifies = self.executor.self_healing
            && request.is_some_and(|request| action == "start" || request.expects_running());
        if let Some(end) = self.systemd.begin(run, action, kind, script, verifies) {
            return self.unit_ended(invocation, end);
        }
        self.units.insert(run, invocation.clone());
        let enforcer =
            request.and_then(|request| request.parameters.get(bus::diagnosis::UNIT_TIMEOUT));
        if enforcer.is_some() && action == "start" {
            self.systemd.reset_failed(kind);
        }
        let now = self.began.elapsed();
        let has_fallback = matches!(action, "monitor" | "status" | "stop")
            && !invocation.timeout.is_zero()
            && self.config.systemd.is_of_host();
        if has_fallback {
            self.systemd.supervise(now, run, bus::BUS_TIMEOUT.min(invocation.timeout / 3));
        } else if enforcer == Some("systemd") {
            self.systemd.supervise(now, run, bus::CHECK_INTERVAL);
        }
    }

    #[cfg(feature = "dbus")]
    fn unit_ended(&mut self, invocation: &Invocation, end: bus::UnitEnd) {
        let run = invocation.run;
        let Task::Resource { agent, .. } = &invocation.task else { return };
        match end {
            bus::UnitEnd::Answered(outcome) => self.unit_answered(run, agent.kind(), outcome),
            bus::UnitEnd::NoBus(outcome) => self.unit_unanswered(run, agent.kind(), outcome, false),
            bus::UnitEnd::Silent(outcome) => self.unit_unanswered(run, agent.kind(), outcome, true),
            bus::UnitEnd::Script => {
                let path = self.config.paths.init_script(agent.kind());
                self.spawn(invocation, Standard::Lsb, path);
            }
        }
    }

    #[cfg(feature = "dbus")]
    fn turn_systemd(&mut self) {
        for (run, end) in self.systemd.turn(self.began.elapsed(), &mut self.watcher) {
            if let Some(invocation) = self.units.remove(&run) {
                self.unit_ended(&invocation, end);
            }
        }
        self.hasten_slow_stops();
        if std::mem::take(&mut self.systemd.has_reloaded) {
            self.unit_files_changed();
        }
        self.with_core(|_, _| ());
    }

    #[cfg(not(feature = "dbus"))]
    fn start_unit(&mut self, invocation: &Invocation, agent: &AgentSpec) {
        let run = invocation.run;
        if *agent.standard() == Standard::Service {
            let path = self.config.paths.init_script(agent.kind());
            return self.spawn(invocation, Standard::Lsb, path);
        }
        // As for a missing agent. After any other failed probe, the stop would fail and get the node fenced.
        let reason = "this program was built without support for systemd units";
        let outcome = Outcome::new(OcfExit::NotInstalled, ExecStatus::NotInstalled, reason);
        self.tell_core(Input::Ended { run, end: RunEnd::Answered(outcome) });
    }

    #[cfg(not(feature = "dbus"))]
    fn turn_systemd(&mut self) {}

    /// Has no effect without the feature `dbus`.
    #[cfg(not(feature = "dbus"))]
    pub fn set_managed_units(&mut self, _: crate::systemd::ManagedUnits) {}
}

fn make_agent_directory(directory: &std::path::Path) {
    let made = std::fs::DirBuilder::new().recursive(true).mode(0o755).create(directory);
    if let Err(error) = made {
        log::warn!(
            "failed to create the agents' state directory {}: {}",
            directory.display(),
            os_text(&error)
        );
    }
}

fn printed(metadata: String) -> RunEnd {
    let (standard, end) = (Standard::Lsb, ProcessEnd::Exited(0));
    RunEnd::Process { standard, end, stdout: metadata.into(), stderr: Vec::new() }
}

/// The metadata of an init script, as if it had printed it.
fn lsb_metadata(agent: &AgentSpec, path: Option<PathBuf>) -> RunEnd {
    let text = path.ok_or_else(|| io::Error::from_raw_os_error(2)).and_then(std::fs::read);
    match text {
        Ok(text) => printed(metadata::lsb_metadata(agent.kind(), &String::from_utf8_lossy(&text))),
        Err(error) => RunEnd::NotStarted(StartError::from_errno(
            error.raw_os_error().unwrap_or(0),
            &os_text(&error),
            agent.kind(),
        )),
    }
}

impl AsRawFd for Driver {
    /// The epoll descriptor, readable when [`turn`](Driver::turn) has something to do.
    fn as_raw_fd(&self) -> RawFd {
        self.poll.as_raw_fd()
    }
}

impl AsFd for Driver {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.poll.registry().as_fd()
    }
}
