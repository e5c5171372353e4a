//! The fencer's messages, within a node.

use serde::{Deserialize, Serialize};

use super::HiddenValues;

/// How to fence.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum FenceVerb {
    /// Switch the node off, or cut it off from what it shares.
    Off,
    /// Cut off and let come back.
    Reboot,
    /// Let the node back in.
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
    /// Comes back with the answer.
    pub token: u64,
    /// Name of the client.
    pub client: String,
    /// What it asks for.
    pub task: FencingTask,
}

/// What a fencer can be asked.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum FencingTask {
    /// Fence a node, or let it back in.
    Fence {
        /// The node's name.
        target: String,
        /// What to do with the node.
        action: FenceVerb,
        /// Time for a device without one of its own, in seconds.
        timeout_s: u32,
        /// Delay in seconds; negative for none at all.
        delay_s: i32,
        /// Be content with a success at most so old, in seconds.
        tolerance_s: u32,
        /// The node may fence itself.
        allow_self: bool,
        /// The node is given by its id in the cluster.
        by_id: bool,
    },
    /// A human says that the node is off.
    Confirm {
        /// The node's name.
        target: String,
    },
    /// Register a device and see whether it answers.
    StartDevice {
        /// Id of the device.
        device: String,
        /// Name of its fence agent.
        agent: String,
        /// Parameters for the cluster and for the agent.
        parameters: HiddenValues,
        /// Time for it, in seconds.
        timeout_s: u32,
    },
    /// Register a device, without a look at it.
    RegisterDevice {
        /// Id of the device.
        device: String,
        /// Name of its fence agent.
        agent: String,
        /// Parameters for the cluster and for the agent.
        parameters: HiddenValues,
        /// It lets nodes back in.
        unfences: bool,
    },
    /// Forget a device that was registered so.
    StopDevice {
        /// Id of the device.
        device: String,
    },
    /// Ask a device something that fences nobody.
    AskDevice {
        /// Id of the device.
        device: String,
        /// The question, which changes nothing.
        question: DeviceQuestion,
        /// Time for it, in seconds.
        timeout_s: u32,
    },
    /// Add devices to a topology level.
    AddLevel {
        /// Id of the level.
        id: String,
        /// The nodes that the level is for.
        target: Option<LevelTarget>,
        /// Its index, 1 to 9.
        index: u32,
        /// Devices in the order in which they must succeed.
        devices: Vec<String>,
    },
    /// Empty a topology level.
    RemoveLevel {
        /// The nodes of the level.
        target: LevelTarget,
        /// Its index; 0 for all.
        index: u32,
    },
    /// Devices that can fence a node, or all.
    ListDevices {
        /// The node's name; `None` for all devices.
        target: Option<String>,
    },
    /// Past operations, of one node or of all.
    History {
        /// The node's name; `None` for all nodes.
        target: Option<String>,
    },
    /// Forget past operations, of one node or of all.
    CleanUpHistory {
        /// The node's name; `None` for all nodes.
        target: Option<String>,
    },
    /// Compare past operations with those of all peers.
    SynchroniseHistory,
}

/// What a device can be asked.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum DeviceQuestion {
    /// Whether it can be reached.
    Monitor,
    /// Which targets it knows.
    List,
    /// Whether a target is on.
    Status(String),
}

/// Nodes of a topology level.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum LevelTarget {
    /// The node with this name.
    Node(String),
    /// Nodes in whose name this expression finds a match.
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
    /// It has answered since it was registered.
    pub verified: bool,
}

/// What a fencer tells clients, besides the ends of operations.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum FencerEvent {
    /// It has begun anew: to the executor, which waits for answers of an earlier one in vain.
    Began,
    /// A client registered a device.
    DeviceRegistered(String),
    /// A client made the fencer forget a device.
    DeviceRemoved(String),
    /// Past operations were added or forgotten.
    HistoryChanged,
    /// Past operations were compared with those of a peer.
    HistorySynchronised,
}

/// How fencing ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FencingResult {
    /// It is certain that it worked.
    pub ok: bool,
    /// No device can do it; trying again is of no use.
    pub no_device: bool,
    /// Exit status of the agent, or one that stands for the failure.
    pub exit: i32,
    /// Execution status, by its number on the classic wire.
    pub status: i32,
    /// Why it failed, in one line.
    pub reason: Option<String>,
    /// What an agent printed.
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

/// A fencing operation, past or under way.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FencingRecord {
    /// Id of the operation.
    pub id: String,
    /// The node to be fenced.
    pub target: String,
    /// `off`, `reboot` or `on`.
    pub action: String,
    /// The node whose fencer conducts the operation.
    pub origin: String,
    /// The node whose fencer ran the device.
    pub delegate: Option<String>,
    /// Name of the client that asked for it.
    pub client: String,
    /// State, by its number on the classic wire.
    pub state: u8,
    /// When it ended, in nanoseconds since 1970; 0 while it runs.
    pub completed_ns: u64,
    /// How it ended; `None` while it runs.
    pub result: Option<FencingResult>,
}

/// The fencer's answer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum FenceAnswer {
    /// The request has ended.
    Ended {
        /// The request's token.
        token: u64,
        /// What became of it.
        result: FencingResult,
    },
    /// It may take this long.
    MayTake {
        /// The request's token.
        token: u64,
        /// Seconds from now.
        seconds: u32,
    },
    /// Answer to a question for devices.
    Devices {
        /// The request's token.
        token: u64,
        /// They, in the order in which they would be tried.
        devices: Vec<FenceDevice>,
    },
    /// Answer to a question for past operations.
    History {
        /// The request's token.
        token: u64,
        /// Past operations, and those under way.
        records: Vec<FencingRecord>,
    },
}

/// What a fencer tells of an operation's end.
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
    /// Which fencer was asked.
    pub origin: String,
    /// How it ended.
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
