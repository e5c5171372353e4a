//! Time types for the fencer state machine: clock readings, whole-second timeouts and a set of timers.

use std::fmt;
use std::time::Duration;

#[doc(inline)]
pub use cluster_types::Timers;

/// The current monotonic and wall-clock time, passed to the fencer state machine with every input.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub struct Moment {
    /// Monotonic time since any fixed instant; all timers run on it.
    pub elapsed: Duration,
    /// Wall-clock time since the Unix epoch. Used for timestamps in the fencing history, never for timers.
    pub wall: Duration,
}

impl From<cluster_types::Now> for Moment {
    fn from(now: cluster_types::Now) -> Moment {
        Moment { elapsed: now.elapsed, wall: now.wall }
    }
}

/// A number of whole seconds, the unit of all fencing timeouts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Hash)]
pub struct Seconds(pub u32);

impl Seconds {
    /// Zero seconds.
    pub const ZERO: Self = Self(0);

    /// This time plus 20 %, truncated to whole seconds, to allow for overhead beyond the agents' own run time.
    pub fn with_allowance(self) -> Self {
        let value = u64::from(self.0) * 12 / 10;
        Self(u32::try_from(value).unwrap_or(u32::MAX))
    }

    /// Converts milliseconds to seconds for device options: rounded half up, and at least 1.
    pub fn from_millis_at_least_one(millis: u64) -> Self {
        let rounded = (millis.saturating_add(500)) / 1000;
        Self(u32::try_from(rounded.max(1)).unwrap_or(u32::MAX))
    }

    /// The same time as a `Duration`.
    pub fn duration(self) -> Duration {
        Duration::from_secs(u64::from(self.0))
    }

    /// Saturating addition.
    pub fn plus(self, other: Self) -> Self {
        Self(self.0.saturating_add(other.0))
    }
}

impl fmt::Display for Seconds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}s", self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn allowance_truncates() {
        for (sum, total) in [(3, 3), (5, 6), (6, 7), (15, 18), (40, 48), (18, 21), (606, 727)] {
            assert_eq!(Seconds(sum).with_allowance(), Seconds(total), "1.2 x {sum}");
        }
    }
}
