//! A cut that ends just as its victims begin to give the others up.

use super::World;
use super::large::{FAST, TOKEN};
use crate::number;
use std::time::Duration;

const STEP: Duration = Duration::from_millis(1);

/// Whether every ring of those that were not cut off has all of them.
fn others_stay_together(seed: u64) -> bool {
    let mut world = World::switched_on(seed, 6, 1, FAST);
    world.pass(TOKEN * 3 + STEP * (seed * 37 % 500) as u32);
    let first = seed as usize % 5;
    let victims = first..first + 1 + seed as usize % 2;
    world.connect(&victims, false);
    world.pass(STEP * (900 + seed * 13 % 301) as u32);
    world.connect(&victims, true);
    (0..3000).all(|_| {
        world.pass(STEP);
        let others = (0..6).filter(|at| !victims.contains(at)).map(|at| &world.slots[at]);
        let mut rings = others.clone().filter_map(|slot| slot.node.as_ref()?.protocol().ring());
        rings.all(|(_, members)| others.clone().all(|slot| members.contains(&slot.id)))
    })
}

#[test]
fn those_who_were_not_cut_off_stay_together() {
    let count =
        number("CPG_SIMULATION_SEEDS").unwrap_or(if cfg!(debug_assertions) { 10 } else { 600 });
    // With these seeds the cut ends when a victim has given up some members and not others.
    let seeds = [127, 221, 314, 356, 428, 433].into_iter().chain(0..count);
    let split: Vec<u64> = seeds.filter(|seed| !others_stay_together(*seed)).collect();
    assert_eq!(split, [0; 0]);
}
