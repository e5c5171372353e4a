//! The quorum service's records of every node that has been a member since startup.

use std::collections::BTreeMap;

use crate::id::NodeId;
use crate::wire::DeviceFlags;

/// The membership state of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum NodeState {
    /// The node is a member of the current ring.
    Member,
    /// The node was seen earlier but is not in the current ring.
    Dead,
    /// The node is in the ring but is about to exit cleanly; its votes do not count.
    Leaving,
}

impl NodeState {
    /// The state's numeric code in notifications: 1 (member), 2 (dead) or 3 (leaving).
    #[must_use]
    pub fn number(self) -> u32 {
        match self {
            NodeState::Member => 1,
            NodeState::Dead => 2,
            NodeState::Leaving => 3,
        }
    }
}

/// The quorum service's record of one node.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct NodeRecord {
    /// Whether the node is a member, dead or leaving.
    pub state: NodeState,
    /// The node's votes.
    pub votes: u32,
    /// The state of the node's quorum device, as the node last announced it.
    pub device: DeviceFlags,
    /// The information published by the node's quorum device daemon; empty if there is none.
    pub extra_info: Vec<u8>,
    /// Fingerprint of its settings.
    pub(crate) digest: u32,
}

/// The records of every node that has been a member since startup, by node id.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct NodeTable(BTreeMap<NodeId, NodeRecord>);

/// Most nodes remembered; beyond it a dead one is forgotten for each new one.
const MOST: usize = 4096;

impl NodeTable {
    /// The record of a node.
    #[must_use]
    pub fn get(&self, id: NodeId) -> Option<&NodeRecord> {
        self.0.get(&id)
    }

    pub(super) fn get_mut(&mut self, id: NodeId) -> Option<&mut NodeRecord> {
        self.0.get_mut(&id)
    }

    /// All nodes by ascending id.
    pub fn iter(&self) -> impl Iterator<Item = (NodeId, &NodeRecord)> {
        self.0.iter().map(|(id, record)| (*id, record))
    }

    /// The nodes in the current ring whose votes count.
    pub fn members(&self) -> impl Iterator<Item = (NodeId, &NodeRecord)> {
        self.iter().filter(|(_, record)| record.state == NodeState::Member)
    }

    pub(super) fn insert(&mut self, id: NodeId, record: NodeRecord) {
        if self.0.len() >= MOST && !self.0.contains_key(&id) {
            let dead = self.iter().find(|(_, r)| r.state == NodeState::Dead).map(|(id, _)| id);
            if let Some(dead) = dead {
                self.0.remove(&dead);
            }
        }
        self.0.insert(id, record);
    }

    pub(super) fn mark_dead_except(&mut self, members: &[NodeId]) {
        for (id, record) in &mut self.0 {
            if members.binary_search(id).is_err() {
                record.state = NodeState::Dead;
                record.device = DeviceFlags::default();
                record.extra_info.clear();
            }
        }
    }
}
