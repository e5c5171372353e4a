//! The executor's backend for running agents: child processes, or a simulation of them.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::os::fd::{AsRawFd, RawFd};
use std::os::unix::fs::MetadataExt;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use cib_text::rust;
use cluster_messages::Now;
use cluster_types::log;
use lrm::agent::AgentSpec;
use lrm::driver::{Driver, DriverConfig, Fencer, LinkMonitor};
use lrm::executor::{
    Alert, CancelError, Event, EventKind, ExecuteError, Executor, FenceRequest, Recipients, RunId,
    SlowRun,
};
use lrm::operation::{Action, CallId, ClientId, Interval, Request, Resource, ResourceId};
use lrm::outcome::{ExecStatus, OcfExit, Outcome};
use lrm::systemd::ManagedUnits;

use crate::fencer::BootMark;

/// An lrm executor together with a backend that runs agents. The methods mirror [`lrm::executor::Executor`].
pub trait LocalExecutor {
    /// Registers a resource. An event with the returned call id confirms the registration.
    fn register(&mut self, now: Now, resource: Resource) -> CallId;

    /// Removes a resource; its operations are cancelled.
    fn unregister(&mut self, now: Now, id: &ResourceId);

    /// Queues an operation.
    ///
    /// # Errors
    /// When the resource is unknown or the queue is full.
    fn execute(&mut self, now: Now, client: ClientId, request: Request)
    -> Result<(), ExecuteError>;

    /// Cancels a queued or recurring operation.
    ///
    /// # Errors
    /// When there is no such operation.
    fn cancel(
        &mut self,
        now: Now,
        resource: &ResourceId,
        action: &Action,
        interval: Interval,
    ) -> Result<(), CancelError>;

    /// Cancels the start of a resource, if it only waits for a health check or a unit.
    fn cancel_wait(&mut self, now: Now, resource: &str) {
        let _ = (now, resource);
    }

    /// Takes the units of the configured resources, to keep systemd from starting them without a claim.
    fn set_managed_units(&mut self, units: ManagedUnits) {
        let _ = units;
    }

    /// Requests an agent's metadata.
    ///
    /// # Errors
    /// When too many agents are running.
    fn metadata(
        &mut self,
        now: Now,
        client: ClientId,
        agent: Arc<AgentSpec>,
    ) -> Result<(), ExecuteError>;

    /// Whether the agent's file is known to be the same as at the last request for its metadata.
    fn is_unchanged(&self, agent: &AgentSpec) -> bool {
        let _ = agent;
        false
    }

    /// Runs an alert agent.
    ///
    /// # Errors
    /// When too many agents are running.
    fn alert(&mut self, now: Now, alert: Alert) -> Result<(), ExecuteError>;

    /// Delivers the fencer's answer for the fence device operation `run`, which the executor had delegated to the
    /// fencer.
    fn fence_answered(&mut self, now: Now, run: RunId, outcome: Outcome);

    /// Reports that the fencer has restarted and lost its pending requests.
    fn fencer_lost(&mut self, now: Now);

    /// Calls `speaker` with the underlying executor, in order to serve clients of the executor's own protocol. An
    /// implementation without one does not call it.
    fn speak(&mut self, now: Now, speaker: &mut dyn FnMut(&mut Executor, lrm::executor::Now)) {
        let _ = (now, speaker);
    }

    /// Handles expired timers and collects the results of agents that have exited.
    fn turn(&mut self, now: Now);

    /// The next event; `None` when all were taken.
    fn poll_event(&mut self) -> Option<Event>;

    /// The next fence device request that the executor needs sent to the fencer.
    fn poll_fence(&mut self) -> Option<FenceRequest>;

    /// The next report of an agent execution that came close to its timeout.
    fn poll_slow_run(&mut self) -> Option<SlowRun> {
        None
    }

    /// The links that are down and that a floating address may need, each with its networks.
    fn dead_links(&self) -> BTreeMap<String, String> {
        BTreeMap::new()
    }

    /// The resources with an agent that cannot be killed, each with its action and process.
    fn stuck_agents(&self) -> BTreeMap<String, String> {
        BTreeMap::new()
    }

    /// When to call [`LocalExecutor::turn`] at the latest.
    fn poll_timeout(&self) -> Option<Duration>;

