//! Feeds this node's watchdog, and relies on those of other nodes.

use std::time::Duration;

use super::{Coordinator, Log};
use crate::order::Work;
use crate::{Error, attributes, watchdog};

impl<L: Log> Coordinator<L> {
    pub(super) fn run_watchdog(&mut self) -> Result<(), Error> {
        let Some(own) = &mut self.watchdog else { return Ok(()) };
        let read = own.poll(self.now, || self.log.barrier());
        let ledger = self.log.ledger();
        let is_healthy = ledger.has_joined(self.me, self.start) && !ledger.is_being_fenced(self.me);
        let Some(since) = read.filter(|_| is_healthy) else { return Ok(own.feed(self.now, None)?) };
        let is_enabled = watchdog::is_enabled(&ledger.cib);
        // Other nodes rely on the device until the attribute's deletion is committed.
        let is_relied_on =
            !self.log.is_idle() || attributes::get(&ledger.cib, self.me, watchdog::ARMED).is_some();
        drop(ledger);
        if is_enabled || own.is_armed && is_relied_on {
            own.feed(self.now, Some(since))?;
        } else {
            own.release(self.now)?;
        }
        let is_armed = is_enabled && own.is_armed && !self.is_detaching();
        self.set_flag(watchdog::ARMED, is_armed)
    }

    pub(super) fn watchdog_wait(&self, key: &str) -> Option<Duration> {
        let ledger = self.log.ledger();
        let order = ledger.orders_of(self.me).find(|order| order.key == key)?;
        let Work::Fence { target, .. } = order.work else { return None };
        watchdog::wait_for(&ledger.cib, target)
    }
}
