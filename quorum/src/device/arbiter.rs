//! The arbiter (the role of `corosync-qnetd`), which decides which partition gets the quorum device's votes.
//!
//! The arbiter decides only when all connected nodes of a partition have reported the same ring. Partitions that lose
//! the device's votes are notified first. The winning partition gets the votes only after all losing nodes have
//! confirmed, so two partitions never count them at the same time.

use std::collections::{BTreeMap, BTreeSet};

use crate::id::{NodeId, RingId};
use crate::mutation::{self, Mutation};
use crate::options::TieBreaker;

/// Rule by which the arbiter chooses a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Algorithm {
    /// `ffsplit`: exactly one partition with at least half of the nodes gets the quorum device's votes.
    FiftyFifty,
    /// `lms`: the largest partition gets the quorum device's votes, even if it is a single node.
    LastManStanding,
}

/// The result of a node's qdevice heuristics.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Heuristics {
    /// No heuristics are configured.
    Disabled,
    /// All heuristics commands succeeded within their timeout.
    Pass,
    /// At least one heuristics command failed or timed out.
    Fail,
}

/// A node's report to the arbiter: its ring, the ring's members and its heuristics result.
#[doc(alias = "membership report")]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sighting {
    /// The ring of which the node is a member.
    pub ring: RingId,
    /// All members of the reporting node's ring.
    pub members: Vec<NodeId>,
    /// The result of the node's heuristics.
    pub heuristics: Heuristics,
}

/// The arbiter's decision for one node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Answer {
    /// The ring to which the decision applies.
    pub ring: RingId,
    /// Whether the node's partition gets the quorum device's votes.
    pub cast: bool,
}

#[derive(Clone, Debug)]
struct Client {
    sighting: Sighting,
    /// The length of the node's own nodelist.
    configured: usize,
    /// The node may count the votes: it was given them and has not confirmed their loss since.
    holds: bool,
    answer: Option<Answer>,
}

/// The rings that may be given the votes while a node that is not connected may still count them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(not(feature = "net"), allow(dead_code))]
pub(super) enum Eligible {
    Any,
    Only(RingId),
    None,
}

/// Decides which partition of a cluster gets the quorum device's votes, as `corosync-qnetd` does.
#[derive(Clone, Debug)]
pub struct Arbiter {
    algorithm: Algorithm,
    tie_breaker: TieBreaker,
    nodes: BTreeSet<NodeId>,
    clients: BTreeMap<NodeId, Client>,
    winner: Option<RingId>,
    /// The nodes that were given the votes last.
    active: BTreeSet<NodeId>,
    /// Whether a partition with one of the active nodes is preferred.
    pub(super) keep_active: bool,
    pub(super) eligible: Eligible,
}

impl Arbiter {
    /// An arbiter for the configured nodes.
    #[must_use]
    pub fn new(
        algorithm: Algorithm,
        tie_breaker: TieBreaker,
        nodes: impl IntoIterator<Item = NodeId>,
    ) -> Self {
        Self {
            algorithm,
            tie_breaker,
            nodes: nodes.into_iter().collect(),
            clients: BTreeMap::new(),
            winner: None,
            active: BTreeSet::new(),
            keep_active: false,
            eligible: Eligible::Any,
        }
    }

    /// Records a node's report of its ring membership and heuristics result. Reports from nodes that are not configured
    /// are ignored.
    pub fn report(&mut self, node: NodeId, sighting: Sighting) {
        if self.nodes.contains(&node) {
            self.report_configured(node, sighting, self.nodes.len(), false);
        }
    }

    /// Records the report of a node that has its own nodelist of `configured` nodes. `has_kept_vote`: it counts the votes
    /// from an earlier connection.
    pub(super) fn report_configured(
        &mut self,
        node: NodeId,
        sighting: Sighting,
        configured: usize,
        has_kept_vote: bool,
    ) {
        self.active.extend(has_kept_vote.then_some(node));
        let holds = has_kept_vote || self.held_ring(node).is_some();
        self.clients.insert(node, Client { sighting, configured, holds, answer: None });
        self.decide();
    }

    /// The ring of a node that may count the votes.
    pub(super) fn held_ring(&self, node: NodeId) -> Option<RingId> {
        self.clients.get(&node).filter(|client| client.holds).map(|client| client.sighting.ring)
    }

    /// Removes a disconnected node. Call it only after the node's quorum device timeout has expired, when the node no
    /// longer counts the device's votes.
    pub fn disconnected(&mut self, node: NodeId) {
        self.clients.remove(&node);
        self.decide();
    }

    /// Records a node's confirmation that it has stopped counting the quorum device's votes in `ring`.
    pub fn confirm(&mut self, node: NodeId, ring: RingId) {
        if let Some(client) = self.clients.get_mut(&node)
            && client.sighting.ring == ring
        {
            client.holds = false;
        }
        self.grant();
    }

    /// The next decision to be sent to a node. Each is returned once.
    pub fn answer(&mut self, node: NodeId) -> Option<Answer> {
        self.clients.get_mut(&node)?.answer.take()
    }

    fn partitions(&self) -> BTreeMap<RingId, Vec<NodeId>> {
        let mut partitions: BTreeMap<RingId, Vec<NodeId>> = BTreeMap::new();
        for (node, client) in &self.clients {
            partitions.entry(client.sighting.ring).or_default().push(*node);
        }
        partitions
    }

    /// Returns true if every connected node of each partition has reported its ring.
    fn stable(&self, partitions: &BTreeMap<RingId, Vec<NodeId>>) -> bool {
        partitions.iter().all(|(ring, nodes)| {
            nodes.iter().all(|node| {
                let members = &self.clients[node].sighting.members;
                let connected = members.iter().filter_map(|member| self.clients.get(member));
                connected.into_iter().all(|client| client.sighting.ring == *ring)
            })
        })
    }

