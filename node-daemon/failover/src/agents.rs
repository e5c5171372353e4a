//! Executes actions with resource agents and fence agents.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, RawFd};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::Duration;

use cib_model::Document;
use fencing::agent::Action;
use fencing::clock::Seconds;
use fencing::device::DeviceDefinition;
use fencing::executor::{AgentReport, CallId};
use fencing::fencer::FenceOrder;
use fencing::name::{DeviceId, NodeName};
use fencing::process::{ProcessDriver, SECRETS_DIRECTORY, SecretStore};
use fencing::{Fencer, Input, Request, Response, Standalone};
use lrm::agent::AgentSpec;
use lrm::driver::{Driver, DriverConfig};
use lrm::executor::{EventKind, FenceAction, FenceRequest, OperationResult, RunId};
use lrm::in_process::{PROVIDER, Workers};
use lrm::operation::{ClientId, OpKey, Parameters, ResourceId};
use lrm::outcome::{ExecStatus, OcfExit, Outcome};
use mio::unix::SourceFd;
use mio::{Events, Interest, Poll, Token};
use policy_engine::transition::FenceTask;

use crate::order::Work;
use crate::report::{Ending, is_ignored};
use crate::{DurableCib, Error, Order, Report, Resource, SharedCib, configuration, watchdog};

const CLIENT: &str = "failover";

/// Runs the resource agents and fence agents of one node. It has a single file descriptor for an event loop to poll.
pub struct Agents {
    node: String,
    poll: Poll,
    workers: Workers,
    executor: Driver,
    fencer: Standalone,
    devices: Vec<DeviceDefinition>,
    device_requests: Receiver<FenceRequest>,
    /// Who waits for the fencer's answer, by call.
    callers: BTreeMap<u32, Caller>,
    last_call: u32,
    recurring: BTreeSet<OpKey>,
    /// The agent and parameters with which each resource was started or found running.
    started: BTreeMap<ResourceId, (Arc<AgentSpec>, Arc<Parameters>)>,
    /// Probes with changed parameters, which run unless the resource is found active with the former ones.
    next_probes: BTreeMap<ResourceId, lrm::operation::Request>,
    endings: VecDeque<Ending>,
}

enum Caller {
    Order {
        key: String,
    },
    Executor(RunId),
    /// The monitor that follows a registration tells whether it has worked.
    Registration,
}

/// Passes the executor's operations on fence devices to the fencer.
struct Devices(Sender<FenceRequest>);

impl lrm::driver::Fencer for Devices {
    fn begin(&mut self, request: FenceRequest) -> Option<Outcome> {
        let gone = |_| Outcome::new(OcfExit::Error, ExecStatus::NotConnected, "no fencer");
        self.0.send(request).err().map(gone)
    }
}

impl Agents {
    /// Creates the agent runner for the local node of `cib`, with the fence devices that the node may currently use.
    /// Set [`DriverConfig::journal`]; otherwise agents started by a killed daemon keep running alongside those of its
    /// successor.
    ///
    /// # Errors
    /// When `config` or the fencing configuration is invalid.
    pub fn new(cib: &SharedCib, config: DriverConfig) -> Result<Agents, Error> {
        if watchdog::option(cib.document()).effective(None).is_some() {
            return Err(Error::Cib("watchdog fencing needs node-daemon or DurableCib".to_owned()));
        }
        Agents::start(cib.document(), cib.name(), config)
    }

    /// Creates the agent runner for the local node of a [`DurableCib`]; otherwise as [`Agents::new`].
    ///
    /// # Errors
    /// When `config` or the fencing configuration is invalid.
    pub fn open(cib: &DurableCib, config: DriverConfig) -> Result<Agents, Error> {
        Agents::start(&cib.document(), cib.name(), config)
    }

    fn start(cib: &Document, node: &str, config: DriverConfig) -> Result<Agents, Error> {
        let secrets =
            SecretStore::new(config.secrets.as_deref().unwrap_or(SECRETS_DIRECTORY.as_ref()));
        let processes = ProcessDriver::new(&config.paths.fence, secrets, Standalone::FIRST_TOKEN);
        let fencer = Fencer::new(NodeName::new(node)?, CLIENT, fastrand::u64(..));
        let fencer = Standalone::new(fencer, processes)?;

        let (to_fencer, device_requests) = channel();
        let executor = Driver::new(config)?
            .with_fencer(Box::new(Devices(to_fencer)))
            .with_own_provider(PROVIDER);
        let poll = Poll::new()?;
        for descriptor in [executor.as_raw_fd(), fencer.as_raw_fd()] {
            poll.registry().register(&mut SourceFd(&descriptor), Token(0), Interest::READABLE)?;
        }
        let (devices, callers, recurring, endings) = Default::default();
        let mut agents = Agents {
            node: node.to_owned(),
            poll,
            workers: Workers::new(node, executor.waker()),
            executor,
            fencer,
            devices,
            device_requests,
            callers,
            last_call: 0,
            recurring,
            started: BTreeMap::new(),
            next_probes: BTreeMap::new(),
            endings,
        };
        agents.configure(cib)?;
        Ok(agents)
    }

