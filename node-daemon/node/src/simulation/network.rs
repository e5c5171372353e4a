//! The network between the nodes: packets take a moment, some are lost, and ways may be closed in one direction.

use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;
use cluster_messages::NodeId;

use super::{Core, Event, World};

impl<W: World> Core<W> {
    pub fn transmit(&mut self, from: NodeId, to: NodeId, bytes: Bytes) {
        let copies = match self.random.f64() {
            chance if chance < self.loss => 0,
            chance if chance > 1.0 - self.loss / 2.0 => 2,
            _ => 1,
        };
        let late = self.slow_links.get(&(from, to)).copied().unwrap_or_default();
        for _ in 0..copies {
            let at = self.now + late + Duration::from_micros(self.random.u64(50..400));
            self.enqueue(at, Event::Packet { to, from, bytes: bytes.clone() });
        }
    }

    /// Whether something that the one says now gets to the other.
    pub fn is_open(&self, from: NodeId, to: NodeId) -> bool {
        let is_there = |node| self.nodes.contains_key(&node) && !self.paused.contains_key(&node);
        is_there(from) && is_there(to) && !self.cut.contains_key(&(from, to))
    }

    /// The cluster stack of a node has ended.
    pub fn disconnect(&mut self, node: NodeId) {
        if let Some(arbiter) = &self.arbiter {
            arbiter.lock().unwrap().disconnected(node.into());
        }
        self.spread_evidence(&[node]);
    }

    /// These nodes and all others will learn whom they can reach.
    pub fn spread_evidence(&mut self, nodes: &[NodeId]) {
        for node in nodes {
            for other in self.everyone.clone() {
                for (of, other) in [(*node, other), (other, *node)] {
                    let at = self.now + Duration::from_millis(self.random.u64(50..600));
                    self.enqueue(at, Event::Evidence { of, other });
                }
            }
        }
    }

    /// Cuts these nodes off from all others.
    pub fn separate(&mut self, side: &[NodeId]) {
        for a in side {
            for b in self.everyone.iter().filter(|b| !side.contains(b)) {
                self.cut.entry((*a, *b)).or_insert(self.now);
                self.cut.entry((*b, *a)).or_insert(self.now);
            }
        }
        self.spread_evidence(side);
    }

    pub fn heal(&mut self) {
        self.cut.clear();
        self.slow_links.clear();
        self.spread_evidence(&self.everyone.clone());
    }

    /// Returns whether `other` answers, if the ring of `of` has been told.
    pub(super) fn evidence(&mut self, of: NodeId, other: NodeId) -> Option<bool> {
        if of == other {
            return None;
        }
        let is_heard = self.is_open(other, of);
        let answers = is_heard && self.is_open(of, other);
        // As with real links, a cut makes a node unreachable after half the time that makes it silent.
        let since = |from, to| self.cut.get(&(from, to)).copied();
        let ahead = |at: &Duration| self.now < *at;
        let silent_from = since(other, of).map(|since| since + self.token_timeout).filter(ahead);
        let down_from = since(other, of)
            .or(since(of, other))
            .map(|since| since + self.token_timeout / 2)
            .filter(ahead);
        if let Some(from) = down_from.or(silent_from) {
            let at = from + Duration::from_millis(self.random.u64(0..125));
            self.enqueue(at, Event::Evidence { of, other });
        }
        if down_from.is_some() {
            return None;
        }
        let is_brief = |pause: &Range<Duration>| pause.end - pause.start < self.token_timeout;
        let is_back_in_time = self.paused.get(&other).is_some_and(is_brief);
        W::acts(self.now, of);
        let time = self.time();
        let ring = &mut self.nodes.get_mut(&of)?.ring.node;
        if silent_from.is_none() && !is_back_in_time {
            ring.handle_silent(other.into(), !is_heard, time);
        }
        ring.handle_reachable(other.into(), answers, time);
        Some(answers)
    }
}
