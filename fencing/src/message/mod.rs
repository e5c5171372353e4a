//! What fencers say to one another, as types; the wire module writes them as bytes.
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
    /// The owner of a new operation asks all who can fence the target.
    Query(Query),
    /// Devices at one fencer that can.
    QueryReply(QueryReply),
    /// The owner asks one fencer to run a device.
    Fence(FenceRequest),
    /// What became of it.
    FenceReply(FenceReply),
    /// A fencer asks another one to own an operation against itself.
    Relay(Relay),
    /// The end of an operation, told to all.
    Result(OperationResult),
    /// How long an operation that was relayed may take.
    TimeoutUpdate {
        /// Id of the operation at its owner.
        operation: OperationId,
        /// Its time in total.
        total: Seconds,
    },
    /// Records of one fencer's history.
    History {
        /// Whether it is an answer, which is merged and not answered again.
        differential: bool,
        /// At most [`MAX_ENTRIES`] records.
        entries: Vec<HistoryEntry>,
    },
    /// Forget the finished operations, of one target or of all.
    HistoryCleanup {
        /// The target; `None` for all.
        target: Option<NodeName>,
    },
}

/// Question of an owner; the sender is the originator.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Query {
    /// Id of the new operation.
    pub operation: OperationId,
    /// Stand-in of the fencer that relayed the request.
    pub relay: Option<OperationId>,
    /// The name of the node to be fenced.
    pub target: NodeName,
    /// The action as it was requested: off, reboot or on.
    pub action: Action,
    /// The client that asked for it.
    pub client: String,
    /// Time for one device if it has none of its own.
    pub base: Seconds,
    /// Whether the target may fence itself.
    pub allow_self: bool,
}

/// Answer to a [`Query`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct QueryReply {
    /// Id from the query.
    pub operation: OperationId,
    /// Number of the fencer process that answers, to be given back with requests to it.
    pub incarnation: u64,
    /// The devices that can fence the target.
    pub offers: Vec<Offer>,
}

/// Request to run a device, or the best device, against a target.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FenceRequest {
    /// Id of the operation.
    pub operation: OperationId,
    /// Number of the request within the operation. The reply repeats it, so that a late or doubled
    /// reply is never taken for the answer to another request.
    pub attempt: u32,
    /// Fencer process whose offer this takes. Any other process of that node refuses, so that a
    /// message that arrives twice, once before and once after a restart, runs no agent twice.
    pub incarnation: u64,
    /// The name of the node to be fenced.
    pub target: NodeName,
    /// The action of the agent.
    pub action: Action,
    /// The client that asked for it.
    pub client: String,
    /// Node of the operation's owner.
    pub originator: NodeName,
    /// Time for the agent, without delays.
    pub timeout: Seconds,
    /// Seconds to wait first; negative for no delay at all.
    pub delay: i32,
    /// The device, in a topology.
    pub device: Option<DeviceId>,
    /// Whether success of this request is success of the operation. Only then may the executor
    /// tell all on behalf of an owner that fences itself.
    pub completes: bool,
}

/// What became of a [`FenceRequest`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FenceReply {
    /// Id of the operation.
    pub operation: OperationId,
    /// Number of the request, copied from it.
    pub attempt: u32,
    /// The device, copied from the request.
    pub device: Option<DeviceId>,
    /// The target, copied from the request.
    pub target: NodeName,
    /// The action, copied from the request.
    pub action: Action,
    /// Node of the operation's owner.
    pub originator: NodeName,
    /// The client that asked for the operation.
    pub client: String,
    /// Answered with the result of another request for the same.
    pub merged: bool,
    /// What became of the agent run.
    pub outcome: Outcome,
}

/// Request to own an operation against the sender.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Relay {
    /// The id of the operation under which the sender waits for the result.
    pub stand_in: OperationId,
    /// The name of the node to be fenced.
    pub target: NodeName,
    /// The action, as requested.
    pub action: Action,
    /// Time for one device.
    pub base: Seconds,
    /// Delay of the first device; negative for none at all.
    pub delay: i32,
    /// Whether the target may fence itself.
    pub allow_self: bool,
}

/// The end of an operation, as all fencers are told of it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OperationResult {
    /// Id of the operation.
    pub operation: OperationId,
    /// The node that was to be fenced.
    pub target: NodeName,
    /// Its action, as requested.
    pub action: Action,
    /// Node of its owner.
    pub originator: NodeName,
    /// The client that asked for it.
    pub client: String,
    /// Who executed it: the name of a node, or `a human`; `None` if that is not known.
    pub delegate: Option<NodeName>,
    /// Success means that the target is fenced.
    pub outcome: Outcome,
}

/// State of an operation, with its number on the classic wire.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum State {
    /// Devices are being looked for.
    Query = 0,
    /// A device is at work.
    Exec = 1,
    /// The target is fenced.
    Done = 2,
    /// Another operation does the same; its result will be taken over.
    Duplicate = 3,
    /// The target is not known to be fenced.
    Failed = 4,
}

impl State {
    /// Whether the end is still open.
    pub fn is_pending(self) -> bool {
        !matches!(self, Self::Done | Self::Failed)
    }

    /// As status displays show it.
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
    /// Node of its owner.
    pub originator: NodeName,
    /// Who executed it: the name of a node, or `a human`; `None` if that is not known.
    pub delegate: Option<NodeName>,
    /// The client that asked for it.
    pub client: String,
    /// How far it has come.
    pub state: State,
    /// When it ended, since the Unix epoch; zero while pending.
    pub completed: Duration,
    /// How it ended; `None` while it is pending.
    pub outcome: Option<Outcome>,
}
