//! Who votes when the leader of a large group has left.
//!
//! All members notice it at the same point of the order. If all voted, it would take several rotations of the ring to
//! find the best. So the member with the lowest id votes alone, and the others agree whatever their age. They start
//! their own rounds only if no vote comes in time.

use std::time::Duration;

/// How long the others wait for the first vote.
const PATIENCE: Duration = Duration::from_secs(1);

/// Lasts from the leader's departure until this node votes or agrees.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Vacancy {
    pub until: Duration,
    /// This node was told to start a round, and has put it off.
    pub is_round_due: bool,
}

impl Vacancy {
    pub(super) fn since(now: Duration) -> Vacancy {
        Vacancy { until: now + PATIENCE, is_round_due: false }
    }

    pub(super) fn timeout(self) -> Option<Duration> {
        self.is_round_due.then_some(self.until)
    }
}