    /// The number of running alert agents. On shutdown the executor waits for them, but not for monitors, which may
    /// hang.
    fn alerts_running(&self) -> usize;
}

/// Requests to the fencer, from inside the driver to the subsystem around it.
#[derive(Clone, Default)]
struct Requests(Arc<Mutex<VecDeque<FenceRequest>>>);

impl Fencer for Requests {
    fn begin(&mut self, request: FenceRequest) -> Option<Outcome> {
        if let Ok(mut queue) = self.0.lock() {
            queue.push_back(request);
        }
        None
    }
}

/// A file's inode number, and its change time in seconds and nanoseconds.
type FileVersion = (u64, i64, i64);

/// A [`LocalExecutor`] that runs agents as child processes.
pub struct RealExecutor {
    driver: Driver,
    requests: Requests,
    began: Instant,
    /// Alerts must not run as root, and there is nobody else to run them as.
    no_alert_user: bool,
    /// Set when a service is started.
    mark: Option<BootMark>,
    gates_units: bool,
    /// Each agent's file at the last request for its metadata.
    described: BTreeMap<AgentSpec, FileVersion>,
    /// Started with the first address resource.
    links: Option<LinkMonitor>,
    /// The links that resources name. Other links without an address, such as those of containers, do not matter.
    named_links: BTreeSet<String>,
    /// The results of the alerts that could not be run.
    refused_alerts: VecDeque<Event>,
}

impl std::fmt::Debug for RealExecutor {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("RealExecutor").finish_non_exhaustive()
    }
}

impl RealExecutor {
    /// Starts the process driver. `began` is the origin of [`Now::elapsed`].
    ///
    /// # Errors
    /// When a system call fails.
    pub fn new(config: DriverConfig, began: Instant) -> io::Result<RealExecutor> {
        let requests = Requests::default();
        let no_alert_user = rustix::process::geteuid().is_root() && config.alert_user.is_none();
        let driver = Driver::new(config)?.with_fencer(Box::new(requests.clone()));
        Ok(RealExecutor {
            driver,
            requests,
            began,
            no_alert_user,
            mark: None,
            gates_units: false,
            described: BTreeMap::new(),
            links: None,
            named_links: BTreeSet::new(),
            refused_alerts: VecDeque::new(),
        })
    }

    /// Sets the marker file in which the executor records that resources have been started on this node since it
    /// booted.
    #[must_use]
    pub fn with_boot_mark(self, mark: BootMark) -> RealExecutor {
        RealExecutor { mark: Some(mark), ..self }
    }

    /// Whether this executor keeps the start gate of the host's systemd units. Nodes that share a host must not.
    #[must_use]
    pub fn with_unit_gate(self, gates_units: bool) -> RealExecutor {
        RealExecutor { gates_units, ..self }
    }

    /// Leaves the operations of Rust resources and tasks to the caller, who takes them from [`RealExecutor::driver_mut`].
    #[must_use]
    pub fn with_rust_resources(self) -> RealExecutor {
        let driver = self.driver.with_own_provider(rust::RESOURCE).with_own_provider(rust::TASK);
        RealExecutor { driver, ..self }
    }

    pub fn driver_mut(&mut self) -> &mut Driver {
        &mut self.driver
    }

    fn version_of(&self, agent: &AgentSpec) -> Option<FileVersion> {
        let file = self.driver.paths().find(agent)?.metadata().ok()?;
        Some((file.ino(), file.ctime(), file.ctime_nsec()))
    }
}

impl AsRawFd for RealExecutor {
    fn as_raw_fd(&self) -> RawFd {
        self.driver.as_raw_fd()
    }
}

impl LocalExecutor for RealExecutor {
    fn register(&mut self, _: Now, resource: Resource) -> CallId {
        if self.links.is_none()
            && cib_model::self_healing::address_parameter(resource.agent.kind()).is_some()
        {
            self.links = LinkMonitor::start(self.driver.waker())
                .inspect_err(|error| {
                    log::warn!("executor: failed to monitor the network links: {error}")
                })
                .ok();
        }
        self.driver.register(resource)
    }

    fn unregister(&mut self, _: Now, id: &ResourceId) {
        self.driver.unregister(id);
    }

