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

/// Most addresses that are used of one name.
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

fn resolve(name: &str) -> Result<Vec<SocketAddr>, String> {
    let mut addresses: Vec<_> =
        name.to_socket_addrs().map_err(|error| error.to_string())?.collect();
    // Name servers rotate their answers.
    addresses.sort_unstable();
    addresses.dedup();
    addresses.truncate(MAX_ADDRESSES);
    Ok(addresses)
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
