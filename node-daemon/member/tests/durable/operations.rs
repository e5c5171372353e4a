//! Damaged disks, overload, large states and changing addresses, on the test cluster.

use std::time::Duration;

use bytes::Bytes;
use cluster_member::durable::{Error, Event, RequestError, Role, StateMachine, TestCluster};
use serde::{Deserialize, Serialize};

const SECOND: Duration = Duration::from_secs(1);
const MB: usize = 1_000_000;

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
struct Store {
    commands: usize,
    blobs: Vec<Bytes>,
    inner: Option<Box<Store>>,
    limit: Option<Option<u8>>,
    /// Above 255 it is written, but cannot be read.
    #[serde(deserialize_with = "small")]
    number: u32,
}

fn small<'de, D: serde::Deserializer<'de>>(from: D) -> Result<u32, D::Error> {
    u8::deserialize(from).map(u32::from)
}

#[derive(Serialize, Deserialize)]
enum Command {
    Discard(Bytes),
    Keep(Bytes),
    Nest(usize),
    Unlimited,
    Number(u32),
}

impl StateMachine for Store {
    type Command = Command;
    type Output = ();

    fn apply(&mut self, command: Command) {
        self.commands += 1;
        match command {
            Command::Discard(_) => {}
            Command::Keep(blob) => self.blobs.push(blob),
            Command::Nest(levels) => {
                _ = (0..levels).fold(self, |at, _| at.inner.get_or_insert_default())
            }
            Command::Unlimited => self.limit = Some(None),
            Command::Number(number) => self.number = number,
        }
    }
}

type Cluster = TestCluster<Store>;

/// With the leader and the followers, and without the events so far.
fn three(seed: u64) -> (Cluster, [u32; 3]) {
    let mut cluster = TestCluster::new(3, seed, Store::default);
    let leader = cluster.leader().unwrap();
    events(&mut cluster);
    (cluster, [leader, leader % 3 + 1, (leader + 1) % 3 + 1])
}

fn events(cluster: &mut Cluster) -> Vec<Event> {
    let of = |node| std::iter::from_fn(|| cluster.next_event(node)).collect::<Vec<_>>();
    (1..=3).flat_map(of).collect()
}

fn assert_no_election(cluster: &mut Cluster) {
    let events = events(cluster);
    assert!(
        !events.iter().any(|one| matches!(one, Event::Elected(_) | Event::Deposed)),
        "{events:?}"
    );
}

fn bytes(length: usize) -> Bytes {
    vec![7; length].into()
}

fn write(cluster: &mut Cluster, node: u32, command: Command) {
    let pending = cluster.propose(node, &command);
    cluster.wait(pending).unwrap();
}

fn replace(cluster: &mut Cluster, via: u32, node: u32) {
    cluster.wipe(node);
    cluster.run_for(2 * SECOND);
    let pending = cluster.replace_node(via, node);
    cluster.wait(pending).unwrap();
}

fn all_vote(cluster: &Cluster, via: u32) -> bool {
    cluster.status(via).unwrap().nodes.iter().all(|node| node.role == Role::Voter)
}

#[test]
fn a_flipped_bit_in_the_only_reachable_copy_loses_no_write() {
    let mut refused = 0;
    for seed in 0..20 {
        let (mut cluster, [leader, damaged, stale]) = three(seed);
        cluster.crash(stale);
        write(&mut cluster, leader, Command::Keep(vec![seed as u8 % 2; 40].into()));
        [leader, damaged].into_iter().for_each(|node| cluster.crash(node));
        cluster.flip_bit(damaged);
        [damaged, stale].into_iter().for_each(|node| cluster.start(node));
        cluster.run_for(3 * SECOND);
        cluster.start(leader);
        if let Some(error) = cluster.failure(damaged) {
            assert!(error.to_string().contains("replace_node"), "{error}");
            replace(&mut cluster, leader, damaged);
            refused += 1;
        }
        assert_eq!(cluster.settle().blobs.len(), 1, "seed {seed}");
    }
    assert!(refused >= 15, "{refused}");
}

#[test]
fn damage_on_a_running_leader_is_not_copied() {
    let mut stopped = 0;
    for seed in 0..6 {
        let (mut cluster, [leader, via, _]) = three(seed);
        write(&mut cluster, leader, Command::Keep(bytes(50_000)));
        cluster.run_for(SECOND);
        cluster.flip_bit(leader);
        let pending = cluster.add_node(via, 4);
        cluster.wait(pending).unwrap();
        stopped += usize::from(matches!(cluster.failure(leader), Some(Error::Corrupt(_))));
        assert!(cluster.state(4).unwrap().blobs == [bytes(50_000)], "seed {seed}");
    }
    assert!(stopped > 0);
}

#[test]
fn a_state_that_does_not_decode_keeps_its_log_and_can_be_copied() {
    for (command, warning) in [
        (Command::Nest(300), None),
        (Command::Unlimited, Some("Some(None)")),
        (Command::Number(256), Some("cannot be read back")),
    ] {
        let (mut cluster, [leader, follower, _]) = three(1);
        write(&mut cluster, leader, command);
        (0..20).for_each(|_| write(&mut cluster, leader, Command::Discard(bytes(500))));
        let before = format!("{:?}", *cluster.settle());
        let warnings = format!("{:?}", events(&mut cluster));
        assert!(warning.map_or(warnings == "[]", |text| warnings.contains(text)), "{warnings}");
        replace(&mut cluster, leader, follower);
        (1..=3).for_each(|node| cluster.crash(node));
        assert_eq!(format!("{:?}", *cluster.settle()), before);
    }
}

