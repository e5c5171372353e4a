//! The messages between a node and `corosync-qnetd`, and their wire format.
//!
//! A message is a 16-bit type, a 32-bit length and that many bytes of options. An option is a 16-bit type, a 16-bit
//! length and a value. Integers are big endian. Unknown and unused options are skipped. If an option is repeated, the
//! last value wins, except for the entries of a node list. The layout follows the public description of the QNetd
//! protocol and recorded exchanges between Debian's `corosync-qdevice` and `corosync-qnetd` 3.0.3.

mod numbers;
mod reading;
mod stream;
mod writing;

pub use stream::Stream;

use crate::device::Heuristics;
use crate::id::{NodeId, RingId};
use crate::options::TieBreaker;
use crate::votes::NodeState;
use crate::wire::MAX_MEMBERS;

use super::settings::NetAlgorithm;

/// Longest message either side accepts, without its header.
pub const MAX_LENGTH: usize = 32_768;
/// The size in bytes of a qnetd message header (type and length).
pub const HEADER: usize = 6;

/// The arbiter's decision on whether a ring gets the votes of the quorum device.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Verdict {
    /// The votes of the device count for the node's partition.
    Ack,
    /// The votes of the device do not count for the node's partition.
    Nack,
    /// The arbiter has not decided yet; the client must ask again later.
    AskLater,
    /// Not decided yet; the arbiter will send its decision later.
    WaitForReply,
    /// The previous decision still applies.
    NoChange,
}

/// Whether the arbiter supports TLS.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Tls {
    /// The arbiter does not support TLS.
    Unsupported,
    /// The arbiter uses TLS if the client requests it.
    Supported,
    /// The arbiter accepts only TLS connections.
    Required,
}

/// Which list of nodes a message carries.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ListKind {
    /// The nodes in the configuration, as sent right after connecting.
    Configured,
    /// The nodes in the configuration, as sent after the configuration has changed.
    Reconfigured,
    /// The members of the ring being synchronised.
    Members,
    /// Every node that has been a member, with its state and whether the partition is quorate.
    Quorum,
}

/// One of the messages in use between a node and an arbiter.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Message {
    /// Client to arbiter: names the client's cluster.
    Preinit {
        /// The sequence number, which every client message carries and the reply repeats.
        sequence: u32,
        /// The name of the cluster (`totem.cluster_name`).
        cluster: String,
    },
    /// Arbiter to client: states whether TLS is supported or required.
    PreinitReply {
        /// Whether the connection can or must be encrypted.
        tls: Tls,
    },
    /// Client to arbiter: starts TLS for all further traffic.
    StartTls {
        /// The sequence number. The only reply is the TLS handshake.
        sequence: u32,
    },
    /// Client to arbiter: identifies the node and requests an algorithm and its settings.
    Init {
        /// The sequence number, which the reply repeats.
        sequence: u32,
        /// The id of the client's node.
        node: NodeId,
        /// The algorithm with which the arbiter is to choose a partition.
        algorithm: NetAlgorithm,
        /// The heartbeat interval in milliseconds. The arbiter drops a client that is silent for 1.5 intervals.
        heartbeat: u32,
        /// The rule that decides which of two equal partitions gets the quorum device's votes.
        tie_breaker: TieBreaker,
        /// The ring of which the client's node is a member.
        ring: RingId,
    },
    /// Arbiter to client: accepts or rejects the client.
    InitReply {
        /// 0 on success, otherwise an error code; see [`Complaint`].
        error: u16,
        /// The maximum message size that the arbiter accepts.
        max_request: u32,
    },
    /// Arbiter to client: reports an error in a client request.
    ServerError {
        /// The number of the error; see [`Complaint`].
        error: u16,
    },
    /// Client to arbiter: sets whether a tie goes to the partition that currently has the quorum device's votes.
    SetOption {
        /// The sequence number, which the reply repeats.
        sequence: u32,
        /// Whether a tie goes to the partition that currently has the quorum device's votes.
        keep_active: bool,
    },
    /// Arbiter to client: acknowledges `SetOption`.
    SetOptionReply {
        /// The sequence number of the request being answered.
        sequence: u32,
    },
    /// Client to arbiter: a heartbeat, sent twice per heartbeat interval.
    Echo {
        /// The sequence number, which the reply repeats.
        sequence: u32,
    },
    /// Arbiter to client: the reply to a heartbeat.
    EchoReply {
        /// The sequence number of the request being answered.
        sequence: u32,
    },
    /// Client to arbiter: reports a list of nodes, on which the arbiter bases its vote.
    NodeList {
        /// The sequence number, which the reply repeats.
        sequence: u32,
        /// The type of the node list.
        kind: ListKind,
        /// The ring id, in a membership list.
        ring: Option<RingId>,
        /// Whether the partition is quorate, in a quorum list.
        quorate: Option<bool>,
        /// The nodes, with their states in the quorum list; at most 1024.
        nodes: Vec<(NodeId, Option<NodeState>)>,
        /// The result of the node's heuristics, in a membership list.
        heuristics: Heuristics,
    },
    /// Arbiter to client: the vote decision in reply to a node list.
    NodeListReply {
        /// The kind of the list that is answered.
        kind: ListKind,
        /// The ring to which the decision applies.
        ring: RingId,
        /// The arbiter's decision on whether `ring` gets the quorum device's votes.
        verdict: Verdict,
    },
    /// Arbiter to client: announces a vote decision.
    VoteInfo {
        /// The sequence number chosen by the arbiter, which the client's reply repeats.
        sequence: u32,
        /// The ring to which the decision applies.
        ring: RingId,
        /// The arbiter's decision on whether `ring` gets the quorum device's votes.
        verdict: Verdict,
    },
    /// Client to arbiter: confirms that the vote decision has been applied.
    VoteInfoReply {
        /// The sequence number of the `VoteInfo` message being confirmed.
        sequence: u32,
    },
    /// Client to arbiter: the result of the heuristics has changed.
    HeuristicsChange {
        /// The sequence number, which the reply repeats.
        sequence: u32,
        /// The new result of the node's heuristics.
        heuristics: Heuristics,
    },
    /// Arbiter to client: the vote decision after a change of the heuristics result.
    HeuristicsReply {
        /// The ring to which the decision applies.
        ring: RingId,
        /// The arbiter's vote decision, taking the new heuristics result into account.
        verdict: Verdict,
    },
}

