//! Tracks which CIB managers are known to have in-sync replicas.
//!
//! A quorate ring starts with replicas that may have diverged, until a join broadcasts one of them. A change delivered
//! before that is applied to each node's own replica, and the synchronisation may overwrite it. A change is therefore
//! acknowledged, and a replica's last quorate version raised, only when all replicas are in sync. Membership changes
//! and synchronisations are totally ordered with the changes, so all managers reach the same conclusions.

use std::collections::BTreeSet;

use cluster_types::NodeId;

use super::interface::Ring;

/// What a manager knows of the others.
#[derive(Default)]
pub(super) struct InSync {
    ring: u64,
    members: Vec<NodeId>,
    /// How many nodes the cluster has.
    configured: usize,
    quorate: bool,
    /// The verdict is that of the present ring.
    settled: bool,
    /// Nodes whose managers are in the group.
    group: BTreeSet<NodeId>,
    /// Those that have had the same CIB as this one since the last was sent to all.
    united: BTreeSet<NodeId>,
    /// Those that have said that they may lack it.
    requesters: BTreeSet<NodeId>,
}

impl InSync {
    /// The ring's sequence number; that of the last one while the verdict on a new one is not there.
    pub(super) fn ring(&self) -> u64 {
        self.ring
    }

    /// Nodes whose managers are in the group.
    pub(super) fn group(&self) -> &BTreeSet<NodeId> {
        &self.group
    }

    pub(super) fn take_ring(&mut self, ring: &Ring) {
        self.settled = ring.settled;
        if ring.settled {
            self.ring = ring.sequence;
            self.members.clone_from(&ring.members);
            self.configured = ring.configured;
            self.quorate = ring.quorate;
        }
    }

    /// Whoever has left is another when it comes again.
    pub(super) fn take_view(&mut self, members: &[NodeId], left: &[NodeId]) {
        self.group = members.iter().copied().collect();
        let group = &self.group;
        let stays = |node: &NodeId| group.contains(node) && !left.contains(node);
        self.united.retain(stays);
        self.requesters.retain(stays);
    }

    /// A CIB was sent to all, and these have it.
    pub(super) fn unite(&mut self, nodes: BTreeSet<NodeId>) {
        self.requesters.retain(|node| !nodes.contains(node));
        self.united = nodes;
    }

    pub(super) fn is_in_sync_with(&self, node: NodeId) -> bool {
        self.united.contains(&node)
    }

    pub(super) fn in_sync(&self) -> impl Iterator<Item = NodeId> {
        self.united.iter().copied()
    }

    pub(super) fn configured(&self) -> usize {
        self.configured
    }

    pub(super) fn may_lack_cib(&mut self, node: NodeId) {
        self.requesters.insert(node);
    }

    /// Whether all have the same CIB, and none has said that it doubts that.
    pub(super) fn is_beyond_doubt(&self) -> bool {
        self.is_whole() && self.requesters.is_empty()
    }

    /// Whether all of the ring have the same CIB.
    pub(super) fn is_whole(&self) -> bool {
        let has = |node: &NodeId| self.united.contains(node);
        self.settled && self.members.iter().all(has) && self.group.iter().all(has)
    }

    /// Whether no others can have had quorum without this node since it had the cluster's CIB: half of the nodes have
    /// been with it ever since. Each of two may go on alone; then the versions of their CIBs decide.
    pub(super) fn has_kept_up(&self) -> bool {
        2 * self.united.len() >= self.configured
    }

    /// Whether the only members that are not in sync have no manager, as when only their messaging runs.
    pub(super) fn lacks_only_stopped(&self) -> bool {
        self.is_quorate() && self.has_kept_up() && self.group.is_subset(&self.united)
    }

    /// Whether more than half of all nodes are in sync, so that any join includes one of them.
    pub(super) fn has_majority_in_sync(&self) -> bool {
        self.is_quorate() && 2 * self.united.len() > self.configured
    }

    /// Whether the ring is one with quorum.
    pub(super) fn is_quorate(&self) -> bool {
        self.settled && self.quorate
    }

    /// Whether more than half of the nodes have quorum and this CIB. With half or fewer, others may have quorum too.
    pub(super) fn is_majority(&self) -> bool {
        self.is_quorate() && 2 * self.members.len() > self.configured && self.is_whole()
    }

    /// Whether another node has this CIB in a ring with quorum.
    pub(super) fn is_shared_with_quorum(&self) -> bool {
        self.is_quorate() && self.is_whole() && self.united.len() > 1
    }

    /// Whether the ring is one without quorum.
    pub(super) fn is_minority(&self) -> bool {
        self.settled && !self.quorate
    }

    /// Whether a change that is applied here may yet be undone by a join, though a quorum has made it.
    pub(super) fn is_open(&self) -> bool {
        (self.quorate || !self.settled) && !self.members.is_empty() && !self.is_whole()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ids(numbers: &[u32]) -> Vec<NodeId> {
        numbers.iter().filter_map(|number| NodeId::new(*number)).collect()
    }

    fn ring(members: &[u32], quorate: bool) -> Ring {
        Ring { sequence: 7, members: ids(members), quorate, settled: true, configured: 3 }
    }

    #[test]
    fn a_ring_is_whole_once_all_in_it_have_what_was_sent_to_all() {
        let mut in_sync = InSync::default();
        assert!(!in_sync.is_open(), "without a cluster there is no join");
        in_sync.take_ring(&ring(&[1, 2], true));
        in_sync.take_view(&ids(&[1, 2]), &ids(&[]));
        assert!(in_sync.is_open());
        in_sync.unite(ids(&[1]).into_iter().collect());
        assert!(in_sync.is_open());
        in_sync.unite(ids(&[1, 2]).into_iter().collect());
        assert!(in_sync.is_whole());
        in_sync.take_ring(&ring(&[1, 2, 3], true));
        assert!(in_sync.is_open(), "one has come");
        in_sync.take_ring(&ring(&[1, 2], true));
        in_sync.take_view(&ids(&[1, 2]), &ids(&[3]));
        assert!(in_sync.is_whole(), "and is gone");
        in_sync.take_view(&ids(&[1, 2]), &ids(&[2]));
        assert!(in_sync.is_open(), "who left and came again is another");
        in_sync.take_ring(&ring(&[1, 2], false));
        assert!(!in_sync.is_open(), "a minority answers for itself");
    }

    #[test]
    fn who_was_left_by_most_may_have_missed_what_they_did() {
        let all = || {
            let mut in_sync = InSync::default();
            in_sync.take_ring(&ring(&[1, 2, 3], true));
            in_sync.unite(ids(&[1, 2, 3]).into_iter().collect());
            in_sync
        };
        let mut left_behind = all();
        left_behind.take_view(&ids(&[3]), &ids(&[1, 2]));
        left_behind.take_ring(&ring(&[1, 2, 3], true));
        assert!(!left_behind.has_kept_up());
        let mut one_of_most = all();
        one_of_most.take_view(&ids(&[1, 2]), &ids(&[3]));
        one_of_most.take_ring(&ring(&[1, 2, 3], true));
        assert!(one_of_most.has_kept_up());
    }
}
