//! Addresses and links. Nothing is sent.

use std::net::{IpAddr, SocketAddr, UdpSocket};

use cpg::configuration::{ConfiguredNode, IpVersion, WrittenAddress};
use cpg::driver::SystemNames;
use nix::net::if_::InterfaceFlags;

use super::Findings;
use super::ports::{self, Holder};
use crate::{NodeSettings, SettingsError};

/// One node's address on one link.
#[derive(Clone, Copy)]
struct End<'a> {
    node: &'a ConfiguredNode,
    link: u8,
    address: SocketAddr,
}

struct Links<'a> {
    settings: &'a NodeSettings,
    own: Vec<End<'a>>,
    peers: Vec<End<'a>>,
}

pub(super) fn check(settings: &NodeSettings, findings: &mut Findings) {
    let links = Links::of(settings);
    links.check_list(findings);
    links.check_loopback(findings);
    links.check_names(findings);
    for end in &links.own {
        links.check_interface(*end, findings);
        links.check_port(*end, findings);
    }
}

/// For a reload: a node list with which this node could not start again is refused.
pub(crate) fn check_node_list(settings: &NodeSettings) -> Result<(), SettingsError> {
    let (links, mut findings) = (Links::of(settings), Findings::default());
    links.check_list(&mut findings);
    links.check_loopback(&mut findings);
    findings.errors.into_iter().next().map_or(Ok(()), |error| Err(SettingsError::Reload(error)))
}

impl<'a> Links<'a> {
    fn of(settings: &'a NodeSettings) -> Links<'a> {
        let cluster = settings.cluster();
        let ends = cluster.nodes.iter().flat_map(|node| {
            let ends = cluster.addresses(node).into_iter();
            ends.map(move |end| End { node, link: end.link, address: end.address })
        });
        let (own, peers) = ends.partition(|end| end.node.id == cluster.local_node().id);
        Links { settings, own, peers }
    }

    fn peers_on(&self, link: u8) -> impl Iterator<Item = &End<'a>> {
        self.peers.iter().filter(move |peer| peer.link == link)
    }

    /// The beginning of a message: file, line, key and value.
    fn subject(&self, End { node, link, address }: End<'_>) -> String {
        let key = format!("nodelist.node.{}.ring{link}_addr", node.position);
        let (place, ip) = (self.settings.map().place(&key), address.ip());
        match node.written.get(&link).and_then(|text| WrittenAddress::parse(text).name()) {
            Some(name) => format!("{place}: ring{link}_addr {name} ({ip})"),
            None => format!("{place}: ring{link}_addr {ip}"),
        }
    }

    /// What no network could make work.
    fn check_list(&self, findings: &mut Findings) {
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
    fn check_loopback(&self, findings: &mut Findings) {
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

    fn check_names(&self, findings: &mut Findings) {
        let version = IpVersion::of(self.settings.map());
        for end in self.own.iter().chain(&self.peers) {
            let written = end.node.written.get(&end.link);
            let Some(name) = written.and_then(|text| WrittenAddress::parse(text).name()) else {
                continue;
            };
            let count = SystemNames.all(name, version).len();
            if count > 1 {
                findings.warning(format!(
                    "{} has {count} addresses, and other nodes may choose another; write the address itself",
                    self.subject(*end)
                ));
            }
        }
    }

    fn check_interface(&self, own: End<'_>, findings: &mut Findings) {
        let (ip, link, subject) = (own.address.ip(), own.link, self.subject(own));
        let socket = UdpSocket::bind((ip, 0));
        match (interface_with(ip), socket) {
            (_, Err(error)) if error.raw_os_error() == Some(nix::libc::EAFNOSUPPORT) => {
                findings.error(format!("{subject} cannot be used: {error}"));
            }
            (None, _) if !ip.is_loopback() => findings.warning(format!(
                "{subject} is not an address of this host; link {link} is down until it appears"
            )),
            (Some((name, false)), _) => findings.warning(format!(
                "{subject} is on {name}, which is down or has no carrier; so is link {link}"
            )),
            (_, Ok(socket)) if !ip.is_loopback() => {
                for peer in self.peers_on(link) {
                    // Connecting a datagram socket only looks up the route.
                    if let Err(error) = socket.connect(peer.address) {
                        findings.warning(format!("{} has no route: {error}", self.subject(*peer)));
                    }
                }
            }
            _ => {}
        }
    }

    fn check_port(&self, End { link, address, .. }: End<'_>, findings: &mut Findings) {
        let used =
            format!("link {link}: UDP port {} of {} is in use", address.port(), address.ip());
        match ports::holder(address) {
            None | Some(Holder::ClusterStack) => {}
            Some(Holder::Other { name, pid }) => findings.error(format!(
                "{used} by {name} (process {pid}); stop that, or set another mcastport on all nodes"
            )),
            Some(Holder::Unknown) => findings.warning(format!(
                "{used} by a process that this user cannot see; the node starts only if that is the \
                 running cluster stack"
            )),
        }
    }
}

fn is_link_local(ip: IpAddr) -> bool {
    matches!(ip, IpAddr::V6(v6) if v6.is_unicast_link_local())
}

/// The name of the interface that has the address, and whether it can carry traffic.
fn interface_with(ip: IpAddr) -> Option<(String, bool)> {
    let interface = nix::ifaddrs::getifaddrs().ok()?.find(|interface| {
        interface.address.is_some_and(|address| {
            address.as_sockaddr_in().is_some_and(|v4| v4.ip() == ip)
                || address.as_sockaddr_in6().is_some_and(|v6| v6.ip() == ip)
        })
    })?;
    Some((interface.interface_name, interface.flags.contains(InterfaceFlags::IFF_RUNNING)))
}
