//! Large clusters: what a start, idleness and failures cost in time, datagrams and rings.
//!
//! `cargo test --release -p cpg --test simulation large -- --include-ignored --nocapture` prints the figures;
//! `CPG_SIMULATION_SEEDS` says with how many seeds, `CPG_SIMULATION_NODES` with up to 250 nodes in place of 100.

use super::{Happening, Scenario, World};
use crate::number;
use cpg::link::LinkMode;
use std::ops::Range;
use std::time::Duration;

pub(super) const TOKEN: Duration = Duration::from_secs(1);
const STEP: Duration = Duration::from_millis(10);

/// One-way delay in microseconds, and the share of datagrams that is lost.
type Quality = (u64, f64);
pub(super) const FAST: Quality = (100, 0.0);
const LOSSY: Quality = (100, 0.01);
const SLOW: Quality = (1000, 0.001);
const QUALITIES: [Quality; 3] = [FAST, LOSSY, SLOW];

impl World {
    pub(super) fn switched_on(
        seed: u64,
        nodes: usize,
        links: usize,
        (delay, loss): Quality,
    ) -> World {
        let (token, senders, mode) = (TOKEN, 0..0, LinkMode::Passive);
        let limits = cpg::ring::RingConfiguration::new(cpg::NodeId::new(1).unwrap(), vec![]).limits;
        let quiet = Scenario::quiet(seed, nodes);
        let mut world =
            World::new(Scenario { token, senders, links, mode, limits, encrypted: false, ..quiet });
        world.each_link(|link| (link.delay, link.loss) = (Duration::from_micros(delay), loss));
        (0..nodes).for_each(|node| world.after(0, 1000, Happening::Restart { node }));
        world
    }

    pub(super) fn pass(&mut self, time: Duration) {
        self.until(self.now + time).unwrap();
    }

    /// Datagrams that a node sends in a second.
    fn idle_cost(&mut self, seconds: u32) -> u64 {
        let before = self.datagrams;
        self.pass(Duration::from_secs(seconds.into()));
        (self.datagrams - before) / u64::from(seconds) / self.slots.len() as u64
    }

    pub(super) fn connect(&mut self, rack: &Range<usize>, open: bool) {
        for other in (0..self.slots.len()).filter(|node| !rack.contains(node)) {
            for inside in rack.clone() {
                self.networks[0].link(inside, other).open = open;
                self.networks[0].link(other, inside).open = open;
            }
        }
    }

    /// Waits until all but `gone` have formed exactly one new ring, and sees that it stays; how long forming it took.
    fn one_new_ring(&mut self, what: &str, gone: &[usize]) -> Duration {
        let well: Vec<usize> = (0..self.slots.len()).filter(|node| !gone.contains(node)).collect();
        let ids: Vec<_> = well.iter().map(|node| self.slots[*node].id).collect();
        // A node starts with a ring of its own.
        let rings = |world: &World| -> Vec<u64> {
            let nodes = well.iter().map(|node| world.slots[*node].node.as_ref());
            nodes
                .map(|node| node.map_or(1, |node| node.protocol().statistics().operational_entered))
                .collect()
        };
        let is_in = |node: &cpg::node::Node| {
            node.is_ready() && node.protocol().ring().is_some_and(|(_, members)| members == ids)
        };
        let expected: Vec<u64> = rings(self).iter().map(|rings| rings + 1).collect();
        let (began, datagrams) = (self.now, self.datagrams);
        while !well.iter().all(|node| self.slots[*node].node.as_ref().is_some_and(is_in)) {
            assert!(self.now.since(began) < TOKEN * 20, "{what}: no ring");
            self.pass(STEP);
        }
        let (took, each) =
            (self.now.since(began), (self.datagrams - datagrams) / well.len() as u64);
        println!("  {what}: {took:?}, {each} datagrams a node");
        self.pass(TOKEN * 5);
        let more = rings(self).iter().zip(expected).map(|(rings, expected)| rings - expected).max();
        let nodes = well.iter().filter_map(|node| self.slots[*node].node.as_ref());
        let lost: u64 = nodes.map(|node| node.protocol().statistics().operational_token_lost).sum();
        assert_eq!(more, Some(0), "{what}: further rings; nodes have lost the token {lost} times");
        took
    }

    fn switch_off(&mut self, nodes: &[usize]) {
        for node in nodes {
            (self.slots[*node].node, self.slots[*node].links) = (None, None);
        }
    }
}

