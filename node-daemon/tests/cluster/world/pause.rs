//! Machines that stand still for a while and go on, as virtual machines do that are moved or starved. Their clocks go
//! on, and so does the world.

use std::time::Duration;

use cluster_messages::NodeId;

use super::{Event, Fault, SimNode, World};

/// How long a machine that goes on may take to come to what waits for it.
const NOTICED: Duration = Duration::from_micros(150);

impl World {
    /// The nodes that run and do not stand still.
    pub(super) fn going(&self) -> impl Iterator<Item = (&NodeId, &SimNode)> + Clone {
        self.nodes.iter().filter(|(node, _)| !self.paused.contains_key(node))
    }

    pub(super) fn pause(&mut self, node: NodeId, time: Duration) {
        if !self.nodes.contains_key(&node) || self.paused.contains_key(&node) {
            return;
        }
        let until = self.now + time;
        self.paused.insert(node, self.now..until);
        // What is on its way there stands still, too.
        self.reality.lock().unwrap().without_quorum.entry(node).and_modify(|since| *since += time);
        if self.watchdogs_pause {
            self.resets.entry(node).and_modify(|due| *due += time);
        }
        self.unread.remove(&node);
        self.schedule(until, Event::GoOn(node));
        self.spread_evidence(&[node]);
    }

    pub(super) fn go_on(&mut self, node: NodeId) {
        if self.paused.get(&node).is_some_and(|pause| pause.end <= self.now) {
            self.paused.remove(&node);
            self.note(format!("{node} goes on"));
            for (at, packet) in self.unread.remove(&node).unwrap_or_default() {
                self.schedule(at, packet);
            }
            self.spread_evidence(&[node]);
        }
    }

    /// Lets time pass until nobody stands still any more.
    pub fn await_the_paused(&mut self) {
        while let Some(last) = self.paused.values().map(|pause| pause.end).max() {
            self.run_until(last + 2 * NOTICED, |_| false);
        }
    }

    /// Gives an event if it takes place now. Nobody can do anything on a machine that stands still, and what the system
    /// has for it, of packets a few, it takes when it goes on.
    pub(super) fn put_off(&mut self, event: Event) -> Option<Event> {
        let node = match &event {
            Event::Packet { to: node, .. }
            | Event::Evidence { of: node, .. }
            | Event::Synced(node, _)
            | Event::Reserved(node)
            | Event::Unhang(node, _)
            | Event::Respawn(node, _) => *node,
            Event::Fault(
                Fault::Write(node, _)
                | Fault::Shutdown(node)
                | Fault::Standby(node, _)
                | Fault::Define(node, ..)
                | Fault::Delete(node, _)
                | Fault::Ticket(node, _)
                | Fault::Admin(node, _)
                | Fault::Crash(node, _),
            ) => return Some(event.clone()).filter(|_| !self.paused.contains_key(node)),
            _ => return Some(event),
        };
        let Some(until) = self.paused.get(&node).map(|pause| pause.end) else { return Some(event) };
        if !matches!(event, Event::Packet { .. }) || self.random.u8(0..4) == 0 {
            // Timers may run out before the machine comes to what waits.
            let after = if self.random.bool() { Duration::ZERO } else { NOTICED };
            if matches!(event, Event::Packet { .. }) {
                self.unread.entry(node).or_default().push((until + after, event));
            } else {
                self.schedule(until + after, event);
            }
        }
        None
    }
}
