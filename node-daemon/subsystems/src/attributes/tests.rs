//! The writer election under random interleavings of totally ordered messages.

use std::collections::VecDeque;

use cluster_mailbox::{Membership, NodeName, Target};

use super::*;

struct Node {
    manager: Attributes,
    cpu: Duration,
    /// Sent, and not yet ordered.
    unsent: VecDeque<Envelope>,
    /// Ordered, and not yet handled.
    unread: VecDeque<Envelope>,
}

struct Cluster {
    nodes: Vec<Node>,
    random: fastrand::Rng,
    elapsed: Duration,
}

fn id(index: usize) -> NodeId {
    NodeId::new(u32::try_from(index).unwrap() + 1).unwrap()
}

fn name(index: usize) -> String {
    format!("host{index}")
}

impl Cluster {
    /// Nodes without a name in `corosync.conf` announce theirs, which may be after they joined the group.
    fn announce_names(&mut self) {
        let named = |index| NodeName { id: id(index), name: name(index) };
        let configured: Vec<NodeName> = (0..self.nodes.len()).map(named).collect();
        for (index, node) in self.nodes.iter_mut().enumerate() {
            let members = configured.iter().map(|node| node.id).collect();
            let (quorate, settled, configured) = (true, true, configured.clone());
            let body =
                Body::Membership(Membership { sequence: 1, members, quorate, settled, configured });
            let from = Address { node: id(index), room: Room::Messaging };
            node.unread.push_back(Envelope { from, to: Target::Here(Room::Attributes), body });
        }
    }

    fn view(&mut self, members: std::ops::Range<usize>) {
        let ids: Vec<NodeId> = members.clone().map(id).collect();
        for index in members {
            let (room, members) = (Room::Attributes, ids.clone());
            let view = GroupView { room, members, joined: Vec::new(), left: Vec::new() };
            let from = Address { node: id(index), room: Room::Messaging };
            let envelope = Envelope { from, to: Target::Here(room), body: Body::GroupView(view) };
            self.nodes[index].unread.push_back(envelope);
        }
    }

    /// Runs until the nodes of a partition are quiet.
    fn settle(&mut self, members: std::ops::Range<usize>) {
        let is_busy = |node: &Node| !node.unsent.is_empty() || !node.unread.is_empty();
        while self.nodes[members.clone()].iter().any(is_busy) {
            self.elapsed += Duration::from_millis(1);
            let index = self.random.usize(members.clone());
            if self.random.bool() {
                self.handle(index);
            } else if let Some(envelope) = self.nodes[index].unsent.pop_front() {
                let is_for =
                    |other: &usize| !matches!(envelope.to, Target::Node(to, _) if to != id(*other));
                for other in members.clone().filter(is_for) {
                    self.nodes[other].unread.push_back(envelope.clone());
                }
            }
        }
    }

    fn handle(&mut self, index: usize) {
        let node = &mut self.nodes[index];
        let Some(envelope) = node.unread.pop_front() else { return };
        node.cpu += Duration::from_micros(self.random.u64(..500));
        let now = Now { elapsed: self.elapsed, cpu: node.cpu, ..Now::default() };
        let mut out = Outputs::default();
        node.manager.handle(now, envelope, &mut out);
        let from = Address { node: id(index), room: Room::Attributes };
        let to_peers = out.envelopes.into_iter().filter(|(to, _)| !matches!(to, Target::Here(_)));
        node.unsent.extend(to_peers.map(|(to, body)| Envelope { from, to, body }));
    }

    fn assert_one_writer(&self, members: std::ops::Range<usize>, seed: u64) {
        let nodes = &self.nodes[members];
        let states: Vec<_> = nodes
            .iter()
            .map(|node| (node.manager.election.state(), node.manager.manager.writer()))
            .collect();
        let winners =
            nodes.iter().filter(|node| node.manager.election.state() == election::State::Won);
        let winners: Vec<&str> = winners.map(|node| node.manager.name.as_str()).collect();
        let agree = |winner| states.iter().all(|(_, writer)| *writer == Some(winner));
        assert!(matches!(winners[..], [winner] if agree(winner)), "seed {seed}: {states:?}");
    }
}

#[test]
fn writers_that_meet_agree_on_one_and_replace_it_when_it_leaves() {
    for seed in 0..500 {
        let mut random = fastrand::Rng::with_seed(seed);
        let size = random.usize(2..4);
        let node = |index: usize| Node {
            manager: Attributes::new(id(index), &name(index)),
            cpu: Duration::from_micros(random.u64(..3000)),
            unsent: VecDeque::new(),
            unread: VecDeque::new(),
        };
        let nodes = (0..size).map(node).collect();
        let mut cluster = Cluster { nodes, random, elapsed: Duration::ZERO };
        for index in 0..size {
            cluster.view(index..index + 1);
            if cluster.random.bool() {
                cluster.settle(index..index + 1);
            }
        }
        if cluster.random.bool() {
            cluster.announce_names();
        }
        cluster.view(0..size);
        if cluster.random.bool() {
            cluster.settle(0..size);
        }
        cluster.announce_names();
        cluster.settle(0..size);
        cluster.assert_one_writer(0..size, seed);
        cluster.elapsed += Duration::from_secs(cluster.random.u64(..4));
        cluster.view(1..size);
        cluster.settle(1..size);
        cluster.assert_one_writer(1..size, seed);
    }
}
