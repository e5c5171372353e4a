//! Random histories of faults: of three nodes, with a Pacemaker Remote node, and of clusters out of the ordinary.

use std::time::Duration;

use cluster_messages::SubsystemId;

use crate::circumstances::Circumstances;
use crate::scene::Bed;
use crate::world::{Event, Fault, World, id};
use crate::{check, chronicle, configuration, started, variable, whole_and_quiet};

/// A random history of faults, then peace: the cluster must come to rest with everything in order.
pub fn history(seed: u64) -> World {
    troubled(started(3, seed), seed, Circumstances::default())
}

/// The machine that runs agents and no cluster stack.
const MACHINE: u32 = 101;

/// The same with a Pacemaker Remote node, which may run all that the others may.
fn history_with_a_remote_node(seed: u64) -> World {
    let (mut world, machine) = (World::new(3, seed), id(MACHINE));
    world.machines = vec![machine];
    let connection = Bed::connection(machine);
    let text = configuration(3).replacen("<clone ", &format!("{connection}<clone "), 1);
    world.configure(&text.replacen("node3'/></instance", "node3 node101'/></instance", 1));
    world.start_all();
    troubled(world, seed, Circumstances::default())
}

/// The same of clusters that differ in size, resources and disks, and in what befalls them.
fn odd_history(seed: u64) -> World {
    let (world, circumstances) = Circumstances::drawn(seed);
    troubled(world, seed, circumstances)
}

/// What befalls Pacemaker Remote nodes, and their lines.
fn remote_fault(world: &mut World) -> Fault {
    let (node, machine) = (id(world.random.u32(1..=3)), id(MACHINE));
    match world.random.u32(0..4) {
        0 => Fault::Kill(machine),
        1 => Fault::Start(machine),
        _ => Fault::CutLine(node, machine),
    }
}

/// The same with disks that are full now and then.
fn history_with_full_disks(seed: u64) -> World {
    let mut world = started(3, seed);
    world.disks_fill = true;
    troubled(world, seed, Circumstances::default())
}

/// What befalls every cluster.
fn common_fault(world: &mut World, seed: u64, written: &mut u32) -> Fault {
    let most = world.everyone.len() as u32;
    let node = id(world.random.u32(1..=most));
    let resource = ["a", "b", "c"][world.random.usize(0..3)].to_owned();
    match world.random.u32(0..26) {
        _ if !world.machines.is_empty() && world.random.u32(0..5) == 0 => remote_fault(world),
        _ if world.disks_fill && world.random.u32(0..3) == 0 => {
            Fault::Full(node, world.random.u32(0..3) > 0)
        }
        0..=3 => Fault::Kill(node),
        4..=6 => Fault::Start(node),
        7..=8 if most > 3 => {
            let mut side = world.everyone.clone();
            world.random.shuffle(&mut side);
            side.truncate(world.random.usize(1..=side.len() / 2));
            Fault::Cut(side)
        }
        7..=8 => Fault::Cut(vec![node]),
        9..=10 => Fault::Heal,
        11..=13 => {
            *written += 1;
            Fault::Write(node, format!("{seed}-{written}"))
        }
        14..=15 => Fault::Fail(node, resource),
        16..=17 => Fault::Shutdown(node),
        18..=20 => {
            let subsystems = [
                SubsystemId::Cib,
                SubsystemId::Attributes,
                SubsystemId::Fencer,
                SubsystemId::Scheduler,
                SubsystemId::Controller,
                SubsystemId::Executor,
            ];
            Fault::Crash(node, subsystems[world.random.usize(0..subsystems.len())])
        }
        21..=23 => Fault::Fencing(world.random.u32(0..3) == 0),
        _ => Fault::Standby(node, world.random.bool()),
    }
}

fn troubled(mut world: World, seed: u64, circumstances: Circumstances) -> World {
    world.loss = if world.random.bool() { 0.0 } else { world.random.f64() * 0.02 };
    let mut at = world.now + Duration::from_millis(world.random.u64(0..8000));
    let faults = world.random.usize(1..12);
    let mut written = 0;
    let longest = if world.random.bool() { 9000 } else { 400 };
    world.reality.lock().unwrap().sluggish = seed.is_multiple_of(5);
    for _ in 0..faults {
        let fault = circumstances
            .fault(&mut world)
            .unwrap_or_else(|| common_fault(&mut world, seed, &mut written));
        world.schedule(at, Event::Fault(fault));
        at += Duration::from_millis(world.random.u64(1..longest));
    }
    let end = at;
    world.run_until(end, |_| false);
    world.await_the_paused();
    // Peace: everybody is back, nothing is lost any more.
    world.loss = 0.0;
    world.fault(Fault::Heal);
    world.fault(Fault::Fencing(true));
    if world.disks_fill {
        for node in world.everyone.clone() {
            world.fault(Fault::Full(node, false));
        }
    }
    for node in [world.everyone.clone(), world.machines.clone()].concat() {
        world.fault(Fault::Start(node));
    }
    whole_and_quiet(&mut world, Duration::from_secs(5));
    for node in world.everyone.clone() {
        world.fault(Fault::Standby(node, false));
    }
    whole_and_quiet(&mut world, Duration::from_secs(20));
    world
}

