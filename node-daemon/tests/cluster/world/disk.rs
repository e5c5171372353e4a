//! Disks: they take time, forget what they have not finished when power is lost, and can be full.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use cluster_messages::{CibKept, NodeId, SubsystemId};
use cluster_subsystems::messaging::VotesStore;
use quorum::store::Persistent;

use super::{Disk, Event, World};

pub(super) struct VirtualVotes(pub(super) Arc<Mutex<Disk>>);

impl VotesStore for VirtualVotes {
    fn save(&mut self, value: &Persistent) -> Result<(), String> {
        self.0.lock().unwrap().votes = *value;
        Ok(())
    }
}

impl World {
    /// Lets the disk of a node become busy with what the CIB manager gave it.
    pub(super) fn disk_work(&mut self, node: NodeId) {
        if std::mem::take(&mut self.disks[&node].lock().unwrap().confirmed) {
            self.confirm_local_writes(node);
        }
        let mut disk = self.disks[&node].lock().unwrap();
        if !disk.has_work() || std::mem::replace(&mut disk.syncing, true) {
            return;
        }
        let store = disk.store;
        drop(disk);
        let at = self.end_of_write();
        self.schedule(at, Event::Synced(node, store));
    }

    /// The texts of the CIBs that a node saved because they lost a join.
    pub fn superseded(&self, node: NodeId) -> Vec<String> {
        self.disks[&node].lock().unwrap().superseded()
    }

    /// From now on, the node's local writes are held to the promise for writes acknowledged with quorum.
    fn confirm_local_writes(&mut self, node: NodeId) {
        let Some(sim) = self.nodes.get(&node) else { return };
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

    pub(super) fn end_of_write(&mut self) -> Duration {
        let usual = if self.random.u8(0..8) == 0 { 30_000 } else { 3_000 };
        let longest = if self.slow_disks { 3_000_000 } else { usual };
        self.now + Duration::from_micros(self.random.u64(50..longest))
    }

    pub(super) fn reserved(&mut self, node: NodeId) {
        let Some(sim) = self.nodes.get(&node) else { return };
        if !self.disks[&node].lock().unwrap().reserve(sim.numbers.limit()) {
            self.schedule(self.now + Duration::from_secs(10), Event::Reserved(node));
        }
    }

    /// The disk of a node takes nothing any more, or again; its CIB manager hears of that.
    pub fn fill_disk(&mut self, node: NodeId, full: bool) {
        let mut disk = self.disks[&node].lock().unwrap();
        (disk.full, disk.syncing) = (full, false);
        drop(disk);
        self.deliver(node, SubsystemId::Cib, CibKept.into());
        self.disk_work(node);
    }

    /// Whether the disk of a node has a text in its CIB.
    pub fn disk_holds(&self, node: NodeId, text: &str) -> bool {
        self.disks[&node].lock().unwrap().holds(text)
    }

    pub(super) fn synced(&mut self, node: NodeId, store: u64) {
        let mut disk = self.disks[&node].lock().unwrap();
        if disk.store != store || !self.nodes.contains_key(&node) {
            return;
        }
        disk.sync();
        drop(disk);
        self.deliver(node, SubsystemId::Cib, CibKept.into());
    }

    /// The memory of a node is gone. Acknowledged writes that fewer than a quorum of the nodes still have, in
    /// memory or on disk, are forgotten here too: nothing is promised of those.
    pub(super) fn excuse_lost_quorum(&mut self, forgetful: NodeId) {
        for (key, holders) in &mut self.holders {
            let written = format!("written-{key}");
            holders.remove(&forgetful);
            for node in &self.everyone {
                let sim = self.nodes.get(node);
                let in_memory =
                    sim.is_some_and(|sim| sim.cib.document().to_xml().contains(&written));
                if in_memory || self.disks[node].lock().unwrap().holds(&written) {
                    holders.insert(*node);
                }
            }
        }
        let quorum = self.everyone.len() / 2 + 1;
        let few = self.holders.iter().filter(|(_, holders)| holders.len() < quorum);
        let excused: Vec<String> = few.map(|(key, _)| key.clone()).collect();
        for key in excused {
            self.note(format!("too few still have {key}"));
            self.holders.remove(&key);
            self.acknowledged.remove(&key);
        }
    }
}
