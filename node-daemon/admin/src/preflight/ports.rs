//! Which process holds a UDP port. It is read from `/proc`: a trial bind could take the port from a starting node.

use std::fs;
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::path::{Path, PathBuf};

/// Programs whose port is free by the time that this node starts, or is this node's.
const STACKS: [&str; 2] = ["corosync", "node-daemon"];

pub(super) enum Holder {
    ClusterStack,
    Other { name: String, pid: String },
    Unknown,
}

/// `None` if the port is free at this address.
pub(super) fn holder(address: SocketAddr) -> Option<Holder> {
    let tables = ["udp", "udp6"].map(|table| fs::read_to_string(format!("/proc/net/{table}")));
    let conflicts = |(bound, _): &(SocketAddr, &str)| match bound.ip().to_canonical() {
        _ if bound.port() != address.port() => false,
        // The table does not show whether an IPv6 wildcard covers IPv4.
        IpAddr::V6(ip) if ip.is_unspecified() && address.is_ipv4() => {
            UdpSocket::bind(address).is_err_and(|e| e.kind() == std::io::ErrorKind::AddrInUse)
        }
        ip => ip == address.ip() || ip.is_unspecified() && ip.is_ipv4() == address.is_ipv4(),
    };
    let lines = tables.iter().flatten().flat_map(|table| table.lines());
    let (_, inode) = lines.filter_map(socket).find(conflicts)?;
    Some(process_with(inode).map_or(Holder::Unknown, |process| identify(&process)))
}

/// Local address and inode of a line of the table. An address is 32-bit words in the host's byte order.
pub fn socket(line: &str) -> Option<(SocketAddr, &str)> {
    let mut fields = line.split_whitespace();
    let (ip, port) = fields.nth(1)?.split_once(':')?;
    let word = |at| Some(u32::from_str_radix(ip.get(at..at + 8)?, 16).ok()?.to_ne_bytes());
    let ip = match ip.len() {
        8 => IpAddr::from(word(0)?),
        _ => {
            let bytes = [word(0)?, word(8)?, word(16)?, word(24)?].concat();
            IpAddr::from(<[u8; 16]>::try_from(bytes).ok()?)
        }
    };
    Some((SocketAddr::new(ip, u16::from_str_radix(port, 16).ok()?), fields.nth(7)?))
}

/// The directory in `/proc` of a process that has the socket open.
fn process_with(inode: &str) -> Option<PathBuf> {
    let socket = PathBuf::from(format!("socket:[{inode}]"));
    let entries = |directory: &Path| {
        fs::read_dir(directory).into_iter().flatten().flatten().map(|entry| entry.path())
    };
    let is_process = |path: &PathBuf| !path.is_symlink();
    entries(Path::new("/proc")).filter(is_process).find(|process| {
        entries(&process.join("fd")).any(|fd| fs::read_link(fd).is_ok_and(|to| to == socket))
    })
}

fn identify(process: &Path) -> Holder {
    let last = |path: &Path| path.file_name().unwrap_or_default().to_string_lossy().into_owned();
    let Ok(program) = fs::read_link(process.join("exe")) else { return Holder::Unknown };
    // A package upgrade replaces the file of a running program.
    let name = last(&program).trim_end_matches(" (deleted)").to_owned();
    let is_this = std::env::current_exe().is_ok_and(|own| own == program);
    match is_this || STACKS.contains(&name.as_str()) {
        true => Holder::ClusterStack,
        false => Holder::Other { name, pid: last(process) },
    }
}
