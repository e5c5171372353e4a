//! One test for each weakness of corosync's protocol that this crate avoids, on the in-memory
//! cluster (token timeout 1 s, 0.1 ms from node to node). The tests are named `w` and a number.
//! Those of the parts below the ring are beside their code: `w15` in `ring::flow`, `w17` and `w18`
//! in `driver::outbound`, `w19` in `link`, `w20` in `endpoint`. The same faults occur on real
//! networks in `network` and at random in `simulation`.
#![allow(clippy::disallowed_methods)]

use bytes::Bytes;
use cpg::driver::RingStore;
use cpg::group::Event;
use cpg::identity::{Incarnation, RingId};
use cpg::memory::{Cluster, Group};
use cpg::node::{Node, NodeEvent};
use cpg::protocol::{Boot, Configuration, ConfigurationKind, Output, PhaseName};
use cpg::ring::{RingConfiguration, WINDOW_BYTES};
use cpg::wire::{Body, Bundle, Data, Join, Packet, Receipt, SeqRange, Token};
use cpg::{GroupName, Guarantee, NodeId, Time};
use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

const TOKEN: Duration = Duration::from_secs(1);
const MILLISECOND: Duration = Duration::from_millis(1);

fn id(number: u32) -> NodeId {
    NodeId::new(number).unwrap()
}

fn group_name() -> GroupName {
    GroupName::new("g").unwrap()
}

fn together(nodes: u32) -> Cluster {
    let mut cluster = Cluster::new(nodes);
    cluster.run_for(2 * TOKEN);
    assert_eq!(members(&cluster, 1), (1..=nodes).collect::<Vec<_>>());
    cluster
}

/// A cluster with a process of each node in one group, all of which have seen all.
fn grouped(nodes: u32) -> (Cluster, Vec<Group>) {
    let mut cluster = together(nodes);
    let groups: Vec<Group> =
        (1..=nodes).map(|node| cluster.join(id(node), 1, group_name()).unwrap()).collect();
    cluster.run_for(TOKEN);
    groups.iter().for_each(|group| while cluster.next_event(*group).is_some() {});
    (cluster, groups)
}

fn members(cluster: &Cluster, node: u32) -> Vec<u32> {
    let ring = cluster.ring(id(node));
    ring.map(|(_, members)| members.iter().map(|id| id.get()).collect()).unwrap_or_default()
}

fn messages(cluster: &mut Cluster, group: Group) -> Vec<Bytes> {
    let mut messages = vec![];
    while let Some(event) = cluster.next_event(group) {
        if let Event::Message(message) = event {
            messages.push(message.payload);
        }
    }
    messages
}

/// How long it takes, in steps of a millisecond.
fn until(
    cluster: &mut Cluster,
    longest: Duration,
    reached: impl Fn(&mut Cluster) -> bool,
) -> Duration {
    let begin = cluster.now();
    while !reached(cluster) {
        let passed = cluster.now().since(begin);
        assert!(passed < longest, "not within {longest:?}");
        cluster.run_for(MILLISECOND);
    }
    cluster.now().since(begin)
}

fn gathers(cluster: &Cluster, node: u32) -> u64 {
    cluster.node(id(node)).unwrap().protocol().statistics().gather_entered
}

/// Slow failure detection: the others go on long before token timeout and consensus have passed, but not
/// without asking each other.
#[test]
fn w01_a_death_with_evidence_is_detected_within_the_token_time_out() {
    let mut cluster = together(3);
    let joins = Rc::new(Cell::new(0));
    let seen = joins.clone();
    cluster.set_filter(move |_, _, bytes| {
        let join = matches!(Packet::decode(bytes.clone()), Ok(Packet::Join(_)));
        seen.set(seen.get() + u32::from(join));
        true
    });
    cluster.kill(id(3));
    let time = until(&mut cluster, 5 * TOKEN, |cluster| {
        (1..=2).all(|node| members(cluster, node) == [1, 2])
    });
    assert!(time <= TOKEN * 6 / 5, "{time:?}; the reference takes about 2.2 s");
    assert!(joins.get() >= 2, "both have agreed");
}

