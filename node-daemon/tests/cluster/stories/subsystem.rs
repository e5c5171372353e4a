//! One subsystem of a node crashes and is started again.

use std::time::Duration;

use cluster_messages::{NodeId, SubsystemId, ToController};

use crate::agents::{Deed, FenceMode};
use crate::assert_sound;
use crate::scene::{Bed, Scene, each_seed};
use crate::world::{Event, Fault, id, name};

/// A subsystem of a node crashes and is back after this time.
fn crash(scene: &mut Scene, node: NodeId, subsystem: SubsystemId, millis: u64) {
    scene.world.take_down(node, subsystem);
    let at = scene.world.now + Duration::from_millis(millis);
    scene.world.schedule(at, Event::Respawn(node, subsystem));
}

const SUBSYSTEMS: [SubsystemId; 6] = [
    SubsystemId::Scheduler,
    SubsystemId::Attributes,
    SubsystemId::Executor,
    SubsystemId::Fencer,
    SubsystemId::Cib,
    SubsystemId::Controller,
];

/// Whether anything that runs was touched.
fn assert_untouched(scene: &Scene, subsystem: SubsystemId) {
    assert_eq!(scene.changes(), [] as [&str; 0], "{subsystem}");
}

#[test]
fn back_at_once_it_touches_nothing_that_runs() {
    each_seed(|seed| {
        for subsystem in SUBSYSTEMS {
            for of_dc in [false, true] {
                let mut scene = Bed::three().settled(seed);
                scene.run(13.0);
                let node = if of_dc { scene.dc() } else { scene.other_than(&[]) };
                scene.mark();
                crash(&mut scene, node, subsystem, 0);
                scene.run(0.1);
                scene.settle();
                if scene.fenced().is_empty() {
                    assert_untouched(&scene, subsystem);
                }
                scene.run(13.0);
                scene.finish();
                assert!(scene.fenced().is_empty(), "{subsystem} of node {node}, DC {of_dc}");
                assert_eq!((scene.place("d"), scene.places("s").len()), (id(2), 3));
                assert_eq!(
                    scene.select("//nvpair[contains(@name,'fail-count')]", "name"),
                    [] as [&str; 0]
                );
            }
        }
    });
}

/// Another node leads by then, and knows of the loss only by hearsay. Were this one fenced, the cluster could lose its
/// quorum when a third dies.
#[test]
fn a_dc_whose_controller_is_started_again_soon_is_not_fenced() {
    each_seed(|seed| {
        for millis in [5, 50, 500] {
            let mut scene = Bed::three().settled(seed);
            let dc = scene.dc();
            crash(&mut scene, dc, SubsystemId::Controller, millis);
            scene.run(2.0);
            scene.settle();
            assert_eq!(scene.fenced(), [] as [&str; 0], "back after {millis} ms");
            assert_ne!(scene.dc(), dc);
            scene.finish();
        }
    });
}

#[test]
fn a_controller_may_be_away_for_the_tolerance_even_if_another_node_dies() {
    each_seed(|seed| {
        let mut scene = Bed::of(5).settled(seed);
        let tolerance = ToController::Tolerance(Duration::from_secs(10));
        let (dc, node) = (scene.dc(), scene.other_than(&[]));
        let dead = scene.other_than(&[node]);
        scene.world.deliver_from(
            SubsystemId::Messaging,
            dc,
            SubsystemId::Controller,
            tolerance.into(),
        );
        crash(&mut scene, node, SubsystemId::Controller, 8000);
        scene.run(0.5);
        scene.world.fault(Fault::Kill(dead));
        scene.run(20.0);
        assert_eq!(scene.fenced(), [name(dead)]);
    });
}

#[test]
fn a_failover_continues_when_the_scheduler_or_fencer_of_the_dc_is_back() {
    each_seed(|seed| {
        for subsystem in [SubsystemId::Scheduler, SubsystemId::Fencer] {
            let mut scene = Bed::three().settled(seed);
            let (dc, dead) = (scene.dc(), scene.other_than(&[]));
            crash(&mut scene, dc, subsystem, 8000);
            scene.world.fault(Fault::Kill(dead));
            scene.run(11.0);
            assert_eq!((scene.dc(), scene.fenced()), (dc, vec![name(dead)]), "{subsystem}");
        }
    });
}

#[test]
fn a_controller_that_is_away_too_long_has_its_node_fenced() {
    each_seed(|seed| {
        let mut scene = Bed::three().settled(seed);
        let node = scene.other_than(&[]);
        crash(&mut scene, node, SubsystemId::Controller, 8000);
        scene.until("fencing", |world| !world.reality.lock().unwrap().fenced.is_empty());
        scene.until("its return", |world| world.nodes.len() == 3);
        scene.settle();
        assert_eq!(scene.fenced(), [name(node)]);
        assert_eq!((scene.place("d"), scene.places("s").len()), (id(2), 3));
        scene.finish();
    });
}

#[test]
fn back_while_its_node_is_being_fenced_it_waits_for_the_end_of_it() {
    each_seed(|seed| {
        for millis in [2, 20, 60, 120, 200] {
            let mut scene = Bed::three().settled(seed);
            let node = scene.other_than(&[]);
            crash(&mut scene, node, SubsystemId::Controller, millis);
            scene.run(1.0);
            scene.until("whole", |world| world.nodes.len() == 3 && world.is_stable());
            scene.settle();
            assert_eq!((scene.place("d"), scene.places("s").len()), (id(2), 3));
            scene.finish();
        }
    });
}