/// The error codes with which `corosync-qnetd` has been observed to reject a client.
#[doc(alias = "ErrorCode")]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, thiserror::Error)]
pub enum Complaint {
    /// The arbiter does not support the algorithm (error 12).
    #[error("the configured algorithm is not supported by qnetd")]
    Algorithm,
    /// The heartbeat interval is outside the arbiter's limits (error 13).
    #[error(
        "the heartbeat interval is outside the range that qnetd accepts (by default 1 to 120 seconds)"
    )]
    Heartbeat,
    /// Other nodes of the cluster use a different tie-breaker (error 15).
    #[error("other nodes of the cluster have another tie_breaker")]
    TieBreakerDiffers,
    /// Other nodes of the cluster use a different algorithm (error 16).
    #[error("other nodes of the cluster have another algorithm")]
    AlgorithmDiffers,
    /// A node with the same id is already connected (error 17). This also occurs until the arbiter notices that an
    /// earlier connection is dead.
    #[error("a node with the same node id and cluster name is connected already")]
    DuplicateNode,
    /// Any other error, with its number.
    #[error("qnetd error code {0}")]
    Other(u16),
}

impl From<u16> for Complaint {
    fn from(code: u16) -> Complaint {
        match code {
            12 => Complaint::Algorithm,
            13 => Complaint::Heartbeat,
            15 => Complaint::TieBreakerDiffers,
            16 => Complaint::AlgorithmDiffers,
            17 => Complaint::DuplicateNode,
            other => Complaint::Other(other),
        }
    }
}

impl Complaint {
    pub(super) fn code(self) -> u16 {
        match self {
            Complaint::Algorithm => 12,
            Complaint::Heartbeat => 13,
            Complaint::TieBreakerDiffers => 15,
            Complaint::AlgorithmDiffers => 16,
            Complaint::DuplicateNode => 17,
            Complaint::Other(code) => code,
        }
    }
}

/// Why received data is not a valid qnetd message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, thiserror::Error)]
pub enum Malformed {
    /// The message is longer than [`MAX_LENGTH`].
    #[error("message too large: {0} bytes (limit {MAX_LENGTH})")]
    TooLong(u32),
    /// The message type is unknown or unsupported.
    #[error("unknown message type {0}")]
    Type(u16),
    /// An option extends past the end of the message, or has an invalid length or value.
    #[error("option {option} of message type {kind} is not well-formed")]
    Option {
        /// The type of the message.
        kind: u16,
        /// The type of the option.
        option: u16,
    },
    /// A required option is missing.
    #[error("message type {kind} lacks option {option}")]
    Missing {
        /// The type of the message.
        kind: u16,
        /// The type of the option.
        option: u16,
    },
    /// A node list has more entries than the maximum cluster size.
    #[error("the node list has more than {MAX_MEMBERS} nodes")]
    TooManyNodes,
}

impl Malformed {
    /// Whether the client asked for an algorithm other than `ffsplit` and `lms`.
    pub(super) fn is_unknown_algorithm(self) -> bool {
        self == Malformed::Option { kind: numbers::kind::INIT, option: numbers::option::ALGORITHM }
    }
}

#[cfg(test)]
mod tests;
