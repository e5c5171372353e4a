//! The fencer's messages, within a node.

use serde::{Deserialize, Serialize};

use super::HiddenValues;

/// A fencing action: `off`, `reboot` or `on`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum FenceVerb {
    /// Power the node off, or cut off its access to shared resources.
    Off,
    /// Reboot the node by power-cycling it, or by cutting off its access and then restoring it.
    Reboot,
    /// Power the node on, or unfence it.
    On,
}

impl FenceVerb {
    /// The action's name.
    pub const fn name(self) -> &'static str {
        match self {
            FenceVerb::Off => "off",
            FenceVerb::Reboot => "reboot",
            FenceVerb::On => "on",
        }
    }

    /// Parses the name of a fencing action: `off`, `reboot` or `on`.
    pub fn from_name(name: &str) -> Option<FenceVerb> {
        [FenceVerb::Off, FenceVerb::Reboot, FenceVerb::On]
            .into_iter()
            .find(|verb| verb.name() == name)
    }
}

/// A request to the fencer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FenceRequest {
    /// The request id, echoed in the answer.
    pub token: u64,
    /// Name of the client.
    pub client: String,
    /// The requested task.
    pub task: FencingTask,
}

/// A task that a client can request from the fencer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum FencingTask {
    /// Fence or unfence a node.
    Fence {
        /// The node's name.
        target: String,
        /// The fencing action to perform on the target node.
        action: FenceVerb,
        /// The fencing timeout in seconds, used for fence devices that have no timeout of their own.
        timeout_s: u32,
        /// The fencing delay in seconds; a negative value also disables the devices' configured delays.
        delay_s: i32,
        /// Succeed without fencing if the same action succeeded within this many seconds.
        tolerance_s: u32,
        /// Whether the target node may execute its own fencing.
        allow_self: bool,
        /// Whether the target is specified by node id instead of by name.
        by_id: bool,
    },
    /// An administrator confirms manually that the node is off.
    Confirm {
        /// The node's name.
        target: String,
    },
    /// Register a fence device and check that it responds.
    StartDevice {
        /// The id of the fence device.
        device: String,
        /// The name of the device's fence agent.
        agent: String,
        /// The fence device's parameters: both those that the fencer interprets and those for the fence agent.
        parameters: HiddenValues,
        /// The timeout for the fence device's action, in seconds.
        timeout_s: u32,
    },
    /// Register a device without checking it.
    RegisterDevice {
        /// The id of the fence device.
        device: String,
        /// The name of the device's fence agent.
        agent: String,
        /// The fence device's parameters: both those that the fencer interprets and those for the fence agent.
        parameters: HiddenValues,
        /// Whether the device provides unfencing.
        unfences: bool,
    },
    /// Unregister a device that a client registered.
    StopDevice {
        /// The id of the fence device.
        device: String,
    },
    /// Run a read-only action of a device: monitor, list or status.
    AskDevice {
        /// The id of the fence device.
        device: String,
        /// The read-only action to run on the fence device: monitor, list or status.
        question: DeviceQuestion,
        /// The timeout for the fence device's action, in seconds.
        timeout_s: u32,
    },
    /// Add fence devices to a fencing topology level.
    AddLevel {
        /// The id of the fencing topology level.
        id: String,
        /// The target nodes to which the fencing topology level applies.
        target: Option<LevelTarget>,
        /// The index of the fencing topology level, 1 to 9.
        index: u32,
        /// The fence devices of the topology level, in execution order. All must succeed.
        devices: Vec<String>,
    },
    /// Remove a topology level.
    RemoveLevel {
        /// The target nodes to which the fencing topology level applies.
        target: LevelTarget,
        /// The index of the fencing topology level to remove; 0 for all levels.
        index: u32,
    },
    /// List the devices that can fence a node, or all devices.
    ListDevices {
        /// The node's name; `None` for all devices.
        target: Option<String>,
    },
    /// Query the fencing history of one node or of all.
    History {
        /// The node's name; `None` for all nodes.
        target: Option<String>,
    },
    /// Clear the fencing history of one node or of all.
    CleanUpHistory {
        /// The node's name; `None` for all nodes.
        target: Option<String>,
    },
    /// Synchronise the fencing history with all peers.
    SynchroniseHistory,
}

/// A read-only action of a fence device.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum DeviceQuestion {
    /// Check that the device is reachable.
    Monitor,
    /// List the targets that the device can fence.
    List,
    /// Query whether a target is powered on.
    Status(String),
}

/// The nodes to which a fencing topology level applies.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum LevelTarget {
    /// The node with this name.
    Node(String),
    /// Nodes whose name matches this regular expression.
    Pattern(String),
    /// Nodes that have a given node attribute with a given value.
    Attribute {
        /// Name of the attribute.
        name: String,
        /// The value that the node attribute must have for the fencing level to apply.
        value: String,
    },
}

