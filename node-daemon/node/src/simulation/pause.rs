//! Machines that are paused and resume, as virtual machines are when they are moved or starved. Their clocks go on.

use std::time::Duration;

use cluster_messages::NodeId;

use super::{Core, Event, Host, World};

/// How long a machine that resumes may take to come to what waits for it.
pub const NOTICED: Duration = Duration::from_micros(150);

impl<W: World> Core<W> {
    /// The nodes that run and are not paused.
    pub fn going(&self) -> impl Iterator<Item = (&NodeId, &Host<W>)> + Clone {
        self.nodes.iter().filter(|(node, _)| !self.paused.contains_key(node))
    }

    /// False if the node does not run, or is paused already.
    pub fn pause(&mut self, node: NodeId, time: Duration) -> bool {
        if !self.nodes.contains_key(&node) || self.paused.contains_key(&node) {
            return false;
        }
        let until = self.now + time;
        self.paused.insert(node, self.now..until);
        self.unread.remove(&node);
        self.enqueue(until, Event::GoOn(node));
        self.spread_evidence(&[node]);
        true
    }

    pub(super) fn go_on(&mut self, node: NodeId) {
        if self.paused.get(&node).is_some_and(|pause| pause.end <= self.now) {
            self.paused.remove(&node);
            for (at, packet) in self.unread.remove(&node).unwrap_or_default() {
                self.enqueue(at, packet);
            }
            self.spread_evidence(&[node]);
        }
    }

    /// When a paused node comes to an event that waits for it. Its timers may run out before that.
    pub fn resumption(&mut self, node: NodeId) -> Option<Duration> {
        Some(
            self.paused.get(&node)?.end + if self.random.bool() { Duration::ZERO } else { NOTICED },
        )
    }

    /// Returns the event if it takes place now. A paused node gets its events later, and only some of its packets.
    pub(super) fn put_off(&mut self, event: Event<W::Event>) -> Option<Event<W::Event>> {
        let (node, is_packet) = match &event {
            Event::Packet { to, .. } => (*to, true),
            Event::Evidence { of: node, .. } | Event::Synced(node, _) | Event::Reserved(node) => {
                (*node, false)
            }
            Event::GoOn(_) | Event::Own(_) => return Some(event),
        };
        if !self.paused.contains_key(&node) {
            return Some(event);
        }
        if !is_packet {
            let at = self.resumption(node)?;
            self.enqueue(at, event);
        } else if self.random.u8(0..4) == 0 {
            let at = self.resumption(node)?;
            self.unread.entry(node).or_default().push((at, event));
        }
        None
    }
}
