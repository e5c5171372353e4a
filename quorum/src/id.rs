//! Identities: nodes and rings.

use std::fmt;
use std::num::NonZeroU32;

/// A cluster node id, 1 to 2³²−1. Zero is reserved for the quorum device.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct NodeId(NonZeroU32);

cluster_types::node_id_conversions!(NodeId, cluster_types::NodeId);

/// The id of a Totem ring (one cluster membership): the node that formed it and a sequence number. The number exceeds
/// that of every earlier ring of its members, so later rings compare greater.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct RingId {
    /// The ring sequence number, which increases with every new membership.
    pub sequence: u64,
    /// The member that formed the ring (its lowest id).
    pub representative: NodeId,
}

impl fmt::Display for RingId {
    /// `representative.sequence`, both in hexadecimal, as the reference's tools print it.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:x}.{:x}", self.representative.get(), self.sequence)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_parts_of_a_ring_id_are_hexadecimal() {
        let representative = NodeId::new(171).expect("171 is a node id");
        assert_eq!(RingId { sequence: 0x1e, representative }.to_string(), "ab.1e");
    }

    #[test]
    fn ids_are_read_from_text_and_zero_is_none() {
        assert_eq!("171".parse(), Ok(NodeId(NonZeroU32::new(171).expect("not zero"))));
        for wrong in ["0", "", "-1", "4294967296"] {
            assert!(wrong.parse::<NodeId>().is_err(), "{wrong}");
        }
    }
}
