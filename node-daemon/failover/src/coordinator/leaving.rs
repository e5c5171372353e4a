//! The steps of this node's shutdown.

use std::time::Duration;

use super::{Coordinator, Log};
use crate::isolation::Isolation;
use crate::ledger::Change;
use crate::location::{awaits_start, is_drained};
use crate::shutdown::{self, Leaving};
use crate::{Error, Shutdown, attributes};

impl<L: Log> Coordinator<L> {
    /// The change that begins this node's exit, once that is due.
    pub(super) fn own_exit(&mut self) -> Option<Change> {
        let ledger = self.log.ledger();
        let waits = self.now < self.leaving.as_ref()?.waits_until;
        if ledger.claims_of(self.me).next().is_some() {
            return None;
        }
        // An exit aborts the transition, and no leader plans while a node that has left is reachable.
        let is_early = waits
            && (ledger.is_busy()
                || self.others_leaving().contains(&false)
                || ledger.up().eq(self.members()) && awaits_start(&ledger.cib));
        let may_leave = !is_early && is_drained(&ledger, self.me);
        self.leaving.as_mut()?.was_drained = may_leave;
        may_leave.then(|| shutdown::exit(&ledger, self.me, self.me))
    }

    /// For each other reachable node that is shutting down, whether it has drained.
    fn others_leaving(&self) -> Vec<bool> {
        let (nodes, ledger) = (self.members().into_iter(), self.log.ledger());
        let is_leaving = |node| attributes::get(&ledger.cib, node, shutdown::ATTRIBUTE).is_some();
        let others = nodes.filter(|node| *node != self.me && is_leaving(*node));
        others.map(|node| ledger.is_being_fenced(node) || is_drained(&ledger, node)).collect()
    }

    pub fn begin_shutdown(&mut self, now: Duration, timeout: Duration) {
        let [waits_until, deadline] = [timeout / 2, timeout].map(|time| now.saturating_add(time));
        self.leaving.get_or_insert(Leaving { waits_until, deadline, ..Leaving::default() });
    }

    pub fn shutdown_result(&self) -> Option<Shutdown> {
        self.leaving.as_ref()?.result
    }

    pub(super) fn has_left(&self) -> bool {
        self.leaving.as_ref().is_some_and(|it| it.is_recorded || it.result.is_some())
    }

    pub(super) fn check_shutdown(&mut self) -> Result<(), Error> {
        let Some(mut leaving) = self.leaving.filter(|it| it.result.is_none()) else {
            return Ok(());
        };
        let ledger = self.log.ledger();
        leaving.is_recorded |= self.log.is_idle()
            && (leaving.was_drained && ledger.is_down(self.me)
                || self.log.is_current() && !ledger.names.contains_key(&self.me));
        let is_stopped =
            !self.log.is_current() && self.isolation.as_ref().is_some_and(Isolation::is_drained);
        leaving.result = if leaving.is_recorded {
            let is_needed = self.now < leaving.waits_until
                && self.log.is_current()
                && self.others_leaving().contains(&true);
            (!is_needed).then_some(Shutdown::Clean)
        } else if is_stopped {
            Some(Shutdown::Unrecorded)
        } else {
            (self.now >= leaving.deadline).then_some(Shutdown::TimedOut)
        };
        drop(ledger);
        self.leaving = Some(leaving);
        if leaving.is_recorded || is_stopped {
            return Ok(self.watchdog.iter_mut().try_for_each(|own| own.release(self.now))?);
        }
        self.set_flag(shutdown::ATTRIBUTE, true)?;
        self.set_flag("standby", true)
    }
}
