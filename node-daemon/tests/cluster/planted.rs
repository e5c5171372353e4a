//! Every planted mistake makes some history fail that holds without it.
//!
//! The start gate would hide many of them, so these histories run without it; `planted_double_starts` tests the gate.

use std::time::Instant;

use cluster_messages::mutation::{Mutation, plant};

use crate::stories::outdated;
use crate::*;

fn service_fails(seed: u64) -> World {
    let mut world = started(3, seed);
    settle(&mut world, Duration::from_secs(10));
    let node = world.reality.lock().unwrap().places("a")[0];
    world.fault(Fault::Fail(node, "a".to_owned()));
    whole_and_quiet(&mut world, Duration::from_secs(12));
    world
}

/// Directed stories and random histories in turn.
fn any_history(seed: u64) {
    match seed % 14 {
        0 => check(&cut_off_and_not_fenced(seed)),
        1 => (0..30).for_each(|round| power_cuts::history(30 * seed + round)),
        2 => outdated::late_results(seed),
        3 => outdated::disabled_while_moving(seed),
        4 => outdated::late_fencing_answer(seed),
        5 => check(&written_before_a_join(seed)),
        6 => check(&changed_while_cut_off(seed)),
        7 => check(&changed_while_joining(seed)),
        8 => check(&changed_before_it_dies_unheard(seed)),
        9 => any_cluster::play(&any_cluster::Story::drawn(seed)),
        10 => check(&service_fails(seed)),
        11 => any_cluster::mended::host_of_guests_begins_anew(seed),
        _ => check(&histories::history(seed)),
    }
}

#[test]
fn every_mutation_is_found() {
    let seeds = variable("CLUSTER_SEEDS").unwrap_or(1000);
    world::WITHOUT_GATE.set(true);
    let fails = |mistake, seed| {
        plant(mistake);
        failure_of(|| any_history(seed)).is_some()
    };
    let mut missed = Vec::new();
    for mistake in Mutation::ALL {
        let began = Instant::now();
        match (1..=seeds).find(|seed| fails(Some(mistake), *seed) && !fails(None, *seed)) {
            Some(seed) => println!("{mistake:?}: found by seed {seed} in {:.1?}", began.elapsed()),
            None => missed.push(mistake),
        }
    }
    assert!(missed.is_empty(), "not found in {seeds} seeds: {missed:?}");
}
