//! The fencer's view of the lease under which a node feeds its watchdog while a membership forms.

use std::time::Duration;

use cluster_mailbox::internal::LeaseState;
use fencing::watchdog::{FeedingPlan, least_wait};

/// The local watchdog's timeout, and the time that the other nodes wait for it.
#[derive(Debug, Clone, Copy)]
pub(super) struct Timeouts {
    pub own: Duration,
    pub wait: Duration,
}

#[derive(Debug, Default)]
pub(super) struct Lease {
    pub is_held: bool,
    others_expire: Duration,
    cut_off_since: Option<Duration>,
    /// A node of an older release may already be waiting for the reset.
    pub is_overdue: bool,
}

impl Lease {
    pub fn new(now: Duration, state: LeaseState) -> Lease {
        Lease {
            is_held: state.is_held,
            others_expire: now.saturating_add(state.others_expire_in),
            cut_off_since: state.cut_off_for.map(|time| now.saturating_sub(time)),
            is_overdue: false,
        }
    }

    /// When every node outside the membership has been reset.
    pub fn others_reset(&self, timeouts: Timeouts) -> Duration {
        self.others_expire.saturating_add(least_wait(timeouts.own))
    }

    /// When the feeding must stop, for the reset to precede a wait that began as soon as this node was cut off.
    pub fn deadline(&self, Timeouts { own, wait }: Timeouts) -> Option<Duration> {
        let since = self.cut_off_since?;
        let plan = FeedingPlan::new(own);
        // Beside sbd, the supervisor asks eight times per timeout and then waits for one timeout.
        let reset = (plan.trust + plan.device).max(own + own / 8) + own / 20;
        Some(since.saturating_add(wait.saturating_sub(reset)))
    }
}
