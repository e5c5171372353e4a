//! The requests and responses of the cfg service.

use std::net::IpAddr;

use cpg::NodeId;

use crate::messaging::services::Code;
use crate::messaging::services::fields::{Fields, HEADER, Layout, Malformed};

/// Links of a node that are told.
const MAX_LINKS: usize = 8;
/// Bytes of each of them.
const LINK: usize = 520;
/// Bytes for an address as text.
const ADDRESS: usize = 256;
/// The version of the record that describes a node.
const VERSION: u32 = 1;

/// The mode of a client's request to shut this node down.
#[doc(alias = "shutdown")]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stop {
    /// Shut down only if all tracking clients agree.
    Ask,
    /// Shut down after notifying all tracking clients, regardless of their answers.
    Tell,
    /// Shut down immediately, without notifying clients.
    AtOnce,
}

/// A request to the cfg service.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Request {
    /// Query the link status, in the legacy format.
    Links,
    /// Re-enable faulty links (a legacy request).
    EnableLinks,
    /// Make a node exit immediately.
    Kill {
        /// The node id; 0 is not a valid node.
        node: u32,
        /// The client's reason for killing the node.
        reason: String,
    },
    /// Shut this node down in the given mode.
    Stop(Stop),
    /// A tracking client's answer to a shutdown request: true to allow it.
    Vote(bool),
    /// Query the addresses of a node; `None` for the local node.
    Addresses(Option<NodeId>),
    /// Query the id of the local node.
    LocalId,
    /// Make all nodes reload `corosync.conf`.
    Reload,
    /// Reopen the log files.
    ReopenLogs,
    /// Query the status of the links to a node.
    Node {
        /// The node id; 0 is not a valid node.
        node: u32,
        /// The version of the node status structure that the client expects in the response.
        version: u32,
    },
    /// Subscribe to shutdown requests, so that this client is asked before the node shuts down.
    Track,
    /// Unsubscribe from shutdown requests.
    StopTracking,
}

impl Request {
    /// Decodes a request; `None` for an unknown request type.
    ///
    /// # Errors
    /// When the request is truncated or has an invalid field.
    pub fn decode(bytes: &[u8]) -> Result<Option<Request>, Malformed> {
        let fields = Fields(bytes);
        Ok(Some(match fields.u32(0)? {
            0 => Request::Links,
            1 => Request::EnableLinks,
            2 => {
                let length = usize::from(fields.u16(24)?).min(256);
                let reason = fields.text(26, length).unwrap_or("no readable reason given");
                Request::Kill { node: fields.u32(16)?, reason: reason.to_owned() }
            }
            3 => Request::Stop(match fields.u32(16)? {
                0 => Stop::Ask,
                1 => Stop::Tell,
                2 => Stop::AtOnce,
                _ => return Ok(None),
            }),
            4 => Request::Vote(fields.u32(16)? != 0),
            5 => Request::Addresses(NodeId::new(fields.u32(16)?)),
            6 => Request::LocalId,
            7 => Request::Reload,
            8 => Request::ReopenLogs,
            9 => Request::Node { node: fields.u32(16)?, version: fields.u32(24)? },
            10 => Request::Track,
            11 => Request::StopTracking,
            _ => return Ok(None),
        }))
    }

    /// An answer that only says what came of it, or that it has failed; others begin with it.
    pub(super) fn result(&self, code: Code) -> Layout {
        let (id, length) = match self {
            Request::Links => (0, 10_272),
            Request::EnableLinks => (1, HEADER),
            Request::Kill { .. } => (8, HEADER),
            Request::Stop(_) => (9, HEADER),
            Request::Vote(_) => (13, HEADER),
            Request::Addresses(_) => (11, 32),
            Request::LocalId => (12, 32),
            Request::Reload => (14, HEADER),
            Request::ReopenLogs => (15, HEADER),
            Request::Node { .. } => (16, 40 + MAX_LINKS * LINK),
            Request::Track => (2, HEADER),
            Request::StopTracking => (3, HEADER),
        };
        Layout::new(id, length, code)
    }
}

/// A link from this node to another.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Link {
    /// The link number, from 0.
    pub number: u8,
    /// Whether the peer responds on this link.
    pub connected: bool,
    /// The link's MTU: the size in bytes of the largest datagram that the peer has acknowledged.
    pub mtu: u32,
    /// This node's address on the link.
    pub own: String,
    /// The peer's address on the link.
    pub other: String,
}

/// A configured node, with the status of this node's links to it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeLinks {
    /// The id of the node.
    pub node: NodeId,
    /// The node's addresses, in order of link number.
    pub addresses: Vec<IpAddr>,
    /// Whether the local node can reach this node.
    pub reachable: bool,
    /// The status of each link from the local node to this node.
    pub links: Vec<Link>,
}

impl NodeLinks {
    pub(super) fn status(&self, layout: Layout, version: u32) -> Result<Layout, Code> {
        if version != VERSION {
            return Err(Code::NotSupported);
        }
        let layout = layout.u32(24, VERSION).u32(28, self.node.get()).u8(32, self.reachable);
        let known = self.links.iter().filter(|link| usize::from(link.number) < MAX_LINKS);
        Ok(known.fold(layout, |layout, link| {
            let at = 40 + usize::from(link.number) * LINK;
            let layout = layout.u8(at, true).u8(at + 1, link.connected).u32(at + 4, link.mtu);
            layout.text(at + 8, ADDRESS, &link.own).text(at + 264, ADDRESS, &link.other)
        }))
    }

    pub(super) fn put_addresses(&self) -> Layout {
        let family = if self.addresses.iter().any(IpAddr::is_ipv6) { 10 } else { 2 };
        let count = self.addresses.len();
        let layout =
            Layout::new(11, 32 + 16 * count, Code::Ok).u32(24, family).u32(28, count as u32);
        self.addresses.iter().enumerate().fold(layout, |layout, (index, address)| match address {
            IpAddr::V4(address) => layout.bytes(32 + 16 * index, &address.octets()),
            IpAddr::V6(address) => layout.bytes(32 + 16 * index, &address.octets()),
        })
    }
}

/// The links in the old form: a name and a character per node for each. A number is one for a link that is used, and
/// two more when it is connected.
pub(super) fn old_links(nodes: &[NodeLinks], me: NodeId) -> Layout {
    let own = nodes.iter().find(|node| node.node == me);
    let addresses = own.map(|own| own.addresses.as_slice()).unwrap_or_default();
    let layout = Request::Links.result(Code::Ok).u32(24, addresses.len() as u32);
    addresses.iter().enumerate().fold(layout, |layout, (number, address)| {
        let state =
            |node: &NodeLinks| match node.links.iter().find(|l| usize::from(l.number) == number) {
                _ if node.node == me => 'n',
                Some(link) if link.connected => '3',
                Some(_) => '1',
                None => 'd',
            };
        let states: String = nodes.iter().map(state).collect();
        let name = format!("{number} {address}");
        layout.text(32 + 128 * number, 128, &name).text(2080 + 512 * number, 512, &states)
    })
}