/// What the links say reaches the membership, in both directions.
#[test]
fn w02_reachability_of_the_links_reaches_the_membership() {
    let mut cluster = together(4);
    cluster.partition(&[id(3), id(4)], true);
    let apart = until(&mut cluster, 5 * TOKEN, |cluster| {
        [(1, [1, 2]), (2, [1, 2]), (3, [3, 4]), (4, [3, 4])]
            .iter()
            .all(|(node, ring)| members(cluster, *node) == ring)
    });
    assert!(apart <= TOKEN * 6 / 5, "{apart:?}");
    cluster.partition(&[id(3), id(4)], false);
    until(&mut cluster, 5 * TOKEN, |cluster| {
        (1..=4).all(|node| members(cluster, node) == [1, 2, 3, 4])
    });
}

/// A join and data of a configured node that has not been proven reachable do not move a healthy ring.
#[test]
fn w03_foreign_packets_of_an_unproven_node_do_not_move_a_healthy_ring() {
    let mut now = Time::ZERO;
    let boot = Boot { ring_sequence: 0, incarnation: Incarnation(1) };
    let mut node = Node::new(RingConfiguration::new(id(1), vec![id(1), id(2)]), boot, now);
    let run = |node: &mut Node, now: &mut Time, time: Duration| {
        let end = *now + time;
        while let Some(at) = node.poll_timeout().filter(|at| *at <= end) {
            *now = at.max(*now);
            node.handle_timeout(*now);
            while node.poll_output().is_some() {}
            while node.poll_event().is_some() {}
        }
        *now = end;
    };
    run(&mut node, &mut now, Duration::from_secs(10));
    assert_eq!(node.protocol().phase(), PhaseName::Operational);
    let before = node.protocol().statistics().gather_entered;
    let ring = RingId { sequence: 77, representative: id(2), incarnation: Incarnation(9) };
    let join = Packet::Join(Join {
        originator: id(2),
        proc: BTreeSet::from([id(1), id(2)]),
        fail: BTreeSet::new(),
        ring_sequence: 77,
        highest_sequence: 77,
        leave: false,
        configuration: 0,
    });
    let body = Body::Chunks(Bytes::from_static(b"foreign"));
    let data = Packet::Data(Data::new(ring, 1, id(2), Guarantee::Agreed, false, body));
    for _ in 0..100 {
        for packet in [&join, &data] {
            node.handle_packet(packet.encode(), now);
            run(&mut node, &mut now, 10 * MILLISECOND);
        }
    }
    assert_eq!(node.protocol().phase(), PhaseName::Operational);
    assert_eq!(node.protocol().statistics().gather_entered, before);
}

/// All services' state goes round in one exchange: a few rotations, not a barrier for each service.
#[test]
fn w04_synchronisation_is_one_exchange() {
    let (mut cluster, _) = grouped(5);
    cluster.record(true);
    cluster.kill(id(5));
    until(&mut cluster, 2 * TOKEN, |cluster| members(cluster, 1) == [1, 2, 3, 4]);
    cluster.run_for(3 * MILLISECOND); // six rotations
    for node in 1..=4 {
        let events = cluster.take_record(id(node));
        let done = |event: &NodeEvent| matches!(event, NodeEvent::Synchronised(_));
        assert!(events.iter().any(done), "node {node}");
    }
}

/// A node that receives no data is evicted by the others, which go on without it.
#[test]
fn w05_who_does_not_receive_is_evicted_by_the_others() {
    let (mut cluster, groups) = grouped(3);
    cluster.set_filter(|_, to, bytes| {
        to != id(3) || !matches!(Packet::decode(bytes.clone()), Ok(Packet::Data(_)))
    });
    cluster.multicast(groups[0], Guarantee::Agreed, "which 3 never gets").unwrap();
    until(&mut cluster, 10 * TOKEN, |cluster| (1..=2).all(|node| members(cluster, node) == [1, 2]));
    assert_eq!(messages(&mut cluster, groups[1]), ["which 3 never gets"]);
}

