//! The writer's election and writes under random interleavings of totally ordered messages.

use std::collections::VecDeque;

use cib_model::xpath::XPath;
use cluster_messages::{
    CibAnswer, CibOperation, CibRequest, CibUpdate, Membership, NodeName, Scope, Target,
};

use super::*;

struct Node {
    manager: Attributes,
    cpu: Duration,
    /// Sent, and not yet ordered.
    unsent: VecDeque<Envelope>,
    /// Ordered, and not yet handled.
    unread: VecDeque<Envelope>,
    /// Sent to the CIB, and not yet applied.
    unwritten: VecDeque<CibRequest>,
    /// Applied, and the answer has not left the node's CIB yet.
    unanswered: VecDeque<u64>,
    /// How many times slower than its attribute manager the node's CIB is.
    cib_slowness: u32,
}

struct Cluster {
    nodes: Vec<Node>,
    /// By the id of an `nvpair`: a CIB that has only this one.
    cib: BTreeMap<String, Document>,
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
    fn new(size: usize, mut random: fastrand::Rng) -> Cluster {
        let node = |index: usize| Node {
            manager: Attributes::new(id(index), &name(index)),
            cpu: Duration::from_micros(random.u64(..3000)),
            unsent: VecDeque::new(),
            unread: VecDeque::new(),
            unwritten: VecDeque::new(),
            unanswered: VecDeque::new(),
            cib_slowness: 1 << random.u32(..7),
        };
        let nodes = (0..size).map(node).collect();
        Cluster { nodes, cib: BTreeMap::new(), random, elapsed: Duration::ZERO }
    }

    fn deliver(&mut self, index: usize, subsystem: SubsystemId, body: Body) {
        let (from, to) =
            (Address { node: id(index), subsystem }, Target::Here(SubsystemId::Attributes));
        self.nodes[index].unread.push_back(Envelope { from, to, body });
    }

    /// Sets an attribute on each node, and runs until the cluster is quiet.
    fn set_scores(&mut self, score: &str) {
        for index in 0..self.nodes.len() {
            let host = name(index);
            let update = format!(
                "<a task='update' attr_name='score' attr_host='{host}' attr_value='{score}'/>"
            );
            let message = Document::parse(&update).unwrap().into();
            self.deliver(
                index,
                SubsystemId::Clients,
                AttributesRequest { token: 0, message }.into(),
            );
        }
        self.finish();
    }

    fn scores_in_cib(&self) -> Vec<&str> {
        let elements = self.cib.values().flat_map(Document::elements);
        elements.filter_map(|pair| pair.attribute("value")).collect()
    }

    /// Nodes without a name in `corosync.conf` announce theirs, which may be after they joined the group.
    fn announce_names(&mut self) {
        let named = |index| NodeName { id: id(index), name: name(index) };
        let configured: Vec<NodeName> = (0..self.nodes.len()).map(named).collect();
        for index in 0..self.nodes.len() {
            let members = configured.iter().map(|node| node.id).collect();
            let (quorate, settled, configured) = (true, true, configured.clone());
            let membership = Membership { sequence: 1, members, quorate, settled, configured };
            self.deliver(index, SubsystemId::Messaging, Body::Membership(membership));
        }
    }

    fn view(&mut self, members: std::ops::Range<usize>) {
        let ids: Vec<NodeId> = members.clone().map(id).collect();
        for index in members {
            let (subsystem, members) = (SubsystemId::Attributes, ids.clone());
            let view = GroupView { subsystem, members, joined: Vec::new(), left: Vec::new() };
            self.deliver(index, SubsystemId::Messaging, Body::GroupView(view));
        }
    }

    /// Runs until the nodes of a partition are quiet.
    fn settle(&mut self, members: std::ops::Range<usize>) {
        let is_busy = |node: &Node| {
            node.unsent.len() + node.unread.len() + node.unwritten.len() + node.unanswered.len() > 0
        };
        while self.nodes[members.clone()].iter().any(is_busy) {
            self.step(members.clone());
        }
    }

    fn step(&mut self, members: std::ops::Range<usize>) {
        self.elapsed += Duration::from_millis(1);
        let index = self.random.usize(members.clone());
        let cib_runs = self.random.u32(..self.nodes[index].cib_slowness) == 0;
        match self.random.u8(..4) {
            0 => self.handle(index),
            1 => self.order(index, members),
            2 if cib_runs => self.write(index),
            3 if cib_runs => self.answer(index),
            _ => {}
        }
    }

