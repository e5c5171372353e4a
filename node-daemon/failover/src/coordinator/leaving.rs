//! The steps of this node's shutdown.

use std::time::Duration;

use super::{Coordinator, Log};
use crate::isolation::Isolation;
use crate::ledger::Change;
use crate::location::{awaits_start, is_drained};
use crate::maintenance::{DETACHED, may_detach};
use crate::shutdown::{self, Leaving};
use crate::{Error, Shutdown, attributes, watchdog};

impl<L: Log> Coordinator<L> {
    /// The change that begins this node's exit, once that is due.
    pub(super) fn own_exit(&mut self) -> Option<Change> {
        self.leaving.as_ref()?;
        let ledger = self.log.ledger();
        let may_leave = is_drained(&ledger, self.me) && !self.is_early();
        let may_detach = may_detach(&ledger, self.me) && !self.is_early();
        let leaving = self.leaving.as_mut()?;
        (leaving.was_drained, leaving.is_detaching) = (may_leave, may_detach);
        may_leave.then(|| shutdown::exit(&ledger, self.me, self.me))
    }

    /// An exit aborts the transition, and no leader plans while a node that has left is reachable.
    fn is_early(&self) -> bool {
        let ledger = self.log.ledger();
        self.leaving.is_some_and(|leaving| self.now < leaving.waits_until)
            && (ledger.is_busy()
                || self.others_leaving().contains(&false)
                || self.is_membership_recorded() && awaits_start(&ledger.cib))
    }

    /// For each other reachable node that is shutting down and has not recorded its exit, whether it is ready to.
    fn others_leaving(&self) -> Vec<bool> {
        let (nodes, ledger) = (self.members().into_iter(), self.log.ledger());
        let is_leaving = |node| {
            attributes::get(&ledger.cib, node, shutdown::ATTRIBUTE).is_some()
                && !self.detached.contains(&node)
        };
        let is_ready = |node| {
            ledger.is_being_fenced(node) || is_drained(&ledger, node) || may_detach(&ledger, node)
        };
        nodes.filter(|node| *node != self.me && is_leaving(*node)).map(is_ready).collect()
    }

    pub(super) fn is_detaching(&self) -> bool {
        self.leaving.is_some_and(|leaving| leaving.is_detaching)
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
                || leaving.is_detaching && self.detached.contains(&self.me)
                || self.log.is_current() && !ledger.names.contains_key(&self.me));
        let is_stopped =
            !self.log.is_current() && self.isolation.as_ref().is_some_and(Isolation::is_drained);
        leaving.result = if leaving.is_recorded {
            let is_needed = self.now < leaving.waits_until
                && self.log.is_current()
                && self.others_leaving().contains(&true);
            let result = if leaving.is_detaching { Shutdown::LeftRunning } else { Shutdown::Clean };
            (!is_needed).then_some(result)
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
        self.set_flag("standby", true)?;
        if leaving.is_detaching {
            // Nobody may rely on a watchdog that is about to be disarmed.
            self.set_flag(watchdog::ARMED, false)?;
        }
        self.set_flag(DETACHED, leaving.is_detaching)
    }
}
