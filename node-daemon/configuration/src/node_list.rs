//! The addresses of the node list, and the mistakes in it that prevent both a start and a reload.

use std::net::{IpAddr, SocketAddr};

use cpg::configuration::{ConfiguredNode, WrittenAddress};

use crate::findings::Findings;
use crate::{NodeSettings, SettingsError};

/// One node's address on one link.
#[derive(Clone, Copy)]
pub struct End<'a> {
    pub node: &'a ConfiguredNode,
    pub link: u8,
    pub address: SocketAddr,
}

pub struct Links<'a> {
    pub settings: &'a NodeSettings,
    pub own: Vec<End<'a>>,
    pub peers: Vec<End<'a>>,
}

/// For a reload: a node list with which this node could not start again is refused.
pub(crate) fn check(settings: &NodeSettings) -> Result<(), SettingsError> {
    let (links, mut findings) = (Links::of(settings), Findings::default());
    links.check_list(&mut findings);
    links.check_loopback(&mut findings);
    findings.errors().first().cloned().map_or(Ok(()), |error| Err(SettingsError::Reload(error)))
}

impl<'a> Links<'a> {
    pub fn of(settings: &'a NodeSettings) -> Links<'a> {
        let cluster = settings.cluster();
        let ends = cluster.nodes.iter().flat_map(|node| {
            let ends = cluster.addresses(node).into_iter();
            ends.filter(|end| !node.is_absent(end.link)).map(move |end| End {
                node,
                link: end.link,
                address: end.address,
            })
        });
        let (own, peers) = ends.partition(|end| end.node.id == cluster.local_node().id);
        Links { settings, own, peers }
    }

    pub fn peers_on(&self, link: u8) -> impl Iterator<Item = &End<'a>> {
        self.peers.iter().filter(move |peer| peer.link == link)
    }

    /// The beginning of a message: file, line, key and value.
    pub fn subject(&self, End { node, link, address }: End<'_>) -> String {
        let key = format!("nodelist.node.{}.ring{link}_addr", node.position);
        let (place, ip) = (self.settings.map().place(&key), address.ip());
        match node.written.get(&link).and_then(|text| WrittenAddress::parse(text).name()) {
            Some(name) => format!("{place}: ring{link}_addr {name} ({ip})"),
            None => format!("{place}: ring{link}_addr {ip}"),
        }
    }

    /// What no network could make work.
    pub fn check_list(&self, findings: &mut Findings) {
        let all: Vec<End<'_>> = self.own.iter().chain(&self.peers).copied().collect();
        for (at, end) in all.iter().enumerate() {
            let ip = end.address.ip();
            if ip.is_unspecified() || ip.is_multicast() || ip == IpAddr::from([255; 4]) {
                findings.error(format!("{} is not the address of a host", self.subject(*end)));
            }
            // Each link has its own link-local addresses.
            let same = |other: &&End<'_>| {
                other.address == end.address && (other.link == end.link || !is_link_local(ip))
            };
            if let Some(End { node, link, .. }) = all[..at].iter().find(same) {
                let subject = self.subject(*end);
                findings.error(format!("{subject} is also link {link} of node {}", node.id));
            }
        }
        let nodes = &self.settings.cluster().nodes;
        for (at, node) in nodes.iter().enumerate() {
            for (link, name) in node.written.iter().filter(|(link, _)| node.is_absent(**link)) {
                let place = self
                    .settings
                    .map()
                    .place(&format!("nodelist.node.{}.ring{link}_addr", node.position));
                findings.warning(format!("{place}: ring{link}_addr {name} does not resolve; the node keeps looking for it"));
            }
            let Some(name) = &node.name else { continue };
            let same = |other: &&ConfiguredNode| {
                other.name.as_ref().is_some_and(|other| other.eq_ignore_ascii_case(name))
            };
            if let Some(other) = nodes[..at].iter().find(same) {
                let key = format!("nodelist.node.{}.name", node.position);
                let place = self.settings.map().place(&key);
                findings.error(format!("{place}: node {} is also named {name}", other.id));
            }
        }
    }

    /// A list of nothing but loopback addresses is a cluster on one host.
    pub fn check_loopback(&self, findings: &mut Findings) {
        let is_loopback = |end: &End<'_>| end.address.ip().is_loopback();
        let is_cut_off =
            |own: &End<'_>| is_loopback(own) && !self.peers_on(own.link).all(is_loopback);
        let text = |end: &End<'_>| {
            format!(
                "{} is a loopback address, which other hosts cannot reach; write the address of a network \
                 interface, or correct /etc/hosts",
                self.subject(*end)
            )
        };
        for own in &self.own {
            if self.own.iter().all(is_cut_off) {
                findings.error(text(own));
            } else if is_cut_off(own) {
                findings.warning(text(own));
            } else if !is_loopback(own) {
                let peers = self.peers_on(own.link).filter(|peer| is_loopback(peer));
                peers.for_each(|peer| findings.warning(text(peer)));
            }
        }
    }
}

fn is_link_local(ip: IpAddr) -> bool {
    matches!(ip, IpAddr::V6(v6) if v6.is_unicast_link_local())
}
