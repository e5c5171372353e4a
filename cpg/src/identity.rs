//! Identifiers of nodes, node incarnations and rings.

use std::fmt;
use std::num::NonZeroU32;

/// A cluster node id. It is never zero, because zero means "no node" on the wire.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct NodeId(NonZeroU32);

cluster_types::node_id_conversions!(NodeId, cluster_types::NodeId);

impl TryFrom<u32> for NodeId {
    type Error = ZeroNodeId;
    fn try_from(value: u32) -> Result<NodeId, ZeroNodeId> {
        NodeId::new(value).ok_or(ZeroNodeId)
    }
}

impl fmt::Debug for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "n{}", self.0)
    }
}

/// Zero was given where a node id is needed; ids run from 1 to 4294967295.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("node id 0 is reserved; ids run from 1 to 4294967295")]
pub struct ZeroNodeId;

/// A random number drawn once per start of a node. It distinguishes two starts of one node even
/// when the stored ring sequence was lost.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct Incarnation(pub u64);

/// The id of one Totem ring (membership): the node that formed it, its sequence number, and that node's
/// [`Incarnation`]. Displayed as in corosync, `representative.sequence` in hexadecimal; the incarnation is used only in
/// comparisons.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RingId {
    /// The ring sequence number, which increases with every ring that a node joins.
    pub sequence: u64,
    /// The lowest node id of the ring.
    pub representative: NodeId,
    /// The random per-start id of the representative node at the time it formed the ring.
    pub incarnation: Incarnation,
}

impl fmt::Display for RingId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:x}.{:x}", self.representative.get(), self.sequence)
    }
}

impl fmt::Debug for RingId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ring_ids_print_in_hexadecimal_and_compare_with_their_incarnation() {
        let node = NodeId::new(10).unwrap();
        let ring = RingId { sequence: 0x3f0, representative: node, incarnation: Incarnation(1) };
        assert_eq!(ring.to_string(), "a.3f0");
        assert_ne!(ring, RingId { incarnation: Incarnation(2), ..ring });
        assert_eq!(NodeId::try_from(0), Err(ZeroNodeId));
    }
}
