//! Reports the host's network links that are down, so that floating addresses can avoid them.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use cluster_types::threads::inherit;
use ipnet::IpNet;
use mio::unix::pipe;
use mio::{Events, Interest, Poll, Token, Waker};

use super::survey::{Assigned, addresses};
use super::tables::{Kind, Table};
use crate::watch::WatchId;

/// The least time between two reads of the kernel's table.
const REST: Duration = Duration::from_millis(100);
/// How soon the thread notices that its monitor is gone.
const LONGEST_WAIT: Duration = Duration::from_secs(30);
const STACK: usize = 256 * 1024;

/// The networks of each link, such as `192.0.2.0/24`. Of a dead link, `!` marks the parts that a working one carries.
type Links = BTreeMap<String, BTreeSet<String>>;

/// Follows the links on a thread of its own.
#[derive(Debug)]
pub struct LinkMonitor {
    dead: Arc<Mutex<Links>>,
    /// Closing it wakes the thread, which then exits.
    _stop: pipe::Sender,
}

impl LinkMonitor {
    /// `waker` is woken when the result of [`LinkMonitor::dead`] changes.
    ///
    /// # Errors
    /// Fails if the thread cannot be started.
    pub fn start(waker: Arc<Waker>) -> io::Result<LinkMonitor> {
        let (mut poll, mut table) = (Poll::new()?, Table::new(Kind::Addresses, Token(0)));
        table.subscribe(poll.registry(), WatchId::new(0));
        let (stop, mut stopped) = pipe::new()?;
        poll.registry().register(&mut stopped, Token(1), Interest::READABLE)?;
        let dead = Arc::new(Mutex::new(Links::new()));
        let shared = Arc::downgrade(&dead);
        std::thread::Builder::new().name("links".into()).stack_size(STACK).spawn(inherit(
            move || {
                let (mut events, mut when_up) = (Events::with_capacity(1), Links::new());
                let _stopped = stopped;
                while let Some(shared) = shared.upgrade() {
                    table.acknowledge().for_each(drop);
                    if let Ok(mut all) = addresses() {
                        let sysfs = Path::new("/sys/class/net");
                        let cut_off = links_without_uplink(&all, sysfs);
                        all.iter_mut()
                            .for_each(|entry| entry.is_up &= !cut_off.contains(&entry.link));
                        let dead = dead_links(&all, &mut when_up);
                        let mut known = shared.lock().unwrap_or_else(PoisonError::into_inner);
                        if *known != dead {
                            *known = dead;
                            let _ = waker.wake();
                        }
                    }
                    drop(shared);
                    std::thread::sleep(REST);
                    let _ = poll.poll(&mut events, Some(LONGEST_WAIT));
                }
            },
        ))?;
        Ok(LinkMonitor { dead, _stop: stop })
    }