fn story(seed: u64, nodes: usize, quality: Quality) {
    println!("seed {seed}, {nodes} nodes, {quality:?}");
    let mut world = World::switched_on(seed, nodes, 1, quality);
    world.one_new_ring("all switched on", &[]);
    println!("  idle: {} datagrams a node and second", world.idle_cost(2));
    let first = (seed as usize - 1) * 7 % (nodes - 10);
    let rack = first..first + 10;
    world.connect(&rack, false);
    let took = world.one_new_ring("a rack of ten cut off", &Vec::from_iter(rack.clone()));
    assert!(quality != FAST || took < TOKEN * 2);
    world.connect(&rack, true);
    world.one_new_ring("the rack is back", &[]);
    let mut gone = vec![first];
    world.switch_off(&gone);
    let took = world.one_new_ring("one killed", &gone);
    assert!(quality != FAST || took < TOKEN * 7 / 5);
    gone.extend((0..10).map(|tenth| (first + 1 + tenth * nodes / 10) % nodes));
    world.switch_off(&gone);
    world.one_new_ring("ten killed", &gone);
}

fn seeds() -> Range<u64> {
    let first = number("CPG_SIMULATION_FIRST").unwrap_or(1);
    first..first + number("CPG_SIMULATION_SEEDS").unwrap_or(1)
}

#[test]
fn each_change_of_forty_nodes_costs_one_ring() {
    seeds().for_each(|seed| story(seed, 40, FAST));
}

#[test]
#[ignore = "takes ten seconds for each seed"]
fn each_change_of_a_hundred_nodes_costs_one_ring() {
    let nodes = number("CPG_SIMULATION_NODES").unwrap_or(100) as usize;
    seeds().for_each(|seed| story(seed, nodes, QUALITIES[seed as usize % 3]));
}

#[test]
fn an_idle_node_sends_no_more_among_many_than_among_ten() {
    let [few, many] = [10, 50].map(|nodes| {
        let mut world = World::switched_on(1, nodes, 1, FAST);
        world.pass(TOKEN * 10);
        world.idle_cost(5)
    });
    println!("idle: {few} datagrams a node and second among 10, {many} among 50");
    assert!(many <= few);
}

#[test]
fn all_nodes_change_to_the_second_link_of_one_whose_first_fails() {
    let mut world = World::switched_on(1, 24, 2, FAST);
    world.one_new_ring("all switched on", &[]);
    let rings = world.rings_entered();
    for open in [false, true] {
        world.connect(&(0..1), open);
        world.pass(TOKEN * 2);
        for slot in &world.slots[1..] {
            let (_, links) = &slot.links.as_ref().unwrap().states()[0];
            assert_eq!((links[0].connected, links[1].connected), (open, true), "at {}", slot.id);
        }
    }
    assert_eq!(world.rings_entered(), rings);
}

#[test]
fn lasting_partial_connectivity_leaves_a_stable_ring() {
    let deaf = (1..20).map(|from| (from, 0)).collect();
    for broken in [vec![(4, 5)], vec![(0, 9), (9, 0), (4, 5)], deaf] {
        let mut world = World::switched_on(1, 20, 1, FAST);
        assert_eq!(world.rings_with_broken_paths(&broken, TOKEN * 20), Ok(0), "{broken:?}");
        let ring = world.slots[15].node.as_ref().unwrap().protocol().ring();
        assert!(ring.is_some_and(|(_, members)| members.len() >= 16), "{broken:?}: {ring:?}");
    }
}

#[test]
fn random_faults_break_no_invariant() {
    for seed in seeds() {
        let (nodes, senders) = (17 + seed as usize % 16, 6..9);
        let mut world = World::new(Scenario { nodes, senders, ..Scenario::random(seed) });
        world.run().unwrap_or_else(|violation| panic!("seed {seed}: {violation}"));
    }
}

#[test]
#[ignore = "takes some seconds"]
fn a_hundred_nodes_stay_together_behind_a_congested_switch() {
    // With seed 7 the returning rack congests the switch for longest.
    for seed in seeds().chain([7]) {
        let each = Duration::from_micros([30, 60, 45][seed as usize % 3]);
        println!("seed {seed}, {each:?} for each datagram");
        let mut world = World::switched_on(seed, 100, 1, FAST);
        world.networks[0].bottleneck = Some((each, world.now));
        world.pass(TOKEN * 20);
        let ring = world.slots[0].node.as_ref().unwrap().protocol().ring();
        assert_eq!(ring.map(|(_, members)| members.len()), Some(100));
        world.connect(&(0..10), false);
        world.one_new_ring("the lowest ten cut off", &Vec::from_iter(0..10));
        world.connect(&(0..10), true);
        world.pass(TOKEN * 10);
        let gone = Vec::from_iter((0..100).step_by(10));
        world.switch_off(&gone);
        world.one_new_ring("ten killed", &gone);
    }
}
