//! The evidence that another node's watchdog resets it.
//!
//! A node counts as armed only if the latest report of it says so. Any two partitions with quorum share a node, so one
//! of the members has that report. It is passed on only if that member's fencer runs.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cib_model::settings::{ClusterOption, NodeAttribute, Settings};
use cluster_mailbox::{Membership, NodeId, Now, Outputs, ToFencer, WatchdogReport, WatchdogState};
use cluster_tenure::{State, Summary};
use fencing::fencer::{Configuration, Host};
use fencing::name::NodeName;

use super::reports::{ReportStore, Reports, is_armed, report};
use super::{FenceAgents, FencerRoom};

#[derive(Default)]
pub(super) struct PeerWatchdogs {
    /// The members of the ring, with or without a fencer.
    pub ring: Vec<NodeId>,
    pub sequence: u64,
    /// That of this fencer's previous ring.
    previous: Option<u64>,
    reports: Reports,
    /// The nodes that this fencer has seen itself, without losing quorum since. No later report of them can exist.
    witnessed: BTreeSet<NodeId>,
    /// The ring in which each node has shut down. It relies on no watchdog until it has a new report of it.
    forgetful: BTreeMap<NodeId, u64>,
    /// The last ring of each former member, since this fencer started.
    last_rings: BTreeMap<NodeId, u64>,
    /// See [`ToFencer::QuorumNeedsHalf`].
    pub quorum_needs_half: bool,
    /// The nodes that were in maintenance when this fencer started, and that it has not seen since.
    in_maintenance: BTreeSet<NodeId>,
}

impl PeerWatchdogs {
    /// Records what this node has seen of a member. Clusters without watchdog fencing store nothing.
    pub fn observe(&mut self, node: NodeId, state: WatchdogState) {
        self.witnessed.insert(node);
        if state != WatchdogState::Unused || self.reports.get(node).is_some() {
            self.reports.set(node, report(self.sequence, Some(state)));
        }
    }

    pub fn note_maintenance(&mut self, settings: &Settings<'_>, configuration: &Configuration) {
        let is_for_all = settings.options().flag(ClusterOption::MaintenanceMode);
        let nodes = configuration.node_ids.iter().filter(|(_, name)| {
            is_for_all || settings.permanent(name.as_str()).flag(NodeAttribute::Maintenance)
        });
        self.in_maintenance = nodes.filter_map(|(id, _)| NodeId::new(*id)).collect();
    }

    pub fn fencer_joined(&mut self, node: NodeId) {
        self.in_maintenance.remove(&node);
        self.forgetful.remove(&node);
    }

    pub fn fenced(&mut self, node: NodeId) {
        self.in_maintenance.remove(&node);
    }

    pub fn enter_ring(&mut self, membership: &Membership) {
        if self.sequence != membership.sequence && !self.ring.is_empty() {
            self.previous = Some(self.sequence);
            self.last_rings.extend(self.ring.iter().map(|node| (*node, self.sequence)));
        }
        (self.ring, self.sequence) = (membership.members.clone(), membership.sequence);
        if membership.settled && !membership.quorate {
            self.witnessed.retain(|node| self.ring.contains(node));
        }
        let has_just_left = |(node, report): &(NodeId, WatchdogReport)| {
            Some(report.ring) == self.previous && !self.ring.contains(node)
        };
        if membership.settled && membership.quorate {
            for (node, report) in Vec::from_iter(self.reports.iter().filter(has_just_left)) {
                self.reports.set(node, WatchdogReport { is_final: true, ..report });
            }
        }
    }

    /// Whether no quorum of the `absent` nodes can count this node as armed. One that has shut down here overrules the
    /// reports of those that left in an earlier ring.
    pub fn have_forgotten(&self, absent: &[NodeId], configured: usize) -> bool {
        let lost = absent.iter().filter(|node| !self.forgetful.contains_key(node));
        let last_ring = |node| self.last_rings.get(node).copied().unwrap_or(0);
        let Some(latest) = lost.map(last_ring).max() else { return !absent.is_empty() };
        let may_rely = |node: &&NodeId| self.forgetful.get(node).is_none_or(|ring| *ring <= latest);
        let relying = absent.iter().filter(may_rely).count();
        self.quorum_needs_half && relying < absent.len() && relying * 2 < configured
    }

    pub fn receive(&mut self, sender: NodeId, message: ToFencer) {
        let is_absent = |node: &NodeId| !self.ring.contains(node);
        match message {
            ToFencer::ForgotWatchdogs => drop(self.forgetful.insert(sender, self.sequence)),
            ToFencer::LastKnown(mut reports) => {
                reports.retain(|node, _| is_absent(node));
                reports.into_iter().for_each(|(node, report)| self.reports.merge(node, report));
            }
            ToFencer::Watchdogs(states) => {
                self.fencer_joined(sender);
                states.get(&sender).into_iter().for_each(|state| self.observe(sender, *state));
            }
            _ => {}
        }
    }

    /// Sends the state of this node's watchdog, and what it knows of the absent nodes.
    pub fn report(&self, me: NodeId, own: WatchdogState, out: &mut Outputs) {
        let absent = self.reports.iter().filter(|(node, _)| !self.ring.contains(node));
        out.broadcast(ToFencer::LastKnown(absent.collect()));
        out.broadcast(ToFencer::Watchdogs([(me, own)].into()));
    }

