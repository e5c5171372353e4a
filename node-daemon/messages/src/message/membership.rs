//! Membership and quorum notifications from the messaging subsystem.

use serde::{Deserialize, Serialize};

use crate::{NodeId, SubsystemId};

/// A node and its name.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeName {
    /// Id of the node.
    pub id: NodeId,
    /// Name of the node.
    pub name: String,
}

/// The cluster membership and its quorum state. Sent on every change, and to a subsystem when it starts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Membership {
    /// The sequence number of this membership (the Totem ring).
    pub sequence: u64,
    /// The member nodes, in ascending order.
    pub members: Vec<NodeId>,
    /// Whether the partition has quorum.
    pub quorate: bool,
    /// Whether quorum has been calculated for this membership. Until it has, no action may start.
    pub settled: bool,
    /// All nodes of the cluster's configuration.
    pub configured: Vec<NodeName>,
}

/// A delivery confirmation: this many more of the messages that this node sent to the subsystem's process group have
/// reached every member, counted in sending order. Those messages survive the loss of this node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stable(pub u64);

/// A membership change of one subsystem's process group, delivered in order with its messages.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupView {
    /// The subsystem whose instances form the group.
    pub subsystem: SubsystemId,
    /// The nodes on which the subsystem is in the group, in ascending order.
    pub members: Vec<NodeId>,
    /// The nodes that joined with this change.
    pub joined: Vec<NodeId>,
    /// The nodes that left with this change.
    pub left: Vec<NodeId>,
}