    /// Updates the fence devices and topology from a changed CIB.
    ///
    /// # Errors
    /// When the fencing configuration is invalid.
    pub fn configure(&mut self, cib: &Document) -> Result<(), Error> {
        let fencing = configuration::fencing(cib, &self.node)?;
        self.devices.clone_from(&fencing.devices);
        self.fencer.handle(Input::Configure(fencing));
        Ok(())
    }

    /// Registers a resource agent written in Rust as `ocf:rust:NAME`. `new` is called once for each resource that uses
    /// the agent, at the resource's first operation.
    pub fn register<R: Resource>(&mut self, name: &str, new: impl Fn() -> R + Send + 'static) {
        self.workers.factories.register(name, new);
    }

    /// How long an event loop may wait for this value's file descriptor to become readable before it must call
    /// [`Agents::turn`].
    pub fn timeout(&self) -> Option<Duration> {
        let unread = (!self.endings.is_empty()).then_some(Duration::ZERO);
        let drivers = [self.executor.timeout(), self.fencer.timeout(), self.workers.timeout()];
        drivers.into_iter().chain([unread]).flatten().min()
    }

    /// Collects the results of agents and runs monitors that are due, without blocking.
    pub fn turn(&mut self) -> Result<(), Error> {
        match self.poll.poll(&mut Events::with_capacity(2), Some(Duration::ZERO)) {
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            other => other?,
        }
        self.executor.turn(Some(Duration::ZERO))?;
        self.fencer.turn(Duration::ZERO)?;
        self.collect()
    }

    /// Starts executing an action. Its result comes from [`Agents::next_report`].
    pub fn begin(&mut self, order: Order) -> Result<(), Error> {
        let Order { key, work, .. } = order;
        match work {
            Work::Run { mut resource, mut request, .. } => {
                if let Some((agent, parameters)) = self.started.get(&resource.id) {
                    let is_meta = |(name, _): &(&str, &str)| name.starts_with("CRM_meta_");
                    let former = || parameters.iter().filter(|pair| !is_meta(pair));
                    // The new parameters in the history would hide that a restart is due.
                    let probes_former = request.action.is("monitor")
                        && !request.interval.recurs()
                        && *agent == resource.agent
                        && former().ne(request.parameters.iter().filter(|pair| !is_meta(pair)));
                    if probes_former {
                        self.next_probes.insert(resource.id.clone(), request.clone());
                    }
                    if probes_former
                        || request.action.is("stop")
                        || *agent != resource.agent && !request.action.is("start")
                    {
                        let merged = Parameters::from_pairs(
                            former().chain(request.parameters.iter().filter(is_meta)),
                        );
                        request.parameters = merged.map_or_else(|_| parameters.clone(), Arc::new);
                        resource.agent = agent.clone();
                    }
                }
                if request.interval.recurs() {
                    self.cancel(|running| *running == request.key());
                    self.recurring.insert(request.key());
                } else if !matches!(request.action.as_str(), "monitor" | "notify") {
                    // A monitor would take the change of role for a failure.
                    self.cancel(|running| running.resource == resource.id);
                }
                self.executor.register(resource);
                self.executor.execute(ClientId(0), request)?;
            }
            Work::Fence { name, task, timeout, .. } => {
                let action = match task {
                    FenceTask::Reboot => Action::Reboot,
                    FenceTask::Off => Action::Off,
                    FenceTask::On => Action::On,
                };
                let order = FenceOrder::new(NodeName::new(&name)?, action, seconds(timeout));
                self.ask_fencer(Caller::Order { key }, Request::Fence(order));
            }
            Work::Cancel(operation) => {
                self.cancel(|running| *running == operation);
                self.endings.push_back(Ending::Done { key });
            }
            Work::DeleteHistory(resource) => {
                self.cancel(|running| running.resource == resource);
                self.executor.unregister(&resource);
                self.endings.push_back(Ending::Done { key });
            }
            Work::ClearFailures(_) => self.endings.push_back(Ending::Done { key }),
        }
        self.collect()
    }

    /// The next result of an action or monitor. Drain all results after each [`Agents::turn`].
    pub fn next_report(&mut self) -> Option<Report> {
        self.endings.pop_front().map(Report)
    }

    fn cancel(&mut self, is_meant: impl Fn(&OpKey) -> bool) {
        let (meant, others): (BTreeSet<_>, _) =
            std::mem::take(&mut self.recurring).into_iter().partition(is_meant);
        self.recurring = others;
        for operation in meant {
            if let Err(error) =
                self.executor.cancel(&operation.resource, &operation.action, operation.interval)
            {
                log::debug!("failover: failed to cancel a recurring operation: {error}");
            }
            self.endings.push_back(Ending::Cancelled(operation));
        }
    }