    /// Before a shutdown, which disarms this node. The members may then disarm unseen. They are told so, and need no reset
    /// for this node's sake.
    pub fn forget(&mut self, me: NodeId, out: &mut Outputs) {
        let is_member = |(node, _): &(NodeId, WatchdogReport)| self.ring.contains(node);
        let members = Vec::from_iter(self.reports.iter().filter(is_member));
        if members.is_empty() {
            return;
        }
        for (node, _) in members.iter().filter(|(_, report)| is_armed(report.state)) {
            self.reports.set(*node, report(self.sequence, None));
        }
        self.report(me, WatchdogState::Disarmed, out);
        if self.reports.flush() {
            out.broadcast(ToFencer::ForgotWatchdogs);
        }
    }

    pub fn armed_members(&self) -> usize {
        let states = self.ring.iter().filter_map(|node| self.reports.get(*node));
        states.filter(|report| report.ring == self.sequence && is_armed(report.state)).count()
    }

    fn longest_timeout(&self, own: Duration) -> Duration {
        self.reports.iter().fold(own, |longest, (_, report)| match report.state {
            Some(WatchdogState::Armed(timeout)) => longest.max(timeout),
            _ => longest,
        })
    }

    /// Whether the members with a fencer share a node with each earlier quorum.
    fn has_all_reports(&self, fencers: &[NodeId], configured: usize) -> bool {
        self.ring.iter().all(|node| fencers.contains(node))
            || self.quorum_needs_half && fencers.len() * 2 > configured
    }

    fn host(&self, node: NodeId, tenure: State, has_all_reports: bool) -> Host {
        Host::Unguarded(match self.reports.get(node).map(|report| report.state) {
            _ if self.ring.contains(&node) => return Host::Member,
            _ if tenure == State::Closed => {
                "the target was shut down, which has disarmed its watchdog"
            }
            _ if tenure == State::Unknown && self.in_maintenance.contains(&node) => {
                "the target may have been shut down in maintenance mode, which disarms its watchdog and leaves its resources running"
            }
            None => "the target's watchdog was never seen armed",
            Some(None) => {
                "the target may have disarmed its watchdog while the other nodes were shut down"
            }
            Some(Some(WatchdogState::Unused)) => "watchdog fencing was off when the target left",
            Some(Some(WatchdogState::Disarmed)) => "the target's watchdog was not armed",
            Some(Some(WatchdogState::FedBySbd)) => {
                "the target's sbd has a disk or SBD_PACEMAKER=no, and may keep feeding its watchdog"
            }
            _ if !has_all_reports && !self.witnessed.contains(&node) => {
                "a member whose daemon is stopped may have seen the target disarm its watchdog"
            }
            Some(Some(WatchdogState::Armed(_))) => return Host::Absent,
        })
    }
}

impl<A: FenceAgents> FencerRoom<A> {
    /// Lets what is known of the other nodes' watchdogs survive a restart. `stored` is what `store` was last given, or
    /// empty.
    #[doc(hidden)]
    #[must_use]
    pub fn with_stored_reports(mut self, stored: &[u8], store: impl ReportStore + 'static) -> Self {
        self.peers.reports = Reports::restore(stored, Box::new(store));
        self
    }

    pub(super) fn tenure(&self, node: NodeId) -> State {
        self.tickets.tenures.as_ref().map_or(State::Unknown, |tenures| tenures.state(node))
    }

    /// A clean shutdown disarms. A node's fencer reports that too, but may fail first, or this one may be restarting.
    pub(super) fn note_shutdowns(&mut self, next: &Summary) {
        for (node, known) in Vec::from_iter(self.peers.reports.iter()) {
            let was_open =
                self.tickets.tenures.as_ref().is_none_or(|last| last.state(node) == State::Open);
            if was_open && next.state(node) == State::Closed {
                let is_member = self.peers.ring.contains(&node);
                let ring = if is_member { self.peers.sequence } else { known.ring };
                self.peers.reports.set(node, report(ring, Some(WatchdogState::Disarmed)));
            }
        }
    }

    /// Passes the leases and the state of the hosts to the fencer.
    pub(super) fn update_evidence(&mut self, now: Now) {
        let Some(timeout) = self.watchdog_timeout() else {
            return self.fencer.set_hosts(now.into(), [], None);
        };
        let name = |node| NodeName::new(self.names.get(&node)?).ok();
        let resets = self.lease.resets(self.peers.longest_timeout(timeout));
        for (node, reset) in resets.filter(|(_, reset)| now.elapsed < *reset) {
            self.fencer.await_watchdog_until(node.and_then(name), reset);
        }
        let has_all_reports = self.peers.has_all_reports(&self.members, self.names.len());
        let host = |node: &NodeId| {
            Some((name(*node)?, self.peers.host(*node, self.tenure(*node), has_all_reports)))
        };
        let hosts = Vec::from_iter(self.names.keys().filter_map(host));
        let others = self
            .watchdog
            .wanted
            .as_ref()
            .map(|_| "`watchdog on` arms only the nodes in corosync.conf");
        self.fencer.set_hosts(now.into(), hosts, others);
    }
}