/// A device that the fencer knows.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FenceDevice {
    /// The id of the fence device.
    pub id: String,
    /// The name of the device's fence agent.
    pub agent: String,
    /// Whether the device has responded since it was registered.
    pub verified: bool,
}

/// A notification from the fencer, other than the result of a fencing operation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum FencerEvent {
    /// The fencer has restarted, so the executor's pending requests will not be answered.
    Began,
    /// A client registered a device.
    DeviceRegistered(String),
    /// A client unregistered a device.
    DeviceRemoved(String),
    /// Entries were added to or removed from the fencing history.
    HistoryChanged,
    /// The fencing history was synchronised with a peer.
    HistorySynchronised,
}

/// The result of a fencing request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FencingResult {
    /// Whether the request is known to have succeeded.
    pub ok: bool,
    /// Whether no device can fence the target, so that retrying is pointless.
    pub no_device: bool,
    /// The fence agent's exit status, or a substitute code if the request failed without one.
    pub exit: i32,
    /// The execution status, as numbered in Pacemaker's protocol.
    pub status: i32,
    /// A one-line reason why the fencing request failed.
    pub reason: Option<String>,
    /// The output of the fence agent.
    pub output: String,
}

impl FencingResult {
    /// The negative error number that Pacemaker's clients and alert agents get for this result.
    pub fn error_number(&self) -> i32 {
        match (self.ok, self.status, self.exit) {
            (true, ..) => 0,
            (_, -1, _) => -115,
            (_, 1, _) => -125,
            (_, 2, _) => -62,
            (_, 3, _) => -95,
            (_, 7, _) => -2,
            (_, 8, _) => -107,
            (_, 10, _) => -19,
            (_, 11, _) | (_, 9, 4) => -13,
            (_, 9, 2) => -22,
            (_, 9, 76) => -71,
            (_, 9, 110) => -113,
            _ => -61,
        }
    }
}

/// One entry of the fencing history: a completed or pending fencing operation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FencingRecord {
    /// Id of the operation.
    pub id: String,
    /// The node to be fenced.
    pub target: String,
    /// `off`, `reboot` or `on`.
    pub action: String,
    /// The node whose fencer coordinates the operation.
    pub origin: String,
    /// The node that executed the fence agent.
    pub delegate: Option<String>,
    /// The name of the client that requested the fencing.
    pub client: String,
    /// The state of the operation, as numbered in Pacemaker's protocol.
    pub state: u8,
    /// The completion time in nanoseconds since the epoch; 0 while the operation is pending.
    pub completed_ns: u64,
    /// The result; `None` while the operation is pending.
    pub result: Option<FencingResult>,
}

/// The fencer's answer to a client request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum FenceAnswer {
    /// The request has completed.
    Ended {
        /// The id of the request that this message answers.
        token: u64,
        /// The result of the request.
        result: FencingResult,
    },
    /// Updates the timeout of a pending request.
    MayTake {
        /// The id of the request that this message answers.
        token: u64,
        /// The new timeout of the pending fencing request, in seconds from now.
        seconds: u32,
    },
    /// The fence devices that [`FencingTask::ListDevices`] asked for.
    Devices {
        /// The id of the request that this message answers.
        token: u64,
        /// The matching fence devices, in the order in which the fencer would try them.
        devices: Vec<FenceDevice>,
    },
    /// The fencing history that [`FencingTask::History`] asked for.
    History {
        /// The id of the request that this message answers.
        token: u64,
        /// The completed and pending fencing operations.
        records: Vec<FencingRecord>,
    },
}

/// A notification that a fencing operation has completed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FencerNotice {
    /// The operation's id.
    pub operation: String,
    /// The node that was to be fenced.
    pub target: String,
    /// `off`, `reboot` or `on`.
    pub action: String,
    /// The node that executed the fence agent.
    pub delegate: Option<String>,
    /// The name of the client that requested the fencing.
    pub client: String,
    /// The node whose fencer received the request.
    pub origin: String,
    /// The result of the operation.
    pub result: FencingResult,
}

impl FencerNotice {
    /// The mark is kept in `result.reason`, because a new field would break programs that build a notice.
    const OUTDATED: &str = "The target may have come back since the operation began";

    /// Marks a successful fencing result as outdated, because the target may have rejoined since the fencing began.
    pub fn outdate(&mut self) {
        if self.result.ok {
            self.result.reason = Some(Self::OUTDATED.to_owned());
        }
    }

    /// Whether this is a successful fencing result whose target may have rejoined since; see [`FencerNotice::outdate`].
    pub fn is_outdated(&self) -> bool {
        self.result.reason.as_deref() == Some(Self::OUTDATED)
    }
}
