//! The network between the nodes: packets take a moment, some are lost, and ways may be closed in one direction.

use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;
use cluster_messages::NodeId;

use super::{Event, World};

/// The token timeout.
const SILENCE: Duration = Duration::from_secs(1);

impl World {
    pub(super) fn transmit(&mut self, from: NodeId, to: NodeId, bytes: Bytes) {
        let copies = match self.random.f64() {
            chance if chance < self.loss => 0,
            chance if chance > 1.0 - self.loss / 2.0 => 2,
            _ => 1,
        };
        let late = self.slow_links.get(&(from, to)).copied().unwrap_or_default();
        for _ in 0..copies {
            let at = self.now + late + Duration::from_micros(self.random.u64(50..400));
            self.schedule(at, Event::Packet { to, from, bytes: bytes.clone() });
        }
    }

    pub(super) fn arrive(&mut self, to: NodeId, from: NodeId, bytes: Bytes) {
        crate::chronicle::at(self.now, to);
        let time = self.time();
        let Some(sim) = self.nodes.get_mut(&to).filter(|_| !self.cut.contains_key(&(from, to)))
        else {
            return;
        };
        sim.ring.handle_packet(bytes, time);
        self.ring_work(to);
    }

    /// Whether something that the one says now gets to the other.
    fn is_open(&self, from: NodeId, to: NodeId) -> bool {
        let is_there = |node| self.nodes.contains_key(&node) && !self.paused.contains_key(&node);
        is_there(from) && is_there(to) && !self.cut.contains_key(&(from, to))
    }

    /// The cluster stack of a node has ended.
    pub(super) fn disconnect(&mut self, node: NodeId) {
        if let Some(arbiter) = &self.arbiter {
            arbiter.lock().unwrap().disconnected(node.into());
        }
        self.spread_evidence(&[node]);
    }

    /// These nodes and all others will learn whom they can reach.
    pub(super) fn spread_evidence(&mut self, nodes: &[NodeId]) {
        for node in nodes {
            for other in self.everyone.clone() {
                for (of, other) in [(*node, other), (other, *node)] {
                    let at = self.now + Duration::from_millis(self.random.u64(50..600));
                    self.schedule(at, Event::Evidence { of, other });
                }
            }
        }
    }

    pub(super) fn evidence(&mut self, of: NodeId, other: NodeId) {
        if of == other {
            return;
        }
        let is_heard = self.is_open(other, of);
        let answers = is_heard && self.is_open(of, other);
        // As with real links, a cut makes a node unreachable after half the time that makes it silent.
        let since = |from, to| self.cut.get(&(from, to)).copied();
        let ahead = |at: &Duration| self.now < *at;
        let silent_from = since(other, of).map(|since| since + SILENCE).filter(ahead);
        let down_from =
            since(other, of).or(since(of, other)).map(|since| since + SILENCE / 2).filter(ahead);
        if let Some(from) = down_from.or(silent_from) {
            let at = from + Duration::from_millis(self.random.u64(0..125));
            self.schedule(at, Event::Evidence { of, other });
        }
        if down_from.is_some() {
            return;
        }
        let is_brief = |pause: &Range<Duration>| pause.end - pause.start < SILENCE;
        let is_back_in_time = self.paused.get(&other).is_some_and(is_brief);
        crate::chronicle::at(self.now, of);
        let time = self.time();
        if let Some(node) = self.nodes.get_mut(&of) {
            if silent_from.is_none() && !is_back_in_time {
                node.ring.handle_silent(other.into(), !is_heard, time);
            }
            node.ring.handle_reachable(other.into(), answers, time);
            self.events.link(&mut node.messaging, of, other, answers);
            self.ring_work(of);
        }
    }
}
