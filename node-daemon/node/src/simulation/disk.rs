//! Disks: they take time, forget what they have not finished when power is lost, and can be full.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use cluster_messages::{CibKept, NodeId, SubsystemId};
use cluster_subsystems::messaging::VotesStore;
use quorum::store::Persistent;

use super::{Core, Disk, Event, World};

pub(super) struct VirtualVotes(pub(super) Arc<Mutex<Disk>>);

impl VotesStore for VirtualVotes {
    fn save(&mut self, value: &Persistent) -> Result<(), String> {
        self.0.lock().unwrap().votes = *value;
        Ok(())
    }
}

impl<W: World> Core<W> {
    /// Lets the disk of a node become busy with what the CIB manager gave it.
    pub(super) fn give_disk_work(&mut self, node: NodeId) {
        let mut disk = self.disks[&node].lock().unwrap();
        if !disk.has_work() || std::mem::replace(&mut disk.syncing, true) {
            return;
        }
        let store = disk.store;
        drop(disk);
        let at = self.end_of_write();
        self.enqueue(at, Event::Synced(node, store));
    }

    /// The texts of the CIBs that a node saved because they lost a join.
    pub fn superseded(&self, node: NodeId) -> Vec<String> {
        self.disks[&node].lock().unwrap().superseded()
    }

    pub fn end_of_write(&mut self) -> Duration {
        let usual = if self.random.u8(0..8) == 0 { 30_000 } else { 3_000 };
        let longest = if self.slow_disks { 3_000_000 } else { usual };
        self.now + Duration::from_micros(self.random.u64(50..longest))
    }

    pub(super) fn reserved(&mut self, node: NodeId) {
        let Some(sim) = self.nodes.get(&node) else { return };
        if !self.disks[&node].lock().unwrap().reserve(sim.ring.numbers.limit()) {
            self.enqueue(self.now + Duration::from_secs(10), Event::Reserved(node));
        }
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
}
