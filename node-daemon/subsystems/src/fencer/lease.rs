//! The fencer's view of the lease under which a node feeds its watchdog while a membership forms.

use std::collections::BTreeMap;
use std::time::Duration;

use cluster_messages::{LeaseState, NodeId};
use fencing::watchdog::least_wait;

#[derive(Debug, Default)]
pub(super) struct Lease {
    pub is_held: bool,
    /// That of each node that has announced one, and this node's.
    pub tolerances: BTreeMap<NodeId, Duration>,
    /// `None` stands for any node.
    others_expire: BTreeMap<Option<NodeId>, Duration>,
}

impl Lease {
    pub fn update(&mut self, now: Duration, state: &LeaseState) {
        self.is_held = state.is_held;
        self.others_expire
            .extend(state.others.iter().map(|(node, rest)| (*node, now.saturating_add(*rest))));
    }

    /// When nodes that have left the membership have been reset by a watchdog with this timeout.
    pub fn resets(
        &self,
        me: NodeId,
        timeout: Duration,
    ) -> impl Iterator<Item = (Option<NodeId>, Duration)> {
        // Messaging assumes this node's tolerance for all. A lease lasts for less than two tolerances.
        let own = self.tolerances.get(&me).copied().unwrap_or_default();
        let longest = self.tolerances.values().max().copied().unwrap_or_default();
        let wait = least_wait(timeout) + longest.saturating_sub(own) * 2;
        self.others_expire.iter().map(move |(node, end)| (*node, end.saturating_add(wait)))
    }
}
