//! Tracks the local host's IP addresses, and handles links whose local address appears or disappears at run time.
//!
//! A unicast socket is bound even while its address is missing, and works whenever the address exists.
//! Multicast and link-local sockets are tied to a network interface: they are opened when the interface appears, and
//! reopened if it is recreated.

use super::socket::{LinkBind, LinkSocket};
use crate::time::Time;
use cluster_types::log;
use mio::Registry;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

/// Time between two looks at the interfaces, while there is a reason to look.
const INTERVAL: Duration = Duration::from_secs(1);

/// The addresses of all interfaces, with the interface's name.
pub(super) fn addresses() -> Vec<(IpAddr, String)> {
    let address = |interface: nix::ifaddrs::InterfaceAddress| {
        let storage = interface.address?;
        let v4 = storage.as_sockaddr_in().map(|v4| IpAddr::from(v4.ip()));
        let ip = v4.or_else(|| Some(storage.as_sockaddr_in6()?.ip().into()))?;
        Some((ip, interface.interface_name))
    };
    nix::ifaddrs::getifaddrs().into_iter().flatten().filter_map(address).collect()
}

/// Gives a link-local address the scope of its `zone`, or else of the interface that has it.
pub(super) fn with_scope(mut address: SocketAddr, zone: Option<&str>) -> SocketAddr {
    if is_link_local(address) {
        let named = zone.and_then(|zone| zone.parse().ok().or_else(|| index_of(zone)));
        let scope = named.or_else(|| interface_of(address));
        if let SocketAddr::V6(v6) = &mut address {
            v6.set_scope_id(scope.unwrap_or(0));
        }
    }
    address
}

fn index_of(interface: &str) -> Option<u32> {
    nix::net::if_::if_nametoindex(interface).ok()
}

fn is_link_local(address: SocketAddr) -> bool {
    matches!(address, SocketAddr::V6(v6) if v6.ip().is_unicast_link_local())
}

/// The index of the interface that has the address, that of its zone if several do. 0 for an address that is local
/// without being on an interface.
fn interface_of(address: SocketAddr) -> Option<u32> {
    let ip = address.ip();
    let holders = addresses().into_iter().filter(|(own, _)| *own == ip);
    let indexes: Vec<u32> = holders.filter_map(|(_, name)| index_of(&name)).collect();
    match address {
        SocketAddr::V6(v6) if indexes.contains(&v6.scope_id()) => Some(v6.scope_id()),
        _ if indexes.is_empty() => std::net::UdpSocket::bind((ip, 0)).ok().map(|_| 0),
        _ => indexes.first().copied(),
    }
}

#[derive(Debug)]
struct Link {
    bind: LinkBind,
    /// Where its address was at the last look.
    interface: Option<u32>,
}

impl Link {
    fn needs_interface(&self) -> bool {
        self.bind.multicast.is_some() || is_link_local(self.bind.address)
    }

    /// `None` while the interface that it needs is missing.
    fn open(&self, buffer: usize, registry: &Registry) -> io::Result<Option<LinkSocket>> {
        if self.interface.is_none() && self.needs_interface() {
            return Ok(None);
        }
        LinkSocket::open(&self.bind, self.interface.unwrap_or(0), buffer, registry).map(Some)
    }
}

/// The local ends of all links.
#[derive(Debug)]
pub(super) struct LocalEnds {
    links: Vec<Link>,
    /// Bytes asked of the kernel for each socket buffer.
    buffer: usize,
    next_look: Time,
}

impl LocalEnds {
    pub(super) fn new(buffer: usize) -> LocalEnds {
        LocalEnds { links: Vec::new(), buffer, next_look: Time::ZERO }
    }

    /// Makes `sockets` those of `binds`, and returns the new links that do not work. One whose address is missing, with
    /// [`io::ErrorKind::AddrNotAvailable`], works once the address appears.
    pub(super) fn set(
        &mut self,
        binds: &[LinkBind],
        sockets: &mut Vec<LinkSocket>,
        registry: &Registry,
    ) -> Vec<(LinkBind, io::Error)> {
        sockets.retain(|socket| binds.contains(socket.bind()));
        self.links.retain(|link| binds.contains(&link.bind));
        let mut failed = Vec::new();
        for bind in binds {
            if self.links.iter().any(|link| link.bind == *bind) {
                continue;
            }
            let link = Link { bind: bind.clone(), interface: interface_of(bind.address) };
            match link.open(self.buffer, registry) {
                Ok(socket) => {
                    sockets.extend(socket);
                    if link.interface.is_none() {
                        failed.push((bind.clone(), nix::errno::Errno::EADDRNOTAVAIL.into()));
                    }
                    self.links.push(link);
                }
                Err(error) => failed.push((bind.clone(), error)),
            }
        }
        failed
    }

    /// Logs addresses that came or went, and opens sockets on new interfaces. True if one was opened.
    pub(super) fn follow(
        &mut self,
        sockets: &mut Vec<LinkSocket>,
        registry: &Registry,
        now: Time,
    ) -> bool {
        if now < self.next_look {
            return false;
        }
        self.next_look = now + INTERVAL;
        let mut opened = false;
        for link in &mut self.links {
            let (number, ip) = (link.bind.link, link.bind.address.ip());
            let socket = sockets.iter().find(|socket| socket.link() == number);
            let (is_open, sends) = (socket.is_some(), socket.is_some_and(|s| s.failures() == 0));
            if sends && link.interface.is_some() && !link.needs_interface() {
                continue;
            }
            let before = std::mem::replace(&mut link.interface, interface_of(link.bind.address));
            match (before, link.interface) {
                (None, Some(_)) => log::info!("link {number}: local address {ip} is available"),
                (Some(_), None) => {
                    log::warn!("link {number}: local address {ip} was removed; waiting for it");
                }
                _ => {}
            }
            let moved = before != link.interface;
            if link.needs_interface() && link.interface.is_some() && (moved || !is_open) {
                sockets.retain(|socket| socket.link() != number);
                match link.open(self.buffer, registry) {
                    Ok(socket) => {
                        sockets.extend(socket);
                        opened = true;
                    }
                    Err(error) if moved => {
                        log::error!("link {number}: cannot listen on {ip}: {error}; retrying");
                    }
                    Err(_) => {}
                }
            }
        }
        opened
    }
}
