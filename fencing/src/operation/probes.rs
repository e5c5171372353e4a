//! Finds out side by side which peers reach the target's devices, so that a dead device costs one attempt, and not one
//! for each peer. Only the `status` action is used, because two fencing actions could power-cycle a host twice.

use crate::agent::Action;
use crate::message::{FenceReply, FenceRequest};
use crate::name::NodeName;
use crate::operation::{Conduct, Next, Route, View};
use crate::outcome::ExecutionStatus;

/// What is known of a peer's way to its devices.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Reach {
    Untested,
    /// None has answered yet, and this many still may.
    Silent(usize),
    Works,
}

impl Conduct {
    /// The requests for all peers that have not been tried. With fencing levels, each device is tried only once anyway.
    /// A probe may have failed because the device was busy, so it is repeated during the wait for the watchdog.
    pub(crate) fn probes(&mut self, view: View<'_>) -> Vec<(NodeName, FenceRequest)> {
        let mut requests = Vec::new();
        let has_timed_out =
            self.last.as_ref().is_some_and(|last| last.status == ExecutionStatus::Timeout);
        if !matches!(self.route, Route::Any) || has_timed_out {
            return requests;
        }
        for peer in &mut self.peers {
            let is_due = peer.reach == Reach::Untested
                || peer.reach == Reach::Silent(0) && self.watchdog_waiting;
            if peer.tried || !is_due || peer.node == self.target {
                continue;
            }
            peer.reach = Reach::Silent(peer.offers.len());
            for device in peer.offers.keys() {
                self.attempts += 1;
                let request = FenceRequest {
                    operation: self.operation,
                    attempt: self.attempts,
                    incarnation: peer.incarnation,
                    target: self.target.clone(),
                    action: Action::Status,
                    client: self.client.clone(),
                    originator: view.local.clone(),
                    timeout: self.base,
                    delay: -1,
                    completes: false,
                    device: Some(device.clone()),
                };
                requests.push((peer.node.clone(), request));
            }
        }
        requests
    }

    pub(super) fn probed(&mut self, view: View<'_>, from: &NodeName, reply: &FenceReply) -> Next {
        let Some(peer) = self.peers.iter_mut().find(|peer| peer.node == *from) else {
            return Next::Wait;
        };
        peer.reach = match peer.reach {
            Reach::Silent(_) if reply.outcome.is_power_state() => Reach::Works,
            Reach::Silent(left) => Reach::Silent(left.saturating_sub(1)),
            reach => reach,
        };
        // An agent that was killed may have switched the host already.
        let has_failed =
            self.last.as_ref().is_some_and(|last| last.status != ExecutionStatus::Timeout);
        if peer.reach == Reach::Works && !peer.tried && self.current.is_none() && has_failed {
            (self.watchdog_waiting, self.watchdog_used) = (false, false);
        }
        match self.current.is_none() && !self.watchdog_waiting {
            true => self.next(view),
            false => Next::Wait,
        }
    }

    pub(super) fn awaits_probe(&self, view: View<'_>) -> bool {
        let mut peers = self.peers.iter().filter(|peer| view.active.contains(&peer.node));
        peers.any(|peer| matches!(peer.reach, Reach::Silent(1..)))
    }
}
