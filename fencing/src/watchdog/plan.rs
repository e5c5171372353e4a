//! Divides the time that other nodes wait for a node's watchdog between the device timeout and health checks.

use std::time::Duration;

/// The least time that others wait, however short the watchdog's own time is: devices count in
/// whole seconds, and two of these and a confirmation of health have to fit.
const LEAST_WAIT: Duration = Duration::from_secs(3);

/// The watchdog timing that guarantees a reset within twice the watchdog timeout, which is the minimum that other nodes
/// wait.
///
/// The worst-case time from the node becoming unhealthy or losing quorum to its reset is the sum of:
///
/// | part | why |
/// |---|---|
/// | `trust` | the watchdog may be fed for this long after health was last confirmed |
/// | `device` | the device timeout then runs; the feeding process may crash just before it expires |
/// | `device` | Linux feeds a watchdog that is closed without having been disarmed |
///
/// A restarted process opens and feeds the device only after health is confirmed again
/// ([`Feeder::resuming`](crate::watchdog::Feeder::resuming)), so restarts add no time. The remaining margin, a
/// twentieth of the watchdog timeout, lets the node detect the loss of quorum and complete a feed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct FeedingPlan {
    /// The timeout to set on the device: four fifths of the watchdog timeout, in whole seconds.
    pub device: Duration,
    /// How long a health confirmation remains valid.
    pub trust: Duration,
}

impl FeedingPlan {
    /// Computes the timing for this watchdog timeout, in whole seconds.
    pub fn new(timeout: Duration) -> Self {
        let device = Duration::from_secs((timeout.as_secs() * 4 / 5).max(1));
        let reserve = timeout / 20;
        let trust = least_wait(timeout).saturating_sub(device * 2 + reserve);
        Self { device, trust }
    }

    /// The worst-case time until the host is reset.
    pub fn longest(&self) -> Duration {
        self.trust + self.device * 2
    }
}

/// The minimum time that other nodes must wait before assuming that a node with this watchdog timeout has been reset.
pub fn least_wait(timeout: Duration) -> Duration {
    timeout.saturating_mul(2).max(LEAST_WAIT)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_plan_keeps_within_the_time_that_others_wait() {
        for seconds in 1..=600 {
            let timeout = Duration::from_secs(seconds);
            let plan = FeedingPlan::new(timeout);
            let left = least_wait(timeout).checked_sub(plan.longest());
            assert!(left >= Some(timeout / 20), "{seconds}s: {plan:?}");
            assert!(plan.device <= timeout && plan.device >= Duration::from_secs(1));
            assert!(plan.trust >= plan.device / 3, "{seconds}s: {plan:?}");
        }
    }

    #[test]
    fn the_usual_watchdog() {
        let plan = FeedingPlan::new(Duration::from_secs(5));
        assert_eq!((plan.device.as_secs(), plan.trust.as_millis()), (4, 1750));
        assert_eq!(least_wait(Duration::from_secs(5)), Duration::from_secs(10));
    }
}
