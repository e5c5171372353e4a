//! Selects the node that starts the election after the leader of a large group has left.
//!
//! All members see the departure at the same point in the total order. If all voted, finding the winner would take
//! several token rotations. Instead only the member with the lowest id votes, and the others concede regardless of
//! their age. They start their own rounds only if no vote arrives in time.

use std::time::Duration;

/// How long the others wait for the first vote.
const WAIT_LIMIT: Duration = Duration::from_secs(1);

/// Lasts from the leader's departure until this node votes or agrees.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Vacancy {
    pub until: Duration,
    /// This node was asked to start a round and has deferred it.
    pub is_round_due: bool,
}

impl Vacancy {
    pub(super) fn since(now: Duration) -> Vacancy {
        Vacancy { until: now + WAIT_LIMIT, is_round_due: false }
    }

    pub(super) fn timeout(self) -> Option<Duration> {
        self.is_round_due.then_some(self.until)
    }
}