    /// The links that are down, with their networks.
    #[must_use]
    pub fn dead(&self) -> BTreeMap<String, BTreeSet<String>> {
        self.dead.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

fn network(entry: &Assigned) -> Option<IpNet> {
    let is_link_local = matches!(entry.address?, IpAddr::V6(it) if it.is_unicast_link_local());
    let network = IpNet::with_netmask(entry.address?, entry.netmask?).ok()?;
    (!is_link_local).then(|| network.trunc())
}

/// Whether the network `inner` is `outer`, or a part of it.
fn contains(outer: &str, inner: &str) -> bool {
    matches!((outer.parse::<IpNet>(), inner.parse::<IpNet>()), (Ok(outer), Ok(inner)) if outer.contains(&inner))
}

/// The links that are up only because a guest keeps the carrier of a bridge up: that bridge, and the links above it.
fn links_without_uplink(all: &[Assigned], sysfs: &Path) -> BTreeSet<String> {
    let used = all.iter().filter(|entry| entry.is_up && network(entry).is_some());
    let used = BTreeSet::from_iter(used.map(|entry| entry.link.clone()));
    used.into_iter().filter(|link| is_cut_off(link, all, sysfs)).collect()
}

/// The kernel allows no loop among stacked links.
fn is_cut_off(link: &str, all: &[Assigned], sysfs: &Path) -> bool {
    // A guest's tap or veth has neither a device nor a type, unlike a NIC, bond, VLAN or tunnel. In a container, the NIC
    // is a veth with a NIC's name.
    let is_uplink = |port: &String| {
        let kind = std::fs::read_to_string(sysfs.join(port).join("uevent")).unwrap_or_default();
        sysfs.join(port).join("device").exists()
            || kind.contains("DEVTYPE=")
            || port.starts_with("eth")
    };
    let names = |directory: PathBuf| {
        let entries = directory.read_dir().into_iter().flatten().flatten();
        entries.filter_map(|entry| entry.file_name().into_string().ok())
    };
    let ports = sysfs.join(link).join("brif");
    let lower: Vec<String> = match ports.exists() {
        true => names(ports).filter(is_uplink).collect(),
        false => names(sysfs.join(link))
            .filter_map(|it| Some(it.strip_prefix("lower_")?.to_owned()))
            .collect(),
    };
    let is_up = |port: &str| all.iter().any(|entry| entry.link == port && entry.is_up);
    !lower.is_empty() && lower.iter().all(|port| !is_up(port) || is_cut_off(port, all, sysfs))
}

/// `when_up` remembers the networks that each link had when it last worked, because a network manager removes them
/// with the carrier. A disabled link that never worked is not dead: an agent may enable it.
fn dead_links(all: &[Assigned], when_up: &mut Links) -> Links {
    let (mut working, mut dead) = (Links::new(), Links::new());
    for entry in all.iter().filter(|entry| entry.is_enabled || when_up.contains_key(&entry.link)) {
        let links = if entry.is_up { &mut working } else { &mut dead };
        let text = network(entry).map(|network| network.to_string());
        links.entry(entry.link.clone()).or_default().extend(text);
    }
    when_up.retain(|link, _| dead.contains_key(link));
    for (link, networks) in &mut dead {
        networks.extend(when_up.get(link).into_iter().flatten().cloned());
        // The kernel routes by the longest prefix, but an address stays on the link that has it.
        let addresses = |is_selected: &dyn Fn(&Assigned) -> bool| {
            let selected =
                all.iter().filter(|entry| is_selected(entry) && network(entry).is_some());
            Vec::from_iter(
                selected
                    .filter_map(|entry| entry.address)
                    .map(|address| IpNet::from(address).to_string()),
            )
        };
        let mut served = BTreeSet::new();
        for other in working.values().flatten().chain(&addresses(&|entry| entry.is_up)) {
            let is_in = |all: &BTreeSet<String>| all.iter().any(|outer| contains(outer, other));
            if is_in(networks) && !is_in(&served) {
                served.insert(other.clone());
            }
        }
        if !served.is_empty() {
            let parts = served.into_iter().filter(|other| !networks.remove(other));
            let parts = Vec::from_iter(parts.map(|other| format!("!{other}")));
            networks.extend(parts.into_iter().chain(addresses(&|entry| entry.link == *link)));
        }
    }
    when_up.extend(working);
    dead
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(link: &str, address: &str, netmask: &str, is_up: bool) -> Assigned {
        let (address, netmask) = (address.parse().ok(), netmask.parse().ok());
        Assigned { address, netmask, link: link.to_owned(), is_up, is_enabled: true }
    }

    #[test]
    fn a_dead_link_lacks_the_narrower_networks_of_working_links() {
        let all = [
            entry("eth0", "10.1.0.1", "255.255.255.0", true),
            entry("docker0", "10.1.200.1", "255.255.0.0", false),
        ];
        let dead = format!("{:?}", dead_links(&all, &mut Links::new()));
        assert_eq!(dead, r#"{"docker0": {"!10.1.0.0/24", "10.1.0.0/16", "10.1.200.1/32"}}"#);
    }

    #[test]
    fn a_guest_keeps_neither_a_bridge_nor_the_links_above_it_alive() {
        let sysfs = tempfile::tempdir().unwrap();
        for path in [
            "br0/brif/eno1",
            "br0/brif/vnet0",
            "eno1/device",
            "own/brif/vnet1",
            "br0.20/lower_br0",
            "svc/lower_br0.20",
        ] {
            std::fs::create_dir_all(sysfs.path().join(path)).unwrap();
        }
        for (has_cable, expected) in [(true, "{}"), (false, r#"{"br0", "svc"}"#)] {
            let all = [
                entry("br0", "192.0.2.1", "255.255.255.0", true),
                entry("own", "198.51.100.1", "255.255.255.0", true),
                entry("eno1", "", "", has_cable),
                entry("vnet0", "", "", true),
                entry("br0.20", "", "", true),
                entry("svc", "203.0.113.1", "255.255.255.0", true),
            ];
            assert_eq!(format!("{:?}", links_without_uplink(&all, sysfs.path())), expected);
        }
    }

    #[test]
    fn a_dead_link_keeps_the_networks_that_no_other_link_serves() {
        let mut when_up = Links::new();
        let mut dead = |links: &[(&str, &str, &str)]| {
            let entries = links.iter().map(|&(link, address, state)| Assigned {
                address: address.parse().ok(),
                netmask: "255.255.255.0".parse().ok(),
                link: link.to_owned(),
                is_up: state == "up",
                is_enabled: state != "disabled",
            });
            format!("{:?}", dead_links(&Vec::from_iter(entries), &mut when_up))
        };
        assert_eq!(dead(&[("a", "192.0.2.1", "up"), ("b", "", "disabled")]), "{}");
        assert_eq!(dead(&[("a", "", "no carrier")]), r#"{"a": {"192.0.2.0/24"}}"#);
        assert_eq!(
            dead(&[("a", "192.0.2.1", "disabled"), ("b", "192.0.2.2", "up")]),
            r#"{"a": {"192.0.2.1/32"}}"#
        );
        assert_eq!(dead(&[("a", "192.0.2.1", "up")]), "{}");
    }
}