fn all_end_in_order(history: fn(u64) -> World) {
    if let Some(seed) = variable("CLUSTER_SEED") {
        chronicle::start();
        let world = history(seed);

        if let Some(sim) = world.nodes.values().find(|sim| sim.controller.leads()) {
            println!("{}", sim.cib.document().to_xml());
        }
        return check(&world);
    }
    let first = variable("CLUSTER_FIRST").unwrap_or(1);
    let seeds = variable("CLUSTER_SEEDS").unwrap_or(if cfg!(debug_assertions) { 10 } else { 100 });
    let mut failed = Vec::new();
    for seed in (first..).take(seeds as usize) {
        if std::panic::catch_unwind(|| check(&history(seed))).is_err() {
            eprintln!("seed {seed} fails; see it with CLUSTER_SEED={seed}");
            failed.push(seed);
        }
    }
    assert!(failed.is_empty(), "{} of {seeds} seeds fail: {failed:?}", failed.len());
}

#[test]
fn random_histories_end_in_order() {
    all_end_in_order(history);
}

#[test]
fn random_histories_with_full_disks_end_in_order() {
    all_end_in_order(history_with_full_disks);
}

#[test]
fn random_histories_with_a_remote_node_end_in_order() {
    all_end_in_order(history_with_a_remote_node);
}

#[test]
fn random_histories_out_of_the_ordinary_end_in_order() {
    all_end_in_order(odd_history);
}

/// The node that has made the change alone has a slow disk, and joins a majority before that has answered.
#[test]
fn a_change_from_a_minority_is_acknowledged_by_a_majority_only_with_its_copies() {
    check(&odd_history(1001));
}

/// Histories in which a resource once ran on two nodes: a start that waited in the executor was unknown to the next
/// plan, and the cluster took over the CIB of a node that had forgotten what a third one runs.
#[test]
fn what_others_still_run_or_are_about_to_start_is_reckoned_with() {
    [9311, 9434, 9993, 15229].into_iter().for_each(|seed| check(&history(seed)));
}

/// Two parts of a cluster were connected to the same Pacemaker Remote node, one after the other, and what one has done
/// there the other's CIB does not know: a stop that had begun, one that had ended, a failure.
#[test]
fn what_parts_of_a_cluster_did_on_a_remote_node_is_known_to_the_whole() {
    for seed in [2810, 26170, 2166, 41911] {
        check(&history_with_a_remote_node(seed));
    }
}

/// A node is told twice to leave, and does so while a service still runs on it. The others have just begun anew: that it
/// had services, they know only from itself.
#[test]
fn a_node_that_leaves_services_behind_is_fenced_by_those_who_never_led_it() {
    check(&history(32370));
}

/// A node that was told to leave is cut off while it still stops and starts services.
#[test]
fn a_node_that_has_not_finished_leaving_is_fenced() {
    check(&history(114925));
}

/// A node that was cut off comes back, and a former DC that lacks its change compares the CIBs before a join has
/// settled which is the cluster's.
#[test]
fn a_former_dc_does_not_undo_what_a_quorum_has_acknowledged() {
    check(&history(1694));
}

/// Parts of a cluster had other attributes of the same Pacemaker Remote node, and one of them was dropped while they met.
#[test]
fn all_nodes_have_the_same_attributes_of_a_remote_node() {
    check(&history_with_a_remote_node(111937));
}

/// That a node wants to leave comes to the others when it is cut off already, and to one that has never seen it.
#[test]
fn what_was_said_of_a_node_before_it_came_is_forgotten() {
    check(&history(141041));
}

/// The DC has begun anew with the CIB of its disk, in which nobody runs anything. One node was cut off before it could
/// tell the new DC that it has services.
#[test]
fn a_lost_node_of_which_the_cluster_has_forgotten_all_is_fenced() {
    check(&odd_history(414342));
}

/// A minority with a DC gets quorum with a node that was with the majority. The CIB of that one is taken, and in it is
/// what a member ran before it was started anew.
#[test]
fn who_is_in_already_tells_its_history_again_when_the_cib_of_another_is_taken() {
    check(&odd_history(415952));
}

/// The only member with an acknowledged change loses its controller, and one that lacks the change is elected.
#[test]
fn the_cib_of_a_member_whose_controller_starts_anew_is_not_passed_over() {
    check(&history(3059015));
}
