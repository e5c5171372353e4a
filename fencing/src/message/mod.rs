//! The messages exchanged between fencers. The `wire` module encodes them.
//!
//! No message carries a device parameter, so none can carry a secret.

mod wire;

pub use crate::device::{ActionTerms, Offer};
pub use wire::{MAX_ENTRIES, MAX_MESSAGE, MAX_OFFERS, WireError};

use std::time::Duration;

use crate::agent::Action;
use crate::clock::Seconds;

use crate::name::{DeviceId, NodeName, OperationId};
use crate::outcome::Outcome;

/// One message between fencers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Message {
    /// The fencer that coordinates a new operation asks all fencers which of their devices can fence the target.
    Query(Query),
    /// A fencer's reply to a query, listing its devices that can fence the target.
    QueryReply(QueryReply),
    /// The coordinating fencer asks one fencer to execute a fence device.
    Fence(FenceRequest),
    /// The result of a fence request.
    FenceReply(FenceReply),
    /// A fencer asks a peer to coordinate an operation that targets the sender's own node.
    Relay(Relay),
    /// The result of an operation, broadcast to all fencers.
    Result(OperationResult),
    /// The total timeout of a relayed operation.
    TimeoutUpdate {
        /// The id of the operation on the fencer that coordinates it.
        operation: OperationId,
        /// The total timeout of the operation.
        total: Seconds,
    },
    /// Records of one fencer's history.
    History {
        /// Whether this is a reply, which the receiver merges without replying again.
        differential: bool,
        /// At most [`MAX_ENTRIES`] records.
        entries: Vec<HistoryEntry>,
    },
    /// Delete completed operations from the fencing history, for one target node or for all.
    HistoryCleanup {
        /// The node whose fencing history is deleted; `None` for all nodes.
        target: Option<NodeName>,
    },
}

/// A device query, broadcast by the owner (originator) of a new operation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Query {
    /// Id of the new operation.
    pub operation: OperationId,
    /// If the request was relayed, the id of the relaying fencer's placeholder record.
    pub relay: Option<OperationId>,
    /// The name of the node to be fenced.
    pub target: NodeName,
    /// The action as it was requested: off, reboot or on.
    pub action: Action,
    /// The client that requested the operation.
    pub client: String,
    /// The timeout for each device that has no timeout of its own.
    pub base: Seconds,
    /// Whether the target may fence itself.
    pub allow_self: bool,
}

/// Answer to a [`Query`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct QueryReply {
    /// The id of the fencing operation, copied from the [`Query`].
    pub operation: OperationId,
    /// The id of the replying fencer process, which later requests to it must repeat.
    pub incarnation: u64,
    /// The devices that can fence the target.
    pub offers: Vec<Offer>,
}

/// Asks a fencer to fence a target with the specified device, or with the best available device if none is specified.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FenceRequest {
    /// Id of the operation.
    pub operation: OperationId,
    /// The number of the request within the operation. The reply repeats it, so that a late or duplicate reply is never
    /// mistaken for the reply to another request.
    pub attempt: u32,
    /// The id of the fencer process that offered the device. Any other process on that node rejects the request, so a
    /// message delivered both before and after a restart never runs an agent twice.
    pub incarnation: u64,
    /// The name of the node to be fenced.
    pub target: NodeName,
    /// The action of the agent.
    pub action: Action,
    /// The client that requested the operation.
    pub client: String,
    /// The node whose fencer coordinates the operation.
    pub originator: NodeName,
    /// The agent's timeout, excluding delays.
    pub timeout: Seconds,
    /// The delay in seconds before the agent runs; a negative value disables all delays.
    pub delay: i32,
    /// The device to use, if the target has a fencing topology.
    pub device: Option<DeviceId>,
    /// Whether success of this request completes the whole operation. Only then may the executing node broadcast the
    /// result on behalf of a coordinating node that is itself the target.
    pub completes: bool,
}

/// The result of a [`FenceRequest`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FenceReply {
    /// Id of the operation.
    pub operation: OperationId,
    /// The [`FenceRequest::attempt`] number of the request being answered.
    pub attempt: u32,
    /// The device, copied from the request.
    pub device: Option<DeviceId>,
    /// The target, copied from the request.
    pub target: NodeName,
    /// The action, copied from the request.
    pub action: Action,
    /// The node whose fencer coordinates the operation.
    pub originator: NodeName,
    /// The client that asked for the operation.
    pub client: String,
    /// Whether the result was taken from an identical request with which this one was merged.
    pub merged: bool,
    /// The result of the agent run.
    pub outcome: Outcome,
}

/// A request to a peer to coordinate an operation that targets the sender.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Relay {
    /// The id of the operation under which the sender waits for the result.
    pub stand_in: OperationId,
    /// The name of the node to be fenced.
    pub target: NodeName,
    /// The action, as requested.
    pub action: Action,
    /// The timeout per device.
    pub base: Seconds,
    /// The delay in seconds before the first device runs; a negative value disables all delays.
    pub delay: i32,
    /// Whether the target may fence itself.
    pub allow_self: bool,
}

/// The result of an operation, as broadcast to all fencers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OperationResult {
    /// Id of the operation.
    pub operation: OperationId,
    /// The node that was to be fenced.
    pub target: NodeName,
    /// The requested fencing action.
    pub action: Action,
    /// The node whose fencer coordinates the operation.
    pub originator: NodeName,
    /// The client that requested the operation.
    pub client: String,
    /// The node that executed the fencing, or `a human` for a manual confirmation; `None` if unknown.
    pub delegate: Option<NodeName>,
    /// The result of the operation. Success means that the target is fenced.
    pub outcome: Outcome,
}

/// The state of a fencing operation. The values are those of Pacemaker's protocol.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum State {
    /// The fencers are being queried for capable devices.
    Query = 0,
    /// A device is executing the action.
    Exec = 1,
    /// The target is fenced.
    Done = 2,
    /// The operation was merged with an identical one, and will receive its result.
    Duplicate = 3,
    /// The target is not known to be fenced.
    Failed = 4,
}

impl State {
    /// Whether the operation is still pending.
    pub fn is_pending(self) -> bool {
        !matches!(self, Self::Done | Self::Failed)
    }

    /// The state's name in status displays.
    pub fn text(self) -> &'static str {
        match self {
            Self::Query => "querying",
            Self::Exec => "executing",
            Self::Done => "completed",
            Self::Duplicate => "duplicate",
            Self::Failed => "failed",
        }
    }

    /// The state with this number.
    pub fn from_number(number: u8) -> Option<Self> {
        [Self::Query, Self::Exec, Self::Done, Self::Duplicate, Self::Failed]
            .into_iter()
            .find(|state| *state as u8 == number)
    }
}

/// One record of a history, as peers and clients see it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HistoryEntry {
    /// Id of the operation.
    pub operation: OperationId,
    /// The node to be fenced.
    pub target: NodeName,
    /// The action, as requested.
    pub action: Action,
    /// The node whose fencer coordinates the operation.
    pub originator: NodeName,
    /// The node that executed the fencing, or `a human` for a manual confirmation; `None` if unknown.
    pub delegate: Option<NodeName>,
    /// The client that requested the operation.
    pub client: String,
    /// The state of the operation.
    pub state: State,
    /// When the operation completed, since the Unix epoch; zero while it is pending.
    pub completed: Duration,
    /// The result of the operation; `None` while it is pending.
    pub outcome: Option<Outcome>,
}