/// A torn write leaves the number that was there, and a lost one does not make two rings the same.
#[test]
fn w06_a_torn_or_lost_ring_number_makes_no_two_rings_the_same() {
    let directory = std::env::temp_dir().join(format!("cpg-w06-{}", std::process::id()));
    std::fs::create_dir_all(&directory).unwrap();
    let mut store = RingStore::open(&directory, id(7)).unwrap();
    store.persist(1234).unwrap();
    // What a crash in the middle of the next write leaves.
    std::fs::write(directory.join("ringid_7.new"), [1, 2, 3]).unwrap();
    assert_eq!(RingStore::open(&directory, id(7)).unwrap().sequence(), 1234);
    std::fs::write(directory.join("ringid_7"), [1, 2, 3]).unwrap();
    assert_eq!(RingStore::open(&directory, id(7)).unwrap().sequence(), 0, "torn counts as lost");
    std::fs::remove_dir_all(&directory).unwrap();
    let ring = |incarnation| {
        let boot = Boot { ring_sequence: 0, incarnation: Incarnation(incarnation) };
        let mut now = Time::ZERO;
        let mut node = Node::new(RingConfiguration::new(id(1), vec![id(1)]), boot, now);
        while node.protocol().ring().is_none() {
            now = node.poll_timeout().unwrap();
            node.handle_timeout(now);
        }
        node.protocol().ring().unwrap().0
    };
    let (first, second) = (ring(1), ring(2));
    assert_eq!(first.to_string(), second.to_string(), "operators see the same number again");
    assert_ne!(first, second, "nodes do not");
}

/// The recovery that fails does not count for the next one: what was missing is still recovered.
#[test]
fn w07_a_recovery_that_failed_leaves_nothing_behind() {
    let (mut cluster, groups) = grouped(3);
    cluster.record(true);
    // Node 3 misses node 1's message; node 1 dies. In the first recoveries tokens from 2 to 3 are lost.
    let lost = Rc::new(Cell::new(0));
    let (count, recovering) = (lost.clone(), Rc::new(Cell::new(false)));
    let begun = recovering.clone();
    cluster.set_filter(move |from, to, bytes| match Packet::decode(bytes.clone()) {
        Ok(Packet::Data(data)) if matches!(data.body, Body::Chunks(_)) => {
            (from, to) != (id(1), id(3))
        }
        Ok(Packet::Token(_)) if (from, to) == (id(1), id(2)) && !begun.get() => false,
        Ok(Packet::Data(_) | Packet::Token(_)) if begun.get() && count.get() < 40 => {
            count.set(count.get() + 1);
            false
        }
        _ => true,
    });
    cluster.multicast(groups[0], Guarantee::Agreed, "last words").unwrap();
    cluster.run_for(10 * MILLISECOND);
    recovering.set(true);
    cluster.kill(id(1));
    until(&mut cluster, 30 * TOKEN, |cluster| (2..=3).all(|node| members(cluster, node) == [2, 3]));
    let failed =
        |node: u32| cluster.node(id(node)).unwrap().protocol().statistics().recovery_token_lost;
    assert!(failed(2) + failed(3) > 0, "no recovery failed");
    assert_eq!(lost.get(), 40);
    for node in [2, 3] {
        let order: Vec<&str> = cluster
            .take_record(id(node))
            .iter()
            .filter_map(|event| match event {
                NodeEvent::Client(_, Event::Message(_)) => Some("message"),
                NodeEvent::Configuration(_) => Some("change"),
                _ => None,
            })
            .collect();
        assert_eq!(order, ["message", "change", "change"], "node {node}");
    }
}

fn changes(cluster: &mut Cluster, node: u32) -> Vec<Configuration> {
    let events = cluster.take_record(id(node));
    let change = |event| match event {
        NodeEvent::Configuration(change) => Some(change),
        _ => None,
    };
    events.into_iter().filter_map(change).collect()
}

