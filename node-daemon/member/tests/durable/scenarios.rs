//! One guarantee each, on the test cluster.

use std::time::Duration;

use cluster_member::durable::{Event, RequestError, Role, Stall, StateMachine, TestCluster};
use serde::{Deserialize, Serialize};

use crate::registers::{Registers, Swap};

type Cluster = TestCluster<Registers>;
const SECOND: Duration = Duration::from_secs(1);

fn three() -> Cluster {
    TestCluster::new(3, 1, Registers::default)
}

fn swap(cluster: &mut Cluster, node: u32, value: u64) -> Result<u64, RequestError> {
    let pending = cluster.propose(node, &Swap(0, value));
    cluster.wait(pending)
}

fn stall<T: std::fmt::Debug>(result: Result<T, RequestError>) -> Stall {
    match result {
        Err(RequestError::Timeout(stall)) => stall,
        other => panic!("no timeout: {other:?}"),
    }
}

fn events(cluster: &mut Cluster, node: u32) -> Vec<Event> {
    std::iter::from_fn(|| cluster.next_event(node)).collect()
}

fn roles(cluster: &Cluster, node: u32) -> Vec<(u32, Role)> {
    cluster.status(node).unwrap().nodes.iter().map(|node| (node.id, node.role)).collect()
}

#[test]
fn a_majority_with_a_stale_copy_restarts_with_the_latest_write() {
    let mut cluster = three();
    swap(&mut cluster, 1, 1).unwrap();
    cluster.crash(1);
    swap(&mut cluster, 2, 2).unwrap();
    [2, 3].into_iter().for_each(|node| cluster.crash(node));
    [1, 3].into_iter().for_each(|node| cluster.start(node));
    assert_eq!(swap(&mut cluster, 1, 3).unwrap(), 2);
}

#[test]
fn an_idle_node_replays_all_its_state_alone() {
    let mut cluster = three();
    swap(&mut cluster, 1, 1).unwrap();
    cluster.run_for(SECOND / 2);
    (1..=3).for_each(|node| cluster.crash(node));
    cluster.start(3);
    assert_eq!(cluster.state(3).unwrap().get(0), 1);
}

#[test]
fn a_minority_says_whom_it_misses_and_resumes() {
    let mut cluster = three();
    [2, 3].into_iter().for_each(|node| cluster.crash(node));
    let missing = Stall::NoQuorum(vec![2, 3]);
    assert_eq!(stall(swap(&mut cluster, 1, 1)), missing);
    assert_eq!(cluster.leader(), None);
    assert!(events(&mut cluster, 1).contains(&Event::Stalled(missing)));
    cluster.start(2);
    swap(&mut cluster, 1, 2).unwrap();
    assert!(events(&mut cluster, 1).contains(&Event::Resumed));
}

#[test]
fn nodes_with_empty_disks_neither_vote_nor_create_a_second_cluster() {
    let mut cluster = three();
    swap(&mut cluster, 1, 1).unwrap();
    cluster.crash(3);
    [1, 2].into_iter().for_each(|node| cluster.wipe(node));
    assert_eq!(stall(swap(&mut cluster, 1, 2)), Stall::Bootstrapping(vec![3]));
    cluster.start(3);
    assert_eq!(stall(swap(&mut cluster, 1, 2)), Stall::NotReplaced(1));
    assert_eq!(stall(swap(&mut cluster, 3, 2)), Stall::NoQuorum(vec![1, 2]));
}

#[test]
fn three_nodes_grow_to_five_and_the_first_three_leave() {
    let mut cluster = three();
    swap(&mut cluster, 1, 1).unwrap();
    for pending in [cluster.add_node(1, 4), cluster.add_node(2, 5)] {
        cluster.wait(pending).unwrap();
    }
    for node in 1..=3 {
        let pending = cluster.remove_node(node, node);
        cluster.wait(pending).unwrap();
        assert!(matches!(swap(&mut cluster, node, 9), Err(RequestError::Removed)));
        cluster.crash(node);
    }
    assert_eq!(swap(&mut cluster, 5, 2).unwrap(), 1);
    assert_eq!(roles(&cluster, 5), [(4, Role::Voter), (5, Role::Voter)]);
}

#[test]
fn a_replaced_node_counts_for_quorum_again() {
    let mut cluster = three();
    swap(&mut cluster, 1, 1).unwrap();
    let healthy = cluster.replace_node(1, 2);
    assert!(matches!(cluster.wait(healthy), Err(RequestError::Refused(_))));
    cluster.wipe(2);
    cluster.run_for(3 * SECOND);
    for wrong in [cluster.add_node(1, 2), cluster.remove_node(1, 9)] {
        assert!(matches!(cluster.wait(wrong), Err(RequestError::Refused(_))));
    }
    let pending = cluster.replace_node(1, 2);
    cluster.wait(pending).unwrap();
    assert!(cluster.leader() == Some(1) && !events(&mut cluster, 1).contains(&Event::Deposed));
    cluster.crash(1);
    assert_eq!(swap(&mut cluster, 2, 2).unwrap(), 1);
}

