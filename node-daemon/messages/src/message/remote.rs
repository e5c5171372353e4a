//! Requests and events on this node's connections to Pacemaker Remote nodes, including guest nodes.

use serde::{Deserialize, Serialize};

use super::{Body, ExecutorEvent, ExecutorRequest};

/// The node on which an executor runs: the local node or a Pacemaker Remote node.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ExecutorPlace {
    /// The executor of the local node.
    Here,
    /// The executor of the named Pacemaker Remote node, to which the local node is connected.
    Remote(String),
}

/// A request to be sent over the connection to a Pacemaker Remote node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RemoteRequest {
    /// The name of the Pacemaker Remote node.
    pub node: String,
    /// The command for the connection to the Pacemaker Remote node.
    pub order: RemoteOrder,
}

/// A command for the connection to a Pacemaker Remote node.
#[doc(alias = "command")]
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum RemoteOrder {
    /// A request to the remote executor.
    Executor(ExecutorRequest),
    /// Accept the remote node's shutdown request; it is released once its resources have stopped.
    LetGo,
    /// Declare the connection lost, because the cluster has found that the remote node is gone.
    GiveUp,
}

/// An event on the connection to a Pacemaker Remote node, with the node's name.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RemoteEvent {
    /// The name of the Pacemaker Remote node.
    pub node: String,
    /// The event that occurred on the connection to the Pacemaker Remote node.
    pub news: RemoteNews,
}

/// An event on the connection to a Pacemaker Remote node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum RemoteNews {
    /// An event from the remote executor.
    Executor(ExecutorEvent),
    /// The connection is established. The result of the action that opened it follows.
    Connected {
        /// Whether the connection migrated from another cluster node.
        moved: bool,
        /// The uptime of the remote executor in seconds, if it reports one.
        uptime_s: Option<u64>,
        /// The start state that the node requests, such as `standby`.
        start_state: Option<String>,
    },
    /// The connection was lost; the results of its pending operations will not arrive.
    Lost,
    /// The remote node requests a graceful shutdown.
    Leaving,
}

impl ExecutorRequest {
    /// The message that has the local executor carry this request out at `place`.
    pub fn at(self, place: ExecutorPlace) -> Body {
        match place {
            ExecutorPlace::Here => self.into(),
            ExecutorPlace::Remote(node) => {
                RemoteRequest { node, order: RemoteOrder::Executor(self) }.into()
            }
        }
    }
}
