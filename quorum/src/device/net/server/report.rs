//! What the server reports: log events and the state of connected nodes.

use std::fmt;
use std::net::IpAddr;

use super::{MAX_CLUSTER_NODES, MAX_NODES};
use crate::device::Heuristics;
use crate::device::net::{Complaint, Malformed, NetAlgorithm};
use crate::id::{NodeId, RingId};

/// Why a connection ended.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[allow(missing_docs)]
pub enum Reason {
    #[error("the client closed the connection")]
    Closed,
    #[error("{0}")]
    Failed(String),
    #[error("handshake timeout")]
    HandshakeTimeout,
    #[error("too many connections are in their handshake")]
    Displaced,
    #[error(
        "too many nodes are connected (limit {MAX_CLUSTER_NODES} per cluster, {MAX_NODES} in total)"
    )]
    Full,
    #[error("the client did not start TLS; set quorum.device.net.tls to required")]
    NoTls,
    #[error("the certificate is not the one enrolled for cluster {0:?}")]
    NotEnrolled(String),
    #[error("{0}")]
    Refused(Complaint),
    #[error("protocol error: {0}")]
    Malformed(Malformed),
    #[error("protocol error: unexpected message")]
    Unexpected,
    #[error("heartbeat timeout")]
    Silent,
    #[error("the node did not acknowledge the withdrawal of the vote")]
    Unacknowledged,
}

/// An event for the log.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs)]
pub enum Notice {
    /// A connection ended before it identified a node.
    Rejected {
        address: IpAddr,
        reason: Reason,
    },
    Connected {
        cluster: String,
        node: NodeId,
        address: IpAddr,
    },
    Disconnected {
        cluster: String,
        node: NodeId,
        reason: Reason,
    },
    Vote {
        cluster: String,
        node: NodeId,
        ring: RingId,
        cast: bool,
    },
    /// Accepting connections failed, and is retried.
    AcceptFailed(String),
}

impl fmt::Display for Notice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Notice::Rejected { address, reason } => {
                write!(f, "rejected a connection from {address}: {reason}")
            }
            Notice::Connected { cluster, node, address } => {
                write!(f, "cluster {cluster}: node {node} connected from {address}")
            }
            Notice::Disconnected { cluster, node, reason } => {
                write!(f, "cluster {cluster}: node {node} disconnected: {reason}")
            }
            Notice::Vote { cluster, node, ring, cast } => {
                let verb = if *cast { "granted" } else { "denied" };
                write!(f, "cluster {cluster}: vote {verb} to node {node} in ring {ring}")
            }
            Notice::AcceptFailed(error) => {
                write!(f, "failed to accept a connection: {error}; retrying")
            }
        }
    }
}

/// The state of a connected node.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct NodeReport {
    /// The name of its cluster.
    pub cluster: String,
    /// The algorithm of its cluster.
    pub algorithm: NetAlgorithm,
    /// Its id.
    pub node: NodeId,
    /// The address from which it connected.
    pub address: IpAddr,
    /// The ring that it reported last.
    pub ring: RingId,
    /// The result of its heuristics.
    pub heuristics: Heuristics,
    /// Whether it has the vote; `None` until that is decided for its ring.
    pub vote: Option<bool>,
}
