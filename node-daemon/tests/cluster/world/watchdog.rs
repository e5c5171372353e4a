//! Watchdogs that reset a machine whose fencer no longer lets them be fed.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use fencing::watchdog::FeedingPlan;
use node_daemon::fencer::{BootMark, FencerRoom, ReportStore};
use node_daemon::subsystem::{NodeId, Room};
use node_daemon::wiring::ring::has_claims;
use tempfile::TempDir;

use super::{Event, World};
use crate::agents::VirtualFence;

/// The mark that a fencer finds when it restarts on a node that has taken part in the cluster.
pub(super) fn has_taken_part() -> BootMark {
    thread_local!(static DIRECTORY: TempDir = TempDir::new().unwrap());
    let mark = DIRECTORY.with(|directory| BootMark::of(directory.path()));
    mark.set();
    mark
}

#[derive(Clone, Default)]
pub(super) struct StoredReports(Arc<Mutex<Vec<u8>>>);

impl ReportStore for StoredReports {
    fn store(&mut self, content: Vec<u8>) {
        *self.0.lock().unwrap() = content;
    }

    fn flush(&mut self) -> bool {
        true
    }
}

impl World {
    pub(super) fn fencer(&mut self, node: NodeId, seed: u64) -> FencerRoom<VirtualFence> {
        let agents = VirtualFence::new(node, self.reality.clone());
        let reports = self.watchdog_reports.entry(node).or_default().clone();
        let stored = reports.0.lock().unwrap().clone();
        let claims = self.stored_claims.entry(node).or_default().clone();
        FencerRoom::new(node, &super::name(node), agents, seed)
            .unwrap()
            .with_shared_quorum(self.quorum_options.contains(&("two_node", "1")))
            .with_watchdog(self.watchdog_timeout)
            .with_stored_reports(&stored, reports)
            .with_activity(move || has_claims(&claims.lock().unwrap()))
    }

    pub(super) fn watch(&mut self) {
        let Some(timeout) = self.watchdog_timeout else { return };
        let plan = FeedingPlan::new(timeout);
        let going = self.going().map(|(node, sim)| (*node, sim.fencer.may_live()));
        for (node, is_well) in going.collect::<Vec<_>>() {
            let sim = self.nodes.get_mut(&node).unwrap();
            if is_well && !sim.hanging.contains(&Room::Fencer) {
                sim.trusted_until = self.now + plan.trust;
            }
            if sim.trusted_until < self.now {
                continue;
            }
            let due = self.now + plan.device;
            if self.resets.insert(node, due).is_none() {
                self.schedule(due, Event::Watchdog(node));
            }
        }
    }

    pub(super) fn watchdog_due(&mut self, node: NodeId) {
        let due = self.resets[&node];
        if due > self.now {
            return self.schedule(due, Event::Watchdog(node));
        }
        self.resets.remove(&node);
        self.note(format!("the watchdog resets {node}"));
        self.kill(node);
        let mut reality = self.reality.lock().unwrap();
        reality.is_clean(node);
        reality.fenced.push(super::name(node));
        drop(reality);
        self.schedule(self.now + Duration::from_secs(8), Event::Start(node));
    }
}
