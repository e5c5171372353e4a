//! One change removes resources and adds others, as a rename by `cibadmin --replace` does.

use std::time::Duration;

use cib_model::Document;
use cluster_messages::{CibUpdate, Scope, SubsystemId};

use crate::scene::{Bed, Scene, each_seed};
use crate::world::{Event, Fault, id};

fn group(name: &str, members: [&str; 3]) -> String {
    let members = members
        .map(|id| format!("<primitive id='{id}' class='ocf' provider='virtual' type='Dummy'/>"));
    format!("<group id='{name}'>{}</group>", members.concat())
}

/// Runs the group `old`, whose members take 3 s to stop.
fn start(bed: &Bed, seed: u64) -> Scene {
    let scene = bed.clone().resource(&group("old", ["disk", "app", "ip"])).settled(seed);
    for member in ["disk", "app", "ip"] {
        scene.reality().slow.insert((member.into(), "stop".into()), Duration::from_secs(3));
    }
    scene
}

fn rename(scene: &mut Scene, bed: &Bed) {
    replace(scene, &bed.clone().resource(&group("new", ["disk2", "app2", "ip2"])));
}

fn replace(scene: &mut Scene, bed: &Bed) {
    let cib = Document::parse(&bed.xml()).unwrap();
    let resources = cib.root().child("configuration").unwrap().child("resources").unwrap();
    let (scope, content) =
        (Scope::Section("resources".into()), Document::from_subtree(resources).into());
    scene.update(scene.dc(), CibUpdate::Replace { scope, content, keep_version: false });
}

/// Each stop began when the one before had ended, and then the new members started.
#[track_caller]
fn assert_replaced_in_order(scene: &Scene) {
    let mut deeds = scene.deeds();
    deeds.retain(|deed| matches!(&*deed.action, "start" | "stop"));
    let names =
        Vec::from_iter(deeds.iter().map(|deed| format!("{} {}", deed.action, deed.resource)));
    assert_eq!(
        names,
        ["stop ip", "stop app", "stop disk", "start disk2", "start app2", "start ip2"]
    );
    assert!(
        deeds[..4].windows(2).all(|it| it[1].at >= it[0].at + Duration::from_secs(3)),
        "{deeds:?}"
    );
}

#[test]
fn new_ids_start_after_the_removed_ones_have_stopped_in_their_old_order() {
    each_seed(|seed| {
        for has_new_dc in [false, true] {
            let mut scene = start(&Bed::three(), seed);
            rename(&mut scene, &Bed::three());
            scene.run(1.0);
            if has_new_dc {
                scene.world.fault(Fault::Crash(scene.dc(), SubsystemId::Controller));
            }
            scene.run(15.0);
            scene.settle();
            assert_replaced_in_order(&scene);
            assert_eq!(
                scene.select("//understudy_replaced|//understudy_stops_after", "id"),
                [""; 0]
            );
            scene.finish();
        }
    });
}

#[test]
fn a_rename_in_maintenance_takes_effect_in_order_when_that_ends() {
    each_seed(|seed| {
        let mut scene = start(&Bed::three(), seed);
        scene.set_option("maintenance-mode", "true");
        scene.settle();
        rename(&mut scene, &Bed::three());
        scene.settle();
        scene.set_option("maintenance-mode", "false");
        scene.run(15.0);
        scene.settle();
        assert_replaced_in_order(&scene);
        scene.finish();
    });
}

#[test]
fn only_the_new_ids_wait_for_a_failed_stop() {
    each_seed(|seed| {
        let bed = Bed::three().option("stonith-enabled", "false");
        let mut scene = start(&bed, seed);
        scene.world.fault(Fault::Break(scene.place("disk"), "disk".into(), "stop".into()));
        rename(&mut scene, &bed);
        scene.run(15.0);
        scene.reality().dies(id(2), "d");
        scene.run(15.0);
        scene.settle();
        assert_eq!((scene.places("disk2"), scene.places("d")), (vec![], vec![id(2)]));
    });
}

#[test]
fn nothing_waits_for_a_removed_resource_that_is_left_running() {
    each_seed(|seed| {
        let bed = Bed::three().option("stop-orphan-resources", "false");
        let mut scene = start(&bed, seed);
        rename(&mut scene, &bed);
        scene.settle();
        assert_eq!(["ip", "ip2"].map(|id| scene.places(id).len()), [1, 1]);
    });
}

#[test]
fn the_old_and_the_new_ids_never_run_together_whatever_fails_meanwhile() {
    each_seed(|seed| {
        let mut random = fastrand::Rng::with_seed(seed);
        for _ in 0..6 {
            let mut scene = start(&Bed::three(), seed);
            rename(&mut scene, &Bed::three());
            let node = id(random.u32(1..=3));
            let subsystems = [
                SubsystemId::Cib,
                SubsystemId::Controller,
                SubsystemId::Executor,
                SubsystemId::Scheduler,
            ];
            let crash = Fault::Crash(node, random.choice(subsystems).unwrap());
            let faults = [
                Fault::Kill(node),
                Fault::Shutdown(node),
                Fault::Standby(node, true),
                crash.clone(),
                crash,
            ];
            let fault = random.choice(faults).unwrap();
            let at = scene.world.now + Duration::from_millis(random.u64(0..9000));
            scene.world.schedule(at, Event::Fault(fault.clone()));
            scene.until("the new group", |world| {
                let reality = world.reality.lock().unwrap();
                let runs = |id| !reality.places(id).is_empty();
                assert!(
                    !(runs("disk2") && ["disk", "app", "ip"].into_iter().any(runs)),
                    "{fault:?} at {at:?}"
                );
                runs("ip2") && world.now > at
            });
        }
    });
}

#[test]
fn neither_another_rename_nor_a_cleanup_ends_the_wait_for_a_failed_stop() {
    each_seed(|seed| {
        let bed = Bed::three().option("stonith-enabled", "false");
        let mut scene = start(&bed, seed);
        let node = scene.place("disk");
        scene.world.fault(Fault::Break(node, "disk".into(), "stop".into()));
        rename(&mut scene, &bed);
        scene.run(15.0);
        replace(&mut scene, &bed.clone().resource(&group("third", ["disk3", "app3", "ip3"])));
        scene.run(5.0);
        scene.world.fault(Fault::CleanUp(node, "disk".into()));
        scene.run(15.0);
        assert_eq!((scene.places("disk"), scene.places("disk3")), (vec![node], vec![]));
        scene.reality().broken.clear();
        scene.world.fault(Fault::CleanUp(node, "disk".into()));
        scene.run(15.0);
        assert_eq!((scene.places("disk"), scene.places("ip3").len()), (vec![], 1));
    });
}

#[test]
fn a_member_behind_a_new_one_keeps_running_while_that_waits() {
    each_seed(|seed| {
        let bed = Bed::three().meta("resource-stickiness", "100");
        let mut scene = start(&bed.clone().resource(&group("kept", ["m1", "m2", "m3"])), seed);
        let longer = group("kept", ["m1", "m2", "m3"]).replace(
            "<primitive id='m2'",
            "<primitive id='new' class='ocf' provider='virtual' type='Dummy'/><primitive id='m2'",
        );
        replace(&mut scene, &bed.resource(&longer));
        scene.run(8.0);
        assert_eq!((scene.places("new").len(), scene.places("m3").len()), (0, 1));
        scene.run(5.0);
        scene.finish();
        assert_eq!((scene.places("new").len(), scene.places("m3").len()), (1, 1));
    });
}