/// The transitional configuration has a name of its own: of two nodes that go to the same ring from
/// different ones, each has another.
#[test]
fn w08_the_transitional_configuration_has_a_name_of_its_own() {
    let mut cluster = together(4);
    cluster.partition(&[id(3), id(4)], true);
    cluster.run_for(3 * TOKEN);
    cluster.record(true);
    cluster.partition(&[id(3), id(4)], false);
    cluster.run_for(3 * TOKEN);
    let transitional: Vec<Configuration> = (1..=4)
        .map(|node| {
            let all = changes(&mut cluster, node);
            all.into_iter().find(|c| c.kind == ConfigurationKind::Transitional).unwrap()
        })
        .collect();
    let name = |at: usize| (transitional[at].old_ring, transitional[at].ring);
    assert_eq!(transitional[0].members, [id(1), id(2)]);
    assert_eq!(transitional[3].members, [id(3), id(4)]);
    assert_eq!((name(0), name(2)), (name(1), name(3)), "those who come along share it");
    assert_ne!(name(0), name(2), "the others have their own");
    let shown = cluster.node(id(1)).unwrap().protocol().statistics().entries();
    assert!(
        shown.iter().any(|(name, _)| *name == "recovery_discarded"),
        "and what is discarded shows"
    );
}

/// Each packet that somebody misses is sent again by one holder.
#[test]
fn w09_each_missing_packet_is_recovered_by_one_holder() {
    let (mut cluster, groups) = grouped(5);
    // The token comes by once more, so that all five are sent, and is lost before anybody asks for them.
    let visits = Cell::new(0);
    cluster.set_filter(move |from, to, bytes| match Packet::decode(bytes.clone()) {
        Ok(Packet::Data(data)) if matches!(data.body, Body::Chunks(_)) => {
            (from, to) != (id(1), id(5))
        }
        Ok(Packet::Token(_)) if from == id(1) => {
            visits.set(visits.get() + 1);
            visits.get() == 1
        }
        _ => true,
    });
    for number in 0..5u8 {
        cluster.multicast(groups[0], Guarantee::Agreed, vec![number; 1300]).unwrap();
    }
    cluster.run_for(10 * MILLISECOND);
    cluster.kill(id(1));
    until(&mut cluster, 5 * TOKEN, |cluster| members(cluster, 5) == [2, 3, 4, 5]);
    let recovered: u64 = (2..=5)
        .map(|node| cluster.node(id(node)).unwrap().protocol().statistics().recovery_originated)
        .sum();
    let got = messages(&mut cluster, groups[4]);
    assert_eq!(got.len(), 5);
    assert_eq!(recovered, 5, "three nodes hold each of the five packets, and one sends it");
}

/// A safe message is held back until all members have it; an agreed one is not.
#[test]
fn w10_safe_means_that_all_members_have_it() {
    for (guarantee, early) in [(Guarantee::Agreed, 1), (Guarantee::Safe, 0)] {
        let (mut cluster, groups) = grouped(3);
        let open = Rc::new(Cell::new(false));
        let gate = open.clone();
        cluster.set_filter(move |_, to, bytes| {
            let data = matches!(Packet::decode(bytes.clone()), Ok(Packet::Data(_)));
            gate.get() || to != id(3) || !data
        });
        cluster.multicast(groups[0], guarantee, "news").unwrap();
        cluster.run_for(20 * MILLISECOND);
        assert_eq!(messages(&mut cluster, groups[1]).len(), early, "{guarantee:?}");
        open.set(true);
        cluster.run_for(5 * MILLISECOND);
        assert_eq!(messages(&mut cluster, groups[1]).len(), 1 - early, "{guarantee:?}");
        assert_eq!(messages(&mut cluster, groups[2]).len(), 1, "{guarantee:?}");
    }
}

