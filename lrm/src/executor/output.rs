//! The inputs and outputs of the executor state machine.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::agent::AgentSpec;
use crate::agent::Standard;
use crate::operation::{Action, CallId, ClientId, Interval, OpKey, Parameters, ResourceId};
use crate::outcome::{Outcome, ProcessEnd, StartError};

/// The current time on the monotonic clock and the wall clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Now {
    /// Monotonic time since an arbitrary origin.
    pub monotonic: Duration,
    /// Seconds since 1970, as recorded in results.
    pub epoch: i64,
}

impl From<cluster_types::Now> for Now {
    fn from(now: cluster_types::Now) -> Now {
        Now { monotonic: now.elapsed, epoch: now.epoch() }
    }
}

/// The id of one agent run. Ids are never reused, so late events of an old run can be recognised.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct RunId(pub(super) u64);

impl RunId {
    /// The run id as an integer, for log messages.
    #[must_use]
    pub fn number(self) -> u64 {
        self.0
    }
}

/// An input event for the executor.
#[derive(Debug)]
pub enum Input {
    /// A run requested by [`Output::Start`] has started.
    Started {
        /// The run that started.
        run: RunId,
        /// Whether a process or a service manager executes the run.
        what: Started,
    },
    /// A run has finished, or failed to start.
    Ended {
        /// The run that finished.
        run: RunId,
        /// How the run finished, with its output.
        end: RunEnd,
    },
    /// The connection to the fencer is gone.
    FencerLost,
}

/// How a started run is executed: as a process or by a service manager.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Started {
    /// A process that leads its own process group.
    Process {
        /// The process id, which is also the process group id.
        pid: u32,
    },
    /// The run consists of calls to a service manager, which enforces the timeout. The executor only applies a fallback
    /// timeout.
    Service,
    /// The caller runs it, and alone enforces the timeout.
    Caller,
}

/// How a run ended.
#[derive(Debug)]
pub enum RunEnd {
    /// A process was reaped.
    Process {
        /// The agent standard with which the process was run; never [`Standard::Service`], which is resolved
        /// beforehand.
        standard: Standard,
        /// Exit status or signal.
        end: ProcessEnd,
        /// The process's standard output.
        stdout: Vec<u8>,
        /// The process's standard error.
        stderr: Vec<u8>,
    },
    /// The agent could not be started.
    NotStarted(StartError),
    /// The result was supplied by a service manager such as systemd, or by the fencer.
    Answered(Outcome),
}

/// An action that the caller must perform for the executor.
#[derive(Debug)]
pub enum Output {
    /// Run an agent. Report [`Input::Started`] unless the run finishes immediately, and [`Input::Ended`] when it has
    /// finished.
    Start(Invocation),
    /// Send a signal to an agent's process. It is not an error if the process has already exited.
    Signal {
        /// The run whose process gets the signal.
        run: RunId,
        /// The signal to send: SIGTERM or SIGKILL.
        signal: Signal,
        /// Whether to signal only the agent's process or its whole process group.
        scope: Scope,
    },
    /// The executor no longer needs the result of this agent run, so the caller may omit [`Input::Ended`].
    Abandon(RunId),
    /// Pass this fence device request to the fencer, and report the result with [`Input::Ended`].
    Fence(FenceRequest),
    /// Send an event to clients.
    Event(Event),
}

/// A signal the executor sends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Signal {
    /// SIGTERM, on which an agent can still clean up.
    Terminate,
    /// SIGKILL, which ends a process at once.
    Kill,
}

/// Whether a signal is sent to the agent's process or to its whole process group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scope {
    /// The agent's whole process group. Processes that remain in the group are killed when the agent is reaped.
    Group,
    /// The agent's own process only.
    Process,
}

/// An agent to run.
#[derive(Debug, Clone)]
pub struct Invocation {
    /// The run id, which the corresponding inputs must carry.
    pub run: RunId,
    /// The resource action, metadata request or alert to run.
    pub task: Task,
    /// The run's timeout; zero means no limit. For information only, because the executor enforces it.
    pub timeout: Duration,
}

/// The kind of an agent run: a resource action, a metadata request or an alert.
#[derive(Debug, Clone)]
pub enum Task {
    /// An action of a registered resource.
    Resource {
        /// The operation key, used in logs and for the resource id in the agent's environment.
        key: OpKey,
        /// The agent to run.
        agent: Arc<AgentSpec>,
        /// The agent's parameters; empty for standards that take none.
        parameters: Arc<Parameters>,
    },
    /// `meta-data` of an agent.
    Metadata {
        /// The agent whose metadata is requested.
        agent: Arc<AgentSpec>,
    },
    /// An alert agent, run to report a cluster event.
    Alert(Arc<Alert>),
}

