//! A simulated network that behaves like the TCP transport: messages between two nodes arrive in order or are lost, and
//! are delivered only if at least one of the two nodes connects to the other.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;

use super::address;
use crate::durable::core::Network;
use crate::durable::roster::Instance;

/// A receiving and a sending node.
type Link = (u32, u32);

pub(super) struct Wires {
    random: fastrand::Rng,
    /// The running nodes, and the addresses that they dial.
    running: BTreeMap<u32, (Instance, BTreeSet<SocketAddr>)>,
    /// Arrival time, sender and content.
    in_flight: BTreeMap<Link, VecDeque<(Duration, Instance, Bytes)>>,
    cut: BTreeSet<Link>,
    /// For each slowed node, the maximum extra delay of messages from and to it.
    pub slow: BTreeMap<u32, Duration>,
}

impl Wires {
    pub fn new(random: fastrand::Rng) -> Wires {
        let (running, in_flight, cut, slow) = Default::default();
        Wires { random, running, in_flight, cut, slow }
    }

    pub fn connect(&mut self, node: u32, instance: Instance, dials: BTreeSet<SocketAddr>) {
        self.running.insert(node, (instance, dials));
    }

    /// Disconnects a node from the simulated network. Messages that it has already sent still arrive.
    pub fn disconnect(&mut self, node: u32) {
        self.running.remove(&node);
        self.in_flight.retain(|(to, _), _| *to != node);
    }

    pub fn cut(&mut self, from: u32, to: u32) {
        self.cut.insert((to, from));
        self.in_flight.remove(&(to, from));
    }

    /// Drops all messages in flight from and to a node, as when its TCP connections are reset.
    pub fn reset(&mut self, node: u32) {
        self.in_flight.retain(|(to, from), _| *to != node && *from != node);
    }

    pub fn repair(&mut self) {
        self.cut.clear();
        self.slow.clear();
    }

    fn next(&self, node: u32) -> Option<(Duration, Link)> {
        let links = self.in_flight.range((node, 0)..=(node, u32::MAX));
        links.filter_map(|(link, queue)| Some((queue.front()?.0, *link))).min()
    }

    pub fn next_arrival(&self, node: u32) -> Option<Duration> {
        self.next(node).map(|(at, _)| at)
    }

    pub fn take(&mut self, node: u32, now: Duration) -> Option<(Instance, Bytes)> {
        let (_, link) = self.next(node).filter(|(at, _)| *at <= now)?;
        self.in_flight.get_mut(&link)?.pop_front().map(|(_, from, message)| (from, message))
    }

    fn carry(&mut self, from: u32, to: Instance, message: Bytes, now: Duration) {
        let link = (to.node(), from);
        let (Some(sender), Some(receiver)) = (self.running.get(&from), self.running.get(&link.0))
        else {
            return;
        };
        let is_dialled = sender.1.contains(&address(link.0)) || receiver.1.contains(&address(from));
        if receiver.0 != to || !is_dialled || self.cut.contains(&link) {
            return;
        }
        let slow = self.slow.get(&from).max(self.slow.get(&link.0)).copied().unwrap_or_default();
        let delay = (Duration::from_millis(2) + slow).mul_f64(0.1 + self.random.f64());
        self.in_flight.entry(link).or_default().push_back((now + delay, sender.0, message));
    }
}

/// One node's side of the network during one turn. What it has not flushed is lost if it crashes.
pub(super) struct Endpoint<'w> {
    wires: &'w mut Wires,
    node: u32,
    now: Duration,
    unflushed: Vec<(Instance, Bytes)>,
}

impl Endpoint<'_> {
    pub fn new(wires: &mut Wires, node: u32, now: Duration) -> Endpoint<'_> {
        Endpoint { wires, node, now, unflushed: Vec::new() }
    }
}

impl Network for Endpoint<'_> {
    fn send(&mut self, to: Instance, message: Bytes) {
        self.unflushed.push((to, message));
    }

    fn broadcast(&mut self, message: Bytes) {
        let others = self.wires.running.iter().filter(|(node, _)| **node != self.node);
        self.unflushed.extend(others.map(|(_, (instance, _))| (*instance, message.clone())));
    }

    fn flush(&mut self) {
        for (to, message) in self.unflushed.drain(..) {
            self.wires.carry(self.node, to, message, self.now);
        }
    }
}
