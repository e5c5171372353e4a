//! Errors of a node and of a single request.

use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;

use super::{MAX_COMMAND, Stall};
use crate::Unusable;

/// Why a node failed to open, or has stopped. A stopped node takes no further part; open it again after the fix.
#[derive(Debug, Clone, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The [`Cluster`](crate::Cluster) is invalid.
    #[error(transparent)]
    Cluster(#[from] Unusable),
    /// The node's address is in use, or is not one of this host's.
    #[error("failed to listen on {0}: {1}")]
    Listen(SocketAddr, Arc<io::Error>),
    /// Reading or writing failed, for example because the disk is full.
    #[error("failed to read or write {path}: {1}", path = .0.display())]
    Storage(PathBuf, Arc<io::Error>),
    /// Another process has the state directory open.
    #[error("{} is in use by another process", .0.display())]
    Locked(PathBuf),
    /// The state directory was created by the node with this id.
    #[error("the state directory belongs to node {0}")]
    OtherNode(u32),
    /// The node's log on disk is damaged, was restored from an old copy, or contradicts the leader's. It does not open
    /// again: replace the node with one that has an empty state directory.
    #[error(
        "the log is corrupt: {0}; move the state directory aside, start this node again, and call replace_node on a member"
    )]
    Corrupt(String),
    /// The state, a command or the log cannot be encoded or decoded by this version of the program.
    #[error("incompatible data: {0}")]
    Incompatible(String),
    /// Another system call failed.
    #[error("system call failed: {0}")]
    System(Arc<io::Error>),
    /// The node's thread panicked, usually in [`StateMachine::apply`](super::StateMachine::apply).
    #[error("the node's thread panicked")]
    Panicked,
    /// A backup cannot be restored.
    #[error("failed to restore: {0}")]
    Restore(String),
    /// A singleton task was refused, because another call on this node has not ended. The node keeps running.
    #[error("this node already has a singleton task; do all of the leader's work in that one")]
    SecondSingleton,
}

impl Error {
    pub(super) fn system(error: io::Error) -> Error {
        Error::System(Arc::new(error))
    }
}

/// Why a request has no result. See [`RequestError::may_take_effect`] before you repeat it.
#[derive(Debug, Clone, thiserror::Error)]
#[non_exhaustive]
pub enum RequestError {
    /// The [request timeout](super::Node::set_request_timeout) expired.
    #[error("request timed out: {0}")]
    Timeout(Stall),
    /// This node has 4,096 requests or 64 MiB of commands in flight, or so many that this one would time out before
    /// its turn, or it is already writing a backup.
    #[error("too many requests in flight; try again later")]
    Busy,
    /// The encoded command is longer than [`MAX_COMMAND`].
    #[error("the command has {0} bytes; the limit is {MAX_COMMAND}")]
    TooLong(usize),
    /// The command does not survive serialization and deserialization.
    #[error("failed to encode the command: {0}")]
    Encoding(String),
    /// The command was applied, but its result is unavailable, because this node received its effect in a snapshot
    /// instead of applying it.
    #[error("the command was applied, but its result is unknown because this node fell behind")]
    ResultLost,
    /// The membership change is not possible.
    #[error("membership change refused: {0}")]
    Refused(String),
    /// This node was removed from the cluster.
    #[error("this node was removed from the cluster")]
    Removed,
    /// The node was shut down or dropped.
    #[error("the node has shut down")]
    Shutdown,
    /// The node has stopped after an error.
    #[error("the node has stopped: {0}")]
    Failed(Error),
    /// The backup was not written, for example because its disk is full. The node keeps running.
    #[error("the backup failed: {0}")]
    Backup(String),
}

impl RequestError {
    /// Whether the failed request may have taken effect or may still do so. If false, retrying it cannot apply it
    /// twice.
    pub fn may_take_effect(&self) -> bool {
        !matches!(
            self,
            Self::Busy | Self::TooLong(_) | Self::Encoding(_) | Self::Refused(_) | Self::Backup(_)
        )
    }
}
