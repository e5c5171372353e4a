//! Watchdogs that reset a machine whose fencer no longer lets them be fed.

use std::time::Duration;

use cluster_messages::{Address, Body, Envelope, NodeId, Outputs, Subsystem, SubsystemId, Target};
use cluster_subsystems::fencer::{BootMark, FencerSubsystem};
use cluster_subsystems::messaging::driver::has_claims;
use fencing::watchdog::FeedingPlan;
use tempfile::TempDir;

use super::{Event, Simulated, World};
use crate::agents::VirtualFence;

/// The mark that a fencer finds when it restarts on a node that has taken part in the cluster.
pub(super) fn has_taken_part() -> BootMark {
    thread_local!(static DIRECTORY: TempDir = TempDir::new().unwrap());
    let mark = DIRECTORY.with(|directory| BootMark::of(directory.path()));
    mark.set();
    mark
}

impl World {
    pub(super) fn fencer(&mut self, node: NodeId, seed: u64) -> FencerSubsystem<VirtualFence> {
        let agents = VirtualFence::new(node, self.reality.clone());
        let claims = self.core.stored_claims.entry(node).or_default().clone();
        FencerSubsystem::new(node, &super::name(node), agents, seed)
            .unwrap()
            .with_shared_quorum(self.quorum_options.contains(&("two_node", "1")))
            .with_watchdog(self.watchdog_timeout)
            .with_activity(move || has_claims(&claims.lock().unwrap()))
    }

    pub(super) fn watch(&mut self) {
        let Some(timeout) = self.watchdog_timeout else { return };
        let plan = FeedingPlan::new(timeout);
        let going = self.going().map(|(node, sim)| (*node, sim.fencer.may_live()));
        for (node, is_well) in going.collect::<Vec<_>>() {
            let sim = self.core.nodes.get_mut(&node).unwrap();
            if is_well && !sim.hanging.contains(&SubsystemId::Fencer) {
                sim.own.trusted_until = self.core.now + plan.trust;
            }
            let is_fed = sim.own.trusted_until >= self.core.now;
            self.events.keepalives(&mut sim.ring.messaging, node, is_fed);
            if !is_fed {
                continue;
            }
            let due = self.core.now + plan.device;
            if self.resets.insert(node, due).is_none() {
                self.core.schedule(due, Event::Watchdog(node));
            }
        }
    }

    /// The end of a clean shutdown. A node for whose reset others may be waiting stays armed.
    pub(super) fn disarm(&mut self, node: NodeId) {
        let now = self.moment(node);
        let Some(sim) = self.core.nodes.get_mut(&node).filter(|_| self.watchdog_timeout.is_some())
        else {
            return;
        };
        if !sim.fencer.may_live() || sim.gone.contains(&SubsystemId::Fencer) {
            return;
        }
        let (from, mut out) =
            (Address { node, subsystem: SubsystemId::Supervisor }, Outputs::default());
        let stop = Envelope { from, to: Target::Here(SubsystemId::Fencer), body: Body::Stop };
        sim.fencer.handle(now, stop, &mut out);
        sim.gone.insert(SubsystemId::Fencer);
        out.ended = None;
        self.resets.remove(&node);
        self.take(node, SubsystemId::Fencer, out);
    }

    pub(super) fn watchdog_due(&mut self, node: NodeId) {
        let Some(due) = self.resets.get(&node).copied() else { return };
        if due > self.core.now {
            return self.core.schedule(due, Event::Watchdog(node));
        }
        self.resets.remove(&node);
        self.note(format!("the watchdog resets {node}"));
        self.kill(node);
        let mut reality = self.reality.lock().unwrap();
        reality.is_clean(node);
        reality.fenced.push(super::name(node));
        drop(reality);
        self.core.schedule(self.core.now + Duration::from_secs(8), Event::Start(node));
    }
}
