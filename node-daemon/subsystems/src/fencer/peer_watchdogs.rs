//! The evidence that another node's watchdog resets it.
//!
//! A node starts only with an armed watchdog, so one of which nothing is known counts as armed. This module tracks the
//! exceptions.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cib_model::settings::Settings;
use cluster_mailbox::internal::WatchdogState;
use cluster_mailbox::{NodeId, Now};
use cluster_tenure::State;
use fencing::fencer::{Configuration, Host};
use fencing::name::NodeName;

use super::{FenceAgents, FencerRoom};

#[derive(Debug, Default)]
pub(super) struct PeerWatchdogs {
    /// The members of the ring, with or without a fencer.
    pub ring: Vec<NodeId>,
    /// Each node's last report of itself.
    reports: BTreeMap<NodeId, WatchdogState>,
    /// The absent nodes that are unguarded by other evidence.
    inferred: BTreeMap<NodeId, WatchdogState>,
    /// The nodes that were in maintenance when this fencer started, and that it has not seen since.
    in_maintenance: BTreeSet<NodeId>,
}

impl PeerWatchdogs {
    /// The node's fencer has left while watchdog fencing is off, so it will not learn that this changes.
    pub fn left_unguarded(&mut self, node: NodeId) {
        self.inferred.insert(node, WatchdogState::Unused);
    }

    pub fn note_maintenance(&mut self, settings: &Settings<'_>, configuration: &Configuration) {
        let is_for_all = settings.options().is_true("maintenance-mode");
        let nodes = configuration.node_ids.iter().filter(|(_, name)| {
            is_for_all || settings.permanent(name.as_str()).is_true("maintenance")
        });
        self.in_maintenance = nodes.filter_map(|(id, _)| NodeId::new(*id)).collect();
    }

    pub fn fencer_joined(&mut self, node: NodeId) {
        self.inferred.remove(&node);
        self.in_maintenance.remove(&node);
    }

    pub fn fenced(&mut self, node: NodeId) {
        self.fencer_joined(node);
        self.reports.remove(&node);
    }

    pub fn reported(&mut self, sender: NodeId, mut states: BTreeMap<NodeId, WatchdogState>) {
        self.fencer_joined(sender);
        self.reports.extend(states.remove_entry(&sender));
        self.inferred.extend(states.into_iter().filter(|(node, _)| !self.ring.contains(node)));
    }

    /// The absent nodes that a fencer must know of when it starts.
    pub fn unguarded(&self) -> impl Iterator<Item = (NodeId, WatchdogState)> {
        let all = self.reports.iter().chain(&self.inferred).map(|(node, state)| (*node, *state));
        all.filter(|(node, state)| {
            !self.ring.contains(node) && !matches!(state, WatchdogState::Armed(_))
        })
    }

    fn longest_timeout(&self, own: Duration) -> Duration {
        self.reports.values().fold(own, |longest, state| match state {
            WatchdogState::Armed(timeout) => longest.max(*timeout),
            _ => longest,
        })
    }

    fn host(&self, node: NodeId, tenure: State) -> Host {
        Host::Unguarded(match self.inferred.get(&node).or(self.reports.get(&node)) {
            _ if self.ring.contains(&node) => return Host::Member,
            _ if tenure == State::Closed => {
                "the target was shut down, which has disarmed its watchdog"
            }
            _ if tenure == State::Unknown && self.in_maintenance.contains(&node) => {
                "the target may have been shut down in maintenance mode, which disarms its watchdog and leaves its resources running"
            }
            Some(WatchdogState::Unused) => "watchdog fencing was off when the target left",
            Some(WatchdogState::Disarmed) => "the target's watchdog was not armed",
            Some(WatchdogState::FedBySbd) => {
                "the target's sbd has a disk or SBD_PACEMAKER=no, and may keep feeding its watchdog"
            }
            Some(WatchdogState::Armed(_)) | None => return Host::Absent,
        })
    }
}

impl<A: FenceAgents> FencerRoom<A> {
    pub(super) fn tenure(&self, node: NodeId) -> State {
        self.tickets.tenures.as_ref().map_or(State::Unknown, |tenures| tenures.state(node))
    }

    /// Passes the leases and the state of the hosts to the fencer.
    pub(super) fn update_evidence(&mut self, now: Now) {
        self.lease.is_overdue = self.lease_deadline().is_some_and(|at| at <= now.elapsed);
        let Some(timeouts) = self.watchdog_timeouts() else {
            return self.fencer.set_hosts(now.into(), [], None);
        };
        let name = |node| NodeName::new(self.names.get(&node)?).ok();
        let resets = self.lease.resets(self.peers.longest_timeout(timeouts.own));
        for (node, reset) in resets.filter(|(_, reset)| now.elapsed < *reset) {
            self.fencer.await_watchdog_until(node.and_then(name), reset);
        }
        let host = |node: &NodeId| Some((name(*node)?, self.peers.host(*node, self.tenure(*node))));
        let hosts = Vec::from_iter(self.names.keys().filter_map(host));
        let others = self
            .watchdog
            .wanted
            .as_ref()
            .map(|_| "`watchdog on` arms only the nodes in corosync.conf");
        self.fencer.set_hosts(now.into(), hosts, others);
    }
}
