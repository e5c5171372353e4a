//! The outputs, deliveries and fault reports of the ring protocol.

use crate::identity::{Incarnation, NodeId, RingId};
use crate::time::Time;
use crate::wire::Guarantee;
use bytes::Bytes;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

/// The receiver's socket to which a packet is sent: the common socket or the dedicated token socket.
#[doc(alias = "channel")]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Road {
    /// The common socket, in sequence with all other packets.
    Common,
    /// The receiver's dedicated token socket, so that queued data does not delay the token. Only the first transmission
    /// of a token uses it; retransmissions use the common socket.
    Token,
}

/// An I/O action that the caller must perform for the protocol. Actions must be performed in sequence.
#[derive(Debug, Clone)]
pub enum Output {
    /// Write the ring sequence number to disk. It must be durable *before* any later output is performed.
    Persist {
        /// The ring sequence number to pass as [`Boot::ring_sequence`] at the next start.
        ring_sequence: u64,
    },
    /// Send a packet to each of these nodes.
    Send {
        /// Receivers; never this node.
        to: Arc<[NodeId]>,
        /// The encoded packet.
        bytes: Bytes,
        /// Whether to use the receiver's token socket, if it has one.
        road: Road,
    },
}

/// A packet or configuration change delivered to the layer above, in the total order.
#[derive(Debug, Clone)]
pub enum Delivery {
    /// The payload of an ordered packet.
    Packet {
        /// The ring on which the packet was ordered.
        ring: RingId,
        /// The packet's sequence number on its ring, from 1.
        seq: u64,
        /// The node that sent the packet.
        originator: NodeId,
        /// The delivery guarantee: agreed or safe.
        guarantee: Guarantee,
        /// The packet's payload: whole messages or message fragments, in the format described in [`crate::packing`].
        payload: Bytes,
    },
    /// A transitional or regular configuration change.
    Configuration(Configuration),
}

/// The two steps of a membership change in extended virtual synchrony.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ConfigurationKind {
    /// The transitional configuration: the nodes that continue from the old ring. More old-ring messages may follow.
    Transitional,
    /// The regular configuration: all members of the new ring.
    Regular,
}

/// One step of a membership change. The transitional configuration is delivered first; between it and the regular
/// configuration only old-ring messages are delivered.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Configuration {
    /// Whether this is the transitional or the regular configuration.
    pub kind: ConfigurationKind,
    /// The id of the new ring, in both the transitional and the regular configuration.
    pub ring: RingId,
    /// The id of the previous ring. Together with `ring`, it identifies the transitional configuration.
    pub old_ring: RingId,
    /// The nodes in this configuration, by ascending id.
    pub members: Vec<NodeId>,
    /// Nodes of the old ring that are not in the new one; set only in the transitional configuration.
    pub left: Vec<NodeId>,
    /// Nodes that were not in the old ring; set only in the regular configuration.
    pub joined: Vec<NodeId>,
}

/// A fault that the operator should investigate. Its `Display` text is the message that corosync logs.
#[doc(alias = "warning")]
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Trouble {
    /// The node is unable to form a ring with other nodes.
    CannotForm(Fault),
    /// The process stalled (was not scheduled in time). Detected by the driver.
    NotScheduled(ScheduleMiss),
}

/// Why the node is unable to form a ring.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    /// Repeated attempts to form a ring have failed; see [`MANY_ATTEMPTS`].
    ContinuousGather,
    /// Sending fails on every link. Detected by the driver.
    SendFailures,
}

/// The number of consecutive failed attempts to form a ring that is tolerated before a fault is reported.
pub const MANY_ATTEMPTS: u32 = 3;

/// A process stall: a period in which the process was not scheduled.
#[doc(alias = "stall")]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct ScheduleMiss {
    /// When the process resumed, in milliseconds since the Unix epoch.
    pub at_ms: u64,
    /// The duration of the stall.
    pub delay: Duration,
    /// The duration above which a stall is reported: 80 % of the token timeout.
    pub threshold: Duration,
}

impl fmt::Display for Trouble {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Trouble::CannotForm(fault) => {
                let reason = match fault {
                    Fault::ContinuousGather => "totem is continuously in gather state",
                    Fault::SendFailures => {
                        "number of multicast sendmsg failures is above threshold"
                    }
                };
                write!(
                    f,
                    "Totem is unable to form a cluster because of an operating system or network fault \
                     (reason: {reason}). The most common cause of this message is that the local \
                     firewall is configured improperly."
                )
            }
            Trouble::NotScheduled(ScheduleMiss { at_ms, delay, threshold }) => {
                let ms = |time: &Duration| time.as_secs_f64() * 1000.0;
                write!(
                    f,
                    "Corosync main process was not scheduled (@{at_ms}) for {:.4} ms (threshold is \
                     {:.4} ms). Consider token timeout increase.",
                    ms(delay),
                    ms(threshold)
                )
            }
        }
    }
}

/// The values that a node needs at startup: its persisted ring sequence number and a new incarnation.
#[derive(Debug, Clone, Copy)]
pub struct Boot {
    /// The last persisted ring sequence number; 0 if there is none.
    pub ring_sequence: u64,
    /// A random number, newly drawn for this start of the node.
    pub incarnation: Incarnation,
}

/// The phase a node is in, for status displays.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[allow(missing_docs)]
pub enum PhaseName {
    Operational,
    Gather,
    Commit,
    Recovery,
    Left,
}

/// A snapshot of a node's message sequence numbers on its current ring, for checking protocol invariants.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[allow(missing_docs)]
#[non_exhaustive]
pub struct OrderingState {
    pub ring: RingId,
    pub aru: u64,
    pub released: u64,
    pub delivered: u64,
    pub safe_to: u64,
    pub installed: Time,
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Operators know these texts from corosync's log.
    #[test]
    fn troubles_are_told_in_the_words_that_operators_know() {
        let form = |reason| {
            format!(
                "Totem is unable to form a cluster because of an operating system or network fault (reason: \
                 {reason}). The most common cause of this message is that the local firewall is configured \
                 improperly."
            )
        };
        let miss = ScheduleMiss {
            at_ms: 1_764_565_072_123,
            delay: Duration::from_micros(2_920_100),
            threshold: Duration::from_millis(2400),
        };
        for (trouble, text) in [
            (
                Trouble::CannotForm(Fault::ContinuousGather),
                form("totem is continuously in gather state"),
            ),
            (
                Trouble::CannotForm(Fault::SendFailures),
                form("number of multicast sendmsg failures is above threshold"),
            ),
            (
                Trouble::NotScheduled(miss),
                "Corosync main process was not scheduled (@1764565072123) for 2920.1000 ms (threshold is \
                 2400.0000 ms). Consider token timeout increase."
                    .to_owned(),
            ),
        ] {
            assert_eq!(trouble.to_string(), text);
        }
    }
}
