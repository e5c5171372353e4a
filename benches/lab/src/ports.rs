//! Port numbers for programs that a test starts on loopback.

use std::collections::BTreeSet;
use std::ops::Range;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};

/// Below Linux's ephemeral ports, which any socket may get while the program is not running.
const PORTS: Range<u16> = 26_000..32_768;

/// A TCP and UDP port that no other test gets until this process exits.
pub fn reserve_port() -> u16 {
    reserve_ports(1)
}

/// The first of `count` consecutive ports, each as from [`reserve_port`].
pub fn reserve_ports(count: u16) -> u16 {
    let in_use = ports_in_use();
    for _ in PORTS {
        let first = fastrand::u16(PORTS.start..PORTS.end - count);
        let locks =
            (first..first + count).map(|port| lock(port).filter(|_| !in_use.contains(&port)));
        if let Some(locks) = locks.collect::<Option<Vec<_>>>() {
            std::mem::forget(locks);
            return first;
        }
    }
    panic!("no {count} consecutive ports are free in {PORTS:?}");
}

/// Like a port, an abstract socket belongs to the network namespace, and is released when its process dies.
fn lock(port: u16) -> Option<UnixDatagram> {
    let name = SocketAddr::from_abstract_name(format!("cluster-lab/port/{port}")).unwrap();
    UnixDatagram::bind_addr(&name).ok()
}

/// A trial bind would not do: a child that another thread forks keeps the socket open until its `exec`.
fn ports_in_use() -> BTreeSet<u16> {
    let tables = ["tcp", "tcp6", "udp", "udp6"]
        .map(|table| std::fs::read_to_string(format!("/proc/net/{table}")).unwrap_or_default());
    let local_port = |line: &str| {
        let (_, port) = line.split_whitespace().nth(1)?.split_once(':')?;
        u16::from_str_radix(port, 16).ok()
    };
    tables.iter().flat_map(|table| table.lines()).filter_map(local_port).collect()
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::*;

    #[test]
    fn a_port_stays_reserved_after_its_server_stops() {
        let first = reserve_ports(3);
        let server = TcpListener::bind(("127.0.0.1", first)).unwrap();
        crate::wait_until("the port is listed", || ports_in_use().contains(&first));
        drop(server);
        assert!((first..first + 3).all(|port| lock(port).is_none()));
    }
}
