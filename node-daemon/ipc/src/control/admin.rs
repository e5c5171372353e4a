//! Administrative requests: reload, change votes and cmap keys, shut down, or kill another node.

use std::collections::BTreeSet;

use quorum::votes::Refusal;
use serde::{Deserialize, Serialize};

/// An administrative request to a running node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Order {
    /// Reload `corosync.conf` on all nodes.
    Reload,
    /// Set the expected votes of the running cluster.
    Expected(u32),
    /// Set the votes of a node.
    Votes {
        /// The node's name or id.
        node: String,
        /// The node's new number of votes.
        votes: u32,
    },
    /// Cancel `wait_for_all`.
    CancelWaiting,
    /// Shut this node down cleanly.
    ShutDown,
    /// Make the node with this id exit immediately; its peers see a node failure.
    Kill(u32),
    /// Reopen the log files.
    ReopenLogs,
    /// Change a cmap key on this node.
    Key(KeyChange),
    /// Reset statistics counters.
    ClearCounters(Counters),
}

/// A request to validate a staged change on all nodes, and to apply it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StagedOrder {
    /// The id under which the change is staged.
    pub change: u64,
    /// Only validate it.
    pub trial: bool,
    /// The ids of the nodes that must take part.
    pub required: BTreeSet<u32>,
}

/// A change of one key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyChange {
    /// Name of the key.
    pub key: String,
    /// The new cmap type name and value, both as text; `None` deletes the key.
    pub value: Option<(String, String)>,
}

/// Counters that can be cleared.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Counters {
    /// Ring protocol counters.
    Ring,
    /// Link counters.
    Links,
    /// Scheduling pauses of the messaging subsystem (`schedmiss`).
    Misses,
    /// All of the above.
    All,
}

/// Error codes for a rejected request, named after corosync's `CS_ERR_*` codes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Code {
    /// A parameter is invalid.
    InvalidParam,
    /// There is no such node.
    NameNotFound,
    /// Temporary failure; retry later.
    TryAgain,
    /// The operation is not permitted.
    Access,
    /// The named object does not exist.
    NotExist,
    /// The name is too long or otherwise invalid.
    NameTooLong,
    /// A capacity limit is reached.
    NoMemory,
}

impl Code {
    /// The number of the error in corosync's interfaces.
    pub fn number(self) -> u8 {
        match self {
            Code::TryAgain => 6,
            Code::InvalidParam => 7,
            Code::NoMemory => 8,
            Code::Access => 11,
            Code::NotExist => 12,
            Code::NameTooLong => 13,
            Code::NameNotFound => 17,
        }
    }
}

impl std::fmt::Display for Code {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Code::InvalidParam => "CS_ERR_INVALID_PARAM",
            Code::NameNotFound => "CS_ERR_NAME_NOT_FOUND",
            Code::TryAgain => "CS_ERR_TRY_AGAIN",
            Code::Access => "CS_ERR_ACCESS",
            Code::NotExist => "CS_ERR_NOT_EXIST",
            Code::NameTooLong => "CS_ERR_NAME_TOO_LONG",
            Code::NoMemory => "CS_ERR_NO_MEMORY",
        })
    }
}

/// The reason why a request was rejected without changing anything.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Refused {
    /// The error code.
    pub code: Code,
    /// The error message.
    pub reason: String,
}

/// The result of a request on the node that received it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Answer {
    /// The error, if the request was rejected.
    pub refused: Option<Refused>,
    /// Keys that a reload changed, added or removed.
    pub changed: Vec<String>,
    /// Warnings, such as a member whose `config_version` differs.
    pub notices: Vec<String>,
    /// Errors for changes that could not be applied.
    pub errors: Vec<String>,
}

impl Answer {
    /// An answer that rejects the request.
    pub fn refused(code: Code, reason: &dyn std::fmt::Display) -> Answer {
        Answer { refused: Some(Refused { code, reason: reason.to_string() }), ..Answer::default() }
    }
}

impl From<Result<(), Refusal>> for Answer {
    fn from(result: Result<(), Refusal>) -> Answer {
        let Err(refusal) = result else { return Answer::default() };
        let code = match refusal {
            Refusal::UnknownNode(_) => Code::NameNotFound,
            Refusal::TryAgain => Code::TryAgain,
            _ => Code::InvalidParam,
        };
        Answer::refused(code, &refusal)
    }
}
