//! Limits how often a subsystem is restarted.

use std::collections::VecDeque;
use std::time::Duration;

/// The most restarts within an hour.
pub(super) const MAX_RESTARTS: usize = 100;
const HOUR: Duration = Duration::from_secs(3600);
/// Restarts within this time are a crash loop. Its first few have no pause, which would count against the time that the
/// other nodes wait for a controller.
const LOOP: Duration = Duration::from_secs(20);
const WITHOUT_PAUSE: usize = 5;
const PAUSE: Duration = Duration::from_millis(500);

/// The times of one subsystem's restarts in the last hour.
#[derive(Default)]
pub(super) struct Restarts(VecDeque<Duration>);

impl Restarts {
    /// Counts a restart. Returns the pause before it, or `None` if there have been too many.
    pub fn add(&mut self, now: Duration) -> Option<Duration> {
        self.0.retain(|at| now < *at + HOUR);
        self.0.push_back(now);
        let is_looping = self.0.iter().filter(|at| now < **at + LOOP).count() > WITHOUT_PAUSE;
        (self.0.len() <= MAX_RESTARTS).then_some(if is_looping { PAUSE } else { Duration::ZERO })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_crash_loop_is_slowed_down_and_ended() {
        let pauses = |interval: u32| {
            let mut restarts = Restarts::default();
            Vec::from_iter(
                (0..200).map(|count| restarts.add(Duration::from_secs(1) * interval * count)),
            )
        };
        assert_eq!(pauses(60), [Some(Duration::ZERO); 200]);
        let looping = pauses(1);
        assert_eq!(looping[4..6], [Some(Duration::ZERO), Some(PAUSE)]);
        assert_eq!(looping[99..101], [Some(PAUSE), None]);
    }
}