#[test]
fn an_absent_new_node_costs_no_quorum() {
    let mut cluster = three();
    let pending = cluster.add_node(1, 4);
    [3, 4].into_iter().for_each(|node| cluster.crash(node));
    assert_eq!(stall(cluster.wait(pending)), Stall::AwaitingNode(4));
    swap(&mut cluster, 1, 1).unwrap();
}

#[test]
fn a_removal_that_would_lose_quorum_waits() {
    let mut cluster = three();
    cluster.crash(3);
    cluster.run_for(3 * SECOND);
    let pending = cluster.remove_node(1, 2);
    assert_eq!(stall(cluster.wait(pending)), Stall::RemovalUnsafe(2));
    swap(&mut cluster, 1, 1).unwrap();
    drop(cluster.settle());
    assert_eq!(roles(&cluster, 1), [(1, Role::Voter), (3, Role::Voter)]);
}

#[test]
fn the_last_voter_stays() {
    let mut cluster = TestCluster::new(1, 1, Registers::default);
    let pending = cluster.remove_node(1, 1);
    assert!(matches!(cluster.wait(pending), Err(RequestError::Refused(_))));
}

#[test]
fn stepping_down_needs_no_timeout_and_raises_the_token() {
    let mut cluster = three();
    let first = cluster.leader().unwrap();
    let token = cluster.leadership(first).unwrap();
    cluster.step_down(first);
    assert_eq!(cluster.leader(), None);
    cluster.run_for(SECOND / 20);
    let second = cluster.leader().unwrap();
    assert!(second != first && cluster.leadership(second).unwrap() > token);
    assert!(events(&mut cluster, first).contains(&Event::Deposed));
}

#[test]
fn a_paused_leader_has_no_token_and_serves_no_read() {
    let mut cluster = three();
    let old = cluster.leader().unwrap();
    let other = old % 3 + 1;
    cluster.pause(old, 5 * SECOND);
    cluster.partition(&[old]);
    swap(&mut cluster, other, 1).unwrap();
    assert_eq!(cluster.leadership(old), None);
    let read = cluster.read(old, |state| state.get(0));
    assert!(matches!(stall(cluster.wait(read)), Stall::NoQuorum(_)));
}

#[test]
fn a_returning_node_does_not_depose_the_leader() {
    let mut cluster = three();
    let leader = cluster.leader().unwrap();
    let token = cluster.leadership(leader);
    cluster.partition(&[leader % 3 + 1]);
    cluster.run_for(10 * SECOND);
    drop(cluster.settle());
    assert_eq!(cluster.leadership(leader), token);
}

#[test]
fn a_leader_that_restarts_at_once_without_the_last_entry_is_succeeded() {
    for seed in 0..5 {
        let mut cluster = TestCluster::new(3, seed, Registers::default);
        let leader = cluster.leader().unwrap();
        cluster.crash_during_write(leader);
        swap(&mut cluster, leader, 1).unwrap_err();
        cluster.start(leader);
        swap(&mut cluster, leader, 2).unwrap();
    }
}

#[test]
fn too_many_requests_are_refused_at_once() {
    let mut cluster = three();
    let mut all: Vec<_> = (0..=4096).map(|value| cluster.propose(2, &Swap(0, value))).collect();
    let refused = all.pop().unwrap().take().unwrap().unwrap_err();
    assert!(matches!(refused, RequestError::Busy) && !refused.may_take_effect());
    assert_eq!(cluster.settle().get(0), 4095);
}

#[test]
#[should_panic(expected = "differ")]
fn state_that_a_snapshot_misses_is_caught() {
    #[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
    struct Forgetful(u64, #[serde(skip)] u64);

    impl StateMachine for Forgetful {
        type Command = ();
        type Output = ();

        fn apply(&mut self, (): ()) {
            self.1 += 1;
        }
    }

    let mut cluster = TestCluster::new(3, 1, Forgetful::default);
    for _ in 0..100 {
        let pending = cluster.propose(1, &());
        cluster.wait(pending).unwrap();
    }
    cluster.crash(2);
    drop(cluster.settle());
}

#[test]
fn followers_apply_the_last_write_without_waiting_for_a_heartbeat() {
    let mut cluster = three();
    drop(cluster.settle());
    for value in 1..=12 {
        swap(&mut cluster, 1 + value as u32 % 3, value).unwrap();
        // A tenth of the time between heartbeats.
        cluster.run_for(SECOND / 100);
        assert_eq!([1, 2, 3].map(|node| cluster.state(node).unwrap().get(0)), [value; 3]);
    }
}
