//! The fencer's messages, within a node.

use serde::{Deserialize, Serialize};

use super::HiddenValues;

/// How to fence.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum FenceVerb {
    /// Power the node off, or cut off its access to shared resources.
    Off,
    /// Power-cycle the node, or cut it off and then let it return.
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

    /// Reads the name of an action.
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
        /// What to do with the node.
        action: FenceVerb,
        /// The timeout in seconds, for devices that have none configured.
        timeout_s: u32,
        /// The fencing delay in seconds; a negative value also disables the devices' configured delays.
        delay_s: i32,
        /// Succeed without fencing if the same action succeeded within this many seconds.
        tolerance_s: u32,
        /// The node may fence itself.
        allow_self: bool,
        /// The node is given by its id in the cluster.
        by_id: bool,
    },
    /// An administrator confirms manually that the node is off.
    Confirm {
        /// The node's name.
        target: String,
    },
    /// Register a device and check that it responds.
    StartDevice {
        /// Id of the device.
        device: String,
        /// Name of its fence agent.
        agent: String,
        /// Parameters for the cluster and for the agent.
        parameters: HiddenValues,
        /// The timeout in seconds.
        timeout_s: u32,
    },
    /// Register a device without checking it.
    RegisterDevice {
        /// Id of the device.
        device: String,
        /// Name of its fence agent.
        agent: String,
        /// Parameters for the cluster and for the agent.
        parameters: HiddenValues,
        /// Whether the device provides unfencing.
        unfences: bool,
    },
    /// Unregister a device that a client registered.
    StopDevice {
        /// Id of the device.
        device: String,
    },
    /// Run a read-only action of a device: monitor, list or status.
    AskDevice {
        /// Id of the device.
        device: String,
        /// The read-only action.
        question: DeviceQuestion,
        /// The timeout in seconds.
        timeout_s: u32,
    },
    /// Add devices to a topology level.
    AddLevel {
        /// Id of the level.
        id: String,
        /// The nodes that the level is for.
        target: Option<LevelTarget>,
        /// The index of the level, 1 to 9.
        index: u32,
        /// Devices in the order in which they must succeed.
        devices: Vec<String>,
    },
    /// Remove a topology level.
    RemoveLevel {
        /// The nodes of the level.
        target: LevelTarget,
        /// The index of the level; 0 for all levels.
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
    /// Nodes with an attribute of this value.
    Attribute {
        /// Name of the attribute.
        name: String,
        /// The value it must have.
        value: String,
    },
}

/// A device that the fencer knows.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FenceDevice {
    /// Id of the device.
    pub id: String,
    /// Name of its fence agent.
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
    /// Exit status of the agent, or one that stands for the failure.
    pub exit: i32,
    /// The execution status, as numbered in Pacemaker's protocol.
    pub status: i32,
    /// Why it failed, in one line.
    pub reason: Option<String>,
    /// The output of the fence agent.
    pub output: String,
}

impl FencingResult {
    /// The negative error number that Pacemaker's clients and alert agents get for this result.
    #[doc(hidden)]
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

/// A completed or pending fencing operation.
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
    /// The node whose fencer ran the device.
    pub delegate: Option<String>,
    /// Name of the client that asked for it.
    pub client: String,
    /// The state of the operation, as numbered in Pacemaker's protocol.
    pub state: u8,
    /// The completion time in nanoseconds since the epoch; 0 while the operation is pending.
    pub completed_ns: u64,
    /// The result; `None` while the operation is pending.
    pub result: Option<FencingResult>,
}

/// The fencer's answer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum FenceAnswer {
    /// The request has completed.
    Ended {
        /// The request's token.
        token: u64,
        /// The result of the request.
        result: FencingResult,
    },
    /// Updates the timeout of a pending request.
    MayTake {
        /// The request's token.
        token: u64,
        /// Seconds from now.
        seconds: u32,
    },
    /// Answer to [`FencingTask::ListDevices`].
    Devices {
        /// The request's token.
        token: u64,
        /// The devices, in the order in which they would be tried.
        devices: Vec<FenceDevice>,
    },
    /// Answer to [`FencingTask::History`].
    History {
        /// The request's token.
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
    /// The node whose fencer ran the device.
    pub delegate: Option<String>,
    /// Name of the client that asked for it.
    pub client: String,
    /// The node whose fencer received the request.
    pub origin: String,
    /// The result of the operation.
    pub result: FencingResult,
}

impl FencerNotice {
    /// The mark is kept in `result.reason`, because a new field would break programs that build a notice.
    const OUTDATED: &str = "The target may have come back since the operation began";

    /// Marks a success as outdated: the target may have come back since the operation began.
    pub fn outdate(&mut self) {
        if self.result.ok {
            self.result.reason = Some(Self::OUTDATED.to_owned());
        }
    }

    /// Whether it is a success that was marked by [`FencerNotice::outdate`].
    pub fn is_outdated(&self) -> bool {
        self.result.reason.as_deref() == Some(Self::OUTDATED)
    }
}
