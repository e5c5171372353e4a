//! What a node reports about itself and the cluster.

use std::fmt;
use std::net::SocketAddr;

use serde::{Deserialize, Serialize};

use super::Error;

/// Identifies one period of leadership. Every later leader of the cluster has a higher token.
///
/// Send it with each write to an external system, and have that system reject tokens below the highest it has seen.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct FencingToken(pub(super) u64);

impl FencingToken {
    /// The token as a number.
    pub fn get(self) -> u64 {
        self.0
    }
}

impl fmt::Display for FencingToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// The cluster as one node sees it.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize)]
#[non_exhaustive]
pub struct Status {
    /// The id of the leader, if this node is in contact with one. Before acting as the leader, check the node's
    /// `leadership` method instead, because this value can be stale.
    pub leader: Option<u32>,
    /// The index of the last log entry applied to this node's copy of the state. It increases with each change.
    pub applied: u64,
    /// The cluster's nodes, by ascending id. Empty until this node has joined.
    pub nodes: Vec<NodeStatus>,
    /// Why this node cannot serve requests now; `None` if it can.
    pub stall: Option<Stall>,
}

impl Status {
    pub(super) fn stop(&mut self, error: Option<&Error>) {
        let cause = error.map_or("it was shut down".to_owned(), Error::to_string);
        (self.leader, self.stall) = (None, Some(Stall::Stopped(cause)));
    }
}

/// One node of a [`Status`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct NodeStatus {
    /// The node's id.
    pub id: u32,
    /// The address at which the node is reached, as the cluster has stored it.
    pub address: SocketAddr,
    /// Whether the node is a voter, is joining or is leaving.
    pub role: Role,
    /// False once this node has been away for the failure timeout, which takes 15 % longer to tell. A node whose disk
    /// stalls stays reachable for two minutes. Always true for the local node.
    pub reachable: bool,
}

/// A node's membership state: voter, joining or leaving.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Role {
    /// The node is a full member, and votes.
    Voter,
    /// The node is being added or replaced, and becomes a voter once it has caught up with the log.
    Joining,
    /// The node is being removed from the cluster.
    Leaving,
}

/// A change in leadership, membership or availability that a node reports to the application.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Event {
    /// This node has become the leader, and its state is current. If its leader lease only lapsed briefly and no other
    /// node led in between, the fencing token is the same as before.
    Elected(FencingToken),
    /// This node is no longer the leader. A [`Handle`](super::Handle) sends it before another node can be elected,
    /// unless the whole process is paused. A bare [`Node`](super::Node) has it only after its next turn.
    Deposed,
    /// The leader that this node is in contact with has changed; this is the new value of [`Status::leader`].
    LeaderChanged(Option<u32>),
    /// The cluster's nodes or their status have changed; this is the new value of [`Status::nodes`].
    NodesChanged(Vec<NodeStatus>),
    /// This node has been unable to serve requests for two failure timeouts, or the reason has changed.
    Stalled(Stall),
    /// This node can serve requests again after a stall.
    Resumed,
    /// A fault that an operator should look into, such as a peer with another key.
    Warning(String),
    /// This number of events was dropped, because the application did not read them in time.
    Missed(u64),
}

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Event::Elected(token) => write!(f, "this node is the leader, with token {token}"),
            Event::Deposed => write!(f, "this node is no longer the leader"),
            Event::LeaderChanged(Some(node)) => write!(f, "the leader is node {node}"),
            Event::LeaderChanged(None) => write!(f, "there is no leader"),
            Event::NodesChanged(nodes) => {
                let nodes: Vec<String> = nodes.iter().map(NodeStatus::to_string).collect();
                write!(f, "nodes: {}", nodes.join(", "))
            }
            Event::Stalled(stall) => write!(f, "stalled: {stall}"),
            Event::Resumed => write!(f, "serving requests again"),
            Event::Warning(text) => write!(f, "warning: {text}"),
            Event::Missed(count) => write!(f, "{count} events were dropped"),
        }
    }
}

