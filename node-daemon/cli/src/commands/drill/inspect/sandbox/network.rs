//! Unconnected copies of the host's interfaces and Unix sockets, which show whether a program tried to use them.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::fs::{FileTypeExt, PermissionsExt};
use std::os::unix::net::{SocketAddr, UnixListener};
use std::sync::OnceLock;
use std::time::Duration;
use std::{fs, io, thread};

use agent_process::Command;
use nix::ifaddrs::{InterfaceAddress, getifaddrs};
use nix::net::if_::InterfaceFlags;

use super::super::{program, read_text};
use super::files::bind_read_only;

/// Nearly every program tries these, and does without them.
const OPTIONAL: [&str; 3] = ["/nscd/", "/systemd/userdb/", "/systemd/journal/"];
/// The flags of a listening socket in `/proc/net/unix`.
const LISTENING: &str = "00010000";

/// The first socket to which the program connected.
static CONTACTED: OnceLock<String> = OnceLock::new();

pub struct Network {
    interfaces: Vec<InterfaceAddress>,
    sockets: String,
    /// The destination and interface of each route without a gateway.
    routes: Vec<(String, String)>,
}

impl Network {
    pub fn of_host() -> io::Result<Network> {
        let routes =
            on_link_routes(&read_text("/proc/net/route"), &read_text("/proc/net/ipv6_route"));
        Ok(Network {
            interfaces: getifaddrs()?.collect(),
            sockets: read_text("/proc/net/unix"),
            routes,
        })
    }

    /// Copies the interfaces that have an address or a route, or occur in `settings`, and returns whether that succeeded.
    pub fn copy_interfaces(&self, settings: &str, timeout: Duration) -> bool {
        let (mut script, mut made) = ("link set lo up\n".to_owned(), BTreeSet::from(["lo"]));
        for interface in &self.interfaces {
            let name = interface.interface_name.split(':').next().unwrap_or_default();
            let address = address(interface);
            if (address.is_some()
                || settings.contains(name)
                || self.routes.iter().any(|(_, device)| device == name))
                && made.insert(name)
            {
                let state =
                    if interface.flags.contains(InterfaceFlags::IFF_UP) { "up" } else { "down" };
                let peer = format!("drill{}", made.len());
                script += &format!("link add name {name} type veth peer name {peer}\n");
                script += &format!("link set dev {peer} up\nlink set dev {name} {state}\n");
            }
            script.extend(address.map(|address| format!("address replace dev {name} {address}\n")));
        }
        // The metric keeps the routes that the addresses have created.
        for (index, (destination, device)) in
            self.routes.iter().enumerate().filter(|(_, (_, device))| made.contains(&**device))
        {
            script +=
                &format!("route replace {destination} dev {device} metric {}\n", 2000 + index);
        }
        let arguments = &["ip", "-force", "-batch", "-"].map(str::to_owned);
        let command = Command {
            arguments,
            input: script.as_bytes(),
            ..Command::new("/usr/bin/env".as_ref())
        };
        program::run(&command, timeout).is_ok_and(|ran| ran.exit == Some(0))
    }

    /// Must run inside the throw-away view, because it removes socket files.
    pub fn replace_sockets(&self) -> io::Result<()> {
        let named = self.sockets.lines().filter_map(|line| {
            let name = &line[line.find(['/', '@'])?..];
            Some((line.split_whitespace().nth(3)? == LISTENING, name))
        });
        // Accepted connections have their listener's name, and sort first.
        for (is_listening, name) in named.collect::<BTreeSet<_>>() {
            // A socket that is not behind an overlay still leads to the host.
            if fs::metadata(name).is_ok_and(|it| it.file_type().is_socket())
                && fs::remove_file(name).is_err()
            {
                bind_read_only("/dev/null", name, 0)?;
            }
            if is_listening
                && !OPTIONAL.iter().any(|it| name.contains(it))
                && let Ok(listener) = listen(name)
            {
                let name = name.trim_end_matches('@').to_owned();
                thread::Builder::new()
                    .spawn(move || listener.accept().map(|_connection| CONTACTED.set(name)))?;
            }
        }
        Ok(())
    }
}