/// Each client writes one value after the other. Returns the number of successes, and the errors.
fn load(
    cluster: &mut Cluster,
    node: u32,
    clients: usize,
    seconds: u32,
) -> (usize, Vec<RequestError>) {
    let command = Command::Discard(bytes(MB));
    let mut calls: Vec<_> = (0..clients).map(|_| cluster.propose(node, &command)).collect();
    let (mut written, mut errors) = (0, Vec::new());
    for _ in 0..seconds * 20 {
        cluster.run_for(SECOND / 20);
        for call in &mut calls {
            match call.take() {
                Some(Ok(())) => written += 1,
                Some(Err(error)) => errors.push(error),
                None => continue,
            }
            *call = cluster.propose(node, &command);
        }
    }
    (written, errors)
}

#[test]
fn large_writes_fill_a_slow_link_without_failures_or_elections() {
    for via in 0..2 {
        let (mut cluster, nodes) = three(1);
        cluster.limit_bandwidth(nodes[0], 3 * MB as u64);
        let (written, errors) = load(&mut cluster, nodes[via], 20, 12);
        assert!(written >= 33 && errors.is_empty(), "{written} writes, {errors:?}");
        assert!(
            cluster.bytes_sent_to(nodes[2]) < ((written + 4) * MB) as u64,
            "entries were repeated"
        );
        assert_no_election(&mut cluster);
    }
}

#[test]
fn writes_beyond_the_capacity_are_refused_and_the_others_succeed() {
    let (mut cluster, [leader, ..]) = three(1);
    cluster.limit_bandwidth(leader, MB as u64);
    let (written, errors) = load(&mut cluster, leader, 16, 30);
    assert!(written >= 26, "{written} writes, {errors:?}");
    assert!(!errors.is_empty() && !errors.iter().any(RequestError::may_take_effect), "{errors:?}");
    assert_no_election(&mut cluster);
}

#[test]
fn slow_snapshots_cause_no_election() {
    let (mut cluster, [leader, ..]) = three(1);
    (1..=3).for_each(|node| cluster.slow_snapshots(node, 4 * SECOND));
    for _ in 0..20 {
        write(&mut cluster, leader, Command::Discard(bytes(600)));
        cluster.run_for(SECOND);
    }
    assert_no_election(&mut cluster);
    assert_eq!(cluster.settle().commands, 20);
}

#[test]
fn a_large_state_is_sent_once_despite_writes_and_an_interruption() {
    let (mut cluster, [leader, new, _]) = three(1);
    (0..20).for_each(|_| write(&mut cluster, leader, Command::Keep(bytes(MB))));
    cluster.wipe(new);
    cluster.limit_bandwidth(new, 2 * MB as u64);
    cluster.run_for(2 * SECOND);
    let before = cluster.bytes_sent_to(new);
    drop(cluster.replace_node(leader, new));
    for second in 0..20 {
        match second {
            7 => cluster.partition(&[new]),
            12 => cluster.heal(),
            _ => write(&mut cluster, leader, Command::Discard(bytes(10_000))),
        }
        cluster.run_for(SECOND);
    }
    let sent = cluster.bytes_sent_to(new) - before;
    assert!(all_vote(&cluster, leader) && sent < 24 * MB as u64, "{sent} bytes");
    assert_no_election(&mut cluster);
    assert_eq!(cluster.settle().blobs.len(), 20);
}

#[test]
fn nodes_that_move_are_found_again_and_keep_their_leader() {
    let (mut cluster, _) = three(1);
    let addresses =
        |cluster: &Cluster| [0, 1, 2].map(|at| cluster.status(2).unwrap().nodes[at].address);
    let before = addresses(&cluster);
    (1..=3).for_each(|node| cluster.crash(node));
    (1..=3).for_each(|node| cluster.change_address(node));
    [2, 3].into_iter().for_each(|node| cluster.start(node));
    write(&mut cluster, 2, Command::Number(1));
    cluster.run_for(SECOND);
    events(&mut cluster);
    cluster.run_for(10 * SECOND);
    drop(cluster.settle());
    assert_no_election(&mut cluster);
    assert!(addresses(&cluster).iter().all(|address| !before.contains(address)));
}

#[test]
fn a_replacement_can_be_cancelled_or_corrected() {
    for cancels in [true, false] {
        let (mut cluster, [leader, mistaken, other]) = three(1);
        cluster.crash(mistaken);
        cluster.run_for(2 * SECOND);
        let replacement = cluster.replace_node(other, mistaken);
        drop(cluster.settle());
        assert!(!all_vote(&cluster, leader));
        let undo = if cancels { Cluster::cancel_replacement } else { Cluster::add_node };
        let pending = undo(&mut cluster, leader, mistaken);
        cluster.wait(pending).unwrap();
        assert!(all_vote(&cluster, leader));
        for refused in [replacement, cluster.cancel_replacement(leader, mistaken)] {
            assert!(matches!(cluster.wait(refused), Err(RequestError::Refused(_))));
        }
    }
}