/// A synchronisation that is cut off by another leaves no members of nodes that are gone.
#[test]
fn w11_an_aborted_synchronisation_leaves_no_ghosts() {
    let (mut cluster, _) = grouped(3);
    cluster.partition(&[id(3)], true);
    cluster.run_for(3 * TOKEN);
    // When 3 comes back its list is delivered, and it dies before the exchange is over.
    let seen = Rc::new(Cell::new(false));
    let noted = seen.clone();
    cluster.set_filter(move |from, to, bytes| match Packet::decode(bytes.clone()) {
        Ok(Packet::Data(data)) if matches!(data.body, Body::Chunks(_)) => {
            noted.set(noted.get() || from == id(3));
            (from, to) != (id(2), id(1)) // so that it is never over at 1
        }
        _ => true,
    });
    cluster.partition(&[id(3)], false);
    let begin = cluster.now();
    while !seen.get() && cluster.now().since(begin) < 5 * TOKEN {
        cluster.run_for(Duration::from_micros(100));
    }
    assert!(seen.get(), "node 3 sent its list");
    cluster.run_for(Duration::from_micros(300));
    cluster.kill(id(3));
    cluster.set_filter(|_, _, _| true);
    cluster.run_for(5 * TOKEN);
    for node in 1..=2 {
        let table = cluster.groups(id(node)).unwrap().members(&group_name());
        let nodes: Vec<u32> = table.iter().map(|member| member.node.get()).collect();
        assert_eq!(nodes, [1, 2], "at node {node}");
    }
}

/// A reader that does not read is cut off with an error of its own.
#[test]
fn w12_a_reader_that_does_not_read_costs_no_memory_without_bound() {
    let mut cluster = together(2);
    cluster.set_inbox_bytes(50_000);
    let [first, second] = [1, 2].map(|node| cluster.join(id(node), 1, group_name()).unwrap());
    cluster.run_for(TOKEN);
    for number in 0..100u8 {
        cluster.multicast(first, Guarantee::Agreed, vec![number; 1000]).unwrap();
        cluster.run_for(MILLISECOND);
        while cluster.next_event(first).is_some() {}
    }
    let overrun = loop {
        match cluster.read(second) {
            Ok(Some(_)) => {}
            Ok(None) => panic!("nothing tells that messages are missing"),
            Err(overrun) => break overrun,
        }
    };
    assert_eq!(overrun.limit, 50_000);
    let table = cluster.groups(id(1)).unwrap().members(&group_name());
    assert_eq!(table.len(), 1, "the others see its end");
}

/// Nodes that hand each other their packets.
struct Bare {
    nodes: Vec<Node>,
    now: Time,
}

impl Bare {
    fn new(count: u32) -> Bare {
        let ids: Vec<NodeId> = (1..=count).map(id).collect();
        let node = |node: &NodeId| {
            let boot = Boot { ring_sequence: 0, incarnation: Incarnation(node.get().into()) };
            Node::new(RingConfiguration::new(*node, ids.clone()), boot, Time::ZERO)
        };
        let mut bare = Bare { nodes: ids.iter().map(node).collect(), now: Time::ZERO };
        for from in &ids {
            for node in bare.nodes.iter_mut().filter(|node| node.id() != *from) {
                node.handle_reachable(*from, true, Time::ZERO);
            }
        }
        bare
    }

    fn run(&mut self, time: Duration) {
        let end = self.now + time;
        while self.now < end {
            for at in 0..self.nodes.len() {
                self.nodes[at].handle_timeout(self.now);
                while self.nodes[at].poll_event().is_some() {}
                while let Some(output) = self.nodes[at].poll_output() {
                    let Output::Send { to, bytes, .. } = output else { continue };
                    for node in self.nodes.iter_mut().filter(|node| to.contains(&node.id())) {
                        node.handle_packet(bytes.clone(), self.now);
                    }
                }
            }
            self.now = self.now + MILLISECOND;
        }
    }

    fn is_whole(&self) -> bool {
        self.nodes.iter().all(|node| {
            node.protocol().ring().is_some_and(|(_, members)| members.len() == self.nodes.len())
        })
    }
}