impl fmt::Display for NodeStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let role = match self.role {
            Role::Voter => "",
            Role::Joining => " (joining)",
            Role::Leaving => " (leaving)",
        };
        write!(f, "{}{role}{}", self.id, if self.reachable { "" } else { " (unreachable)" })
    }
}

/// Why a node cannot serve requests. Its `Display` text also suggests a remedy.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Stall {
    /// A new cluster is created only when all its nodes are running, and the nodes with these ids are unreachable.
    Bootstrapping(Vec<u32>),
    /// The peer with this id was started with a different list of nodes or addresses, so the cluster cannot be created.
    NodeListMismatch(u32),
    /// The cluster already exists, and this node (with this id) has not been added to it.
    NotAdded(u32),
    /// The cluster knows this node's id with a different state directory, so the node must be replaced before it can
    /// join.
    NotReplaced(u32),
    /// This node was removed.
    Removed,
    /// The voters with these ids are unreachable, and the remaining voters are not a majority.
    NoQuorum(Vec<u32>),
    /// A majority is reachable, but no leader is.
    NoLeader,
    /// This node is receiving the state or the log from the leader.
    CatchingUp(u32),
    /// The node with this id is being added or replaced, but no process with an empty state directory answers at its
    /// address.
    AwaitingNode(u32),
    /// The removal of the node with this id is delayed, because without it the reachable voters would not be a
    /// majority.
    RemovalUnsafe(u32),
    /// There is a leader and a quorum, but the request took too long.
    Slow,
    /// A node was opened with a backup that this node, whose state the new cluster would start with, does not have.
    BackupMismatch(u32),
    /// This node has stopped, for this cause. The rest of its status is no longer updated.
    Stopped(String),
}

impl fmt::Display for Stall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let list = |ids: &[u32]| ids.iter().map(u32::to_string).collect::<Vec<_>>().join(", ");
        match self {
            Stall::Bootstrapping(missing) => write!(
                f,
                "a new cluster needs all its nodes once (unreachable: {}); start them with the same key, and check \
                 their addresses or host names",
                list(missing)
            ),
            Stall::NodeListMismatch(node) => write!(
                f,
                "node {node} has a different node list; restart the nodes of a new cluster with the same list"
            ),
            Stall::NotAdded(node) => {
                write!(f, "node {node} is not a member of the cluster; call add_node on a member")
            }
            Stall::NotReplaced(node) => {
                write!(
                    f,
                    "node {node} has lost its state directory; call replace_node on a member, or if a majority of the \
                     directories is lost, restore a backup or a survivor's log"
                )
            }
            Stall::Removed => write!(
                f,
                "this node was removed from the cluster; to add it again, empty its state directory first"
            ),
            Stall::NoQuorum(missing) => write!(
                f,
                "no quorum (unreachable: {}); start those nodes with their state directories, or repair the network",
                list(missing)
            ),
            Stall::NoLeader => {
                write!(f, "no leader; if this lasts, check that all nodes can reach each other")
            }
            Stall::CatchingUp(node) => {
                write!(f, "node {node} is catching up; this needs a leader and time")
            }
            Stall::AwaitingNode(node) => write!(
                f,
                "waiting for node {node}; start it at its address with an empty state directory, or call cancel_replacement \
                 or remove_node"
            ),
            Stall::RemovalUnsafe(node) => write!(
                f,
                "removing node {node} would lose quorum; start or remove the unreachable nodes first"
            ),
            Stall::BackupMismatch(node) => write!(
                f,
                "a new cluster starts with the state of node {node}; restore the same backup there"
            ),
            Stall::Stopped(cause) => write!(f, "this node has stopped: {cause}"),
            Stall::Slow => write!(f, "the cluster is slow; check the load, disks and network"),
        }
    }
}
