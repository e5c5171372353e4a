//! Calculates quorum when the members were started with different node lists, as while nodes are added or removed. No
//! I/O.
//!
//! A member remembers each list under which it had quorum. Its vote counts only if a majority of every list that it
//! remembers or is configured with is present, so two partitions with an old and a new list cannot both have quorum. An
//! old list is forgotten once a majority of its nodes has stored the new one. A new node adopts the lists of the
//! members that it meets. Nodes that remember no list need all listed nodes, because the missing ones may have a cluster.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

pub(crate) type List = BTreeSet<u32>;

/// What one member announces in each ring.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Lists {
    pub configured: List,
    /// The node lists that the member has stored on disk. Empty until it first has quorum, or meets a node that has had
    /// quorum.
    pub stored: BTreeSet<List>,
    /// Always true. A member of 0.6.0 otherwise founds a cluster without waiting for all listed nodes.
    pub is_starting: bool,
}

pub(crate) fn is_majority(list: &List, counts: impl Fn(u32) -> bool) -> bool {
    2 * list.iter().filter(|node| counts(**node)).count() > list.len()
}

pub(crate) fn text(list: &List) -> String {
    list.iter().map(u32::to_string).collect::<Vec<_>>().join(", ")
}

/// The announcements of all members of a ring.
pub(crate) struct Ring(pub BTreeMap<u32, Lists>);

impl Ring {
    fn remembered(&self, node: u32) -> BTreeSet<&List> {
        match &self.0[&node].stored {
            own if own.is_empty() => self.0.values().flat_map(|other| &other.stored).collect(),
            own => own.iter().collect(),
        }
    }

    fn required(&self, node: u32) -> impl Iterator<Item = &List> {
        self.remembered(node).into_iter().chain([&self.0[&node].configured])
    }

    /// The ids of the members whose votes count towards quorum; empty if the partition has no quorum.
    pub fn voters(&self) -> BTreeSet<u32> {
        let mut voters: BTreeSet<u32> = self.0.keys().copied().collect();
        let is_complete = |own: &Lists| own.configured.iter().all(|n| self.0.contains_key(n));
        if self.0.values().all(|own| own.stored.is_empty() && !is_complete(own)) {
            voters.clear();
        }
        while let Some(outvoted) = voters.iter().copied().find(|node| {
            !self.required(*node).all(|list| is_majority(list, |other| voters.contains(&other)))
        }) {
            voters.remove(&outvoted);
        }
        voters
    }

    /// The node lists on which the current quorum rests: those in which the voting members are a majority.
    pub fn in_force(&self) -> BTreeSet<List> {
        self.voters().into_iter().flat_map(|node| self.required(node)).cloned().collect()
    }

    /// The node lists that member `node` must now store on disk.
    pub fn to_store(&self, node: u32) -> BTreeSet<List> {
        let new = &self.0[&node].configured;
        let mut lists = self.remembered(node);
        if self.voters().contains(&node) {
            lists.insert(new);
        }
        let stored = |node| {
            self.0.get(&node).filter(|other| other.configured == *new).map(|other| &other.stored)
        };
        let has_new = |node| stored(node).is_some_and(|lists| lists.contains(new));
        // A member that was away during the change learns here that it is over.
        let is_over = is_majority(new, |node| stored(node).is_some_and(|all| all.iter().eq([new])));
        if lists.iter().any(|old| is_over || is_majority(old, has_new)) {
            lists.retain(|old| !is_over && !is_majority(old, has_new));
            lists.insert(new);
        }
        lists.into_iter().cloned().collect()
    }

    /// A warning for the operator if the members' node lists conflict, as member `node` sees them.
    pub fn fault(&self, node: u32) -> Option<String> {
        let own = &self.0[&node].configured;
        let is_present = |node| self.0.contains_key(&node);
        if is_majority(own, is_present)
            && let Some(old) = self.required(node).find(|old| !is_majority(old, is_present))
        {
            return Some(format!(
                "the node list has changed from [{}] to [{}], so quorum needs a majority of both; start the \
                 missing nodes, or if they are gone for good, delete `node-lists` in every state directory and restart",
                text(old),
                text(own)
            ));
        }
        let (other, theirs) = self.0.iter().find(|(_, other)| other.configured != *own)?;
        Some(format!(
            "node lists differ: node {other} has [{}] and this node [{}]; restart the nodes one at a time with the \
             same list",
            text(&theirs.configured),
            text(own)
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lists(size: u32, stored: &[u32]) -> Lists {
        let stored = stored.iter().map(|size| (1..=*size).collect()).collect();
        Lists { configured: (1..=size).collect(), stored, is_starting: true }
    }

    #[test]
    fn a_stray_node_with_a_long_list_costs_no_quorum() {
        let ring = Ring([(1, lists(3, &[3])), (2, lists(3, &[3])), (9, lists(9, &[]))].into());
        assert_eq!(ring.voters(), [1, 2].into());
        assert!(ring.fault(1).unwrap().contains("node 9"));
    }

    #[test]
    fn new_nodes_that_are_a_majority_wait_for_all_others() {
        let starting = lists(3, &[]);
        assert!(Ring([(2, starting.clone()), (3, starting.clone())].into()).voters().is_empty());
        assert_eq!(Ring((1..=3).map(|node| (node, starting.clone())).collect()).voters().len(), 3);
    }

    /// Nodes 1 to 3 have had quorum. Any node may restart with either list, and any set may form a ring.
    #[test]
    #[ignore = "slow"]
    fn no_two_partitions_have_quorum_while_three_nodes_become_five() {
        for seed in 0..100 {
            let mut random = fastrand::Rng::with_seed(seed);
            let first = |node| (node, if node <= 3 { lists(3, &[3]) } else { lists(5, &[]) });
            let mut all: BTreeMap<u32, Lists> = (1..=5).map(first).collect();
            let ring = |all: &BTreeMap<u32, Lists>, mask: u32| {
                let members = all.iter().filter(|(node, _)| mask >> (*node - 1) & 1 == 1);
                Ring(members.map(|(node, lists)| (*node, lists.clone())).collect())
            };
            for _ in 0..30 {
                let size = if random.u8(..4) == 0 { 3 } else { 5 };
                all.get_mut(&random.u32(1..=3)).unwrap().configured = (1..=size).collect();
                let formed = ring(&all, random.u32(1..32) | random.u32(..32));
                // A member may crash before it has stored anything.
                for node in formed.0.keys().filter(|_| random.u8(..4) > 0) {
                    all.get_mut(node).unwrap().stored = formed.to_store(*node);
                }
                let has_quorum = |mask| !ring(&all, mask).voters().is_empty();
                let split = (1..16).find(|mask| has_quorum(*mask) && has_quorum(31 - mask));
                assert_eq!(split, None, "seed {seed}: {all:?}");
            }
        }
    }
}
