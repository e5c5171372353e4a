//! Faults of hosts and networks in VMs with working fence devices, with and without watchdog fencing.

use std::time::Duration;

use cluster_messages::SubsystemId;
use fastrand::Rng;

use super::history::pick;
use super::layout::NODES;
use crate::agents::Delay;
use crate::scene::{Bed, Scene, with_init_defaults};
use crate::world::{Command, Fault, id};

/// Faults, each with the seconds until the next.
type History = Vec<(Fault, u64)>;

/// Longer than the watchdog's wait, and shorter than the fence device's timeout.
const SLOW: u64 = 40;

fn slow_stop() -> Fault {
    Fault::Slow("d".into(), "stop".into(), Delay { before_ms: 18_000, after_ms: 0 })
}

fn maintenance(node: u32, is_on: bool) -> Fault {
    Fault::Admin(id(node), Command::Maintenance(is_on))
}

fn draw(seed: u64) -> History {
    let random = &mut Rng::with_seed(seed);
    let mut history = vec![(Fault::FencingSlow(pick(random, &[0, 8, SLOW]) * 1000), 0)];
    history.extend(random.bool().then(|| (slow_stop(), 0)));
    for _ in 0..random.u8(3..10) {
        // The service prefers node 2.
        let (node, other) = (id(pick(random, &[1, 2, 2, 3])), pick(random, NODES));
        let fault = match random.u8(..14) {
            0 | 1 => Fault::Pause(node, Duration::from_secs(random.u64(2..SLOW))),
            2 | 3 => Fault::Cut(vec![node]),
            4 => Fault::Heal,
            5 => Fault::Kill(node),
            6 | 7 => Fault::Shutdown(node),
            8 | 9 => Fault::Start(node),
            10 => Fault::Crash(
                node,
                pick(random, &[SubsystemId::Fencer, SubsystemId::Cib, SubsystemId::Executor]),
            ),
            11 | 12 => maintenance(other, true),
            _ => maintenance(other, false),
        };
        history.push((fault, pick(random, &[0, 1, 5, 15, 45])));
    }
    history
}

fn settled(bed: Bed, seed: u64, has_watchdog: bool) -> Scene {
    let mut bed = Bed { watchdogs: has_watchdog, ..bed };
    bed.options.extend(has_watchdog.then_some(("stonith-watchdog-timeout", "10s")));
    let mut scene = bed.dark(seed);
    scene.world.configure(&with_init_defaults(&bed.xml()));
    scene.world.watchdog_timeout = has_watchdog.then_some(Duration::from_secs(5));
    scene.world.watchdogs_pause = true;
    scene.world.start_all();
    scene.settle();
    scene
}

fn play(history: &History, seed: u64, has_watchdog: bool) -> Scene {
    let mut scene = settled(Bed::three(), seed, has_watchdog);
    for (fault, seconds) in history {
        scene.world.fault(fault.clone());
        scene.run(*seconds as f64);
    }
    scene.run(SLOW as f64);
    scene
}

fn second_copies(scene: &Scene) -> Vec<String> {
    let violations = scene.reality().violations.clone();
    violations.into_iter().filter(|text| text.contains("double")).collect()
}

/// The twin is played only if it has something to excuse.
fn added_copies(history: &History, seed: u64) -> Vec<String> {
    let copies = second_copies(&play(history, seed, true));
    let is_added = !copies.is_empty() && second_copies(&play(history, seed, false)).is_empty();
    if is_added { copies } else { Vec::new() }
}

#[test]
fn the_watchdog_adds_no_second_copy_in_random_histories() {
    let seeds = super::seeds();
    let harmful = seeds.clone().filter(|seed| {
        let (history, copies) = (draw(*seed), added_copies(&draw(*seed), *seed));
        copies.iter().for_each(|copy| println!("seed {seed}: {copy}\n  {history:?}"));
        !copies.is_empty()
    });
    assert_eq!(Vec::from_iter(harmful), [0; 0], "of {seeds:?}");
}

#[test]
fn a_paused_vm_is_left_to_its_slow_device() {
    let pause = (Fault::Pause(id(2), Duration::from_secs(SLOW - 5)), 15);
    let history = vec![(Fault::FencingSlow(SLOW * 1000), 0), pause.clone()];
    assert_eq!(added_copies(&history, 1), [""; 0]);
    // The stated limit, which shows that the twin sees this harm.
    assert_ne!(added_copies(&vec![(Fault::Fencing(false), 0), pause], 1), [""; 0]);
}

#[test]
fn a_node_that_was_stopped_in_maintenance_is_not_counted_as_reset() {
    let mut history = vec![(Fault::Fencing(false), 0), (maintenance(1, true), 2)];
    history.extend([2, 1, 3].map(|node| (Fault::Shutdown(id(node)), 5)));
    history.extend([1, 3].map(|node| (Fault::Start(id(node)), 20)));
    history.push((maintenance(1, false), 0));
    let scene = play(&history, 1, true);
    assert_eq!((second_copies(&scene), scene.places("d")), (vec![], vec![id(2)]));
}

/// Node 2 has lost power, and its fence device does not work.
fn lost_for(seconds: f64) -> Scene {
    let mut scene = settled(Bed::three().service("p", id(1)), 1, true);
    scene.world.fault(Fault::Fencing(false));
    scene.world.kill(id(2));
    scene.run(seconds);
    assert!(attempts(&scene) > 0 && scene.places("d").is_empty());
    scene
}

fn attempts(scene: &Scene) -> usize {
    scene.reality().orders.len()
}

fn boot_messaging(scene: &mut Scene) {
    scene.world.start(id(2));
    scene.world.take_down(id(2), SubsystemId::Fencer);
    scene.world.take_down(id(2), SubsystemId::Controller);
    scene.until("it is back", |world| world.nodes[&id(2)].membership().members.len() == 3);
}

#[test]
fn a_node_that_is_back_within_the_wait_is_not_fenced_while_its_controller_starts() {
    // The last needs more than `dc-deadtime` in all, but less since the wait has failed.
    for (fencer, controller) in [(0.0, 0.5), (0.0, 15.0), (7.0, 3.0), (19.0, 3.0)] {
        let mut scene = lost_for(6.0);
        let before = attempts(&scene);
        boot_messaging(&mut scene);
        scene.run(fencer);
        scene.world.respawn(id(2), SubsystemId::Fencer);
        scene.run(controller);
        scene.world.respawn(id(2), SubsystemId::Controller);
        scene.run(3.0);
        let result = (attempts(&scene), scene.places("d"));
        assert_eq!(result, (before, vec![id(2)]), "after {fencer} s and {controller} s");
    }
}

#[test]
fn a_returning_node_without_a_controller_holds_up_no_stop_and_is_fenced_later() {
    let mut scene = lost_for(6.0);
    let before = attempts(&scene);
    boot_messaging(&mut scene);
    scene.world.respawn(id(2), SubsystemId::Fencer);
    scene.world.fault(Fault::Fencing(true));
    scene.world.fault(Fault::Fail(id(1), "p".into()));
    scene.run(18.0);
    assert_eq!((attempts(&scene), scene.did("p", "stop")), (before, vec![id(1)]));
    scene.run(6.0);
    assert_eq!((attempts(&scene), scene.places("d").len()), (before + 1, 1));
}
