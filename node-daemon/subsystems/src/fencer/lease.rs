//! The fencer's view of the lease under which a node feeds its watchdog while a membership forms.

use std::collections::BTreeMap;
use std::time::Duration;

use cluster_mailbox::{LeaseState, NodeId};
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
    /// `None` stands for any node.
    others_expire: BTreeMap<Option<NodeId>, Duration>,
    cut_off_since: Option<Duration>,
    /// A node of an older release may already be waiting for the reset.
    pub is_overdue: bool,
}

impl Lease {
    pub fn update(&mut self, now: Duration, state: &LeaseState) {
        self.is_held = state.is_held;
        self.cut_off_since = state.cut_off_for.map(|time| now.saturating_sub(time));
        self.others_expire
            .extend(state.others.iter().map(|(node, rest)| (*node, now.saturating_add(*rest))));
    }

    /// When nodes that have left the membership have been reset by a watchdog with this timeout.
    pub fn resets(&self, timeout: Duration) -> impl Iterator<Item = (Option<NodeId>, Duration)> {
        let wait = least_wait(timeout);
        self.others_expire.iter().map(move |(node, end)| (*node, end.saturating_add(wait)))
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
