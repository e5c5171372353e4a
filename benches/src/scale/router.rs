//! A router between the nodes, which can delay every packet and cut a rack off.
//!
//! On a plain bridge the address resolution of a hundred nodes would cost this one machine a million broadcasts. The
//! delay is made by a process, since not every kernel has `netem`.

use std::fs::File;
use std::io::{self, Read, Write};
use std::os::fd::AsRawFd;
use std::process::Child;
use std::time::{Duration, Instant};

use nix::libc;

use crate::live::node::{Node, address};
use crate::live::{Cluster, Failure};

/// The host part of the router's address; nodes have those below.
pub const ROUTER: usize = 254;
/// Packets that may be in flight.
const QUEUE: usize = 30_000;

/// The router in a cluster's switch.
pub struct Router {
    delayer: Option<Child>,
}

fn in_switch(cluster: &Cluster, script: &str) -> Result<(), Failure> {
    cluster.switch().run_in_network(&["sh", "-ec", script]).map(drop)
}

impl Router {
    /// Has all packets between the nodes take `delay`. This program is called with `delay MICROSECONDS` for that.
    ///
    /// # Errors
    /// When the network cannot be set up.
    pub fn start(cluster: &Cluster, delay: Duration) -> Result<Router, Failure> {
        let script = format!(
            "ip link set br0 address 02:00:0a:4e:00:fe; ip addr add {}/24 dev br0
             cd /proc/sys/net/ipv4; echo 1 >ip_forward
             for key in conf/*/send_redirects conf/*/rp_filter; do echo 0 >$key; done",
            address(ROUTER)
        );
        in_switch(cluster, &script)?;
        cluster.alive().try_for_each(Router::connect)?;
        if delay.is_zero() {
            return Ok(Router { delayer: None });
        }
        let script = format!(
            "ip tuntap add delay mode tun; ip link set delay txqueuelen {QUEUE} up
             ip route add default dev delay table 1; ip rule add iif br0 table 1 priority 100"
        );
        in_switch(cluster, &script)?;
        let delayer = cluster
            .switch()
            .lab
            .switch()
            .command("setpriv")
            .args(["--pdeathsig", "KILL", "nice", "-n", "-20"])
            .arg(std::env::current_exe()?)
            .args(["delay", &delay.as_micros().to_string()])
            .spawn()?;
        Ok(Router { delayer: Some(delayer) })
    }

    /// Has a node that was switched on send through the router.
    ///
    /// # Errors
    /// When its route cannot be changed.
    pub fn connect(node: &Node) -> Result<(), Failure> {
        let (network, router) = (format!("{}/24", address(0)), address(ROUTER));
        node.run(&["ip", "route", "replace", &network, "via", &router, "dev", "eth0", "onlink"])
            .map(drop)
    }

    /// From now on the nodes of these numbers reach only each other.
    ///
    /// # Errors
    /// When the rules cannot be set.
    pub fn cut_off(cluster: &Cluster, rack: &[usize]) -> Result<(), Failure> {
        let mut rules = String::from("route add blackhole default table 2\n");
        for node in rack.iter().copied().map(address) {
            rules += &format!("route add {node} dev br0 table 2\n");
        }
        for node in rack.iter().copied().map(address) {
            rules += &format!("rule add from {node} table 2 priority 10\n");
            rules += &format!("rule add to {node} blackhole priority 20\n");
        }
        in_switch(cluster, &format!("echo '{rules}' | ip -batch -"))
    }
}

impl Drop for Router {
    fn drop(&mut self) {
        if let Some(delayer) = &mut self.delayer {
            let _ = delayer.kill();
            let _ = delayer.wait();
        }
    }
}

/// Gives each packet of the device `delay` back after this time, for ever.
///
/// # Errors
/// When the device cannot be used.
pub fn delay(time: Duration) -> io::Result<()> {
    let mut device = File::options().read(true).write(true).open("/dev/net/tun")?;
    let ifr_ifru =
        libc::__c_anonymous_ifr_ifru { ifru_flags: (libc::IFF_TUN | libc::IFF_NO_PI) as _ };
    let ifr_name = std::array::from_fn(|at| b"delay".get(at).map_or(0, |byte| *byte as _));
    let mut request = libc::ifreq { ifr_name, ifr_ifru };
    // SAFETY: the descriptor is open, and TUNSETIFF takes a pointer to an `ifreq`, which outlives the call.
    if unsafe { libc::ioctl(device.as_raw_fd(), libc::TUNSETIFF, &raw mut request) } < 0 {
        return Err(io::Error::last_os_error());
    }
    let (queue, packets) = std::sync::mpsc::sync_channel(QUEUE);
    let mut reader = device.try_clone()?;
    std::thread::spawn(move || {
        let mut packet = [0; 2048];
        while let Ok(length) = reader.read(&mut packet)
            && queue.send((Instant::now() + time, packet[..length].to_vec())).is_ok()
        {}
    });
    packets.into_iter().try_for_each(|(due, packet)| {
        std::thread::sleep(due.saturating_duration_since(Instant::now()));
        device.write_all(&packet)
    })
}
