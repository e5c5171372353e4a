//! Detection of process stalls. After the process or the whole host was paused, its state is stale and other nodes may
//! have taken over, so a subsystem with external side effects must not simply continue.

use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};

/// The longest sleep of a loop that minds its absence. Messaging asks more often, so that this wakes nobody.
const SLEEP: Duration = Duration::from_secs(3);
/// Less is no absence: a machine without precedence for this process may be that busy.
const LEAST: Duration = Duration::from_secs(2);

/// Tells an absence from sleep.
pub(super) struct StallDetector {
    limit: Box<dyn Fn() -> Duration + Send + Sync>,
    due: Duration,
}

impl StallDetector {
    /// Detects stalls longer than `limit`, the time after which other nodes declare this one dead. It is called only
    /// after a stall.
    pub fn longer_than(limit: impl Fn() -> Duration + Send + Sync + 'static) -> StallDetector {
        StallDetector { limit: Box::new(limit), due: Duration::MAX }
    }

    /// Records that the loop is about to sleep for at most `wanted`; returns the permitted sleep time.
    pub fn sleep(&mut self, now: Duration, wanted: Option<Duration>) -> Duration {
        let sleep = wanted.map_or(SLEEP, |wanted| wanted.min(SLEEP));
        self.due = now + sleep;
        sleep
    }

    /// Called when the loop wakes; returns the length of the stall if it exceeded the limit.
    pub fn woken(&self, now: Duration) -> Option<Duration> {
        Some(now.saturating_sub(self.due)).filter(|late| *late > LEAST && *late > (self.limit)())
    }
}

/// A clock that goes on while the machine is suspended.
pub(crate) fn now() -> Duration {
    let now = clock_gettime(ClockId::Boottime);
    Duration::new(u64::try_from(now.tv_sec).unwrap_or(0), u32::try_from(now.tv_nsec).unwrap_or(0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_absence_is_more_than_a_sleep_and_more_than_others_wait() {
        let seconds = Duration::from_secs;
        for (limit, wanted, woken, absent) in [
            (1, None, 3, None),
            (1, None, 5, None),
            (1, None, 6, Some(3)),
            (1, Some(0), 3, Some(3)),
            (1, Some(60), 6, Some(3)),
            (10, Some(0), 9, None),
            (10, Some(0), 11, Some(11)),
        ] {
            let mut stall = StallDetector::longer_than(move || seconds(limit));
            stall.sleep(seconds(100), wanted.map(seconds));
            let found = stall.woken(seconds(100 + woken));
            assert_eq!(found, absent.map(seconds), "{limit} {wanted:?} {woken}");
        }
    }
}
