//! Things that go wrong while the cluster keeps its hands off.

use std::time::Duration;

use cluster_messages::{NodeId, SubsystemId};

use crate::scene::{Bed, Scene, each_seed};
use crate::world::{Command, Fault, id};

#[test]
fn what_dies_in_maintenance_is_found_when_it_ends() {
    each_seed(|seed| {
        let mut scene = Bed::three().settled(seed);
        scene.set_option("maintenance-mode", "true");
        scene.settle();
        scene.reality().dies(id(2), "d");
        scene.run(30.0);
        assert_eq!(scene.changes(), [] as [String; 0]);
        scene.set_option("maintenance-mode", "false");
        scene.run(12.0);
        scene.settle();
        assert_eq!(scene.place("d"), id(2));
        assert!(scene.fenced().is_empty());
        scene.finish();
    });
}

#[test]
fn a_node_that_crashes_in_maintenance_is_fenced_and_its_services_start_when_it_ends() {
    each_seed(|seed| {
        let mut scene = Bed::three().settled(seed);
        scene.set_option("maintenance-mode", "true");
        scene.settle();
        scene.world.kill(id(2));
        scene.run(40.0);
        scene.settle();
        assert_eq!(scene.did("d", "start"), [] as [NodeId; 0]);
        scene.set_option("maintenance-mode", "false");
        scene.until("whole", |world| world.nodes.len() == 3);
        scene.settle();
        assert_eq!((scene.place("d"), scene.places("s").len()), (id(2), 3));
        scene.finish();
    });
}

#[test]
fn one_node_in_maintenance_keeps_what_it_has_whatever_happens_to_its_daemons() {
    each_seed(|seed| {
        let mut scene = Bed::three().settled(seed);
        let text = "<node id='2'><instance_attributes id='nodes-2'><nvpair id='nodes-2-maintenance' \
                    name='maintenance' value='true'/></instance_attributes></node>";
        scene.world.modify(id(1), 0, "nodes", text);
        scene.settle();
        assert_eq!(scene.changes(), [] as [String; 0]);
        scene.world.take_down(id(2), SubsystemId::Executor);
        scene.world.respawn(id(2), SubsystemId::Executor);
        scene.settle();
        assert_eq!(scene.changes(), [] as [String; 0]);
        scene.delete("//nvpair[@name='maintenance']");
        scene.settle();
        assert_eq!(scene.changes(), [] as [String; 0]);
        assert_eq!(scene.place("d"), id(2));
        assert!(
            !scene.select("//node_state[@id='2']//lrm_rsc_op[@interval='10000']", "id").is_empty()
        );
        scene.finish();
    });
}

#[test]
fn a_resource_that_is_not_managed_is_watched_and_left_alone() {
    each_seed(|seed| {
        let mut scene = Bed::three().settled(seed);
        scene.set_meta("is-managed", "false");
        scene.settle();
        scene.reality().dies(id(2), "d");
        scene.run(25.0);
        scene.settle();
        assert_eq!(scene.changes(), [] as [String; 0]);
        assert!(scene.attribute(id(2), "fail-count-d#monitor_10000").is_some(), "it was watched");
        scene.set_meta("is-managed", "true");
        scene.settle();
        assert_eq!(scene.places("d").len(), 1);
        scene.finish();
    });
}

/// The ways to begin or end a maintenance that covers `d`.
const SCOPES: [fn(&mut Scene, bool); 4] = [
    |scene, on| scene.set_option("maintenance-mode", &on.to_string()),
    |scene, on| scene.set_meta("maintenance", &on.to_string()),
    |scene, on| scene.set_meta("is-managed", &(!on).to_string()),
    |scene, on| scene.world.fault(Fault::Admin(id(2), Command::NodeMaintenance(on))),
];

fn move_by_hand(scene: &Scene) {
    scene.reality().dies(id(2), "d");
    scene.reality().active.entry(id(3)).or_default().insert("d".into());
}

