//! Tracks which peers are reachable and what they report about themselves, whether or not they are members. A new
//! cluster is created based on these reports.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;

use super::{Core, HEARTBEATS, start_raft};
use crate::durable::message::{Body, ClusterId, Hello, Snapshot};
use crate::durable::roster::{Instance, MAX_NODES, Roster};
use crate::durable::storage::{Disk, Log};
use crate::durable::{Error, StateMachine};

const MAX_PEERS: usize = 4 * MAX_NODES;

pub(super) struct Peer {
    heard: Duration,
    pub cluster: Option<ClusterId>,
    pub hello: Hello,
}

impl Peer {
    pub fn listens_at(&self, node: u32, address: SocketAddr) -> bool {
        self.hello.listed.contains(&(node, address))
    }
}

impl<S: StateMachine> Core<S> {
    /// The addresses of the peers to which the transport should stay connected.
    pub fn addresses(&self) -> BTreeSet<SocketAddr> {
        let roster = self.roster();
        let mut nodes: Vec<(u32, SocketAddr)> = Vec::new();
        nodes.extend(roster.wanted.iter().map(|(node, wanted)| (*node, wanted.address)));
        nodes.extend(roster.members.iter().map(|(id, member)| (id.node(), member.address)));
        // The stored membership may be out of date after a long absence.
        if self.leader().is_none() {
            nodes.extend(&self.settings.listed);
        }
        nodes.into_iter().filter(|(node, _)| *node != self.me.node()).map(|node| node.1).collect()
    }

    pub(super) fn hello(&self) -> Body {
        Body::Hello(Hello {
            listed: self.settings.listed.clone(),
            applied: self.applied(),
            members: self.roster().members.keys().copied().collect(),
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
        }
        let is_new = !self.peers.contains_key(&from);
        if is_new && self.peers.len() >= MAX_PEERS {
            return;
        }
        if is_new {
            self.outbox.push((from, self.hello()));
        }
        self.peers.insert(from, Peer { heard: self.now, cluster, hello });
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

    pub(super) fn forget_silent_peers(&mut self) {
        self.peers.retain(|_, peer| self.now < peer.heard + self.settings.timeout);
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
    pub(super) fn bootstrap(&mut self, disk: &mut impl Disk) -> Result<(), Error> {
        let listed = &self.settings.listed;
        if self.log().meta.cluster.is_some() || listed[0].0 != self.me.node() {
            return Ok(());
        }
        let founder = |&(node, address): &(u32, SocketAddr)| {
            if node == self.me.node() {
                return Some((self.me, address));
            }
            let (instance, peer) = self.peer(node)?;
            (peer.cluster.is_none() && peer.hello.listed == *listed).then_some((instance, address))
        };
        let Some(founders) = listed.iter().map(founder).collect::<Option<Vec<_>>>() else {
            return Ok(());
        };
        self.replicated.roster = Roster::new(founders);
        let mut log = Log::clone(self.log());
        let term = self.settings.first_term;
        (log.meta.cluster, log.meta.term, log.meta.commit) = (Some(self.random.u64(..)), term, 1);
        log.configuration = self.roster().conf_state();
        let snapshot = Snapshot { index: 1, term, data: self.replicated.snapshot()? };
        log.install(disk, snapshot, Vec::new())?;
        self.raft = start_raft(log)?;
        Ok(())
    }
}
