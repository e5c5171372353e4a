//! The node's state as corosync clients see it, derived from the ring status report.

use std::net::IpAddr;

use cpg::NodeId;

use crate::messaging::services::configuration::{Link, NodeLinks};
use crate::messaging::services::map::{Entries, Value};
use crate::messaging::{NodeReport, RingReport};

/// The largest datagram that a node sends to itself.
const OWN_MTU: u32 = 65_535;

fn entries(keys: &[(String, String, String)]) -> Entries {
    let value = |(key, kind, text): &(String, String, String)| {
        Some((key.clone(), Value::parse(kind, text)?))
    };
    keys.iter().filter_map(value).collect()
}

/// The configuration map.
pub(super) fn configuration(report: &RingReport) -> Entries {
    entries(&report.map)
}

/// The statistics map.
pub(super) fn statistics(report: &RingReport) -> Entries {
    entries(&report.statistics_map())
}

fn address(node: &NodeReport, link: u8) -> String {
    let found = node.addresses.iter().find(|(number, _)| *number == link);
    found.map(|(_, address)| address.clone()).unwrap_or_default()
}

/// The nodes of the configuration with the links to them, in the order of their ids.
pub(super) fn nodes(report: &RingReport) -> Vec<NodeLinks> {
    let own = report.nodes.iter().find(|node| node.node == report.node);
    let own_address = |link| own.map(|own| address(own, link)).unwrap_or_default();
    let links = |node: &NodeReport| -> Vec<Link> {
        if node.node == report.node {
            let (own, other) = (own_address(0), own_address(0));
            return vec![Link { number: 0, connected: true, mtu: OWN_MTU, own, other }];
        }
        let links = report.links.iter().filter(|link| link.node == node.node);
        let link = |link: &crate::messaging::LinkReport| Link {
            number: link.link,
            connected: link.connected,
            mtu: u32::try_from(cpg::link::data_mtu(link.mtu as usize)).unwrap_or(u32::MAX),
            own: own_address(link.link),
            other: address(node, link.link),
        };
        links.map(link).collect()
    };
    let node = |node: &NodeReport| {
        let addresses = node.addresses.iter().filter_map(|(_, address)| address.parse().ok());
        let addresses: Vec<IpAddr> = addresses.collect();
        let links = links(node);
        let reachable = links.iter().any(|link| link.connected);
        Some(NodeLinks { node: NodeId::new(node.node)?, addresses, reachable, links })
    };
    let mut nodes: Vec<NodeLinks> = report.nodes.iter().filter_map(node).collect();
    nodes.sort_by_key(|node| node.node);
    nodes
}
