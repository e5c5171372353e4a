//! Calls: a command sends a request to one member over the ring, and a process there answers it.

use std::path::PathBuf;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::control::Failure;

/// Most bytes of a request or an answer.
pub const MAX_PAYLOAD: usize = 256 << 10;
/// The longest time that a call may run.
pub const MAX_TIMEOUT: Duration = Duration::from_secs(600);
/// What a caller's node allows for the ring, on top of the call's timeout.
pub const TRANSIT: Duration = Duration::from_secs(2);

/// A command's request to its own node.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Request {
    /// The name or id of the node that is to answer.
    pub node: String,
    /// The answering process is killed after this time.
    pub timeout: Duration,
    /// The input of the answering process.
    pub payload: String,
}

/// The output of the answering process.
pub type Answer = Result<String, CallError>;

/// Why a call has no answer. Encoded by position: only append.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[non_exhaustive]
pub enum CallError {
    /// The caller's own node is not running, or stopped during the call.
    #[error("the cluster is not running on this host")]
    NoLocalNode,
    /// The caller is neither root nor the user of its node.
    #[error("permission denied; run this command as root")]
    PermissionDenied,
    /// The addressee is not in the node list.
    #[error("no such node in corosync.conf")]
    UnknownNode,
    /// The addressee is no member, or left during the call.
    #[error("the node is offline")]
    NotAMember,
    /// The addressee does not know calls, or this one.
    #[error("the node runs an older release")]
    OlderRelease,
    /// Either node has reached its limit of calls. The call did not run.
    #[error("too many requests are in progress; try again")]
    Busy,
    /// The request or the answer exceeds [`MAX_PAYLOAD`].
    #[error("the request or its answer exceeds {} KiB", MAX_PAYLOAD >> 10)]
    TooLarge,
    /// The call may have run, in part or whole.
    #[error("the node did not answer in time")]
    Timeout,
    /// The call ran and failed.
    #[error("{0}")]
    Failed(String),
    /// The call is secret, and was not sent.
    #[error("the ring is not encrypted, so no secret may be sent over it")]
    NotEncrypted,
}

impl From<Failure> for CallError {
    fn from(failure: Failure) -> CallError {
        match failure {
            Failure::Unsupported => CallError::OlderRelease,
            Failure::PermissionDenied => CallError::PermissionDenied,
            Failure::Busy => CallError::Busy,
            Failure::TooLarge => CallError::TooLarge,
            Failure::Timeout => CallError::Timeout,
        }
    }
}

/// Converts the raw output, in which a child process may have printed anything before the reply.
pub fn text(output: Result<Vec<u8>, CallError>) -> Answer {
    output.map(|bytes| String::from_utf8_lossy(&bytes).into_owned())
}

/// What the answering process is told about its node: the first line of its input, as JSON.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Here {
    /// The node's name.
    pub node: String,
    /// Its state directory.
    pub state: PathBuf,
    /// Its `corosync.conf`.
    pub configuration: PathBuf,
    /// Its root of OCF agents.
    pub ocf_root: PathBuf,
    /// Its directory of fence agents.
    pub fence_agents: PathBuf,
}
