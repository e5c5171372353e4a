//! Chooses this host's addresses for the ring. Nothing is sent.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{Read, Write};
use std::net::{IpAddr, ToSocketAddrs, UdpSocket};

use cluster_configuration::settings::host_name;
use nix::net::if_::InterfaceFlags;
use nix::sys::socket::{AddressFamily, SockFlag, SockProtocol, SockType, socket};

use super::Error;

/// Refuses an address that this host does not have.
pub(crate) fn check_own(addresses: &[IpAddr]) -> Result<(), Error> {
    let own = interfaces();
    let is_own = |ip: &&IpAddr| ip.is_loopback() || own.iter().any(|(_, own)| own == *ip);
    match addresses.iter().find(|ip| !is_own(ip)) {
        Some(ip) => Err(Error::ForeignAddress(*ip)),
        None => Ok(()),
    }
}

/// The address of the first node of a cluster.
pub(crate) fn first() -> Result<IpAddr, Error> {
    let named = (host_name(), 0).to_socket_addrs().into_iter().flatten();
    let named: Vec<IpAddr> = named.map(|address| address.ip()).collect();
    let routes = fs::read_to_string("/proc/net/route").unwrap_or_default();
    choose(&stable_interfaces(), &named, default_interface(&routes))
}

/// For each of a member's addresses, the one from which this host reaches it.
pub(crate) fn towards(links: &[IpAddr]) -> Result<Vec<IpAddr>, Error> {
    let mut found = Vec::new();
    for member in links {
        let source = source(*member).map_err(|error| Error::NoRoute(*member, error))?;
        let source = stable_source(source, *member)?;
        if found.contains(&source) {
            return Err(Error::SharedAddress(source));
        }
        found.push(source);
    }
    Ok(found)
}

/// The kernel prefers temporary addresses. Their substitute is the interface's address that is closest to the member's.
fn stable_source(source: IpAddr, member: IpAddr) -> Result<IpAddr, Error> {
    if lifetimes().get(&source) != Some(&Lifetime::Expiring) {
        return Ok(source);
    }
    let all = interfaces();
    let distance = |ip: IpAddr| match (ip, member) {
        (IpAddr::V4(a), IpAddr::V4(b)) => Some((a.to_bits() ^ b.to_bits()).checked_ilog2()),
        // Only the prefix of 64 bits counts.
        (IpAddr::V6(a), IpAddr::V6(b)) => Some(((a.to_bits() ^ b.to_bits()) >> 64).checked_ilog2()),
        _ => None,
    };
    let mut left = stable_interfaces();
    left.retain(|(name, ip)| all.contains(&(name.clone(), source)) && distance(*ip).is_some());
    let least = left.iter().filter_map(|(_, ip)| distance(*ip)).min();
    left.retain(|(_, ip)| distance(*ip) == least);
    choose(&left, &[], None)
}

fn stable_interfaces() -> Vec<(String, IpAddr)> {
    let (mut all, lifetimes) = (interfaces(), lifetimes());
    all.retain(|(_, ip)| lifetimes.get(ip) != Some(&Lifetime::Expiring));
    all
}

#[derive(PartialEq)]
pub(crate) enum Lifetime {
    /// From DHCP or a router advertisement.
    Leased,
    /// Temporary or deprecated.
    Expiring,
}

/// This host's addresses that are not permanent. `getifaddrs` omits their flags, so this uses rtnetlink(7).
pub(crate) fn lifetimes() -> BTreeMap<IpAddr, Lifetime> {
    let mut found = BTreeMap::new();
    let mut dump = || -> Option<()> {
        let (family, protocol) = (AddressFamily::Netlink, SockProtocol::NetlinkRoute);
        let socket = socket(family, SockType::Raw, SockFlag::SOCK_CLOEXEC, protocol);
        let mut socket = File::from(socket.ok()?);
        let flags = ((libc::NLM_F_REQUEST | libc::NLM_F_DUMP) as u16).to_ne_bytes();
        let request =
            [&24u32.to_ne_bytes()[..], &libc::RTM_GETADDR.to_ne_bytes(), &flags, &[0; 16]];
        socket.write_all(&request.concat()).ok()?;
        let mut buffer = vec![0; 1 << 16];
        loop {
            let length = socket.read(&mut buffer).ok().filter(|length| *length > 0)?;
            let mut rest = &buffer[..length];
            while let Some(length) = rest.first_chunk() {
                let message;
                (message, rest) = rest.split_at_checked(u32::from_ne_bytes(*length) as usize)?;
                // Any other type ends the dump.
                (message.get(4..6)? == libc::RTM_NEWADDR.to_ne_bytes()).then_some(())?;
                found.extend(lifetime(message.get(16..)?));
            }
        }
    };
    dump();
    found
}

/// Reads an `ifaddrmsg` of 8 bytes, and the address in its first attribute.
fn lifetime(message: &[u8]) -> Option<(IpAddr, Lifetime)> {
    let (address, flags) = (message.get(12..)?, u32::from(message[2]));
    let (ip, temporary) = match message[0].into() {
        libc::AF_INET => (IpAddr::from(*address.first_chunk::<4>()?), 0),
        libc::AF_INET6 => (IpAddr::from(*address.first_chunk::<16>()?), libc::IFA_F_TEMPORARY),
        _ => return None,
    };
    match flags & (temporary | libc::IFA_F_DEPRECATED) {
        0 => (flags & libc::IFA_F_PERMANENT == 0).then_some((ip, Lifetime::Leased)),
        _ => Some((ip, Lifetime::Expiring)),
    }
}

