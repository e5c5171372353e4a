//! Reports the host's network links that are down, so that floating addresses can avoid them.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use mio::{Events, Poll, Token, Waker};

use super::survey::{Assigned, addresses};
use super::tables::{Kind, Table};
use crate::watch::WatchId;

/// The least time between two reads of the kernel's table.
const REST: Duration = Duration::from_millis(100);
/// How soon the thread notices that its monitor is gone.
const LONGEST_WAIT: Duration = Duration::from_secs(30);
const STACK: usize = 256 * 1024;

/// The networks of each link, such as `192.0.2.0/24`.
type Links = BTreeMap<String, BTreeSet<String>>;

/// Follows the links on a thread of its own.
#[derive(Debug)]
pub struct LinkMonitor {
    dead: Arc<Mutex<Links>>,
}

impl LinkMonitor {
    /// `waker` is woken when the result of [`LinkMonitor::dead`] changes.
    ///
    /// # Errors
    /// Fails if the thread cannot be started.
    pub fn start(waker: Arc<Waker>) -> io::Result<LinkMonitor> {
        let (mut poll, mut table) = (Poll::new()?, Table::new(Kind::Addresses, Token(0)));
        table.subscribe(poll.registry(), WatchId::new(0));
        let dead = Arc::new(Mutex::new(Links::new()));
        let shared = Arc::downgrade(&dead);
        std::thread::Builder::new().name("links".into()).stack_size(STACK).spawn(move || {
            let (mut events, mut when_up) = (Events::with_capacity(1), Links::new());
            while let Some(shared) = shared.upgrade() {
                table.acknowledge().for_each(drop);
                if let Ok(all) = addresses() {
                    let dead = dead_links(&all, &mut when_up);
                    let mut known = shared.lock().unwrap_or_else(PoisonError::into_inner);
                    if *known != dead {
                        *known = dead;
                        let _ = waker.wake();
                    }
                }
                std::thread::sleep(REST);
                let _ = poll.poll(&mut events, Some(LONGEST_WAIT));
            }
        })?;
        Ok(LinkMonitor { dead })
    }

    /// The links that are down, with their networks.
    #[must_use]
    pub fn dead(&self) -> BTreeMap<String, BTreeSet<String>> {
        self.dead.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

/// The network of an entry, and the length of its prefix.
fn network(entry: &Assigned) -> Option<(IpAddr, u32)> {
    match (entry.address?, entry.netmask?) {
        (IpAddr::V4(address), IpAddr::V4(mask)) => {
            Some(((address & mask).into(), mask.to_bits().count_ones()))
        }
        (IpAddr::V6(address), IpAddr::V6(mask)) if !address.is_unicast_link_local() => {
            Some(((address & mask).into(), mask.to_bits().count_ones()))
        }
        _ => None,
    }
}

/// `when_up` remembers the networks that each link had when it last worked, because a network manager removes them
/// with the carrier. A disabled link that never worked is not dead: an agent may enable it.
fn dead_links(all: &[Assigned], when_up: &mut Links) -> Links {
    let (mut working, mut dead) = (Links::new(), Links::new());
    for entry in all.iter().filter(|entry| entry.is_enabled || when_up.contains_key(&entry.link)) {
        let links = if entry.is_up { &mut working } else { &mut dead };
        let text = network(entry).map(|(base, length)| format!("{base}/{length}"));
        links.entry(entry.link.clone()).or_default().extend(text);
    }
    when_up.retain(|link, _| dead.contains_key(link));
    for (link, networks) in &mut dead {
        networks.extend(when_up.get(link).into_iter().flatten().cloned());
        // If a working link has the same network, only the addresses that are on the dead one are affected.
        let before = networks.len();
        networks.retain(|network| working.values().all(|others| !others.contains(network)));
        if networks.len() < before {
            let own =
                all.iter().filter(|entry| entry.link == *link).filter_map(|entry| entry.address);
            networks.extend(
                own.map(|address| {
                    format!("{address}/{}", if address.is_ipv4() { 32 } else { 128 })
                }),
            );
        }
    }
    when_up.extend(working);
    dead
}

#[cfg(test)]
mod tests {
    use super::*;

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
