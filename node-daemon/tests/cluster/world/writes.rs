//! Checks that acknowledged writes are kept.

use std::collections::BTreeSet;

use cluster_messages::{CibAnswer, CibKept, NodeId, SubsystemId};

use super::{Simulated, World};

impl World {
    /// Takes the answer to a local client's write.
    pub(super) fn write_answered(&mut self, node: NodeId, answer: &CibAnswer) {
        let members: BTreeSet<_> =
            self.core.nodes[&node].membership().members.iter().copied().collect();
        // Each of two nodes may go on alone, and then one of them has to forget what it did.
        let is_majority = 2 * members.len() > self.core.everyone.len();
        let Some((key, quorate)) =
            self.asked.remove(&answer.token).filter(|_| answer.result.is_ok())
        else {
            return;
        };
        if !(quorate && is_majority && self.is_quorate(node)) {
            self.acknowledged_locally.insert(key, node);
            return;
        }
        let is_kept = self.disk_holds(node, &format!("written-{key}"));
        assert!(is_kept, "acknowledged before the disk has it: {key} at node {node}");
        let copies =
            self.everyone.iter().filter(|it| self.disk_holds(**it, &format!("written-{key}")));
        assert!(
            2 * copies.count() >= self.core.everyone.len(),
            "acknowledged before half of the disks have it: {key}"
        );
        self.holders.insert(key.clone(), members);
        self.acknowledged.insert(key);
    }

    /// From now on, the node's local writes are held to the promise for writes acknowledged with quorum.
    pub(super) fn confirm_local_writes(&mut self, node: NodeId) {
        let Some(sim) = self.core.nodes.get(&node) else { return };
        let text = sim.cib.document().to_xml();
        let members = &sim.membership().members;
        self.acknowledged_locally.retain(|key, by| {
            let is_confirmed = *by == node && text.contains(&format!("\"written-{key}\""));
            if is_confirmed {
                self.holders.insert(key.clone(), members.iter().copied().collect());
                self.acknowledged.insert(key.clone());
            }
            !is_confirmed
        });
    }

    /// The disk of a node takes nothing any more, or again; its CIB manager hears of that.
    pub fn fill_disk(&mut self, node: NodeId, full: bool) {
        let mut disk = self.core.disks[&node].lock().unwrap();
        (disk.full, disk.syncing) = (full, false);
        drop(disk);
        self.deliver(node, SubsystemId::Cib, CibKept.into());
        self.disk_work(node);
    }

    /// The memory of a node is gone. Acknowledged writes that fewer than a quorum of the nodes still have, in
    /// memory or on disk, are forgotten here too: nothing is promised of those.
    pub(super) fn excuse_lost_quorum(&mut self, forgetful: NodeId) {
        for (key, holders) in &mut self.holders {
            let written = format!("written-{key}");
            holders.remove(&forgetful);
            for node in &self.core.everyone {
                let sim = self.core.nodes.get(node);
                let in_memory =
                    sim.is_some_and(|sim| sim.cib.document().to_xml().contains(&written));
                if in_memory || self.core.disks[node].lock().unwrap().holds(&written) {
                    holders.insert(*node);
                }
            }
        }
        let quorum = self.core.everyone.len() / 2 + 1;
        let few = self.holders.iter().filter(|(_, holders)| holders.len() < quorum);
        let excused: Vec<String> = few.map(|(key, _)| key.clone()).collect();
        for key in excused {
            self.note(format!("too few still have {key}"));
            self.holders.remove(&key);
            self.acknowledged.remove(&key);
        }
    }
}