    fn execute(&mut self, _: Now, client: ClientId, request: Request) -> Result<(), ExecuteError> {
        if let Some(mark) = &self.mark
            && ["start", "migrate_from"].iter().any(|name| request.action.is(name))
        {
            mark.set();
        }
        let link = request.parameters.get("nic").and_then(|name| name.split(':').next());
        self.named_links.extend(link.map(str::to_owned));
        self.driver.execute(client, request).map(drop)
    }

    fn cancel(
        &mut self,
        _: Now,
        resource: &ResourceId,
        action: &Action,
        interval: Interval,
    ) -> Result<(), CancelError> {
        self.driver.cancel(resource, action, interval).map(drop)
    }

    fn cancel_wait(&mut self, _: Now, resource: &str) {
        self.driver.cancel_wait(resource);
    }

    fn set_managed_units(&mut self, units: ManagedUnits) {
        if self.gates_units {
            self.driver.set_managed_units(units);
        }
    }

    fn metadata(
        &mut self,
        _: Now,
        client: ClientId,
        agent: Arc<AgentSpec>,
    ) -> Result<(), ExecuteError> {
        let version = self.version_of(&agent);
        self.driver.metadata(client, agent.clone())?;
        self.described.extend(version.map(|version| (AgentSpec::clone(&agent), version)));
        Ok(())
    }

    fn is_unchanged(&self, agent: &AgentSpec) -> bool {
        self.described.get(agent).is_some_and(|then| self.version_of(agent) == Some(*then))
    }

    fn alert(&mut self, _: Now, alert: Alert) -> Result<(), ExecuteError> {
        if self.no_alert_user {
            let reason = "this node has no unprivileged user to run alert agents as";
            log::error!("executor: cannot run alert {}: {reason}", alert.id);
            let outcome = Outcome::new(OcfExit::Error, ExecStatus::Error, reason);
            let kind = EventKind::Alerted { alert: Arc::new(alert), outcome };
            self.refused_alerts.push_back(Event { to: Recipients::All, kind });
            return Ok(());
        }
        self.driver.alert(alert).map(drop)
    }

    fn fence_answered(&mut self, _: Now, run: RunId, outcome: Outcome) {
        self.driver.fence_answered(run, outcome);
    }

    fn fencer_lost(&mut self, _: Now) {
        self.driver.fencer_lost();
    }

    fn speak(&mut self, _: Now, speaker: &mut dyn FnMut(&mut Executor, lrm::executor::Now)) {
        self.driver.with_core(speaker);
    }

    fn turn(&mut self, _: Now) {
        if let Err(error) = self.driver.turn(Some(Duration::ZERO)) {
            log::error!("executor: failed to poll running agents: {error}");
        }
    }

    fn poll_event(&mut self) -> Option<Event> {
        self.driver.poll_event().or_else(|| self.refused_alerts.pop_front())
    }

    fn dead_links(&self) -> BTreeMap<String, String> {
        let all = self.links.iter().flat_map(LinkMonitor::dead);
        all.filter(|(link, networks)| !networks.is_empty() || self.named_links.contains(link))
            .map(|(link, networks)| (link, Vec::from_iter(networks).join(" ")))
            .collect()
    }

    fn stuck_agents(&self) -> BTreeMap<String, String> {
        let all = self.driver.stuck_agents();
        all.map(|(id, action, pid)| (id.to_string(), format!("{action} (process {pid})"))).collect()
    }

    fn poll_fence(&mut self) -> Option<FenceRequest> {
        self.requests.0.lock().ok()?.pop_front()
    }

    fn poll_slow_run(&mut self) -> Option<SlowRun> {
        let has_one = self.driver.executor().has_slow_runs();
        has_one.then(|| self.driver.with_core(|core, _| core.poll_slow_run()))?
    }

    fn poll_timeout(&self) -> Option<Duration> {
        // What is due is due at once: a moment computed now would lie behind the caller's present.
        self.driver.wait_time().map(|wait| match wait {
            Duration::ZERO => Duration::ZERO,
            wait => self.began.elapsed() + wait,
        })
    }

    fn alerts_running(&self) -> usize {
        self.driver.executor().alerts_running()
    }
}