/// Connecting a datagram socket only looks up the route.
fn source(destination: IpAddr) -> std::io::Result<IpAddr> {
    let any = if destination.is_ipv4() { IpAddr::from([0u8; 4]) } else { IpAddr::from([0u8; 16]) };
    let socket = UdpSocket::bind((any, 0))?;
    socket.connect((destination, 1))?;
    Ok(socket.local_addr()?.ip())
}

pub(crate) fn interfaces() -> Vec<(String, IpAddr)> {
    let all = nix::ifaddrs::getifaddrs().into_iter().flatten();
    let running = all.filter(|interface| interface.flags.contains(InterfaceFlags::IFF_RUNNING));
    let with_ip = running.filter_map(|interface| {
        let address = interface.address?;
        let v4 = address.as_sockaddr_in().map(|v4| IpAddr::from(v4.ip()));
        let ip = v4.or(address.as_sockaddr_in6().map(|v6| v6.ip().into()))?;
        Some((interface.interface_name, ip))
    });
    with_ip.collect()
}

/// The interface of the first default route in the text of `/proc/net/route`.
fn default_interface(routes: &str) -> Option<&str> {
    routes.lines().find_map(|line| match line.split_whitespace().collect::<Vec<_>>()[..] {
        [interface, "00000000", _, _, _, _, _, "00000000", ..] => Some(interface),
        _ => None,
    })
}

/// Narrows the choice to the addresses of the host name, then to IPv4, whose addresses change less often, then to the
/// default route. Among several that remain, one may be a resource's floating address, so none is guessed.
fn choose(
    interfaces: &[(String, IpAddr)],
    named: &[IpAddr],
    default_interface: Option<&str>,
) -> Result<IpAddr, Error> {
    let is_usable = |ip: &IpAddr| match ip {
        IpAddr::V4(ip) => !ip.is_loopback() && !ip.is_link_local(),
        IpAddr::V6(ip) => !ip.is_loopback() && !ip.is_unicast_link_local(),
    };
    let mut left: Vec<_> = interfaces.iter().filter(|(_, ip)| is_usable(ip)).collect();
    let mut prefer = |is_better: &dyn Fn(&str, &IpAddr) -> bool| {
        if left.iter().any(|(name, ip)| is_better(name, ip)) {
            left.retain(|(name, ip)| is_better(name, ip));
        }
    };
    prefer(&|_, ip| named.contains(ip));
    prefer(&|_, ip| ip.is_ipv4());
    prefer(&|name, _| Some(name) == default_interface);
    match left[..] {
        [] => Err(Error::NoAddress),
        [(_, ip)] => Ok(*ip),
        _ => Err(Error::AmbiguousAddress(
            left.iter().map(|(name, ip)| format!("{ip} ({name})")).collect(),
        )),
    }
}

/// A host that sends to this ring address, while no node runs here. A port that cannot be bound has none.
pub(crate) fn caller(address: IpAddr, port: u16) -> Option<IpAddr> {
    // Members ping each listed node every 250 ms, unless the cluster is large.
    const LISTEN_FOR: std::time::Duration = std::time::Duration::from_millis(600);
    let socket = UdpSocket::bind((address, port)).ok()?;
    socket.set_read_timeout(Some(LISTEN_FOR)).ok()?;
    Some(socket.recv_from(&mut [0]).ok()?.1.ip())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_address_is_one_that_other_hosts_reach() {
        let usual = "lo=127.0.0.1 eth0=fe80::1 eth0=2001:db8::1 eth0=192.0.2.1 br0=198.51.100.1";
        for (interfaces, named, route, expected) in [
            (usual, "127.0.1.1", Some("eth0"), Ok("192.0.2.1")),
            (usual, "198.51.100.1", Some("eth0"), Ok("198.51.100.1")),
            (usual, "203.0.113.9", Some("eth0"), Ok("192.0.2.1")),
            (usual, "2001:db8::1", None, Ok("2001:db8::1")),
            (usual, "127.0.1.1", None, Err("192.0.2.1 (eth0), 198.51.100.1 (br0)")),
            ("eth0=fe80::1 eth0=2001:db8::1", "::1", None, Ok("2001:db8::1")),
            ("lo=127.0.0.1 eth0=169.254.0.1", "127.0.0.1", None, Err("no network address")),
        ] {
            let pairs = interfaces.split(' ').map(|pair| pair.split_once('=').unwrap());
            let interfaces: Vec<_> =
                pairs.map(|(name, ip)| (name.to_owned(), ip.parse().unwrap())).collect();
            match (choose(&interfaces, &[named.parse().unwrap()], route), expected) {
                (Ok(ip), Ok(expected)) => assert_eq!(ip.to_string(), expected),
                (Err(error), Err(expected)) => {
                    assert!(error.to_string().contains(expected), "{error}")
                }
                other => panic!("{named}: {other:?}"),
            }
        }
    }

    #[test]
    fn half_of_the_address_space_is_not_a_default_route() {
        let routes = "Iface\tDestination\tGateway\tFlags\tRefCnt\tUse\tMetric\tMask\n\
                      tun0\t00000000\t00000000\t0001\t0\t0\t0\t00000080\t0\n\
                      eth0\t00000000\t010200C0\t0003\t0\t0\t0\t00000000\t0\n";
        assert_eq!(default_interface(routes), Some("eth0"));
    }
}