/// Parses `/proc/net/route` and `/proc/net/ipv6_route`. A default route would make connections time out instead of fail.
fn on_link_routes(v4: &str, v6: &str) -> Vec<(String, String)> {
    const ONLY_UP: u128 = 1;
    let hex = |text| u128::from_str_radix(text, 16).ok();
    let routes = v4.lines().chain(v6.lines()).filter_map(|line| {
        let (network, bits, flags, device) = match Vec::from_iter(line.split_whitespace())[..] {
            [device, network, _, flags, _, _, _, mask, _, _, _] => {
                let network = IpAddr::from(u32::try_from(hex(network)?).ok()?.to_ne_bytes());
                (
                    network,
                    hex(mask)?.count_ones().into(),
                    hex(flags)? & !u128::from(libc::RTF_HOST),
                    device,
                )
            }
            [network, bits, _, _, _, _, _, _, flags, device] if !network.starts_with("fe80") => {
                (IpAddr::from(hex(network)?.to_be_bytes()), hex(bits)?, hex(flags)?, device)
            }
            _ => return None,
        };
        (flags == ONLY_UP && bits > 0 && !network.is_multicast() && device != "lo")
            .then(|| (format!("{network}/{bits}"), device.to_owned()))
    });
    routes.collect()
}

/// The kernel shows each NUL of an abstract name as `@`.
fn listen(name: &str) -> io::Result<UnixListener> {
    if let Some(name) = name.strip_prefix('@') {
        return UnixListener::bind_addr(&SocketAddr::from_abstract_name(name.replace('@', "\0"))?);
    }
    let listener = UnixListener::bind(name)?;
    fs::set_permissions(name, fs::Permissions::from_mode(0o666)).map(|()| listener)
}

fn address(interface: &InterfaceAddress) -> Option<String> {
    let (address, mask) = (interface.address?, interface.netmask?);
    if let Some((address, mask)) = address.as_sockaddr_in().zip(mask.as_sockaddr_in()) {
        return Some(format!("{}/{}", address.ip(), mask.ip().to_bits().count_ones()));
    }
    let (address, mask) = (address.as_sockaddr_in6()?.ip(), mask.as_sockaddr_in6()?.ip());
    (!address.is_unicast_link_local())
        .then(|| format!("{address}/{} nodad", mask.to_bits().count_ones()))
}

/// The socket or network that a program in this namespace has tried to reach.
pub fn attempt() -> Option<String> {
    const COUNTERS: [&str; 6] = [
        "OutRequests",
        "OutNoRoutes",
        "ActiveOpens",
        "Ip6OutNoRoutes",
        "Udp6OutDatagrams",
        "Icmp6OutEchos",
    ];
    let (v4, v6) = (read_text("/proc/net/snmp"), read_text("/proc/net/snmp6"));
    // The first file has a line of values below each line of names.
    let rows = v4.lines().zip(v4.lines().skip(1));
    let has_sent = (rows.flat_map(|(names, values)| names.split(' ').zip(values.split(' '))))
        .chain(v6.lines().filter_map(|line| line.split_once(char::is_whitespace)))
        .any(|(name, value)| COUNTERS.contains(&name) && value.trim() != "0");
    CONTACTED.get().cloned().or_else(|| has_sent.then(|| "the network".to_owned()))
}

#[test]
#[cfg(target_endian = "little")]
fn only_routes_without_a_gateway_are_copied() {
    let v4 = "Iface Destination Gateway Flags RefCnt Use Metric Mask MTU Window IRTT\n\
              eth0 007100CB 010200C0 0003 0 0 0 00FFFFFF 0 0 0\n\
              eth0 006433C6 00000000 0001 0 0 0 00FFFFFF 0 0 0\n";
    let v6 =
        "20010db8000000000000000000000000 40 0 00 0 00000100 00000001 00000000 00000001 eth1\n";
    let routes =
        on_link_routes(v4, v6).into_iter().map(|(network, device)| format!("{network} {device}"));
    assert_eq!(Vec::from_iter(routes), ["198.51.100.0/24 eth0", "2001:db8::/64 eth1"]);
}
