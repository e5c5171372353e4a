//! The inputs and outputs of the fencer state machine.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::agent::{Action, Metadata};
use crate::clock::Seconds;
use crate::device::DeviceDefinition;
use crate::executor::{AgentReport, AgentRun, CallId, LogLine, RunId};
use crate::message::{HistoryEntry, Message, OperationResult, State};
use crate::name::{AgentName, DeviceId, NodeName};
use crate::outcome::Outcome;
use crate::topology::{LevelDefinition, LevelTarget, NodeAttributes};

/// An input event for the fencer.
#[derive(Debug, Clone)]
pub enum Input {
    /// A message received from a fencer. Broadcasts are also delivered to their sender, in the same total order on all
    /// nodes.
    Message {
        /// Node of the sender.
        from: NodeName,
        /// The decoded message.
        message: Message,
    },
    /// The nodes that currently have an active fencer, including this one.
    Membership(BTreeSet<NodeName>),
    /// A request of a local client.
    Request {
        /// Client and number of the request.
        call: CallId,
        /// Name of the client, with its process id.
        client: String,
        /// Whether the client may register fence devices and topology levels.
        privileged: bool,
        /// The client's request.
        request: Request,
    },
    /// A local client disconnected. Its requests continue, but get no reply.
    ClientGone(u64),
    /// An agent has exited, or could not be started.
    AgentEnded {
        /// The run id from the [`AgentRun`] that requested this run.
        run: RunId,
        /// The result of the run.
        report: AgentReport,
    },
    /// The result of an [`Output::ReadMetadata`] request for a fence agent's metadata.
    MetadataRead {
        /// Name of the agent.
        agent: AgentName,
        /// The metadata, or why there is none.
        answer: Result<Metadata, String>,
    },
    /// The whole fencing configuration; it replaces the one before.
    Configure(Configuration),
    /// The deadline returned by `poll_timeout` has been reached.
    Tick,
}

/// The fencing part of the cluster configuration, evaluated for the local node. Devices that location constraints ban
/// from this node are omitted.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Configuration {
    /// Devices this node may use.
    pub devices: Vec<DeviceDefinition>,
    /// Topology levels in the order of the configuration.
    pub levels: Vec<LevelDefinition>,
    /// Permanent attributes of the nodes.
    pub attributes: NodeAttributes,
    /// Names by cluster node id.
    pub node_ids: BTreeMap<u32, NodeName>,
    /// The watchdog fencing timeout; `None` if watchdog fencing is off.
    pub watchdog_timeout: Option<Duration>,
}

/// A request of a local client.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Request {
    /// Fence or unfence a node.
    Fence(FenceOrder),
    /// Manual confirmation that a node is powered off. Nothing is verified: if the node is still running, data may be
    /// lost.
    DangerousConfirm {
        /// The node that is off.
        target: NodeName,
    },
    /// Register a device in addition to those of the configuration.
    RegisterDevice(DeviceDefinition),
    /// Unregister a device.
    RemoveDevice(DeviceId),
    /// Add devices to a topology level.
    RegisterLevel(LevelDefinition),
    /// Remove a target's fencing topology level, or all of its levels if `index` is 0.
    RemoveLevel {
        /// The node or nodes to which the topology level applies.
        target: LevelTarget,
        /// Number of the level, 1 to 9, or 0 for all.
        index: u32,
    },
    /// List this fencer's devices that can fence a given node, or all of its devices.
    ListDevices {
        /// The node that the listed devices must be able to fence; `None` lists all devices.
        target: Option<NodeName>,
        /// The action that the devices must be able to do.
        action: Action,
    },
    /// Run a non-fencing action on a device of this fencer.
    Execute {
        /// Id of the device.
        device: DeviceId,
        /// `list`, `monitor` or `status`.
        action: Action,
        /// The node whose state is asked for; for `status` only.
        target: Option<NodeName>,
        /// The agent's timeout.
        timeout: Seconds,
    },
    /// List completed and pending fencing operations, for one target node or for all.
    History {
        /// Restricts the request to operations against this node; `None` for all nodes.
        target: Option<NodeName>,
    },
    /// Make all fencers delete completed operations from their history, for one target or for all.
    CleanUpHistory {
        /// Restricts the request to operations against this node; `None` for all nodes.
        target: Option<NodeName>,
    },
    /// Make all fencers compare their histories.
    SynchroniseHistory,
}

/// A request to fence or unfence a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FenceOrder {
    /// The node to fence.
    pub target: NodeName,
    /// `off`, `reboot`, or `on`.
    pub action: Action,
    /// The timeout for each device that has no timeout of its own.
    pub timeout: Seconds,
    /// The delay in seconds before the first device runs; a negative value disables all delays.
    pub delay: i32,
    /// Skip fencing if the same action succeeded on the target within this time; zero disables the check.
    pub tolerance: Seconds,
    /// Whether the node may fence itself.
    pub allow_self: bool,
    /// Whether the target is given as a cluster node id.
    pub target_is_id: bool,
}

impl FenceOrder {
    /// A fence request with default settings.
    pub fn new(target: NodeName, action: Action, timeout: Seconds) -> Self {
        Self {
            target,
            action,
            timeout,
            delay: 0,
            tolerance: Seconds::ZERO,
            allow_self: true,
            target_is_id: false,
        }
    }
}

/// An action that the caller must perform for the fencer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Output {
    /// Send a message, to one fencer or, in total order, to all including this one.
    Send {
        /// The destination node; `None` to broadcast to all fencers.
        to: Option<NodeName>,
        /// The message to put on the wire.
        message: Message,
    },
    /// Run an agent, and report its result as [`Input::AgentEnded`].
    Run(AgentRun),
    /// Ask an agent for its metadata.
    ReadMetadata(AgentName),
    /// Answer a client's request.
    Reply {
        /// The request that is answered.
        call: CallId,
        /// The response to send.
        response: Response,
    },
    /// Send a notification to subscribed clients.
    Notify(Notification),
    /// Self-fence this host immediately.
    SelfFence {
        /// Whether the host is switched off or reset.
        action: Action,
    },
    /// A line for the log.
    Log(LogLine),
}

/// An answer to a client.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Response {
    /// The request completed with this result.
    Ended(Outcome),
    /// The total timeout of the request. The result follows later.
    Timeout(Seconds),
    /// Devices, in the order in which they would be tried.
    Devices(Vec<DeviceId>),
    /// The result of an agent run.
    Agent(AgentReport),
    /// Past and pending operations.
    History(Vec<HistoryEntry>),
}

/// A notification for subscribed clients.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Notification {
    /// A fencing operation has completed. The target is fenced only if the result is a success.
    Fenced {
        /// Target, action and result of the operation.
        result: OperationResult,
        /// [`State::Done`] or [`State::Failed`].
        state: State,
        /// Whether the result was taken from an identical operation with which this one was merged.
        merged: bool,
    },
    /// A client registered a device.
    DeviceRegistered(DeviceId),
    /// A client removed a device.
    DeviceRemoved(DeviceId),
    /// The fencing history changed: an operation completed, or entries were deleted or merged from a peer.
    HistoryChanged,
    /// The history has been compared with that of a peer.
    HistorySynchronised,
}
