//! Resolves host names again and again, each on a thread of its own because a lookup can block for many seconds.

use std::collections::BTreeMap;
use std::net::{SocketAddr, ToSocketAddrs};
use std::sync::Arc;
use std::time::Duration;

use futures_channel::oneshot::Receiver;
use mio::Waker;

use super::StateMachine;
use super::background::{finished, spawn};
use super::core::Core;

/// Most addresses that are used of one name, for each address family.
const MAX_ADDRESSES: usize = 4;
/// Failure timeouts between lookups while all nodes are reachable. Otherwise it is one.
const CALM_INTERVAL: u32 = 30;

#[derive(Default)]
struct Lookup {
    started: Option<Duration>,
    running: Option<Receiver<Result<Vec<SocketAddr>, String>>>,
}

#[derive(Default)]
pub(super) struct Resolver(BTreeMap<String, Lookup>);

#[expect(clippy::disallowed_methods, reason = "it runs on a thread")]
fn resolve(name: &str) -> Result<Vec<SocketAddr>, String> {
    Ok(select(name.to_socket_addrs().map_err(|error| error.to_string())?.collect()))
}

fn select(mut addresses: Vec<SocketAddr>) -> Vec<SocketAddr> {
    // Name servers rotate their answers.
    addresses.sort_unstable();
    addresses.dedup();
    let families = addresses.chunk_by(|left, right| left.is_ipv4() == right.is_ipv4());
    families.flat_map(|family| family.iter().copied().take(MAX_ADDRESSES)).collect()
}

impl Resolver {
    /// A name whose lookup fails keeps its last addresses.
    pub fn advance<S: StateMachine>(
        &mut self,
        now: Duration,
        core: &mut Core<S>,
        waker: &Arc<Waker>,
    ) {
        let (names, status) = (core.names(), core.status());
        let is_calm = status.stall.is_none() && status.nodes.iter().all(|node| node.reachable);
        let interval = core.failure_timeout() * if is_calm { CALM_INTERVAL } else { 1 };
        self.0.retain(|name, _| names.contains(name));
        for name in names {
            let lookup = self.0.entry(name.clone()).or_default();
            match finished(&mut lookup.running) {
                Some(Ok(addresses)) => core.on_resolved(name, addresses),
                Some(Err(reason)) => core.warn(format!("failed to resolve {name}: {reason}")),
                None if lookup.running.is_none()
                    && lookup.started.is_none_or(|at| now >= at + interval) =>
                {
                    (lookup.started, lookup.running) =
                        (Some(now), Some(spawn(waker, move || resolve(&name))));
                }
                None => {}
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_limit_keeps_both_address_families() {
        let ipv4 = |host| SocketAddr::from(([127, 0, 0, host], 7000));
        let ipv6 = |host| SocketAddr::from(([0, 0, 0, 0, 0, 0, 0, host], 7000));
        let answer = [[5, 1, 1, 4, 3, 2].map(ipv6), [6, 5, 4, 3, 2, 1].map(ipv4)].concat();
        assert_eq!(select(answer), [[1, 2, 3, 4].map(ipv4), [1, 2, 3, 4].map(ipv6)].concat());
    }
}
