//! Members on a virtual network, from a seed.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use bytes::Bytes;
use cluster_member::NodeId;
use cluster_member::assembly::Assembly;
use cpg::group::Refusal;
use cpg::memory::{Cluster, Group};
use cpg::{GroupName, Guarantee, Time};
use quorum::options::{NodeVotes, PROVIDER, Section, Settings};
use quorum::votes::Votes;

struct One {
    group: Option<Group>,
    assembly: Assembly,
    waiting: VecDeque<Bytes>,
}

struct World {
    cluster: Cluster,
    members: BTreeMap<NodeId, One>,
    size: u32,
    random: fastrand::Rng,
}

fn id(number: u32) -> NodeId {
    NodeId::new(number).unwrap()
}

impl World {
    fn new(size: u32, seed: u64) -> World {
        let mut cluster = Cluster::new(size);
        cluster.record(true);
        let random = fastrand::Rng::with_seed(seed);
        let mut world = World { cluster, members: BTreeMap::new(), size, random };
        (1..=size).for_each(|number| world.add(id(number)));
        world
    }

    fn add(&mut self, node: NodeId) {
        let own = |number: u32| quorum::NodeId::new(number).unwrap();
        let nodes: Vec<_> =
            (1..=self.size).map(|number| NodeVotes { id: own(number), votes: 1 }).collect();
        let section = Section { provider: Some(PROVIDER.to_owned()), ..Section::default() };
        let (settings, _) = Settings::start(own(node.get()), &section, &nodes).unwrap();
        let one = One {
            group: None,
            assembly: Assembly::new(node, Votes::new(settings, Default::default())),
            waiting: VecDeque::new(),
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
            while one.assembly.poll_event().is_some() {}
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
        }
        assert!(leaders.len() <= 1, "{leaders:?} lead at once");
    }

    fn kill(&mut self, node: NodeId) {
        self.cluster.kill(node);
        self.members.remove(&node);
    }

    fn start(&mut self, node: NodeId) {
        self.cluster.start(node);
        self.add(node);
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

/// Partitions, deaths and returns, in any order.
#[test]
#[ignore = "slow"]
fn random_histories_never_have_two_leaders() {
    let number = |name: &str| std::env::var(name).ok().and_then(|text| text.parse::<u64>().ok());
    let first = number("MEMBER_FIRST").unwrap_or(0);
    for seed in first..first + number("MEMBER_SEEDS").unwrap_or(20) {
        let size = 3 + seed % 3;
        let mut world = World::new(size as u32, seed);
        world.run(2000);
        for _ in 0..12 {
            let node = id(world.random.u32(1..=world.size));
            match world.random.u32(0..4) {
                0 if world.members.contains_key(&node) => world.kill(node),
                1 if !world.members.contains_key(&node) => world.start(node),
                2 => world.cluster.partition(&[node], true),
                3 => (1..=world.size).for_each(|n| world.cluster.partition(&[id(n)], false)),
                _ => {}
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
        let leaders = world.members.values().map(|one| one.assembly.standing().leader);
        let leaders = Vec::from_iter(leaders);
        assert!(leaders.iter().all(|it| it.is_some() && *it == leaders[0]), "{seed}: {leaders:?}");
    }
}
