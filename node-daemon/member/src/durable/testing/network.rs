//! A simulated network that behaves like the TCP transport: the messages of one lane arrive in order or are lost, and
//! are delivered only if at least one of the two nodes dials the other's present address.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;

use crate::durable::core::Network;
use crate::durable::message::Lane;
use crate::durable::roster::Instance;

/// A receiving node, a sending node and a lane.
type Link = (u32, u32, Lane);

/// Unsent bytes that the kernel takes, and that a node therefore does not count as its backlog.
const SOCKET_BUFFER: usize = 256 << 10;

struct InFlight {
    /// When its last byte leaves the sender.
    sent: Duration,
    arrival: Duration,
    from: Instance,
    message: Bytes,
}

pub(super) struct Wires {
    random: fastrand::Rng,
    /// The running nodes, and the addresses that they dial.
    running: BTreeMap<u32, (Instance, BTreeSet<SocketAddr>)>,
    in_flight: BTreeMap<Link, VecDeque<InFlight>>,
    /// Receiver and sender.
    cut: BTreeSet<(u32, u32)>,
    /// For each slowed node, the maximum extra delay of messages from and to it.
    pub slow: BTreeMap<u32, Duration>,
    /// Bytes per second on each connection from and to a node.
    pub bandwidth: BTreeMap<u32, u64>,
    /// How often each node's address has changed.
    pub moves: BTreeMap<u32, u16>,
    /// Bytes sent to each node.
    pub traffic: BTreeMap<u32, u64>,
}

impl Wires {
    pub fn new(random: fastrand::Rng) -> Wires {
        let (running, in_flight, cut, slow, bandwidth, moves, traffic) = Default::default();
        Wires { random, running, in_flight, cut, slow, bandwidth, moves, traffic }
    }

    pub fn address(&self, node: u32) -> SocketAddr {
        (node.to_be_bytes(), 7400 + self.moves.get(&node).map_or(0, |moves| moves % 50_000)).into()
    }

    pub fn connect(&mut self, node: u32, instance: Instance, dials: BTreeSet<SocketAddr>) {
        self.running.insert(node, (instance, dials));
    }

    /// Disconnects a node from the simulated network. Messages that have left it still arrive.
    pub fn disconnect(&mut self, node: u32, now: Duration) {
        self.running.remove(&node);
        for ((to, from, _), queue) in &mut self.in_flight {
            queue.retain(|one| *to != node && (*from != node || one.sent <= now));
        }
    }

    pub fn cut(&mut self, from: u32, to: u32) {
        self.cut.insert((to, from));
        self.in_flight.retain(|link, _| (link.0, link.1) != (to, from));
    }

    /// Drops all messages in flight from and to a node, as when its TCP connections are reset.
    pub fn reset(&mut self, node: u32) {
        self.in_flight.retain(|(to, from, _), _| *to != node && *from != node);
    }

    pub fn repair(&mut self, now: Duration) {
        (self.cut, self.slow, self.bandwidth) = Default::default();
        for queued in self.in_flight.values_mut().flatten().filter(|one| one.sent > now) {
            (queued.sent, queued.arrival) = (now, now + (queued.arrival - queued.sent));
        }
    }

    fn next(&self, node: u32) -> Option<(Duration, Link)> {
        let links = self.in_flight.range((node, 0, Lane::Control)..=(node, u32::MAX, Lane::Data));
        links.filter_map(|(link, queue)| Some((queue.front()?.arrival, *link))).min()
    }

    pub fn next_arrival(&self, node: u32) -> Option<Duration> {
        self.next(node).map(|(at, _)| at)
    }

    pub fn take(&mut self, node: u32, now: Duration) -> Option<(Instance, Bytes)> {
        let (_, link) = self.next(node).filter(|(at, _)| *at <= now)?;
        self.in_flight.get_mut(&link)?.pop_front().map(|one| (one.from, one.message))
    }

    fn carry(
        &mut self,
        from: u32,
        (instance, lane, message): (Instance, Lane, Bytes),
        now: Duration,
    ) {
        let to = instance.node();
        let (Some(sender), Some(receiver)) = (self.running.get(&from), self.running.get(&to))
        else {
            return;
        };
        let is_dialled =
            sender.1.contains(&self.address(to)) || receiver.1.contains(&self.address(from));
        if receiver.0 != instance || !is_dialled || self.cut.contains(&(to, from)) {
            return;
        }
        let slow = self.slow.get(&from).max(self.slow.get(&to)).copied().unwrap_or_default();
        let delay = (Duration::from_millis(2) + slow).mul_f64(0.1 + self.random.f64());
        let rate = [from, to].iter().filter_map(|node| self.bandwidth.get(node)).min();
        let seconds = rate.map_or(0.0, |rate| message.len() as f64 / *rate as f64);
        let queue = self.in_flight.entry((to, from, lane)).or_default();
        let sent =
            queue.back().map_or(now, |last| last.sent.max(now)) + Duration::from_secs_f64(seconds);
        *self.traffic.entry(to).or_default() += message.len() as u64;
        queue.push_back(InFlight { sent, arrival: sent + delay, from: sender.0, message });
    }
}

/// One node's side of the network during one turn. What it has not flushed is lost if it crashes.
pub(super) struct Endpoint<'w> {
    wires: &'w mut Wires,
    node: u32,
    now: Duration,
    unflushed: Vec<(Instance, Lane, Bytes)>,
}

impl Endpoint<'_> {
    pub fn new(wires: &mut Wires, node: u32, now: Duration) -> Endpoint<'_> {
        Endpoint { wires, node, now, unflushed: Vec::new() }
    }
}

impl Network for Endpoint<'_> {
    fn send(&mut self, to: Instance, lane: Lane, message: Bytes) {
        self.unflushed.push((to, lane, message));
    }

    fn backlog(&self, to: Instance) -> usize {
        let queue =
            self.wires.in_flight.get(&(to.node(), self.node, Lane::Data)).into_iter().flatten();
        let unsent = queue.rev().take_while(|one| one.sent > self.now).map(|one| one.message.len());
        let unflushed = self.unflushed.iter().filter(|one| (one.0, one.1) == (to, Lane::Data));
        unsent.sum::<usize>().saturating_sub(SOCKET_BUFFER)
            + unflushed.map(|one| one.2.len()).sum::<usize>()
    }

    fn broadcast(&mut self, message: Bytes) {
        let others = self.wires.running.iter().filter(|(node, _)| **node != self.node);
        self.unflushed.extend(others.map(|(_, (to, _))| (*to, Lane::Control, message.clone())));
    }

    fn flush(&mut self) {
        for message in self.unflushed.drain(..) {
            self.wires.carry(self.node, message, self.now);
        }
    }
}