/// Numbers beyond every window, from one who has the key and knows the ring, are a protocol error: they
/// neither end nor hold up the process, and the ring comes back.
#[test]
fn w13_numbers_beyond_every_window_neither_end_nor_hold_up_the_process() {
    for count in [1, 2] {
        let mut bare = Bare::new(count);
        bare.run(Duration::from_secs(5));
        assert!(bare.is_whole());
        for seq in [0, 1, 16_384, 1 << 31, 1 << 32, u64::MAX / 2, u64::MAX - 1, u64::MAX] {
            let Some((ring, _)) = bare.nodes[0].protocol().ring() else {
                bare.run(Duration::from_secs(5));
                continue;
            };
            let body = Body::Chunks(Bytes::from_static(b"x"));
            let token = |recovering, hop| Token {
                ring,
                hop,
                seq,
                aru: seq / 2,
                aru_owner: Some(id(count)),
                backlog: u32::MAX,
                sent: u32::MAX,
                sent_bytes: u32::MAX,
                window: u32::MAX,
                offer: u32::MAX,
                recovering,
                requests: vec![SeqRange { first: 1, last: seq.max(1) }],
                vouched: vec![id(count)],
            };
            for packet in [
                Packet::Data(Data::new(ring, seq, id(count), Guarantee::Safe, true, body)),
                Packet::Token(token(true, u64::MAX / 2)),
                Packet::Token(token(false, u64::MAX)),
            ] {
                let now = bare.now;
                bare.nodes[0].handle_packet(packet.encode(), now);
                bare.run(10 * MILLISECOND);
            }
        }
        bare.run(Duration::from_secs(60));
        assert!(bare.is_whole(), "{count}: the ring does not come back");
    }
}

/// A lost burst is asked for in ranges one rotation later and is there at once.
#[test]
fn w14_a_lost_burst_is_repaired_within_a_few_rotations() {
    let (mut cluster, groups) = grouped(3);
    let left = Rc::new(Cell::new(150));
    let budget = left.clone();
    cluster.set_filter(move |from, to, bytes| {
        let data = matches!(Packet::decode(bytes.clone()), Ok(Packet::Data(_)));
        let lost = data && (from, to) == (id(1), id(3)) && budget.get() > 0;
        budget.set(budget.get() - u32::from(lost));
        !lost
    });
    for number in 0..200u8 {
        cluster.multicast(groups[0], Guarantee::Agreed, vec![number; 1300]).unwrap();
    }
    let received = Rc::new(RefCell::new(Vec::new()));
    let got = received.clone();
    let time = until(&mut cluster, TOKEN, move |cluster| {
        got.borrow_mut().extend(messages(cluster, groups[2]));
        got.borrow().len() == 200
    });
    assert_eq!(left.get(), 0, "150 packets were lost");
    assert!(received.borrow().iter().zip(0..200u8).all(|(message, number)| message[0] == number));
    // A rotation takes 0.3 ms. With 30 single numbers asked for from the fifth visit on it took 25.
    assert!(time <= 6 * MILLISECOND, "{time:?}");
}

/// However large the messages: what all send in one rotation fits the windows, in bytes.
#[test]
fn w16_a_rotation_is_bounded_in_bytes() {
    let (mut cluster, groups) = grouped(3);
    let most = Rc::new(Cell::new(0));
    let (largest, sum) = (most.clone(), Cell::new(0));
    cluster.set_filter(move |from, to, bytes| {
        match Packet::decode(bytes.clone()) {
            // Each datagram once, on its way to the next node.
            Ok(Packet::Data(_)) if to.get() == from.get() % 3 + 1 => {
                sum.set(sum.get() + bytes.len())
            }
            Ok(Packet::Token(_)) if from == id(1) => {
                largest.set(largest.get().max(sum.get()));
                sum.set(0);
            }
            _ => {}
        }
        true
    });
    for _ in 0..30 {
        for group in &groups {
            let _ = cluster.multicast(*group, Guarantee::Agreed, vec![7; 200_000]);
        }
        cluster.run_for(MILLISECOND);
    }
    let window = WINDOW_BYTES as usize;
    assert!(most.get() > window / 4, "{}: the ring was not loaded", most.get());
    // What a node sends after its token counts for the next one; a visit may end with one packet more.
    assert!(most.get() <= 3 * window / 2, "{} of {window}", most.get());
}

