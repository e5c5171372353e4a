//! `Member`s under changes of the node list.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use cluster_member::{Cluster, Event, Member};

struct Nodes {
    host: [u8; 4],
    directory: tempfile::TempDir,
    running: BTreeMap<u32, Member>,
    troubles: Vec<String>,
}

impl Nodes {
    fn three() -> Nodes {
        let mut nodes = Nodes {
            host: [127, fastrand::u8(1..), fastrand::u8(..), fastrand::u8(1..255)],
            directory: tempfile::tempdir().unwrap(),
            running: BTreeMap::new(),
            troubles: Vec::new(),
        };
        (1..=3).for_each(|node| nodes.start(node, 3));
        nodes.until_all_act();
        nodes
    }

    /// Starts or restarts a node, with a list of `size` nodes.
    fn start(&mut self, node: u32, size: u32) {
        self.running.remove(&node);
        let empty = Cluster::new(&[1; 128]).token(Duration::from_millis(300));
        let cluster =
            (1..=size).fold(empty, |c, id| c.node(id, (self.host, 7400 + id as u16).into()));
        let directory = self.directory.path().join(node.to_string());
        self.running.insert(node, Member::start(&cluster, node, directory).unwrap());
    }

    fn until(&mut self, holds: impl Fn(&Nodes) -> bool) {
        let end = Instant::now() + Duration::from_secs(60);
        while !holds(self) {
            assert!(Instant::now() < end, "timeout: {:?}", self.troubles);
            for member in self.running.values_mut() {
                member.turn(Some(Duration::from_micros(200))).unwrap();
                while let Some(event) = member.next_event() {
                    if let Event::Trouble(text) = event {
                        self.troubles.push(text);
                    }
                }
            }
            assert!(self.leaders() <= 1, "two leaders");
        }
    }

    fn leaders(&self) -> usize {
        self.running.values().filter(|member| member.leads()).count()
    }

    fn until_all_act(&mut self) {
        self.until(|nodes| {
            let is_complete = |one: &Member| one.standing().members.len() == nodes.running.len();
            nodes.leaders() == 1 && nodes.running.values().all(|it| it.may_act() && is_complete(it))
        });
    }

    fn reported(&self, text: &str) -> bool {
        self.troubles.iter().any(|trouble| trouble.contains(text))
    }
}

#[test]
#[ignore = "slow"]
fn rolling_restarts_with_a_longer_list_keep_one_leader() {
    for size in [4, 5, 7] {
        let mut nodes = Nodes::three();
        (4..=size).for_each(|node| nodes.start(node, size));
        nodes.until_all_act();
        nodes.until(|nodes| nodes.reported("node lists differ"));
        for node in [3, 2, 1] {
            nodes.start(node, size);
            nodes.until_all_act();
        }
        // The old list no longer counts.
        let leaving = 1..=(size - 1) / 2;
        nodes.running.retain(|node, _| !leaving.contains(node));
        nodes.until_all_act();
    }
}

#[test]
fn a_majority_of_the_new_list_alone_has_no_quorum() {
    let mut nodes = Nodes::three();
    nodes.running.clear();
    (3..=5).for_each(|node| nodes.start(node, 5));
    nodes.until(|nodes| nodes.reported("changed from [1, 2, 3] to [1, 2, 3, 4, 5]"));
    assert!(nodes.running.values().all(|member| !member.may_act()));
}

#[test]
fn new_nodes_form_no_quorum_without_the_old_ones() {
    let mut nodes = Nodes::three();
    nodes.running.clear();
    (4..=7).for_each(|node| nodes.start(node, 7));
    nodes.until(|nodes| nodes.running.values().all(|it| it.standing().members.len() == 4));
    let end = Instant::now() + Duration::from_secs(1);
    nodes.until(|nodes| {
        assert!(nodes.running.values().all(|member| !member.may_act()));
        Instant::now() > end
    });
}
