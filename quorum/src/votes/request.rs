//! Requests of clients, and the reasons for which they are refused.

use crate::id::{NodeId, RingId};

/// A request of a client on this node. Each is answered by exactly one
/// [`Output::Reply`](super::Output::Reply).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// Set the expected votes of the running cluster.
    SetExpected(u32),
    /// Set the votes of a node, `None` for the local one.
    SetVotes {
        /// The id of the node; `None` for the local one.
        node: Option<NodeId>,
        /// The node's new number of votes.
        votes: u32,
    },
    /// Cancel `wait_for_all` on all nodes.
    CancelWaiting,
    /// This node is about to leave cleanly; with `allow_downscale` the other nodes reduce their expected votes.
    Leave,
    /// A request of the local quorum device daemon.
    Device(DeviceRequest),
}

/// A request of the local quorum device daemon.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DeviceRequest {
    /// Register the device. All nodes must use the same name.
    Register {
        /// Name, 1 to 254 bytes.
        name: String,
    },
    /// Remove the device, whose votes then no longer count.
    Unregister {
        /// The name under which the quorum device is registered.
        name: String,
    },
    /// Rename the quorum device on all nodes.
    Rename {
        /// The current name of the quorum device.
        old: String,
        /// The new name of the quorum device, 1 to 254 bytes.
        new: String,
    },
    /// The periodic poll that carries the arbiter's decision. If polls stop, the device's votes no longer count.
    Poll {
        /// The name under which the quorum device is registered.
        name: String,
        /// Whether this node's partition has the device's votes.
        cast: bool,
        /// The ring to which the decision applies.
        ring: RingId,
    },
    /// Let the device give quorum to a partition without majority.
    MasterWins {
        /// The name under which the quorum device is registered.
        name: String,
        /// Whether `master_wins` is allowed.
        allow: bool,
    },
    /// Publish extra information about this node's quorum device to all nodes, at most 4096 bytes. An empty value
    /// clears it.
    ExtraInfo(Vec<u8>),
}

/// Why the quorum service rejected a request. A rejected request changes nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, thiserror::Error)]
pub enum Refusal {
    /// The number of expected votes is below the number of present votes.
    #[error("expected votes {expected} are fewer than the {total} votes present")]
    ExpectedTooLow {
        /// Requested number of expected votes.
        expected: u32,
        /// The votes that are present now.
        total: u32,
    },
    /// This partition would lose its quorum.
    #[error(
        "the partition would lose quorum: {quorum} votes would be needed, but only {total} are present"
    )]
    WouldLoseQuorum {
        /// Votes needed for quorum after the change.
        quorum: u32,
        /// Votes present after the change.
        total: u32,
    },
    /// No node with this id has been a member.
    #[error("node {0} is not known")]
    UnknownNode(NodeId),
    /// The name in the request differs from the name of the registered quorum device.
    #[error("the name does not match the registered quorum device")]
    WrongName,
    /// A name must be 1 to 254 bytes, extra information at most 4096.
    #[error(
        "a quorum device name must have 1 to 254 bytes, and its extra information at most 4096"
    )]
    TooLong,
    /// Another device is registered in the cluster.
    #[error("another quorum device is registered")]
    Exists,
    /// No device is registered on this node.
    #[error("no quorum device is registered on this node")]
    NotRegistered,
    /// The decision of the device applies to another ring than the present one.
    #[error("ignored a quorum device poll for a different ring id")]
    StaleRing,
    /// No quorum device is configured, or its configuration conflicts with other quorum options.
    #[error(
        "Registration of quorum device is disabled by incorrect corosync.conf. See logs for more information"
    )]
    DeviceDisabled,
    /// Too many requests are in flight, or the membership changed during the request.
    #[error("try again")]
    TryAgain,
}
