//! Selects which peers a node monitors in a large cluster.
//!
//! A node pings its neighbours, in circular node id order, in every round. Links to the other (distant) peers are
//! checked in rotation, and immediately when links to two neighbours fail, a link recovers, or the peer leaves the
//! ring. A distant peer's timeouts count from its unanswered ping.

use super::window::Window;
use super::{Links, PeerState};
use crate::identity::NodeId;
use crate::link::path::Path;
use crate::scale::is_large;
use crate::time::Time;
use chacha20::rand_core::Rng;
use std::time::Duration;

/// Reachable peers on each side that are pinged in every round.
const NEIGHBOURS: usize = 2;
/// Longest mean time between two checks of a link to a distant peer.
const LONGEST_REST: Duration = Duration::from_secs(60);

/// Round-trip times for which a large cluster waits longer for an answer.
const ROUND_TRIPS: u32 = 4;

/// After so long, late answers are taken to be the nature of the network.
const LONGEST_START: Duration = Duration::from_secs(15);

impl PeerState {
    /// A link works and nothing was asked on it, so silence means nothing.
    pub(super) fn rests(&self) -> bool {
        self.paths.iter().any(|path| path.rests())
    }

    /// Whether there is anything to judge or to send.
    pub(super) fn is_awaited(&self, now: Time) -> bool {
        !self.reachable || self.paths.iter().any(|path| !path.rests() || path.ping_due(now))
    }

    /// From when its silence counts, if it does.
    pub(super) fn awaited_since(&self) -> Option<Time> {
        self.last_heard.filter(|_| !self.silent && !self.rests())
    }

    /// When its next ping can go out. One that no timeout depends on waits for a place in the window.
    pub(super) fn next_ping(&self, window: &Window) -> Option<Time> {
        let due = self.paths.iter().map(Path::next_ping).min()?;
        Some(window.full_until().filter(|_| self.can_wait()).map_or(due, |free| free.max(due)))
    }

    fn can_wait(&self) -> bool {
        self.distant && self.awaited_since().is_none()
    }

    pub(super) fn check(&mut self, now: Time) {
        self.paths.iter_mut().filter(|path| path.rests()).for_each(|path| path.hurry(now));
    }
}

impl Links {
    /// Marks the links to these nodes as suspect, for example because the nodes left the ring. In a cluster of more
    /// than 16 nodes, any of them that is not pinged in every round is pinged now.
    pub fn check(&mut self, nodes: &[NodeId], now: Time) {
        for peer in self.peers.iter_mut().filter(|peer| peer.rests() && nodes.contains(&peer.node))
        {
            peer.has_left = true;
            peer.check(now);
            self.next = now;
        }
    }

    /// How much longer answers may take while the network of a large cluster is congested. Links that timed out would be
    /// pinged all the more. The time after which a node counts as silent stays as it is.
    pub(super) fn grace(&self) -> Duration {
        if is_large(self.peers.len() + 1) { self.lag * ROUND_TRIPS } else { Duration::ZERO }
    }

    /// Whether further peers are not yet reported as reachable: an attempt to form a ring would fail, and add to the load.
    pub(super) fn is_congested_by_start(&self, now: Time) -> bool {
        (self.has_unasked || self.grace() > self.configuration.pulse())
            && now.since(self.started) < LONGEST_START
    }

    /// Whether a ping that is due is put off. If all nodes asked all others faster than the network answers, as they
    /// would at the start, it would stay congested for good.
    pub(super) fn spares(&mut self, at: usize, path: usize, now: Time) -> bool {
        let grace = self.grace();
        let peer = &mut self.peers[at];
        let path = &mut peer.paths[path];
        let is_unanswered = (peer.distant || !path.up) && path.awaits_answer(grace, now);
        is_unanswered || peer.can_wait() && !self.window.admits(peer.node, grace, now)
    }

    /// A distant peer has answered on a link. If that works, it rests for so long that the node checks one peer in
    /// four rounds.
    pub(super) fn let_rest(&mut self, at: usize, link: u8, now: Time) {
        let mean = (self.configuration.pulse() * 4 * self.peers.len() as u32).min(LONGEST_REST);
        let until = now + mean / 2 + mean * self.rng.next_u32() / u32::MAX;
        let paths = self.peers[at].paths.iter_mut();
        paths.filter(|path| path.link == link).for_each(|path| path.rest(until));
        if self.peers[at].rests() {
            if self.window.full_until().is_some() {
                self.next = now;
            }
            self.window.release(self.peers[at].node);
        }
    }

    /// A distant peer pings, so a link to it that is down may work again. And it checks all its links at once: if it
    /// has several, one of the others may have failed.
    pub(super) fn pinged_from_afar(&mut self, at: usize, link: u8, now: Time) {
        for path in &mut self.peers[at].paths {
            if path.link == link && !path.up {
                path.insist(self.configuration.pulse());
            } else if path.link != link && path.rests() {
                path.retry(self.configuration.silence);
            }
            self.next = self.next.min(path.next_ping().max(now));
        }
    }

    /// A link to a peer has come up or gone down, and others may share its fate. Not all are checked while answers
    /// are late anyway.
    pub(super) fn link_changed(&mut self, at: usize, up: bool, now: Time) {
        if !is_large(self.peers.len() + 1) {
            return;
        }
        if up {
            let paths = self.peers.iter_mut().flat_map(|peer| &mut peer.paths);
            paths.filter(|path| !path.up).for_each(|path| path.retry(self.configuration.silence));
        } else if !self.peers[at].distant && self.lag < self.configuration.pulse() {
            // A node that fails alone is watched by its own neighbours.
            let node = self.peers[at].node;
            let is_second =
                |(other, when)| other != node && now.since(when) < self.configuration.silence;
            if self.last_down.replace((node, now)).is_some_and(is_second) {
                self.peers.iter_mut().for_each(|peer| peer.check(now));
            }
        }
        self.choose_neighbours(now);
        self.next = now;
    }

    /// Neighbours are the nearest reachable peers, and the two adjacent ones in any case: they show the end of a
    /// partition.
    pub(super) fn choose_neighbours(&mut self, now: Time) {
        let count = self.peers.len();
        let first = self.peers.partition_point(|peer| peer.node < self.configuration.node);
        let circle = (first..count).chain(0..first);
        let reachable = circle.clone().filter(|at| self.peers[*at].reachable);
        let near: Vec<usize> = (reachable.clone().take(NEIGHBOURS))
            .chain(reachable.rev().take(NEIGHBOURS))
            .chain(circle.clone().take(1))
            .chain(circle.rev().take(1))
            .collect();
        for (at, peer) in self.peers.iter_mut().enumerate() {
            peer.distant = is_large(count + 1) && !near.contains(&at);
            if !peer.distant {
                peer.check(now);
            }
        }
    }
}
