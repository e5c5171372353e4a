//! Addresses and links. Nothing is sent.

use std::net::{IpAddr, UdpSocket};

use cluster_configuration::NodeSettings;
use cluster_configuration::node_list::{End, Links};
use cpg::configuration::{IpVersion, WrittenAddress};
use cpg::driver::SystemNames;
use nix::net::if_::InterfaceFlags;

use super::Findings;
use super::ports::{self, Holder};

pub(super) fn check(settings: &NodeSettings, findings: &mut Findings) {
    let links = Links::of(settings);
    links.check_list(findings);
    links.check_loopback(findings);
    check_names(&links, findings);
    for end in &links.own {
        check_interface(&links, *end, findings);
        check_port(*end, findings);
    }
}

fn check_names(links: &Links<'_>, findings: &mut Findings) {
    let version = IpVersion::of(links.settings.map());
    for end in links.own.iter().chain(&links.peers) {
        let written = end.node.written.get(&end.link);
        let Some(name) = written.and_then(|text| WrittenAddress::parse(text).name()) else {
            continue;
        };
        let count = SystemNames.all(name, version).len();
        if count > 1 {
            findings.warning(format!(
                    "{} has {count} addresses, and other nodes may choose another; write the address itself",
                    links.subject(*end)
                ));
        }
    }
}

fn check_interface(links: &Links<'_>, own: End<'_>, findings: &mut Findings) {
    let (ip, link, subject) = (own.address.ip(), own.link, links.subject(own));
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
            for peer in links.peers_on(link) {
                // Connecting a datagram socket only looks up the route.
                if let Err(error) = socket.connect(peer.address) {
                    findings.warning(format!("{} has no route: {error}", links.subject(*peer)));
                }
            }
        }
        _ => {}
    }
}

fn check_port(End { link, address, .. }: End<'_>, findings: &mut Findings) {
    let used = format!("link {link}: UDP port {} of {} is in use", address.port(), address.ip());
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