/// The first message after a rest does not wait for the time that the token is held.
#[test]
fn w21_the_first_message_after_a_rest_does_not_wait() {
    for sender in 0..3 {
        let (mut cluster, groups) = grouped(3);
        let before = (1..=3).map(|node| gathers(&cluster, node)).sum::<u64>();
        cluster.run_for(10 * TOKEN);
        cluster.multicast(groups[sender], Guarantee::Agreed, "awake").unwrap();
        cluster.run_for(2 * MILLISECOND); // the token is held for 180
        for group in groups {
            assert_eq!(messages(&mut cluster, group), ["awake"]);
        }
        assert_eq!((1..=3).map(|node| gathers(&cluster, node)).sum::<u64>(), before);
    }
}

/// A member that loses all bundles costs packets but no message and no ring.
#[test]
fn a_word_from_each_member_of_a_large_ring_does_not_take_a_packet_for_each_pair() {
    for deaf in [None, Some(id(7))] {
        let (mut cluster, groups) = grouped(24);
        let ring = cluster.ring(id(1)).map(|(ring, _)| ring);
        let packets = Rc::new(Cell::new(0));
        let counted = packets.clone();
        cluster.set_filter(move |_, to, bytes| {
            let is_bundle = Bundle::decode(bytes).is_some();
            let is_data = matches!(Packet::decode(bytes.clone()), Ok(Packet::Data(_)));
            counted.set(counted.get() + u32::from(is_bundle || is_data));
            !is_bundle || Some(to) != deaf
        });
        for (number, group) in groups.iter().enumerate() {
            cluster.multicast(*group, Guarantee::Safe, number.to_string()).unwrap();
        }
        cluster.run_for(50 * MILLISECOND);
        let orders: BTreeSet<_> =
            groups.iter().map(|group| messages(&mut cluster, *group)).collect();
        assert_eq!(orders.iter().map(Vec::len).collect::<Vec<_>>(), [24]);
        assert_eq!(cluster.ring(id(1)).map(|(ring, _)| ring), ring);
        assert_eq!(packets.get() < 24 * 5, deaf.is_none(), "{packets:?}");
    }
}

#[test]
fn a_commit_token_of_a_large_ring_is_repeated_only_until_its_receipt() {
    let sent = [true, false].map(|has_receipts| {
        let mut cluster = together(24);
        let (tokens, mut lost) = (Rc::new(Cell::new(0)), BTreeSet::new());
        let counted = tokens.clone();
        cluster.set_filter(move |_, _, bytes| match Packet::decode(bytes.clone()) {
            Ok(Packet::Commit(token)) => {
                counted.set(counted.get() + 1);
                !lost.insert(token.hop)
            }
            _ => has_receipts || Receipt::decode(bytes).is_none(),
        });
        cluster.kill(id(24));
        cluster.run_for(2 * TOKEN);
        assert_eq!(members(&cluster, 1).len(), 23);
        tokens.get()
    });
    // Two rotations, in which the first copy of each hop is lost.
    assert!(sent[0] == 2 * 2 * 23 && sent[1] > 2 * sent[0], "{sent:?}");
}

#[test]
fn an_excluded_node_lets_its_accuser_be_heard_first() {
    let (all, now) = ([id(1), id(2), id(3)], Time::ZERO + TOKEN);
    let boot = Boot { ring_sequence: 0, incarnation: Incarnation(1) };
    let mut node = Node::new(RingConfiguration::new(id(2), all.into()), boot, now);
    node.handle_reachable(id(1), true, now);
    let sends = |node: &mut Node| {
        std::iter::from_fn(|| node.poll_output())
            .filter(|output| matches!(output, Output::Send { .. }))
            .count()
    };
    for (fail, answers) in [([].into(), 1), ([id(2), id(3)].into(), 0)] {
        let join = Join {
            originator: id(1),
            proc: all.into(),
            fail,
            ring_sequence: 8,
            highest_sequence: 8,
            leave: false,
            configuration: 0,
        };
        node.handle_packet(Packet::Join(join).encode(), now);
        assert_eq!(sends(&mut node), answers);
    }
    node.handle_timeout(now + 10 * MILLISECOND);
    assert_eq!(sends(&mut node), 1);
}