/// Its executor has begun anew under a running service, and the others have not heard of it: their controllers have
/// begun anew, too.
#[test]
fn a_node_lost_before_its_services_were_looked_for_again_is_fenced() {
    each_seed(|seed| {
        for nodes in [2, 3] {
            for millis in [2, 4, 6, 10] {
                let quorum = if nodes == 2 { "1" } else { "0" };
                let mut scene = Bed::of(nodes).quorum("two_node", quorum).settled(seed);
                let node = scene.place("d");
                scene.reality().fencing = FenceMode::Fails;
                scene.world.fault(Fault::Crash(node, SubsystemId::Executor));
                scene.run(millis as f64 / 1000.0);
                scene.world.fault(Fault::Cut(vec![node]));
                for other in (1..=nodes).map(id).filter(|other| *other != node) {
                    crash(&mut scene, other, SubsystemId::Controller, 20);
                }
                // Whoever hears of no DC waits for one, and then takes over.
                scene.run(40.0);
                assert_sound(&scene.world);
                let ordered = scene.reality().orders.iter().any(|(_, _, of)| *of == name(node));
                assert!(ordered, "{} is not fenced", name(node));
            }
        }
    });
}

#[test]
fn a_cib_manager_comes_back_with_the_configuration_and_gets_the_rest() {
    each_seed(|seed| {
        let mut scene = Bed::three().settled(seed);
        let node = scene.other_than(&[]);
        scene.set_option("written", "yes");
        scene.run(0.5);
        crash(&mut scene, node, SubsystemId::Cib, 20);
        scene.run(0.2);
        scene.settle();
        scene.until("whole", |world| world.nodes.len() == 3 && world.is_stable());
        assert_eq!(scene.select_at(node, "//nvpair[@name='written']", "value"), ["yes"]);
        scene.finish();
    });
}

/// Whoever plans anew has to reckon with what was ordered before, wherever that is: in the executor, which may not
/// even have begun it, or forgotten by the controller that ordered it.
#[test]
fn a_start_under_way_is_known_to_whoever_plans_anew() {
    each_seed(|seed| {
        for slow in [1, 4000] {
            for millis in [1, 3, 10, 30, 60] {
                for of_dc in [false, true] {
                    let mut scene =
                        Bed::three().meta("target-role", "Stopped").settled(seed + millis);
                    let slowly = Duration::from_millis(slow);
                    scene.reality().slow.insert(("d".to_owned(), "start".to_owned()), slowly);
                    scene.set_meta("target-role", "Started");
                    scene.run(millis as f64 / 1000.0);
                    let node = if of_dc { scene.dc() } else { id(2) };
                    scene.world.modify(
                        id(1),
                        0,
                        "constraints",
                        "<rsc_location id='d-prefers' rsc='d' node='node3' score='10'/>",
                    );
                    crash(&mut scene, node, SubsystemId::Controller, 20);
                    scene.run(6.0);
                    scene.settle();
                    assert_eq!(scene.place("d"), id(3));
                    scene.finish();
                }
            }
        }
    });
}

#[test]
fn a_dc_without_attribute_manager_plans_all_the_same() {
    each_seed(|seed| {
        let mut scene = Bed::three().settled(seed);
        let dc = scene.dc();
        crash(&mut scene, dc, SubsystemId::Attributes, 3000);
        scene.set_meta("target-role", "Stopped");
        scene.run(0.5);
        assert_eq!(scene.did("d", "stop"), [id(2)]);
        scene.run(3.0);
        scene.finish();
    });
}

/// The next DC writes what each node tells when it is let in. What the node records just after that is newer.
#[test]
fn a_stop_that_ends_while_its_node_is_let_in_by_the_next_dc_is_recorded() {
    let role = |resource: &str, role: &str| {
        format!(
            "<primitive id='{resource}'><meta_attributes id='{resource}-now'><nvpair id='{resource}-role' \
             name='target-role' value='{role}'/></meta_attributes></primitive>"
        )
    };
    each_seed(|seed| {
        let mut scene = Bed::three().remotes(1).service("r", id(101)).settled(seed);
        for resource in ["d", "r"] {
            let stop = (resource.to_owned(), "stop".to_owned());
            scene.reality().slow.insert(stop, Duration::from_millis(40));
            for step in crate::thinned(0..20) {
                let before = scene.reality().deeds.len();
                scene.world.modify(id(1), 0, "resources", &role(resource, "Stopped"));
                scene.until("the stop", |world| {
                    let deeds = &world.reality.lock().unwrap().deeds;
                    let is_stop = |deed: &Deed| deed.resource == resource && deed.action == "stop";
                    deeds[before..].iter().any(is_stop)
                });
                scene.run(0.030 + f64::from(step) * 0.0005);
                scene.world.modify(id(1), 0, "resources", &role(resource, "Started"));
                let dc = scene.dc();
                crash(&mut scene, dc, SubsystemId::Controller, 5);
                scene.run(2.0);
                scene.settle();
                assert_eq!(scene.places(resource).len(), 1, "{resource}, step {step}");
            }
        }
        scene.finish();
    });
}
