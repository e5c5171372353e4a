//! Members and shared states on a virtual network, from a seed.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use bytes::Bytes;
use cluster_member::NodeId;
use cluster_member::assembly::Assembly;
use cluster_member::replication::{Replication, State, Ticket};
use cpg::group::Refusal;
use cpg::memory::{Cluster, Group};
use cpg::{GroupName, Guarantee, Time};
use quorum::options::{NodeVotes, PROVIDER, Section, Settings};
use quorum::votes::Votes;

/// All changes in their order.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
struct Log(Vec<u32>);

impl State for Log {
    fn apply(&mut self, _: NodeId, change: &[u8]) {
        self.0.push(u32::from_le_bytes(change.try_into().unwrap()));
    }
    fn snapshot(&self) -> Vec<u8> {
        self.0.iter().flat_map(|number| number.to_le_bytes()).collect()
    }
    fn restore(&mut self, snapshot: &[u8]) {
        let number = |bytes: &[u8]| u32::from_le_bytes(bytes.try_into().unwrap());
        self.0 = snapshot.chunks(4).map(number).collect();
    }
}

struct One {
    group: Option<Group>,
    assembly: Assembly,
    replication: Replication<Log>,
    waiting: VecDeque<Bytes>,
    proposed: Vec<(Ticket, u32)>,
}

struct World {
    cluster: Cluster,
    members: BTreeMap<NodeId, One>,
    size: u32,
    random: fastrand::Rng,
    /// Changes that were said to be done.
    done: Vec<u32>,
    next: u32,
}

fn id(number: u32) -> NodeId {
    NodeId::new(number).unwrap()
}

impl World {
    fn new(size: u32, seed: u64) -> World {
        let mut cluster = Cluster::new(size);
        cluster.record(true);
        let random = fastrand::Rng::with_seed(seed);
        let mut world =
            World { cluster, members: BTreeMap::new(), size, random, done: vec![], next: 0 };
        (1..=size).for_each(|number| world.add(id(number)));
        world
    }

    fn add(&mut self, node: NodeId) {
        let own = |number: u32| quorum::NodeId::new(number).unwrap();
        let nodes: Vec<_> =
            (1..=self.size).map(|number| NodeVotes { id: own(number), votes: 1 }).collect();
        let section = Section { provider: Some(PROVIDER.to_owned()), ..Section::default() };
        let (settings, _) = Settings::start(own(node.get()), &section, &nodes).unwrap();
        let start = self.random.u64(..);
        let one = One {
            group: None,
            assembly: Assembly::new(node, Votes::new(settings, Default::default())),
            replication: Replication::new(node, self.size as usize, Log::default(), start),
            waiting: VecDeque::new(),
            proposed: vec![],
        };
        self.members.insert(node, one);
    }

    fn run(&mut self, millis: u64) {
        for _ in 0..millis {
            self.cluster.run_for(Duration::from_millis(1));
            self.step();
        }
    }

    fn step(&mut self) {
        let now = self.cluster.now().since(Time::ZERO);
        let mut leaders = Vec::new();
        for (node, one) in &mut self.members {
            for event in self.cluster.take_record(*node) {
                one.assembly.handle(now, &event);
            }
            one.assembly.handle_timeout(now);
            if one.group.is_none() && self.cluster.node(*node).is_some_and(|node| node.is_ready()) {
                one.group = self.cluster.join(*node, 1, GroupName::new("members").unwrap()).ok();
            }
            while let Some(event) = one.assembly.poll_event() {
                one.replication.handle(event);
            }
            while let Some(word) = one.replication.poll_word() {
                assert!(one.assembly.send(&word));
            }
            let Some(group) = one.group else { continue };
            one.waiting.extend(std::iter::from_fn(|| one.assembly.poll_word()));
            while let Some(word) = one.waiting.front().cloned() {
                match self.cluster.multicast(group, Guarantee::Safe, word) {
                    Err(Refusal::TryAgain | Refusal::Busy) => break,
                    sent => sent.unwrap(),
                }
                one.waiting.pop_front();
            }
            let protocol = self.cluster.node(*node).unwrap().protocol();
            let holds = protocol.token_deadline().is_some_and(|until| until > self.cluster.now());
            let standing = one.assembly.standing();
            let is_present =
                protocol.ring().is_some_and(|(ring, _)| ring.sequence == standing.ring);
            if standing.leader == Some(*node) && is_present && holds {
                leaders.push(*node);
            }
            let (replication, done) = (&one.replication, &mut self.done);
            one.proposed.retain(|(ticket, change)| {
                let is_done = replication.is_done(*ticket);
                done.extend(is_done.then_some(*change));
                !is_done
            });
        }
        assert!(leaders.len() <= 1, "{leaders:?} lead at once");
    }

