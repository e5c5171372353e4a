//! The ring's timeouts and how they are derived from the token timeout.

use super::{FlowLimits, WINDOW_BYTES};
use crate::identity::NodeId;
use std::time::Duration;

/// The effective timeouts of a ring.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Timing {
    /// The token timeout: without a token for this long, a new membership is formed.
    pub token: Duration,
    /// Longest wait before the token is sent to the successor again.
    pub token_retransmit: Duration,
    /// How long a node holds the token while the ring is idle.
    pub hold: Duration,
    /// The interval at which join messages are repeated.
    pub join: Duration,
    /// Nodes that stay silent for this long while a ring is formed are excluded.
    pub consensus: Duration,
    /// The interval at which a ring announces itself to reachable non-members, to detect rings that it can merge with.
    pub merge: Duration,
}

impl Timing {
    /// Derives the default timeouts from the effective token timeout (with `token_coefficient` already applied).
    pub fn from_token(token: Duration) -> Timing {
        let ms = token.as_millis() as f64;
        let retransmit = (ms / 4.2).floor().max(1.0);
        Timing {
            token,
            token_retransmit: Duration::from_millis(retransmit as u64),
            hold: Duration::from_millis((retransmit * 0.8 - 10.0).max(1.0) as u64),
            join: Duration::from_millis(50),
            consensus: Duration::from_millis((1.2 * ms) as u64),
            merge: Duration::from_millis(200),
        }
    }

    /// The defaults for a cluster of `nodes` configured nodes: token 3000 ms and 650 ms for each
    /// node beyond two.
    pub fn for_nodes(nodes: usize) -> Timing {
        let extra = nodes.saturating_sub(2) as u64;
        Timing::from_token(Duration::from_millis(3000 + 650 * extra))
    }
}

/// Configuration of the ring protocol at one node.
#[derive(Debug, Clone)]
pub struct RingConfiguration {
    /// Id of this node.
    pub node: NodeId,
    /// All configured nodes. The local node may be omitted.
    pub peers: Vec<NodeId>,
    /// The effective timeouts.
    pub timing: Timing,
    /// The percentage of the token timeout after which a late token is logged; 0 disables the warning.
    pub token_warning: u32,
    /// How much may be sent in a visit of the token and in a rotation.
    pub limits: FlowLimits,
    /// The number of token visits without progress after which a member that fails to receive packets is evicted
    /// (`totem.fail_recv_const`).
    pub fail_recv_const: u32,
    /// How long the ring must be idle before a node holds the token, in token visits (`totem.seqno_unchanged_const`).
    /// The token is held after a fifteenth of this number of visits, and at least two. This is sooner than in corosync
    /// because the token rests at the node that sent last.
    pub seqno_unchanged_const: u32,
    /// Bytes of one ring packet's payload, 64 to 60000.
    pub payload: usize,
    /// The send queue limit in bytes, at least 1. Client messages are rejected while this many bytes are waiting for
    /// the token.
    pub queue_bytes: usize,
    /// A digest of the configuration that must be the same on all members; 0 disables the comparison. See also
    /// [`Protocol::compare_digests_as_versions`](crate::protocol::Protocol::compare_digests_as_versions).
    pub digest: u64,
}

/// The ring settings that can be changed by a configuration reload.
#[derive(Debug, Clone)]
pub struct Reconfiguration {
    /// The new timeouts; see [`RingConfiguration::timing`].
    pub timing: Timing,
    /// The new threshold for late token warnings; see [`RingConfiguration::token_warning`].
    pub token_warning: u32,
    /// The new flow control limits; see [`RingConfiguration::limits`].
    pub limits: FlowLimits,
    /// The new list of configured nodes; see [`RingConfiguration::peers`].
    pub peers: Vec<NodeId>,
    /// The new number of token visits without progress before a node is evicted; see
    /// [`RingConfiguration::fail_recv_const`].
    pub fail_recv_const: u32,
    /// The new idle threshold for holding the token; see [`RingConfiguration::seqno_unchanged_const`].
    pub seqno_unchanged_const: u32,
    /// The new [`RingConfiguration::digest`]. All members must change it at the same point in the total order.
    pub digest: u64,
}

impl From<RingConfiguration> for Reconfiguration {
    fn from(new: RingConfiguration) -> Reconfiguration {
        Reconfiguration {
            timing: new.timing,
            token_warning: new.token_warning,
            limits: new.limits,
            peers: new.peers,
            fail_recv_const: new.fail_recv_const,
            seqno_unchanged_const: new.seqno_unchanged_const,
            digest: new.digest,
        }
    }
}

impl RingConfiguration {
    /// Defaults for `node` in a cluster of `peers`: accelerated ring, datagrams for a path MTU of 1500.
    pub fn new(node: NodeId, peers: Vec<NodeId>) -> RingConfiguration {
        let mut all = peers.clone();
        all.push(node);
        all.sort_unstable();
        all.dedup();
        RingConfiguration {
            node,
            peers,
            timing: Timing::for_nodes(all.len()),
            token_warning: 75,
            limits: FlowLimits { rotation: 384, visit: 256, accelerated: 128, bytes: WINDOW_BYTES },
            fail_recv_const: 2500,
            seqno_unchanged_const: 30,
            payload: 1336,
            queue_bytes: 4 << 20,
            digest: 0,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn effective_values_follow_the_table() {
        for (nodes, token, retransmit, hold, consensus) in [
            (2, 3000, 714, 561, 3600),
            (3, 3650, 869, 685, 4380),
            (4, 4300, 1023, 808, 5160),
            (5, 4950, 1178, 932, 5940),
            (16, 12100, 2880, 2294, 14520),
        ] {
            let timing = Timing::for_nodes(nodes);
            let ms = |duration: Duration| duration.as_millis();
            assert_eq!(
                [ms(timing.token), ms(timing.token_retransmit), ms(timing.hold)],
                [token, retransmit, hold]
            );
            assert_eq!(ms(timing.consensus), consensus);
        }
    }
}