    fn decide(&mut self) {
        let partitions = self.partitions();
        if !self.stable(&partitions) {
            self.winner = None;
            return;
        }
        self.winner = self.choose(&partitions);
        let winner = self.winner;
        for client in self.clients.values_mut() {
            let ring = client.sighting.ring;
            if Some(ring) != winner {
                client.answer = Some(Answer { ring, cast: false });
            }
        }
        self.grant();
    }

    /// Gives the winner the votes once no other partition may count them.
    pub(super) fn grant(&mut self) {
        let Some(winner) = self.winner else { return };
        if self.eligible != Eligible::Any && self.eligible != Eligible::Only(winner) {
            return;
        }
        let elsewhere = |client: &Client| client.holds && client.sighting.ring != winner;
        let unconfirmed = self.clients.values().any(elsewhere);
        if unconfirmed && !mutation::planted(Mutation::GrantUnconfirmed) {
            return;
        }
        self.active.clear();
        for (node, client) in self.clients.iter_mut().filter(|(_, c)| c.sighting.ring == winner) {
            self.active.insert(*node);
            client.holds = true;
            client.answer = Some(Answer { ring: winner, cast: true });
        }
    }

    fn choose(&self, partitions: &BTreeMap<RingId, Vec<NodeId>>) -> Option<RingId> {
        let candidates = partitions.iter().filter(|(_, nodes)| match self.algorithm {
            Algorithm::FiftyFifty => {
                nodes.iter().all(|node| self.size(nodes) * 2 >= self.clients[node].configured)
            }
            Algorithm::LastManStanding => true,
        });
        let best = candidates.clone().map(|(_, nodes)| self.rank(nodes)).max()?;
        let tied = candidates.filter(|(_, nodes)| self.rank(nodes) == best);
        let mut all: Vec<_> =
            tied.clone().flat_map(|(_, nodes)| self.members(nodes)).copied().collect();
        all.sort_unstable();
        tied.max_by_key(|(_, nodes)| self.tie_breaker.favours(self.members(nodes), &all))
            .map(|(ring, _)| *ring)
    }

    /// The criteria before the tie-breaker, most important first.
    fn rank(&self, nodes: &[NodeId]) -> [usize; 4] {
        let is_active = self.members(nodes).iter().any(|node| self.active.contains(node));
        let (size, score, active) = (self.size(nodes), self.score(nodes), usize::from(is_active));
        match (self.algorithm, self.keep_active) {
            (_, false) => [size, score, nodes.len(), 0],
            (Algorithm::FiftyFifty, true) => [size, score, nodes.len(), active],
            (Algorithm::LastManStanding, true) => [active, score, size, nodes.len()],
        }
    }

    fn members(&self, nodes: &[NodeId]) -> &[NodeId] {
        nodes.first().map_or(&[], |node| &self.clients[node].sighting.members)
    }

    fn size(&self, nodes: &[NodeId]) -> usize {
        self.members(nodes).len()
    }

    fn score(&self, nodes: &[NodeId]) -> usize {
        let of = |node: &NodeId| match self.clients[node].sighting.heuristics {
            Heuristics::Disabled => 1,
            Heuristics::Pass => 2,
            Heuristics::Fail => 0,
        };
        nodes.iter().map(of).sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ids(ids: &[u32]) -> Vec<NodeId> {
        ids.iter().copied().filter_map(NodeId::new).collect()
    }

    fn ring(representative: u32, sequence: u64) -> RingId {
        RingId { sequence, representative: NodeId::new(representative).unwrap() }
    }

    fn report(arbiter: &mut Arbiter, members: &[u32], sequence: u64) {
        for node in ids(members) {
            let ring = ring(members[0], sequence);
            let sighting =
                Sighting { ring, members: ids(members), heuristics: Heuristics::Disabled };
            arbiter.report(node, sighting);
        }
    }

    fn says(arbiter: &mut Arbiter, node: u32) -> Option<bool> {
        arbiter.answer(NodeId::new(node).unwrap()).map(|answer| answer.cast)
    }

    #[test]
    fn the_winner_of_a_split_hears_yes_only_after_the_loser_confirmed() {
        let mut arbiter = Arbiter::new(Algorithm::FiftyFifty, TieBreaker::Lowest, ids(&[1, 2]));
        report(&mut arbiter, &[1, 2], 4);
        assert_eq!((says(&mut arbiter, 1), says(&mut arbiter, 2)), (Some(true), Some(true)));
        report(&mut arbiter, &[1], 8);
        assert_eq!((says(&mut arbiter, 1), says(&mut arbiter, 2)), (None, None), "not stable");
        report(&mut arbiter, &[2], 8);
        assert_eq!((says(&mut arbiter, 1), says(&mut arbiter, 2)), (None, Some(false)));
        arbiter.confirm(NodeId::new(2).unwrap(), ring(2, 8));
        assert_eq!(says(&mut arbiter, 1), Some(true));
    }

    #[test]
    fn less_than_half_gets_the_votes_only_with_last_man_standing() {
        for (algorithm, expected) in
            [(Algorithm::FiftyFifty, false), (Algorithm::LastManStanding, true)]
        {
            let mut arbiter = Arbiter::new(algorithm, TieBreaker::Lowest, ids(&[1, 2, 3]));
            report(&mut arbiter, &[3], 4);
            assert_eq!(says(&mut arbiter, 3), Some(expected), "{algorithm:?}");
        }
    }
}
