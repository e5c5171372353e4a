//! Decides when two rings merge: only after two-way connectivity is verified between every pair of their members, so
//! that a node with one-way or missing links never breaks up a healthy ring.
//!
//! The link layer reports which nodes each member can reach in both directions. In each rotation the token collects the
//! outside nodes that every member can reach; these are *vouched for*. The representative starts a merge with a ring
//! once all of that ring's members are vouched for. A flapping node is not vouched for during a penalty period, which
//! doubles each time.

use crate::environment::Environment;
use crate::identity::NodeId;
use crate::ordering::Rotation;
use crate::outsiders::Sighting;
use crate::time::Time;
use std::collections::BTreeSet;

/// Longest penalty, as a power of two of the consensus timeout.
const LONGEST_PENALTY: u32 = 3;

/// In a large cluster a ring is announced to so many of the lowest nodes outside, and to as many others in turn.
const TOLD: usize = 2;
/// Merge periods without a new node after which a large cluster stops waiting for more.
const QUIET: u32 = 3;
/// Most merge periods for which it waits.
const LONGEST_WAIT: u32 = 50;

/// The representative's view of possible merges.
#[derive(Debug, Default)]
pub(crate) struct MergeWatch {
    /// Nodes outside the ring that every member could reach in both directions in the last rotation.
    pub unanimous: Vec<NodeId>,
    waiting: Option<Time>,
    /// The highest sum of reachable and of ready nodes while waiting, and since when.
    arrived: (usize, Time),
    /// Announcements so far.
    announcements: usize,
}

impl MergeWatch {
    /// Which of the reachable nodes outside, ascending, get the next announcement. The lowest start merges, and so
    /// may a lower representative that has announced its ring.
    pub(crate) fn audience(
        &mut self,
        env: &Environment,
        outside: Vec<NodeId>,
        now: Time,
    ) -> Vec<NodeId> {
        if !env.is_large() {
            return outside;
        }
        self.announcements += 1;
        let turn =
            (env.me.get() as usize + self.announcements) % outside.len().div_ceil(TOLD).max(1);
        let fresh = |ring: &Sighting| now.since(ring.at) < env.configuration.timing.merge * 4;
        let may_start =
            |node: &NodeId| *node < env.me && env.sightings.get(node).is_some_and(fresh);
        let told =
            |(at, node): &(usize, NodeId)| *at < TOLD || at / TOLD == turn || may_start(node);
        outside.into_iter().enumerate().filter(told).map(|(_, node)| node).collect()
    }

    /// The nodes to merge with now. The ring with the lowest representative starts; another waits
    /// ten merge periods for it before starting on its own.
    pub(crate) fn choose(
        &mut self,
        env: &mut Environment,
        rotation: &Rotation,
        now: Time,
    ) -> Option<BTreeSet<NodeId>> {
        if env.sightings.is_empty() || self.unanimous.is_empty() {
            self.waiting = None;
            return None;
        }
        let merge = env.configuration.timing.merge;
        env.sightings.retain(|_, sighting| now.since(sighting.at) < merge * 4);
        let mut rings: Vec<&Sighting> =
            env.sightings.values().filter(|ring| self.is_open(env, rotation, ring)).collect();
        rings.sort_by_key(|ring| (std::cmp::Reverse(ring.members.len()), ring.ring));
        let mut chosen: Vec<&Sighting> = Vec::new();
        for ring in rings {
            let fits = chosen.iter().all(|other| {
                let knows = |a: &Sighting, b: &Sighting| {
                    b.members.iter().all(|node| a.vouched.binary_search(node).is_ok())
                };
                other.ring == ring.ring || knows(other, ring) || knows(ring, other)
            });
            if fits {
                chosen.push(ring);
            }
        }
        let lowest = chosen.iter().map(|ring| ring.ring.representative).min()?;
        let since = *self.waiting.get_or_insert(now);
        let nodes: BTreeSet<NodeId> =
            chosen.iter().flat_map(|ring| ring.members.iter().copied()).collect();
        let progress = env.reachable.len() + nodes.len();
        if since == now || progress > self.arrived.0 {
            self.arrived = (progress, now);
        }
        // Nodes that are switched on together come in with one new ring.
        let included = |node: &NodeId| nodes.contains(node) || rotation.is_member(*node);
        let (from, first) = if env.is_large() && !env.configuration.peers.iter().all(included) {
            let quiet = if env.reachable.iter().all(included) { QUIET } else { 3 * QUIET };
            let from = (self.arrived.1 + merge * quiet).min(since + merge * LONGEST_WAIT);
            (from, self.unanimous[0])
        } else if env.is_large() {
            (self.arrived.1, lowest)
        } else {
            (since, lowest)
        };
        if now < if first < env.me { from + merge * 10 } else { from } {
            return None;
        }
        for node in &nodes {
            env.flapping.entry(*node).or_default().tried = now;
        }
        Some(nodes)
    }

    /// Whether every pair of our members and that ring's is proven.
    fn is_open(&self, env: &Environment, rotation: &Rotation, ring: &Sighting) -> bool {
        ring.members.iter().all(|node| {
            !rotation.is_member(*node)
                && self.unanimous.binary_search(node).is_ok()
                && env.reachable.contains(node)
        })
    }
}

impl Environment {
    /// Counts nodes that left soon after they came, and merges that failed.
    pub(crate) fn judge_stability(
        &mut self,
        old_members: &[NodeId],
        new_members: &[NodeId],
        now: Time,
    ) {
        let consensus = self.configuration.timing.consensus;
        let absent: Vec<NodeId> =
            self.flapping.keys().filter(|node| !new_members.contains(node)).copied().collect();
        for node in absent {
            let Some(flapping) = self.flapping.get_mut(&node) else { continue };
            let recent = now.since(flapping.tried) < consensus * 4;
            let concerned = old_members.contains(&node) || recent;
            if concerned && recent && flapping.tried > Time::ZERO {
                flapping.until = now + consensus * (1 << flapping.step.min(LONGEST_PENALTY)) / 4;
                flapping.step = (flapping.step + 1).min(LONGEST_PENALTY);
                flapping.tried = Time::ZERO;
            } else if !recent {
                flapping.step = 0;
            }
        }
        for node in new_members {
            if *node != self.me && !old_members.contains(node) {
                self.flapping.entry(*node).or_default().tried = now;
            }
        }
    }
}
