//! The evidence that another node's watchdog resets it.
//!
//! Only a witness may count a wait as a reset: a fencer that heard the target's own last report in a quorate ring, and
//! has kept exclusive quorum since. The target can then have had no quorum anywhere else.

use std::collections::BTreeMap;
use std::time::Duration;

use cluster_messages::{Membership, NodeId, Now, WatchdogState};
use cluster_tenure::{State, Summary};
use fencing::fencer::Host;
use fencing::name::NodeName;

use super::{FenceAgents, FencerSubsystem, Quorum};

struct Report {
    state: WatchdogState,
    /// The sequence number of the ring in which it was heard.
    ring: u64,
    is_witnessed: bool,
}

#[derive(Default)]
pub(super) struct PeerWatchdogs {
    /// The members of the ring, with or without a fencer.
    pub ring: Vec<NodeId>,
    pub sequence: u64,
    reports: BTreeMap<NodeId, Report>,
}

impl PeerWatchdogs {
    pub fn observe(&mut self, node: NodeId, state: WatchdogState) {
        let is_witnessed = self.reports.get(&node).is_some_and(|last| last.is_witnessed);
        self.reports.insert(node, Report { state, ring: self.sequence, is_witnessed });
    }

    pub fn enter_ring(&mut self, membership: &Membership) {
        (self.ring, self.sequence) = (membership.members.clone(), membership.sequence);
    }

    /// Takes the verdict on the current ring.
    fn witness(&mut self, has_exclusive_quorum: bool) {
        for report in self.reports.values_mut() {
            report.is_witnessed =
                has_exclusive_quorum && (report.is_witnessed || report.ring == self.sequence);
        }
    }

    fn timeouts(&self) -> impl Iterator<Item = (u64, Duration)> {
        self.reports.values().filter_map(|report| match report.state {
            WatchdogState::Armed(timeout) => Some((report.ring, timeout)),
            _ => None,
        })
    }

    pub fn armed_members(&self) -> usize {
        self.timeouts().filter(|(ring, _)| *ring == self.sequence).count()
    }

    fn host(&self, node: NodeId, tenure: State) -> Host {
        let witnessed = self.reports.get(&node).filter(|report| report.is_witnessed);
        Host::Unguarded(match witnessed.map(|report| report.state) {
            _ if self.ring.contains(&node) => return Host::Member,
            _ if tenure == State::Closed => {
                "the target was shut down, which has disarmed its watchdog"
            }
            None => {
                "this node has not seen the target's watchdog armed since it last gained a majority of the configured votes"
            }
            Some(WatchdogState::Unused) => "watchdog fencing was off when the target left",
            Some(WatchdogState::Disarmed) => "the target's watchdog was not armed",
            Some(WatchdogState::FedBySbd) => {
                "the target's sbd has a disk or SBD_PACEMAKER=no, and may keep feeding its watchdog"
            }
            Some(WatchdogState::Armed(_)) => return Host::Absent,
        })
    }
}

impl<A: FenceAgents> FencerSubsystem<A> {
    pub(super) fn tenure(&self, node: NodeId) -> State {
        self.tickets.tenures.as_ref().map_or(State::Unknown, |tenures| tenures.state(node))
    }

    /// A clean shutdown disarms. A node's fencer reports that too, but may fail first.
    pub(super) fn note_shutdowns(&mut self, next: &Summary) {
        let Some(last) = &self.tickets.tenures else { return };
        let has_closed =
            |node| last.state(node) == State::Open && next.state(node) == State::Closed;
        self.peers.reports.retain(|node, _| !has_closed(*node));
    }

    /// Passes the leases and the state of the hosts to the fencer.
    pub(super) fn update_evidence(&mut self, now: Now) {
        if self.is_settled {
            let is_exclusive = self.quorum_is_majority && !self.quorum_is_shared;
            self.peers.witness(self.quorum == Quorum::Held && is_exclusive);
        }
        let Some(timeout) = self.watchdog_timeout() else {
            // A node that has lost its fencer may read `watchdog off` later, without a way to report that.
            self.peers.reports.retain(|node, _| self.members.contains(node));
            return self.fencer.set_hosts(now.into(), [], None);
        };
        let name = |node| NodeName::new(self.names.get(&node)?).ok();
        let longest = self.peers.timeouts().map(|(_, it)| it).fold(timeout, Duration::max);
        for (node, reset) in
            self.lease.resets(self.me, longest).filter(|(_, reset)| now.elapsed < *reset)
        {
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
