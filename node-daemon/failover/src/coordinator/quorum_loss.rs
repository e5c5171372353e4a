//! Stops resources while this node has no quorum, and gives the others time to reconnect afterwards.

use super::{Coordinator, Log};
use crate::isolation::Isolation;
use crate::{Error, Report, configuration};

/// Failure timeouts that nodes get to reconnect. The transport redials within three and a heartbeat.
const GRACE: u32 = 4;
/// Without fencing: failure timeouts without a leader until a node stops its resources, and those that the majority
/// waits for that. The difference covers the stops, and the time that a leader takes to notice its isolation.
/// Release 0.4.0 stops after [`GRACE`].
const UNFENCED_STOP: u32 = 2;
const UNFENCED_WAIT: u32 = 7;

impl<L: Log> Coordinator<L> {
    pub(super) fn track_quorum(&mut self) -> Result<(), Error> {
        let Some(timeout) = self.failure_timeout else { return Ok(()) };
        let has_just_started = self.reconnected.is_empty();
        if has_just_started || !self.log.has_majority() {
            self.grace_until = self.now + timeout * GRACE;
            self.reconnected.clear();
        }
        self.reconnected.extend(self.log.reachable());
        self.last_reachable.extend(self.log.reachable().map(|node| (node, self.now)));
        if self.log.is_current() {
            self.stalled_since = None;
            self.isolation.take_if(|isolation| !isolation.is_busy());
            return Ok(());
        }
        let stalled = self.now - *self.stalled_since.get_or_insert(self.now);
        let is_due = match self.leaving {
            // An election is over sooner.
            Some(_) => stalled >= timeout,
            None => {
                let cib = &self.log.ledger().cib;
                let delay = if configuration::has_fencing(cib) { GRACE } else { UNFENCED_STOP };
                stalled >= timeout * delay && configuration::acts_without_quorum(cib)
            }
        };
        if is_due && self.isolation.is_none() {
            self.isolate()?;
        }
        if let Some(isolation) = &mut self.isolation {
            if self.leaving.is_some() {
                isolation.stop_all();
            }
            isolation.advance();
        }
        Ok(())
    }

    fn isolate(&mut self) -> Result<(), Error> {
        log::warn!("failover: no quorum; stopping or demoting the resources of this node");
        let isolation = self.isolation.insert(Isolation::new(&self.log.ledger(), self.me));
        for (name, value) in &self.attributes {
            isolation.report(&Report::attribute(name, Some(value)).0);
        }
        // The join waits for quorum, and then voids this node's history and orders.
        self.start = self.start.wrapping_add(1);
        if self.has_proposed_join { self.join() } else { Ok(()) }
    }

    /// Whether an absent node that will not be fenced may still be stopping its resources.
    pub(super) fn may_be_stopping(&self, node: u32) -> bool {
        let (ledger, since) = (self.log.ledger(), self.last_reachable.get(&node).copied());
        let wait = self.failure_timeout.unwrap_or_default() * UNFENCED_WAIT;
        self.now < since.unwrap_or_default() + wait
            && ledger.claims_of(node).next().is_some()
            && !configuration::has_fencing(&ledger.cib)
            && configuration::acts_without_quorum(&ledger.cib)
    }

    pub(super) fn is_awaited(&self, node: u32) -> bool {
        self.now < self.grace_until && !self.reconnected.contains(&node)
    }
}