#[test]
fn a_service_that_was_moved_by_hand_is_found_however_maintenance_ends() {
    each_seed(|seed| {
        for (number, switch) in SCOPES.into_iter().enumerate() {
            let mut scene = Bed::three().meta("resource-stickiness", "100").settled(seed);
            switch(&mut scene, true);
            scene.settle();
            move_by_hand(&scene);
            if seed % 2 == 0 {
                scene.world.fault(Fault::Crash(scene.dc(), SubsystemId::Controller));
                scene.run(3.0);
                scene.settle();
            }
            switch(&mut scene, false);
            scene.settle();
            assert_eq!((scene.places("d"), scene.changes()), (vec![id(3)], vec![]), "{number}");
            assert_eq!(scene.select("//understudy_unmanaged", "text"), [""; 0]);
            scene.finish();
        }
    });
}

#[test]
fn the_end_of_maintenance_probes_each_node_once_and_changes_nothing() {
    each_seed(|seed| {
        for switch in SCOPES {
            let mut scene = Bed::three().settled(seed);
            switch(&mut scene, true);
            scene.settle();
            scene.mark();
            switch(&mut scene, false);
            scene.settle();
            let mut probed = scene.did("d", "monitor");
            probed.sort();
            assert_eq!((probed, scene.changes()), ([1, 2, 3].map(id).into(), vec![]));
            scene.finish();
        }
    });
}

#[test]
fn a_maintenance_counts_even_if_it_ends_before_the_scheduler_has_run() {
    each_seed(|seed| {
        let bed = Bed::three().meta("resource-stickiness", "100").service("slow", id(1));
        let mut scene = bed.settled(seed);
        scene.reality().slow.insert(("slow".into(), "start".into()), Duration::from_secs(15));
        scene.reality().dies(id(1), "slow");
        while scene.did("slow", "start").is_empty() {
            scene.run(0.2);
        }
        scene.set_meta("maintenance", "true");
        scene.run(1.0);
        move_by_hand(&scene);
        scene.set_meta("maintenance", "false");
        scene.run(20.0);
        scene.settle();
        assert_eq!((scene.places("d"), scene.did("d", "start")), (vec![id(3)], vec![]));
        scene.finish();
    });
}

#[test]
fn a_slow_probe_after_maintenance_delays_no_failover_of_another_service() {
    each_seed(|seed| {
        let mut scene = Bed::three().service("other", id(3)).settled(seed);
        scene.set_meta("maintenance", "true");
        scene.settle();
        scene.reality().slow.insert(("d".into(), "monitor".into()), Duration::from_secs(18));
        scene.set_meta("maintenance", "false");
        scene.run(1.0);
        scene.world.kill(id(3));
        scene.run(14.0);
        assert_ne!(scene.did("other", "start"), []);
        scene.reality().slow.clear();
        scene.until("whole", |world| world.nodes.len() == 3);
        scene.settle();
        scene.finish();
    });
}

#[test]
fn the_end_of_maintenance_does_not_end_the_effect_of_on_fail() {
    each_seed(|seed| {
        for policy in ["stop", "block", "standby"] {
            let mut scene = Bed::three().on_fail("d-monitor", policy).settled(seed);
            scene.reality().dies(id(2), "d");
            scene.run(15.0);
            scene.settle();
            scene.mark();
            for is_on in ["true", "false"] {
                scene.set_option("maintenance-mode", is_on);
                scene.settle();
            }
            assert_eq!(scene.changes(), [""; 0], "{policy}");
        }
    });
}

#[test]
fn the_probes_do_not_revive_the_monitor_of_a_former_role() {
    each_seed(|seed| {
        let mut scene = Bed::three().meta("resource-stickiness", "100").settled(seed);
        let former = scene.promoted()[0];
        for is_on in [true, false] {
            scene.world.fault(Fault::Standby(former, is_on));
            scene.run(3.0);
            scene.settle();
        }
        scene.mark();
        for is_on in ["true", "false"] {
            scene.set_option("maintenance-mode", is_on);
            scene.settle();
        }
        assert_eq!(scene.changes(), [""; 0]);
        let monitors =
            format!("//node_state[@id='{former}']//lrm_resource[@id='s']/*[@interval!='0']");
        assert_eq!(scene.select(&monitors, "rc-code").len(), 1);
        scene.finish();
    });
}