/// An alert agent to run for a cluster event.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Alert {
    /// The alert's id, for logs.
    pub id: String,
    /// Path of the program.
    pub path: PathBuf,
    /// Environment to set; a key without value is unset.
    pub environment: Vec<(String, Option<String>)>,
    /// The alert agent's timeout.
    pub timeout: Duration,
}

/// A request from the executor to the fencer for a fence device action.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct FenceRequest {
    /// The run id with which the fencer's result must be reported.
    pub run: RunId,
    /// The device's resource id.
    pub device: ResourceId,
    /// The action that the fencer must perform on the device.
    pub action: FenceAction,
}

/// The fence device action requested from the fencer.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum FenceAction {
    /// Register the device with the fencer, then run its `monitor` action. The monitor's result is the result of the
    /// start.
    Start {
        /// The fence agent that controls the device.
        agent: Arc<AgentSpec>,
        /// The parameters of the device.
        parameters: Arc<Parameters>,
        /// The timeout of the monitor, in whole seconds.
        timeout: Duration,
    },
    /// Unregister the device from the fencer.
    Stop,
    /// Ask the device whether it can be reached.
    Monitor {
        /// The time that the agent may take, in whole seconds.
        timeout: Duration,
    },
}

/// An event to send to clients, with its recipients.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Event {
    /// The clients to notify.
    pub to: Recipients,
    /// The event, with its details.
    pub kind: EventKind,
}

/// The clients that receive an event.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Recipients {
    /// Every client that is connected.
    All,
    /// This client only.
    Client(ClientId),
}

/// The kinds of events sent to clients.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum EventKind {
    /// A resource was registered.
    Registered {
        /// Id of the resource.
        resource: ResourceId,
        /// The call id of the request that registered the resource.
        call: CallId,
    },
    /// A resource was unregistered, or was not registered.
    Unregistered {
        /// Id of the resource.
        resource: ResourceId,
        /// The call id of the request that unregistered the resource.
        call: CallId,
        /// Whether an operation of the resource was still running when it was unregistered.
        busy: bool,
    },
    /// An operation has a result.
    Completed(Box<OperationResult>),
    /// The metadata a client asked for.
    Metadata {
        /// The call id of the metadata request.
        call: CallId,
        /// The agent that the metadata describes.
        agent: Arc<AgentSpec>,
        /// The metadata that the agent printed, or an error message.
        result: Result<String, String>,
    },
    /// An alert agent finished.
    Alerted {
        /// The alert as it was requested.
        alert: Arc<Alert>,
        /// The result of the alert agent.
        outcome: Outcome,
    },
}

/// The result of one run of an operation, or of its cancellation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OperationResult {
    /// The resource that the operation acted on.
    pub resource: ResourceId,
    /// The agent that implements the resource.
    pub agent: Arc<AgentSpec>,
    /// The action that was requested, such as `start` or `monitor`.
    pub action: Action,
    /// The operation's recurrence interval; zero for a non-recurring operation.
    pub interval: Interval,
    /// The timeout requested for each run.
    pub timeout: Duration,
    /// The start delay requested.
    pub start_delay: Duration,
    /// The call id of the operation's request.
    pub call: CallId,
    /// The opaque user data from the request.
    pub user_data: Arc<str>,
    /// The parameters from the request, including any that were not passed to the agent because its standard takes
    /// none.
    pub parameters: Arc<Parameters>,
    /// Exit code, execution status and reason.
    pub outcome: Outcome,
    /// Standard error if the agent wrote any, else standard output if any.
    pub output: Option<String>,
    /// Whether the resource was unregistered while the operation ran.
    pub deleted: bool,
    /// When the latest queued run started, in seconds since the Unix epoch; 0 for a repeat of a recurring operation.
    pub last_run: i64,
    /// When the exit status last changed, seconds since 1970; 0 if it never did.
    pub last_change: i64,
    /// The execution time; zero for a successful repeat of a recurring operation.
    pub exec_time: Duration,
    /// The time spent in the queue; zero for a repeat of a recurring operation.
    pub queue_time: Duration,
}

impl OperationResult {
    /// The operation key, as used in the resource history.
    #[must_use]
    pub fn key(&self) -> OpKey {
        OpKey {
            resource: self.resource.clone(),
            action: self.action.clone(),
            interval: self.interval,
        }
    }
}