    fn ask_fencer(&mut self, caller: Caller, request: Request) {
        self.last_call = self.last_call.wrapping_add(1);
        self.callers.insert(self.last_call, caller);
        let call = CallId { client: 0, call: self.last_call };
        self.fencer.handle(Input::Request {
            call,
            client: CLIENT.to_owned(),
            privileged: true,
            request,
        });
    }

    fn collect(&mut self) -> Result<(), Error> {
        self.hear_fencer();
        while let Ok(FenceRequest { run, device, action }) = self.device_requests.try_recv() {
            let device = DeviceId::new(device.as_str())?;
            // The fencer uses every configured device, and monitors only those that are registered as well.
            if let FenceAction::Start { .. } = action
                && let Some(definition) = self.devices.iter().find(|known| known.id == device)
            {
                self.ask_fencer(Caller::Registration, Request::RegisterDevice(definition.clone()));
            }
            let request = match action {
                FenceAction::Start { timeout, .. } | FenceAction::Monitor { timeout } => {
                    let timeout = seconds(timeout);
                    Request::Execute { device, action: Action::Monitor, target: None, timeout }
                }
                FenceAction::Stop => Request::RemoveDevice(device),
            };
            self.ask_fencer(Caller::Executor(run), request);
            self.hear_fencer();
        }
        self.workers.turn(&mut self.executor);
        while let Some((name, value)) = self.workers.poll_attribute() {
            self.endings.push_back(Ending::Attribute { name, value });
        }
        while let Some(event) = self.executor.poll_event() {
            let EventKind::Completed(mut result) = event.kind else { continue };
            let is_probe = result.action.is("monitor") && !result.interval.recurs();
            let next_probe = is_probe.then(|| self.next_probes.remove(&result.resource)).flatten();
            let is_stopped = matches!(
                result.outcome.exit,
                OcfExit::NotRunning | OcfExit::NotInstalled | OcfExit::InvalidParameter
            );
            if let Some(probe) = next_probe.filter(|_| is_stopped) {
                self.executor.execute(ClientId(0), probe)?;
            } else if result.outcome.status == ExecStatus::Cancelled {
                // A monitor can be cancelled before its first run, while its order is open.
                self.endings.push_back(Ending::Done { key: result.user_data.to_string() });
            } else {
                self.track_definition(&result);
                // The history does not keep it, and it may be longer than a change.
                result.output = None;
                self.endings.push_back(Ending::Ran(result));
            }
        }
        Ok(())
    }

    fn track_definition(&mut self, result: &OperationResult) {
        use OcfExit::{InvalidParameter, NotInstalled, NotRunning, Ok, Promoted};
        match (result.action.as_str(), result.outcome.exit.healthy()) {
            _ if result.interval.recurs() => {}
            ("start" | "migrate_from", _) | ("monitor", Ok | Promoted) => {
                let definition = (result.agent.clone(), result.parameters.clone());
                self.started.insert(result.resource.clone(), definition);
            }
            ("stop", exit) if exit != Ok && !is_ignored(result) => {}
            ("stop", _) | ("monitor", NotRunning | NotInstalled | InvalidParameter) => {
                self.started.remove(&result.resource);
            }
            _ => {}
        }
    }

    fn hear_fencer(&mut self) {
        drop(self.fencer.take_news());
        for (call, response) in self.fencer.take_replies() {
            if let Response::Ended(outcome) | Response::Agent(AgentReport { outcome, .. }) =
                response
                && let Some(caller) = self.callers.remove(&call.call)
            {
                self.answer(caller, (!outcome.is_ok()).then(|| outcome.summary()));
            }
        }
    }

    fn answer(&mut self, caller: Caller, failure: Option<String>) {
        match (caller, failure) {
            (Caller::Registration, _) => {}
            (Caller::Order { key }, None) => self.endings.push_back(Ending::Done { key }),
            (Caller::Order { key }, Some(reason)) => {
                self.endings.push_back(Ending::NotFenced { key, reason })
            }
            (Caller::Executor(run), failure) => {
                let exit = if failure.is_some() { OcfExit::Error } else { OcfExit::Ok };
                let outcome =
                    Outcome::new(exit, ExecStatus::Done, failure.as_deref().unwrap_or_default());
                self.executor.fence_answered(run, outcome);
            }
        }
    }
}

fn seconds(time: Duration) -> Seconds {
    Seconds::from_millis_at_least_one(time.as_millis().try_into().unwrap_or(u64::MAX))
}

impl std::fmt::Debug for Agents {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Agents").field("node", &self.node).finish_non_exhaustive()
    }
}

impl AsFd for Agents {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.poll.registry().as_fd()
    }
}

impl AsRawFd for Agents {
    fn as_raw_fd(&self) -> RawFd {
        self.as_fd().as_raw_fd()
    }
}
