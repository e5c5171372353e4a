//! Watchdogs that reset a machine whose fencer no longer lets them be fed.

use std::time::Duration;

use fencing::watchdog::FeedingPlan;
use node_daemon::fencer::BootMark;
use node_daemon::subsystem::{NodeId, Room};
use tempfile::TempDir;

use super::{Event, World};

/// The mark that a fencer finds when it begins anew under running services.
pub(super) fn services_were_started() -> BootMark {
    thread_local!(static DIRECTORY: TempDir = TempDir::new().unwrap());
    let mark = DIRECTORY.with(|directory| BootMark::of(directory.path()));
    mark.set();
    mark
}

impl World {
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
