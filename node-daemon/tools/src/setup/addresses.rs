//! Chooses this host's addresses for the ring. Nothing is sent.

use std::fs;
use std::net::{IpAddr, ToSocketAddrs, UdpSocket};

use cluster_configuration::settings::host_name;
use nix::net::if_::InterfaceFlags;

/// Refuses an address that this host does not have.
pub(super) fn check_own(addresses: &[IpAddr]) -> Result<(), String> {
    let own = interfaces();
    let is_own = |ip: &&IpAddr| ip.is_loopback() || own.iter().any(|(_, own)| own == *ip);
    match addresses.iter().find(|ip| !is_own(ip)) {
        Some(ip) => Err(format!("{ip} is not an address of a running interface of this host")),
        None => Ok(()),
    }
}

/// The address of the first node of a cluster.
pub(super) fn first() -> Result<IpAddr, String> {
    let named = (host_name(), 0).to_socket_addrs().into_iter().flatten();
    let named: Vec<IpAddr> = named.map(|address| address.ip()).collect();
    let routes = fs::read_to_string("/proc/net/route").unwrap_or_default();
    choose(&interfaces(), &named, default_interface(&routes))
}

/// For each of a member's addresses, the one from which this host reaches it.
pub(super) fn towards(links: &[IpAddr]) -> Result<Vec<IpAddr>, String> {
    let advice = "give this host's address on each link with --address";
    let mut found = Vec::new();
    for member in links {
        let source = source(*member)
            .map_err(|error| format!("no route to the member's {member}: {error}; {advice}"))?;
        if found.contains(&source) {
            return Err(format!("this host reaches two links from {source}; {advice}"));
        }
        found.push(source);
    }
    Ok(found)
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
) -> Result<IpAddr, String> {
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
        [] => Err("this host has no network address; configure one, or use --address".to_owned()),
        [(_, ip)] => Ok(*ip),
        _ => {
            let list: Vec<String> =
                left.iter().map(|(name, ip)| format!("{ip} ({name})")).collect();
            Err(format!("choose this node's address with --address: {}", list.join(", ")))
        }
    }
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
                (Err(error), Err(expected)) => assert!(error.contains(expected), "{error}"),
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
