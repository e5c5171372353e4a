//! Looks up the host names of peers whose links are down, each on a thread because a lookup can block for many seconds.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::thread::{self, JoinHandle};
use std::time::Duration;

use cluster_types::log;
use cpg::NodeId;
use cpg::configuration::{IpVersion, Names};
use cpg::driver::SystemNames;

use super::{RingError, RingLoop};

const INTERVAL: Duration = Duration::from_millis(500);

#[derive(Default)]
pub(super) struct Resolver {
    next: Duration,
    lookups: BTreeMap<(NodeId, u8), JoinHandle<Option<IpAddr>>>,
}

impl RingLoop {
    /// It needs no timer of its own, since the ring wakes for its pings.
    pub(super) fn follow_names(&mut self) -> Result<(), RingError> {
        let now = self.driver.now().since(cpg::Time::ZERO);
        if now < self.resolver.next {
            return Ok(());
        }
        self.resolver.next = now + INTERVAL;
        let named = self
            .running
            .node
            .named_links()
            .map(|(node, link, name)| ((node, link), name.to_owned()));
        let named = BTreeMap::from_iter(named);
        let finished =
            Vec::from_iter(self.resolver.lookups.extract_if(.., |_, lookup| lookup.is_finished()));
        if named.is_empty() {
            return Ok(());
        }
        for ((node, link), lookup) in finished {
            if let Ok(Some(address)) = lookup.join() {
                self.driver
                    .act_on_endpoint(|endpoint, now| endpoint.resolved(node, link, address, now))?;
            }
        }
        for (node, states) in self.driver.endpoint().link_states() {
            for state in states {
                let Some(name) = named.get(&(node, state.link)).cloned() else { continue };
                self.is_view_stale |=
                    self.running.node.set_address(node, state.link, state.address.ip());
                if state.connected || self.resolver.lookups.contains_key(&(node, state.link)) {
                    continue;
                }
                let version = if state.address.is_ipv4() { IpVersion::V4 } else { IpVersion::V6 };
                // Outside the node's group of threads, so that a shutdown does not wait for a name server.
                let look_up = move || SystemNames.resolve(&name, version);
                match thread::Builder::new().name("resolver".to_owned()).spawn(look_up) {
                    Ok(lookup) => _ = self.resolver.lookups.insert((node, state.link), lookup),
                    Err(error) => {
                        log::warn!("messaging: failed to start a thread for a name lookup: {error}")
                    }
                }
            }
        }
        Ok(())
    }
}
