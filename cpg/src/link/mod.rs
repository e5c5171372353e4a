//! The links between nodes: which of them work, which one to use, and the frames on them.
//!
//! Each node pings every other on every link. An answer proves that datagrams travel both ways;
//! when nothing at all is heard of a node, it has probably failed. The ring uses both to decide on
//! merges and to detect failures. In a cluster of more than 16 nodes only neighbours are pinged in every round.

mod fragment;
mod mtu;
mod path;
mod peers;
mod statistics;

pub use path::LinkState;
pub use peers::{LinkEvent, Links, Transmit};
pub use statistics::LinkStatistics;

use crate::identity::NodeId;
use crate::time::Time;
use std::collections::BTreeMap;
use std::fmt;
use std::net::SocketAddr;
use std::time::Duration;

/// Most links between two nodes.
pub const MAX_LINKS: usize = 8;
/// Datagram size that every path is assumed to carry: an IPv4 packet of 576 bytes.
pub const SMALLEST_DATAGRAM: usize = 548;
/// Datagram size that is probed first: an Ethernet path over IPv6.
pub const ASSUMED_DATAGRAM: usize = 1452;

/// Bytes of a packet that fit into a datagram of this size: what corosync calls the MTU of a link.
pub const fn data_mtu(datagram: usize) -> usize {
    datagram.saturating_sub(1 + crate::security::MAX_OVERHEAD)
}

/// How several links are used.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum LinkMode {
    /// The working link with the highest priority, the lowest number among equals.
    #[default]
    Passive,
    /// Every working link; receivers drop the copies.
    Active,
    /// The working links in turn.
    RoundRobin,
}

/// One end of a link.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LinkAddress {
    /// Number of the link, 0 to 7, the same at all nodes.
    pub link: u8,
    /// Where the node listens.
    pub address: SocketAddr,
}

/// A node as the transport knows it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Peer {
    /// Its id in the node list.
    pub node: NodeId,
    /// Its addresses, one per link.
    pub addresses: Vec<LinkAddress>,
}

/// How a link is watched.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Probing {
    /// Time between pings while the link works.
    pub interval: Duration,
    /// A link without an answer for this long is down.
    pub timeout: Duration,
    /// Answers that make the link work; at least 1.
    pub pong_count: u32,
    /// Over how many answers the round-trip time that is shown is averaged; at least 1.
    pub precision: u32,
}

impl Probing {
    /// Answers that make a link work unless something else is configured.
    pub const PONG_COUNT: u32 = 2;
    /// Answers over which a round-trip time is averaged unless something else is configured.
    pub const PRECISION: u32 = 2048;
    /// Pings within a time-out unless something else is configured.
    pub const PINGS: u32 = 4;

    /// The defaults for a token time-out: a link without an answer for `token / pong_count` is
    /// down, and is pinged four times in that time. Corosync pings twice. Rings merge only with
    /// nodes whose links work, so two lost datagrams must not take a link down.
    pub fn from_token(token: Duration, pong_count: u32) -> Probing {
        Probing::with_timeout(token / pong_count.max(1), pong_count)
    }

    /// The same for a given time-out.
    pub fn with_timeout(timeout: Duration, pong_count: u32) -> Probing {
        let (interval, precision) = (timeout / Probing::PINGS, Probing::PRECISION);
        Probing { interval, timeout, pong_count, precision }
    }
}

/// A datagram that was not taken: of a node with another key, for instance.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Refused {
    /// When it came.
    pub at: Time,
    /// Number of the link, from 0.
    pub link: u8,
    /// Where it came from.
    pub from: SocketAddr,
    /// What is wrong with it.
    pub reason: String,
}

impl fmt::Display for Refused {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "link {}: a datagram from {} is refused: {}", self.link, self.from, self.reason)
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
    /// Multicast address per link, where data goes to all nodes with one datagram.
    pub multicast: Vec<Option<SocketAddr>>,
    /// Port per link where this node reads tokens apart from data, 0 or missing for none. Pings tell
    /// the peers, and each uses it once a challenge through it was answered.
    pub token_ports: Vec<u16>,
    /// How the links are watched that have nothing of their own in `link_probing`.
    pub probing: Probing,
    /// How single links are watched.
    pub link_probing: BTreeMap<u8, Probing>,
    /// How long a live node may not get to run: the token time-out. One of which nothing at all was heard for
    /// longer is silent, whatever the time-outs of its links. One link is pinged at least eight times within it.
    pub silence: Duration,
}

impl LinkConfiguration {
    /// Defaults that follow from the token time-out, see [`Probing::from_token`].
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

    /// How a link is watched.
    pub fn probing_of(&self, link: u8) -> &Probing {
        self.link_probing.get(&link).unwrap_or(&self.probing)
    }

    /// Between two signs of life of a node that runs there is no more time than this.
    fn pulse(&self) -> Duration {
        self.silence / 8
    }

    /// Nothing was heard for so long: however the last sign of life fell, the node did not run for
    /// [`LinkConfiguration::silence`].
    fn patience(&self) -> Duration {
        self.silence + self.pulse()
    }
}

#[cfg(test)]
mod tests;