    fn propose(&mut self, node: NodeId) {
        let Some(one) = self.members.get_mut(&node) else { return };
        self.next += 1;
        if let Some(ticket) = one.replication.propose(&self.next.to_le_bytes()) {
            one.proposed.push((ticket, self.next));
        }
    }

    /// How many others have the latest state.
    fn current_besides(&self, node: NodeId) -> usize {
        let others = self.members.iter().filter(|(other, _)| **other != node);
        others.filter(|(_, one)| one.replication.is_current()).count()
    }

    fn kill(&mut self, node: NodeId) {
        self.cluster.kill(node);
        self.members.remove(&node);
    }

    fn start(&mut self, node: NodeId) {
        self.cluster.start(node);
        self.add(node);
    }

    fn assert_whole(&self) {
        let states: Vec<&Log> = self.members.values().map(|one| one.replication.state()).collect();
        assert!(self.members.values().all(|one| one.replication.is_current()), "not current");
        assert!(states.windows(2).all(|pair| pair[0] == pair[1]), "{states:?}");
        let mut seen = states[0].0.clone();
        for change in &self.done {
            assert!(seen.contains(change), "{change} was done, and is lost: {seen:?}");
        }
        seen.sort_unstable();
        let all = seen.len();
        seen.dedup();
        assert_eq!(all, seen.len(), "a change was made twice");
    }
}

#[test]
fn the_next_leads_when_the_leader_dies_and_keeps_the_lead() {
    let mut world = World::new(3, 1);
    world.run(2000);
    let leader = |world: &World, node| world.members[&id(node)].assembly.standing().leader;
    assert_eq!(leader(&world, 3), Some(id(1)));
    world.kill(id(1));
    world.run(2500);
    assert_eq!((leader(&world, 2), leader(&world, 3)), (Some(id(2)), Some(id(2))));
    world.start(id(1));
    world.run(2500);
    assert_eq!((leader(&world, 1), leader(&world, 3)), (Some(id(2)), Some(id(2))));
    world.kill(id(2));
    world.kill(id(3));
    world.run(2500);
    assert_eq!(leader(&world, 1), None, "one of three");
}

#[test]
fn who_comes_gets_the_state_and_what_was_done_is_kept() {
    let mut world = World::new(3, 2);
    world.run(2000);
    for round in 0..9 {
        let node = id(round % 3 + 1);
        (0..5).for_each(|_| world.propose(id((round + 1) % 3 + 1)));
        world.run(2);
        world.kill(node);
        world.run(2500);
        world.start(node);
        world.run(2500);
        world.assert_whole();
    }
    assert!(world.done.len() >= 40, "{}", world.done.len());
}

/// The two that remember could be outvoted by two that do not.
#[test]
fn a_minority_that_remembers_waits_for_the_others() {
    let mut world = World::new(3, 3);
    world.run(2000);
    world.propose(id(1));
    world.run(100);
    world.kill(id(2));
    world.kill(id(3));
    world.run(1000);
    world.start(id(2));
    world.run(2500);
    assert!(!world.members[&id(2)].replication.is_current());
    world.start(id(3));
    world.run(2500);
    world.assert_whole();
    assert_eq!(world.members[&id(3)].replication.state().0, [1]);
}

/// Partitions, deaths and returns, in any order.
#[test]
#[ignore = "slow"]
fn random_histories_lose_nothing_that_was_done() {
    let number = |name: &str| std::env::var(name).ok().and_then(|text| text.parse::<u64>().ok());
    let first = number("MEMBER_FIRST").unwrap_or(0);
    for seed in first..first + number("MEMBER_SEEDS").unwrap_or(20) {
        let size = 3 + seed % 3;
        let mut world = World::new(size as u32, seed);
        world.run(2000);
        for _ in 0..12 {
            let node = id(world.random.u32(1..=world.size));
            match world.random.u32(0..5) {
                // The state is in memory: more than half of the nodes have to keep it.
                0 if 2 * world.current_besides(node) > size as usize => world.kill(node),
                1 if !world.members.contains_key(&node) => world.start(node),
                2 => world.cluster.partition(&[node], true),
                3 => (1..=world.size).for_each(|n| world.cluster.partition(&[id(n)], false)),
                _ => (0..3).for_each(|_| world.propose(node)),
            }
            let pause = world.random.u64(1..1500);
            world.run(pause);
        }
        for number in 1..=world.size {
            world.cluster.partition(&[id(number)], false);
            if !world.members.contains_key(&id(number)) {
                world.start(id(number));
            }
        }
        world.run(6000);
        eprintln!("seed {seed}: {} done", world.done.len());
        world.assert_whole();
    }
}
