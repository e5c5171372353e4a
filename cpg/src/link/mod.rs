//! The link layer: monitors the links between nodes, selects the link to use, and frames packets.
//!
//! Each node pings every other node on every link. A reply proves connectivity in both directions; a node from which
//! nothing is received has probably failed. The ring protocol uses both facts to decide on merges and to detect
//! failures. In a cluster of more than 16 nodes, only neighbours are pinged in every round.

mod fragment;
mod mtu;
mod path;
mod peers;
mod statistics;

pub use path::LinkState;
pub use peers::{Contact, LinkEvent, Links, Transmit};
pub use statistics::LinkStatistics;

use crate::identity::NodeId;
use crate::time::Time;
use std::collections::BTreeMap;
use std::fmt;
use std::net::SocketAddr;
use std::time::Duration;

/// The maximum number of links between two nodes.
pub const MAX_LINKS: usize = 8;
/// Datagram size that every path is assumed to carry: an IPv4 packet of 576 bytes.
pub const SMALLEST_DATAGRAM: usize = 548;
/// Datagram size that is probed first: an Ethernet path over IPv6.
pub const ASSUMED_DATAGRAM: usize = 1452;

/// The number of ring packet bytes that fit into a datagram of the given size. corosync calls this the link's data MTU.
pub const fn data_mtu(datagram: usize) -> usize {
    datagram.saturating_sub(1 + crate::security::MAX_OVERHEAD)
}

/// How several links are used.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum LinkMode {
    /// Send on the working link with the highest priority; ties go to the lowest link number.
    #[default]
    Passive,
    /// Send on every working link; receivers drop the duplicates.
    Active,
    /// Send on the working links in rotation.
    RoundRobin,
}

/// A node's address on one link.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LinkAddress {
    /// Number of the link, 0 to 7, the same at all nodes.
    pub link: u8,
    /// The address and port on which the node listens.
    pub address: SocketAddr,
}

/// A node's id and link addresses.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Peer {
    /// The node id from the nodelist.
    pub node: NodeId,
    /// The node's addresses, one per link.
    pub addresses: Vec<LinkAddress>,
}

/// The ping settings used to monitor a link.
#[doc(alias = "heartbeat")]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Probing {
    /// Time between pings while the link works.
    pub interval: Duration,
    /// A link without an answer for this long is down.
    pub timeout: Duration,
    /// The number of ping replies needed to mark the link up; at least 1.
    pub pong_count: u32,
    /// The number of replies over which the reported round-trip time is averaged; at least 1.
    pub precision: u32,
}

impl Probing {
    /// The default number of ping replies needed to mark a link up.
    pub const PONG_COUNT: u32 = 2;
    /// The default number of replies over which the round-trip time is averaged.
    pub const PRECISION: u32 = 2048;
    /// The default number of pings per ping timeout.
    pub const PINGS: u32 = 4;

    /// The default ping settings for a token timeout. A link is marked down after `token / pong_count` without a reply,
    /// and is pinged four times in that period, where corosync pings twice. Rings merge only over working links, so two
    /// lost datagrams must not mark a link down.
    pub fn from_token(token: Duration, pong_count: u32) -> Probing {
        Probing::with_timeout(token / pong_count.max(1), pong_count)
    }

    /// Ping settings for an explicit ping timeout, with four pings per timeout.
    pub fn with_timeout(timeout: Duration, pong_count: u32) -> Probing {
        let (interval, precision) = (timeout / Probing::PINGS, Probing::PRECISION);
        Probing { interval, timeout, pong_count, precision }
    }
}

/// A rejected datagram, for example from a node with a different key.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Refused {
    /// When the datagram was received.
    pub at: Time,
    /// Number of the link, from 0.
    pub link: u8,
    /// The source address.
    pub from: SocketAddr,
    /// Why the datagram was rejected.
    pub reason: String,
}

impl fmt::Display for Refused {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "link {}: rejected a datagram from {}: {}", self.link, self.from, self.reason)
    }
}

/// Configuration of the links of one node.
#[derive(Debug, Clone)]
pub struct LinkConfiguration {
    /// Id of this node.
    pub node: NodeId,
    /// The other nodes, and this one with its own addresses.
    pub peers: Vec<Peer>,
    /// How several links are used.
    pub mode: LinkMode,
    /// Priority per link for passive mode; missing ones count as 1.
    pub priorities: Vec<u8>,
    /// The multicast address of each link, if it has one. Data on such a link reaches all nodes with one datagram.
    pub multicast: Vec<Option<SocketAddr>>,
    /// For each link, the port of the socket on which this node receives only Totem tokens; 0 or missing for none. The
    /// port is advertised in pings, and a peer uses it after verifying that it is reachable.
    pub token_ports: Vec<u16>,
    /// The ping settings for links without an entry in `link_probing`.
    pub probing: Probing,
    /// Ping settings for individual links, by link number.
    pub link_probing: BTreeMap<u8, Probing>,
    /// The longest time that a live node may stall or be cut off; at least the token timeout as a rule. A node that
    /// sends nothing or answers no ping for longer is reported as silent, regardless of its links' ping timeouts. At
    /// least one link is pinged eight or more times in this period.
    pub silence: Duration,
}

impl LinkConfiguration {
    /// The default link configuration for a token timeout; see [`Probing::from_token`].
    pub fn new(node: NodeId, peers: Vec<Peer>, token: Duration) -> LinkConfiguration {
        LinkConfiguration {
            node,
            peers,
            mode: LinkMode::default(),
            priorities: Vec::new(),
            multicast: Vec::new(),
            token_ports: Vec::new(),
            probing: Probing::from_token(token, Probing::PONG_COUNT),
            link_probing: BTreeMap::new(),
            silence: token,
        }
    }

    /// The ping settings that apply to a link.
    pub fn probing_of(&self, link: u8) -> &Probing {
        self.link_probing.get(&link).unwrap_or(&self.probing)
    }

    /// Between two signs of life of a node that runs there is no more time than this.
    pub(crate) fn pulse(&self) -> Duration {
        let intervals = self.link_probing.values().map(|probing| probing.interval);
        intervals.fold(self.probing.interval, Duration::max).min(self.silence / 8)
    }

    /// The longest time between two answers of a node that runs; see `Path::is_calm`.
    fn answer_gap(&self) -> Duration {
        self.pulse() * 3
    }
}

#[cfg(test)]
mod tests;
