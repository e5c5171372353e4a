//! Deterministic simulation of whole clusters on a faulty network.
//!
//! `CPG_SIMULATION_SEEDS=1000 cargo test --release -p cpg --test simulation -- --exact random_faults_break_no_invariant`
//! runs more seeds; `CPG_SIMULATION_SEED=17` replays one.
#![allow(clippy::disallowed_methods, clippy::disallowed_types)]

mod exploration;
mod load;
#[cfg(feature = "mutations")]
mod mutations;
mod network;
mod observer;
mod visits;
mod world;

use std::time::Duration;
use world::{Scenario, World};

fn number(name: &str) -> Option<u64> {
    let text = std::env::var(name).ok()?;
    Some(text.parse().unwrap_or_else(|_| panic!("{name}={text} is not a number")))
}

#[test]
fn random_faults_break_no_invariant() {
    if let Some(seed) = number("CPG_SIMULATION_SEED") {
        let mut world = World::new(Scenario::random(seed));
        world.verbose = true;
        if let Err(violation) = world.run() {
            panic!("seed {seed}: {violation}");
        }
        return;
    }
    let seeds =
        number("CPG_SIMULATION_SEEDS").unwrap_or(if cfg!(debug_assertions) { 20 } else { 400 });
    let first = number("CPG_SIMULATION_FIRST").unwrap_or(1);
    let mut totals = world::Totals::default();
    for seed in first..first + seeds {
        let mut world = World::new(Scenario::random(seed));
        if let Err(violation) = world.run() {
            panic!(
                "seed {seed}: {violation}\nreplay: CPG_SIMULATION_SEED={seed} cargo test -p cpg --test simulation"
            );
        }
        totals.add(&world);
    }
    println!("{seeds} seeds from {first}: {totals:?}");
    assert!(totals.deliveries > 0 && totals.rings > 0);
}

#[test]
fn a_seed_reproduces_its_run() {
    let run = |seed| {
        let mut world = World::new(Scenario::random(seed));
        world.run().unwrap_or_else(|violation| panic!("seed {seed}: {violation}"));
        world.fingerprint()
    };
    assert_eq!(run(5), run(5));
    assert_ne!(run(5), run(6));
}

/// With corosync, one node with lasting one-way or missing paths makes the whole cluster form rings
/// over and over.
#[test]
fn lasting_partial_connectivity_leaves_a_stable_ring() {
    for (name, broken) in [
        ("one way", vec![(0, 2)]),
        ("not transitive", vec![(0, 2), (2, 0)]),
        ("hears but is not heard", vec![(2, 0), (2, 1), (2, 3)]),
        ("is heard but does not hear", vec![(0, 2), (1, 2), (3, 2)]),
    ] {
        let mut world = World::new(Scenario::quiet(4, 4));
        let formed = world.rings_with_broken_paths(&broken, Duration::from_secs(60)).unwrap();
        println!("{name}: {formed} rings in the last 50 of 60 s");
        assert!(formed <= 8, "{name}: {formed} rings in 50 s");
    }
}

#[test]
fn a_quiet_cluster_keeps_its_ring_and_retransmits_nothing() {
    let mut world = World::new(Scenario::quiet(3, 3));
    world.run().unwrap_or_else(|violation| panic!("{violation}"));
    assert_eq!(world.retransmissions(), 0, "a network without loss needs no retransmission");
    assert!(world.rings_at_most(3), "the membership changed without a fault");
}

#[test]
fn a_loss_of_every_third_datagram_costs_no_ring() {
    let scenario = Scenario { token: Duration::from_secs(1), ..Scenario::quiet(4, 3) };
    let mut world = World::new(scenario);
    let formed = world.rings_under_loss(0.3, Duration::from_secs(60)).unwrap();
    assert_eq!(formed, 0);
}
