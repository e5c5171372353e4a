//! A snapshot of a node's ring, quorum and process group state, for status tools.

use std::collections::BTreeMap;

use quorum::status::Status;
use serde::{Deserialize, Serialize};

/// A snapshot of the ring's state as one node sees it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RingReport {
    /// Id of the node that reports.
    pub node: u32,
    /// State of the ring protocol: operational, gather, commit, recovery or left.
    pub phase: String,
    /// The current ring; `None` while a membership is being formed.
    pub ring: Option<RingName>,
    /// The links to the other nodes.
    pub links: Vec<LinkReport>,
    /// The quorum status, as `corosync-quorumtool` prints it.
    pub votes: String,
    /// Whether this node's partition has quorum.
    pub quorate: bool,
    /// Milliseconds until the quorum state expires unless the token is received again; `None` while a membership is
    /// being formed.
    pub holds_for_ms: Option<u64>,
    /// Counters by name.
    pub counters: Vec<(String, u64)>,
    /// The process groups and their members.
    pub groups: Vec<GroupReport>,
    /// The transport: knet, udpu or udp.
    pub transport: String,
    /// The nodes that the configuration lists.
    pub nodes: Vec<NodeReport>,
    /// The configuration and derived values under corosync's cmap names: key, type, value. The encryption key is
    /// excluded.
    pub map: Vec<(String, String, String)>,
    /// [`RingReport::votes`] as data.
    pub quorum: Option<Status>,
    /// Time of the snapshot, in human-readable form.
    pub date: String,
    /// How often each node has joined the ring.
    pub joins: BTreeMap<u32, u32>,
}

/// A node that the configuration lists.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeReport {
    /// Id of the node.
    pub node: u32,
    /// Its name, or its id if it has none.
    pub name: String,
    /// Its addresses by link.
    pub addresses: Vec<(u8, String)>,
}

/// A ring's id and members.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RingName {
    /// The node that formed it.
    pub representative: u32,
    /// Its sequence number.
    pub sequence: u64,
    /// Its members, by id.
    pub members: Vec<u32>,
}

/// A link to another node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LinkReport {
    /// Id of the other node.
    pub node: u32,
    /// Number of the link, from 0.
    pub link: u8,
    /// The other node's address on it.
    pub address: String,
    /// Whether the peer answers on this link.
    pub connected: bool,
    /// Smoothed round-trip time in microseconds.
    pub round_trip_us: u64,
    /// Largest datagram that was answered, in bytes.
    pub mtu: u64,
}

/// A process group with its members.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupReport {
    /// Name of the group, printable.
    pub name: String,
    /// Node and process of its members.
    pub members: Vec<(u32, u32)>,
}

/// The cmap key of the tolerance in force, in milliseconds.
pub const TOLERANCE: &str = "runtime.config.totem.tolerance";

impl RingReport {
    /// How long a node may be silent. Releases that do not report it wait for the token timeout.
    pub fn tolerance(&self) -> Option<std::time::Duration> {
        let find = |name: &str| self.map.iter().find(|(key, ..)| key == name);
        let (.., ms) = find(TOLERANCE).or_else(|| find("runtime.config.totem.token"))?;
        ms.parse().ok().map(std::time::Duration::from_millis)
    }
}
