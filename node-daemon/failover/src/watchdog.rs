//! Self-fencing by watchdog.
//!
//! A node feeds its watchdog only after a linearizable read has shown that it is a member and not being fenced. So a
//! fence order that stays pending for the watchdog's worst-case time has reset its target, reachable or not.

use std::panic::AssertUnwindSafe;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use cib_model::Document;
use cluster_fence_config::watchdog_option;
use cluster_member::durable::Pending;
use fencing::watchdog::{
    Feeder, FeederInput, FeedingPlan, Watchdog, WatchdogError, WatchdogOption, check_own_watchdog,
};

use crate::attributes;
use crate::ledger::Ledger;

/// The node attribute with the timeout of the node's watchdog, in seconds.
pub(crate) const TIMEOUT: &str = "failover-watchdog";
/// The node attribute that lets other nodes rely on the watchdog.
pub(crate) const ARMED: &str = "failover-watchdog-armed";

pub(crate) fn option(cib: &Document) -> WatchdogOption {
    WatchdogOption::parse(watchdog_option(cib))
}

pub(crate) fn is_enabled(cib: &Document) -> bool {
    option(cib) != WatchdogOption::Off
}

fn timeout_of(cib: &Document, node: u32) -> Option<Duration> {
    attributes::get(cib, node, TIMEOUT)?.parse().ok().map(Duration::from_secs)
}

/// How long a fence order must be pending until `target` has reset itself, if it does.
pub(crate) fn wait_for(cib: &Document, target: u32) -> Option<Duration> {
    attributes::get(cib, target, ARMED)?;
    option(cib).effective(Some(timeout_of(cib, target)?))
}

/// Refuses a new value of the option unless it suits all nodes. A daemon of release 0.2.0 would exit on it.
pub(crate) fn check_change(ledger: &Ledger, new: &Document) -> Result<(), String> {
    if !is_enabled(new) || option(new) == option(&ledger.cib) {
        return Ok(());
    }
    ledger.names.iter().try_for_each(|(node, name)| {
        let own = timeout_of(&ledger.cib, *node).ok_or_else(|| {
            format!("watchdog fencing needs a running daemon with `use_watchdog` on {name}")
        })?;
        check_own_watchdog(watchdog_option(new), Some(own)).map_err(|why| format!("{name}: {why}"))
    })
}

/// Feeds the device, arming it if necessary, or disarms it for `false`.
type Device = Box<dyn FnMut(bool) -> Result<(), WatchdogError> + Send>;

pub(crate) struct OwnWatchdog {
    /// The mutex only keeps the public types `Sync` and `UnwindSafe`.
    device: Mutex<Device>,
    plan: FeedingPlan,
    feeder: Feeder,
    /// A panic cannot leave a result half received.
    read: Option<AssertUnwindSafe<Pending<()>>>,
    read_at: Duration,
    pub is_armed: bool,
    /// When to feed a device that nobody relies on, and that could not be disarmed.
    idle_feed: Option<Duration>,
}

impl OwnWatchdog {
    pub fn new<W: Watchdog + Send + 'static>(
        timeout: Duration,
        mut arm: impl FnMut(Duration) -> Result<W, WatchdogError> + Send + 'static,
    ) -> OwnWatchdog {
        let (plan, mut armed) = (FeedingPlan::new(timeout), None);
        let device: Device = Box::new(move |feeds| match armed.take() {
            Some(device) if feeds => W::feed(armed.insert(device)),
            None if feeds => armed.insert(arm(plan.device)?).feed(),
            device => device.map_or(Ok(()), W::disarm),
        });
        let device = Mutex::new(device);
        let feeder = Feeder::resuming(Duration::ZERO, plan.device).trusting(plan.trust);
        OwnWatchdog {
            device,
            plan,
            feeder,
            read: None,
            read_at: Duration::ZERO,
            is_armed: false,
            idle_feed: None,
        }
    }

    /// Starts a read when one is due. Returns the start time of a read that has completed.
    pub fn poll(
        &mut self,
        now: Duration,
        read: impl FnOnce() -> Option<Pending<()>>,
    ) -> Option<Duration> {
        if self.read.is_none() && now >= self.read_at + self.plan.trust / 4 {
            (self.read, self.read_at) = (read().map(AssertUnwindSafe), now);
        }
        let result = self.read.as_mut()?.0.take()?;
        self.read = None;
        result.ok().map(|()| self.read_at)
    }

    /// Opening the device feeds it, so that too waits for confirmed health.
    pub fn feed(&mut self, now: Duration, healthy: Option<Duration>) -> Result<(), WatchdogError> {
        if healthy.is_some() {
            self.idle_feed = None;
        } else if self.idle_feed.is_some_and(|due| due <= now) {
            self.idle_feed = Some(now + self.plan.device / 3);
            return self.device.get_mut().unwrap_or_else(PoisonError::into_inner)(true);
        }
        let due = match healthy {
            Some(since) => self.feeder.confirm(now, since),
            None if self.is_armed => self.feeder.handle(now, FeederInput::Tick),
            None => None,
        };
        if due.is_some() {
            self.device.get_mut().unwrap_or_else(PoisonError::into_inner)(true)?;
            self.is_armed = true;
        }
        Ok(())
    }

    /// Disarms a device that nobody relies on any more. If that fails, as with `nowayout`, it is fed whatever the
    /// node's health.
    pub fn release(&mut self, now: Duration) -> Result<(), WatchdogError> {
        if self.idle_feed.is_none()
            && let Err(error) = self.disarm()
        {
            log::warn!(
                "failover: {error}; feeding it until this daemon exits, which will reset the host"
            );
            self.idle_feed = Some(now);
        }
        self.feed(now, None)
    }

    fn disarm(&mut self) -> Result<(), WatchdogError> {
        self.is_armed = false;
        self.device.get_mut().unwrap_or_else(PoisonError::into_inner)(false)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::{Sender, channel};

    use super::*;

    struct NoWayOut(Sender<()>);

    impl Watchdog for NoWayOut {
        fn feed(&mut self) -> Result<(), WatchdogError> {
            self.0.send(()).unwrap();
            Ok(())
        }

        fn disarm(self) -> Result<(), WatchdogError> {
            Err(WatchdogError::Disarm(std::io::ErrorKind::ResourceBusy.into()))
        }
    }

    #[test]
    fn a_device_that_cannot_be_disarmed_is_fed_until_it_is_relied_on_again() {
        let (at, (sender, feeds)) = (Duration::from_secs, channel());
        let mut own = OwnWatchdog::new(at(5), move |_| Ok(NoWayOut(sender.clone())));
        let is_fed_without_health = |own: &mut OwnWatchdog, second| {
            feeds.try_iter().for_each(drop);
            own.feed(at(second), None).unwrap();
            feeds.try_recv().is_ok()
        };
        own.feed(at(0), Some(at(0))).unwrap();
        own.release(at(1)).unwrap();
        assert!(!own.is_armed);
        assert!([3, 5, 7].into_iter().all(|second| is_fed_without_health(&mut own, second)));
        own.feed(at(8), Some(at(8))).unwrap();
        assert!(own.is_armed && !is_fed_without_health(&mut own, 11));
    }
}
