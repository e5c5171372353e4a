//! Programs written against `Replica`, under restarts and changes of the node list.
#![allow(deprecated)]

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use cluster_member::{Cluster, NodeId, Replica, State};

/// The last change.
struct Value(Vec<u8>);

impl State for Value {
    fn apply(&mut self, _: NodeId, change: &[u8]) {
        self.restore(change);
    }
    fn snapshot(&self) -> Vec<u8> {
        self.0.clone()
    }
    fn restore(&mut self, snapshot: &[u8]) {
        self.0 = snapshot.to_vec();
    }
}

struct Nodes {
    host: [u8; 4],
    directory: tempfile::TempDir,
    running: BTreeMap<u32, Replica<Value>>,
    troubles: Vec<String>,
}

impl Nodes {
    /// Three nodes with the value `first`.
    fn three() -> Nodes {
        let mut nodes = Nodes {
            host: [127, fastrand::u8(1..), fastrand::u8(..), fastrand::u8(1..255)],
            directory: tempfile::tempdir().unwrap(),
            running: BTreeMap::new(),
            troubles: Vec::new(),
        };
        (1..=3).for_each(|node| nodes.start(node, 3, b""));
        nodes.write(1, b"first");
        nodes.until_all_have(b"first");
        nodes
    }

    /// Starts or restarts a node, with a list of `size` nodes.
    fn start(&mut self, node: u32, size: u32, saved: &[u8]) {
        self.running.remove(&node);
        let empty = Cluster::new(&[1; 128]).token(Duration::from_millis(300));
        let cluster =
            (1..=size).fold(empty, |c, id| c.node(id, (self.host, 7400 + id as u16).into()));
        let directory = self.directory.path().join(node.to_string());
        let replica = Replica::start(&cluster, node, directory, Value(saved.to_vec())).unwrap();
        self.running.insert(node, replica);
    }

    fn until(&mut self, holds: impl Fn(&Nodes) -> bool) {
        let end = Instant::now() + Duration::from_secs(60);
        while !holds(self) {
            assert!(Instant::now() < end, "timeout: {:?}", self.troubles);
            for replica in self.running.values_mut() {
                replica.turn(Some(Duration::from_micros(200))).unwrap();
                self.troubles.extend(replica.take_trouble());
            }
            assert!(self.leaders() <= 1, "two leaders");
        }
    }

    fn leaders(&self) -> usize {
        self.running.values().filter(|replica| replica.member().leads()).count()
    }

    fn write(&mut self, node: u32, value: &[u8]) {
        let ticket = self.running.get_mut(&node).unwrap().propose(value).unwrap();
        self.until(|nodes| nodes.running[&node].is_done(ticket));
    }

    fn until_all_have(&mut self, value: &[u8]) {
        self.until(|nodes| {
            nodes.running.values().all(|one| one.is_current() && one.state().0 == value)
        });
    }

    fn reported(&self, text: &str) -> bool {
        self.troubles.iter().any(|trouble| trouble.contains(text))
    }
}

#[test]
fn after_a_restart_of_all_the_latest_saved_copy_wins() {
    let mut nodes = Nodes::three();
    nodes.running.remove(&1);
    nodes.write(2, b"second");
    nodes.until_all_have(b"second");
    nodes.running.clear();
    nodes.start(1, 3, b"first");
    (2..=3).for_each(|node| nodes.start(node, 3, b"second"));
    nodes.until_all_have(b"second");
}

#[test]
#[ignore = "slow"]
fn rolling_restarts_with_a_longer_list_keep_the_state_and_one_leader() {
    for size in [4, 5, 7] {
        let mut nodes = Nodes::three();
        (4..=size).for_each(|node| nodes.start(node, size, b""));
        nodes.until_all_have(b"first");
        nodes.until(|nodes| nodes.reported("node lists differ"));
        for node in [3, 2, 1] {
            nodes.start(node, size, b"");
            nodes.until_all_have(b"first");
        }
        // The old list no longer counts.
        let leaving = 1..=(size - 1) / 2;
        nodes.write(1, b"second");
        nodes.running.retain(|node, _| !leaving.contains(node));
        nodes.write(size, b"third");
    }
}

#[test]
fn a_majority_of_the_new_list_alone_has_no_quorum() {
    let mut nodes = Nodes::three();
    nodes.running.clear();
    (3..=5).for_each(|node| nodes.start(node, 5, b""));
    nodes.until(|nodes| nodes.reported("changed from [1, 2, 3] to [1, 2, 3, 4, 5]"));
    assert!(nodes.running.values().all(|replica| !replica.member().may_act()));
}

#[test]
fn without_the_state_nobody_leads_and_the_reason_is_reported() {
    let mut nodes = Nodes::three();
    nodes.running.remove(&3);
    nodes.start(2, 3, b"");
    nodes.troubles.clear();
    nodes.until(|nodes| nodes.reported("start nodes [3]"));
    assert_eq!(nodes.leaders(), 0);
    nodes.start(3, 3, b"");
    nodes.until_all_have(b"first");
}