    /// Also waits for the writes that a timer delays.
    fn finish(&mut self) {
        let all = 0..self.nodes.len();
        self.settle(all.clone());
        while let Some(due) = self.nodes.iter().filter_map(|node| node.manager.poll_timeout()).min()
        {
            self.elapsed = self.elapsed.max(due);
            all.clone().for_each(|index| self.run(index, Attributes::handle_timeout));
            self.settle(all.clone());
        }
    }

    fn order(&mut self, index: usize, members: std::ops::Range<usize>) {
        let Some(envelope) = self.nodes[index].unsent.pop_front() else { return };
        let is_for =
            |other: &usize| !matches!(envelope.to, Target::Node(to, _) if to != id(*other));
        for other in members.filter(is_for) {
            self.nodes[other].unread.push_back(envelope.clone());
        }
    }

    fn write(&mut self, index: usize) {
        let Some(request) = self.nodes[index].unwritten.pop_front() else { return };
        let CibOperation::Transaction(updates) = request.operation else { unreachable!() };
        for update in updates {
            match update {
                CibUpdate::Modify { content, .. } => {
                    let mut state = content.into_document();
                    let node: usize = state.root().xml_id().unwrap().parse().unwrap();
                    state.set_attribute(state.root_id(), "uname", &name(node - 1));
                    let pair = state.elements().last().unwrap().xml_id().unwrap().to_owned();
                    let cib = format!("<cib><status>{}</status></cib>", state.root().to_xml());
                    self.cib.insert(pair, Document::parse(&cib).unwrap());
                }
                CibUpdate::Delete { scope: Scope::XPath { expression, .. }, .. } => {
                    let deleted = XPath::parse(&expression).unwrap();
                    self.cib.retain(|_, cib| deleted.elements(cib).unwrap().is_empty());
                }
                other => unreachable!("{other:?}"),
            }
        }
        if request.token != 0 {
            self.nodes[index].unanswered.push_back(request.token);
        }
    }

    fn answer(&mut self, index: usize) {
        let Some(token) = self.nodes[index].unanswered.pop_front() else { return };
        self.deliver(
            index,
            SubsystemId::Cib,
            Body::CibAnswer(CibAnswer { token, result: Ok(None) }),
        );
    }

    fn handle(&mut self, index: usize) {
        let Some(envelope) = self.nodes[index].unread.pop_front() else { return };
        self.run(index, |manager, now, out| manager.handle(now, envelope, out));
    }

    fn run(&mut self, index: usize, step: impl FnOnce(&mut Attributes, Now, &mut Outputs)) {
        let node = &mut self.nodes[index];
        node.cpu += Duration::from_micros(self.random.u64(..500));
        let now = Now { elapsed: self.elapsed, cpu: node.cpu, ..Now::default() };
        let mut out = Outputs::default();
        step(&mut node.manager, now, &mut out);
        let from = Address { node: id(index), subsystem: SubsystemId::Attributes };
        for (to, body) in out.envelopes {
            match (to, body) {
                (_, Body::CibRequest(request)) => node.unwritten.push_back(request),
                (Target::Here(_), _) => {}
                (to, body) => node.unsent.push_back(Envelope { from, to, body }),
            }
        }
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
        let mut cluster = Cluster::new(size, random);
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

fn starting(seed: u64) -> (Cluster, usize) {
    let mut random = fastrand::Rng::with_seed(seed);
    let size = random.usize(2..6);
    let mut cluster = Cluster::new(size, random);
    cluster.announce_names();
    cluster.view(0..size);
    (cluster, size)
}

#[test]
fn a_starting_node_does_not_delete_its_new_values() {
    for seed in 0..200 {
        let (mut cluster, size) = starting(seed);
        cluster.set_scores("1");
        assert_eq!(cluster.scores_in_cib(), vec!["1"; size], "seed {seed}");
    }
}

/// The ring merges while the CIB has still to apply what each side's writer sent during the partition.
#[test]
fn the_cib_has_all_values_after_a_partition_that_heals_at_once() {
    for seed in 0..200 {
        let (mut cluster, size) = starting(seed);
        cluster.finish();
        cluster.set_scores("1");
        // A node that has just lost an election does not stand in the next.
        cluster.elapsed += Duration::from_secs(10);
        let split = cluster.random.usize(1..size);
        for side in [0..split, split..size] {
            cluster.view(side.clone());
            (0..cluster.random.u32(..200)).for_each(|_| cluster.step(side.clone()));
        }
        cluster.view(0..size);
        let score = if cluster.random.bool() { "1" } else { "2" };
        cluster.set_scores(score);
        cluster.assert_one_writer(0..size, seed);
        assert_eq!(cluster.scores_in_cib(), vec![score; size], "seed {seed}");
    }
}
