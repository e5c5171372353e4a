//! Tracks which peers are reachable and what they report about themselves, whether or not they are members. A new
//! cluster is created based on these reports.

use std::time::Duration;

use super::{CONNECTION_CHECKS, Core, HEARTBEATS, start_raft};
use crate::cluster::Address;
use crate::durable::message::{Body, ClusterId, Hello, Part, Position};
use crate::durable::roster::{Instance, MAX_NODES, Roster};
use crate::durable::storage::{Log, RECEIVED};
use crate::durable::{Error, Stall, StateMachine};

const MAX_PEERS: usize = 4 * MAX_NODES;

pub(super) struct Peer {
    heard: Duration,
    greeted: Duration,
    pub cluster: Option<ClusterId>,
    pub hello: Hello,
}

impl<S: StateMachine> Core<S> {
    pub(super) fn hello(&self) -> Body {
        Body::Hello(Hello {
            listed: self.resolved_list(),
            applied: self.applied(),
            members: self.roster().members.keys().copied().collect(),
            configured: self.settings.listed.clone(),
            backup: self.settings.backup,
            offers_task: self.offers_task,
        })
    }

    pub(super) fn on_hello(&mut self, from: Instance, cluster: Option<ClusterId>, hello: Hello) {
        let (own, node) = (self.log().meta.cluster, from.node());
        if own.is_some() && cluster == own {
            // An instance is never added again, so its absence from a later state is final.
            let is_later = (1..hello.applied).contains(&self.applied());
            self.is_removed |= is_later && !hello.members.contains(&self.me);
        } else if own.is_some() && cluster.is_some() {
            self.warn(format!(
                "ignoring node {node}: its state directory belongs to another cluster"
            ));
        } else if cluster.is_some()
            && self.settings.backup.is_some()
            && hello.applied > 0
            && !hello.members.contains(&self.me)
        {
            self.warn(format!(
                "the backup is not restored while node {node} runs with its old state directory"
            ));
        }
        let is_new = !self.peers.contains_key(&from);
        if is_new && self.peers.len() >= MAX_PEERS {
            return;
        }
        if is_new {
            self.outbox.push((from, self.hello()));
        }
        self.refused.remove(&from);
        self.peers.insert(from, Peer { heard: self.now, greeted: self.now, cluster, hello });
    }

    pub(super) fn refuse(&mut self, from: Instance) {
        self.peers.remove(&from);
        if self.refused.len() >= MAX_PEERS {
            self.refused.pop_first();
        }
        self.refused.insert(from);
        self.warn(format!(
            "ignoring node {}: it runs a release before 0.5.0; upgrade all nodes to 0.5.0 first",
            from.node()
        ));
    }

    /// An offer expires soon, since a node with a stalled disk stays reachable but cannot lead.
    pub(super) fn has_offered_task(&self, peer: Instance) -> bool {
        let offered = self.peers.get(&peer).filter(|peer| peer.hello.offers_task);
        offered.is_some_and(|peer| self.now < peer.greeted + self.settings.timeout * 3 / HEARTBEATS)
    }

    /// Why this node and a peer cannot be founders of one cluster.
    pub(super) fn mismatch(&self, node: u32, peer: &Peer) -> Option<Stall> {
        if peer.hello.configured != self.settings.listed
            && peer.hello.listed != self.resolved_list()
        {
            return Some(Stall::NodeListMismatch(node));
        }
        // Only the state of the lowest node is used, and a backup must not be dropped silently.
        let lowest = self.settings.listed[0].0;
        let used = if lowest == self.me.node() {
            self.settings.backup
        } else {
            self.peer(lowest)?.1.hello.backup
        };
        let is_dropped = |backup: &Option<_>| backup.is_some() && *backup != used;
        [self.settings.backup, peer.hello.backup]
            .iter()
            .any(is_dropped)
            .then_some(Stall::BackupMismatch(lowest))
    }

    pub(super) fn note_peer(&mut self, from: Instance) {
        self.peers.entry(from).and_modify(|peer| peer.heard = self.now);
    }

    /// Time in which this process did not run says nothing about its peers.
    pub(super) fn advance_clock(&mut self, now: Duration) {
        let gap = now.saturating_sub(self.now);
        let stalled = gap.saturating_sub(self.settings.timeout * 2 / HEARTBEATS);
        self.now += gap;
        if stalled.is_zero() {
            return;
        }
        self.peers.values_mut().for_each(|peer| peer.heard += stalled);
        if gap > self.settings.timeout {
            let text = "this node did not run for longer than the failure timeout; raise that if a large state or \
                        a slow disk is the cause";
            self.warn(text.to_owned());
        }
    }

    /// An outage begins up to a heartbeat after the last message, and its end shows at the next attempt to connect. So
    /// one that is shorter than the failure timeout causes less silence than this.
    fn longest_silence(&self) -> Duration {
        let timeout = self.settings.timeout;
        timeout + timeout / HEARTBEATS + timeout / CONNECTION_CHECKS
    }

    pub(super) fn next_peer_timeout(&self) -> Option<Duration> {
        self.peers.values().map(|peer| peer.heard + self.longest_silence()).min()
    }

    pub(super) fn forget_silent_peers(&mut self) {
        let silence = self.longest_silence();
        self.peers.retain(|_, peer| self.now < peer.heard + silence);
    }

    pub(super) fn is_reachable(&self, instance: Instance) -> bool {
        let is_foreign =
            |peer: &Peer| peer.cluster.is_some_and(|id| Some(id) != self.log().meta.cluster);
        instance == self.me || self.peers.get(&instance).is_some_and(|peer| !is_foreign(peer))
    }

    /// The most recently heard process with this node id.
    pub(super) fn peer(&self, node: u32) -> Option<(Instance, &Peer)> {
        let own = self.peers.iter().filter(|(instance, _)| instance.node() == node);
        own.max_by_key(|(_, peer)| peer.heard).map(|(instance, peer)| (*instance, peer))
    }

    /// The lowest node creates the cluster once all listed nodes are there, with the same list and no cluster.
    ///
    /// With less than all, nodes that lost their disks could create an empty cluster beside the real one.
    pub(super) fn bootstrap(&mut self) -> Result<(), Error> {
        let listed = &self.settings.listed;
        if self.log().meta.cluster.is_some() || listed[0].0 != self.me.node() {
            return Ok(());
        }
        let founder = |&(node, _): &(u32, Address)| {
            let fits = |(_, peer): &(_, &Peer)| {
                peer.cluster.is_none() && self.mismatch(node, peer).is_none()
            };
            let instance =
                if node == self.me.node() { self.me } else { self.peer(node).filter(fits)?.0 };
            Some((instance, *self.announced(instance).first()?))
        };
        let Some(founders) = listed.iter().map(founder).collect::<Option<Vec<_>>>() else {
            return Ok(());
        };
        self.replicated.roster = Roster::new(founders);
        let (log, term) = (self.raft.mut_store(), self.settings.first_term);
        (log.meta.cluster, log.meta.term, log.meta.commit) = (Some(self.random.u64(..)), term, 1);
        let mut draft = log.draft(RECEIVED, Position { index: 1, term })?;
        draft.add(&Part::Snapshot(self.replicated.snapshot()?))?;
        log.install(draft, Vec::new())?;
        // Raft owns its storage, and reads the configuration only when it starts.
        let (mut log, _) = Log::open(log.disk.clone(), self.me)?;
        log.configuration = self.roster().conf_state();
        self.raft = start_raft(log)?;
        Ok(())
    }
}
