//! Random faults that overlap and then end. `CLUSTER_SEED` replays one history.

use std::time::Duration;

use fastrand::Rng;

use super::{ALL, bed, primitive, start};
use crate::agents::Role;
use crate::scene::Scene;
use crate::variable;
use crate::world::{Fault, id};

const RESOURCES: [&str; 7] = ["disk", "app", "ip", "d", "s", "client", "web"];
/// Seconds from the end of the faults until everything runs.
const LIMIT: u32 = 60;
/// Seconds that a host takes to boot.
const BOOT: u32 = 5;

fn inject(scene: &mut Scene, random: &mut Rng) {
    let (resource, node) = (RESOURCES[random.usize(..RESOURCES.len())], random.u32(1..=3));
    let nodes = if random.bool() { ALL } else { &[node] };
    let kind = random.u8(..13);
    crate::chronicle::note(
        scene.world.now,
        &format!("fault {kind}: {resource}, {nodes:?} or {node}"),
    );
    if matches!(kind, 7..=9 | 11) {
        scene.world.trace(id(node), cluster_lab::order::Event::Faulted);
    }
    match kind {
        0 | 1 => scene.outage(resource, nodes),
        2 => scene.breaks(resource, &["monitor"], nodes, 1),
        3 => scene.breaks(resource, &["monitor", "start"], nodes, [1, 2, 4, 6][random.usize(..4)]),
        4 => {
            scene.outage(resource, nodes);
            scene.breaks(resource, &["stop"], nodes, 1);
        }
        5 => {
            scene.outage(resource, nodes);
            scene.reality().endless.extend(
                nodes.iter().map(|node| (id(*node), resource.to_owned(), "start".to_owned())),
            );
        }
        6 => {
            scene.breaks("s", &["promote"], nodes, 1);
            let primaries = scene.promoted().into_iter().map(|node| (node, "s".to_owned()));
            scene.reality().failing.extend(primaries);
        }
        7 => scene.world.fault(Fault::Kill(id(node))),
        8 => {
            scene.world.fault(Fault::Fencing(false));
            scene.world.fault(Fault::Kill(id(node)));
        }
        9 => {
            scene.world.trace(id(node), |_| cluster_lab::order::Event::Partitioned);
            scene.world.fault(Fault::Cut(vec![id(node)]));
        }
        10 => scene.unplug(nodes),
        11 => scene.world.fault(Fault::Crash(id(node), cluster_messages::SubsystemId::Controller)),
        _ => repair(scene),
    }
}

/// Ends all faults, but starts no host.
fn repair(scene: &mut Scene) {
    scene.reality().broken.clear();
    scene.reality().endless.clear();
    scene.reality().failing.clear();
    scene.world.fault(Fault::Heal);
    scene.world.fault(Fault::Fencing(true));
}

/// The resources that lack an instance or their primary.
fn incomplete(scene: &Scene) -> Vec<&'static str> {
    let reality = scene.reality();
    let count =
        |resource, role| ALL.iter().filter(|node| reality.runs(id(**node), resource, role)).count();
    let is_incomplete = |resource: &&str| match *resource {
        "s" => count("s", Role::Active) < 3 || count("s", Role::Promoted) == 0,
        "web" => count("web", Role::Active) < 3,
        _ => ALL.iter().all(|node| !reality.runs(id(*node), resource, Role::Active)),
    };
    RESOURCES.into_iter().filter(is_incomplete).collect()
}

/// The seconds until everything ran for good.
fn play(seed: u64) -> u32 {
    let mut random = Rng::with_seed(seed);
    let members = if random.bool() { ["disk", "app", "ip"] } else { ["ip", "disk", "app"] };
    let clone = format!("<clone id='webs'>{}</clone>", primitive("web", "Dummy", ""));
    let mut bed = bed(&members).resource(&clone).resource(&primitive("client", "Dummy", ""));
    bed.constraints += "<rsc_colocation id='c' rsc='client' with-rsc='s-clone' with-rsc-role='Promoted' score='INFINITY'/>\
                        <rsc_order id='o' first='s-clone' first-action='promote' then='client' then-action='start'/>";
    if seed.is_multiple_of(2) {
        bed.constraints += "<rsc_location id='p' rsc='shop' node='node1' score='50'/>\
                            <rsc_location id='q' rsc='s-clone' role='Promoted' node='node3' score='50'/>";
    }
    let mut scene = start(&bed, seed);
    for _ in 0..random.u8(1..=5) {
        inject(&mut scene, &mut random);
        let longest = if random.bool() { 3_000 } else { 70_000 };
        scene.world.run_for(Duration::from_millis(random.u64(..longest)));
    }
    repair(&mut scene);
    scene.unplug(&[]);
    crate::chronicle::note(scene.world.now, "the faults have ended");
    let (mut needed, mut last_seen) = (0, [0; 3]);
    for second in 1..=LIMIT + 20 {
        for (node, seen) in ALL.iter().zip(&mut last_seen) {
            if scene.world.nodes.contains_key(&id(*node)) {
                *seen = second;
            } else if second >= *seen + BOOT {
                scene.world.start(id(*node));
            }
        }
        needed = if incomplete(&scene).is_empty() { needed } else { second };
        scene.run(1.0);
    }
    scene.assert_safe();
    let missing = incomplete(&scene);
    assert!(needed <= LIMIT, "{needed} s: {missing:?}\n{}", scene.findings());
    needed
}

/// The bans of links that have returned end between the last rejected choice of a retry and the next review.
#[test]
fn a_retry_that_was_rejected_just_before_its_obstacle_ended_is_repeated_soon() {
    play(708);
}

/// In the second history, the node has booted before the repeat.
#[test]
fn everything_returns_after_a_partition_has_lost_a_fencing_result() {
    play(609);
    play(692);
}

#[test]
fn everything_returns_without_a_command() {
    if let Some(seed) = variable("CLUSTER_SEED") {
        crate::chronicle::start();
        return println!("{:?}", play(seed));
    }
    let (mut times, mut failed) = (Vec::new(), Vec::new());
    for seed in 1..=variable("HEALING_SEEDS").unwrap_or(10) {
        match std::panic::catch_unwind(|| play(seed)) {
            Ok(seconds) => times.push(seconds),
            Err(_) => {
                eprintln!("with seed {seed}");
                failed.push(seed);
            }
        }
    }
    times.sort_unstable();
    println!(
        "back in {} histories, median {:?} s, longest {:?} s",
        times.len(),
        times.get(times.len() / 2),
        times.last()
    );
    assert_eq!(failed, [0; 0]);
}
