//! The current time, passed as an argument so that state machines read no clock.

use std::time::Duration;

/// The current time on the monotonic, wall and CPU clocks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Now {
    /// Monotonic time since an arbitrary origin. All timers use it.
    pub elapsed: Duration,
    /// Wall-clock time since the Unix epoch. Used only for timestamps, never for timers.
    pub wall: Duration,
    /// The CPU time used by this process. In DC elections, more CPU time counts as a longer-running node.
    pub cpu: Duration,
}

impl Now {
    /// Wall-clock time in whole seconds, as the CIB records it.
    pub fn epoch(self) -> i64 {
        i64::try_from(self.wall.as_secs()).unwrap_or(i64::MAX)
    }
}
