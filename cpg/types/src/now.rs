//! Time as an argument.

use std::time::Duration;

/// The present, on the clocks a state machine may need.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Now {
    /// Since any fixed instant; never goes back. All timers run on it.
    pub elapsed: Duration,
    /// Wall-clock time since 1970; it dates records and is never waited on.
    pub wall: Duration,
    /// CPU time used by this process so far: its age in elections.
    pub cpu: Duration,
}

impl Now {
    /// Wall-clock time in whole seconds, as the CIB records it.
    pub fn epoch(self) -> i64 {
        i64::try_from(self.wall.as_secs()).unwrap_or(i64::MAX)
    }
}
