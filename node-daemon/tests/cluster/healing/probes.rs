//! The probes of a retry, and the copies that were started by hand.

use std::time::Duration;

use super::scenarios::with_rival;
use super::{ALL, bed, start};
use crate::scene::each_seed;
use crate::world::id;

#[test]
fn a_copy_that_was_started_by_hand_is_adopted_on_any_node() {
    each_seed(|seed| {
        for index in 0..2 {
            let mut scene = start(&with_rival(), seed);
            scene.outage("d", ALL);
            scene.run(40.0);
            scene.set_meta("target-role", "Stopped");
            scene.run(5.0);
            let node = ALL
                .iter()
                .copied()
                .map(id)
                .filter(|node| *node != scene.place("rival"))
                .nth(index)
                .unwrap();
            scene.reality().active.entry(node).or_default().insert("d".into());
            scene.mark();
            scene.set_meta("target-role", "Started");
            scene.run(30.0);
            assert_eq!((scene.places("d"), scene.changes()), (vec![node], vec![]));
        }
    });
}

#[test]
fn a_copy_that_is_started_by_hand_during_a_slow_retry_is_found() {
    each_seed(|seed| {
        for succeeds in [false, true] {
            let mut scene = start(&bed(&["app"]), seed);
            scene.outage("d", ALL);
            scene.run(40.0);
            scene.reality().slow.insert(("d".into(), "start".into()), Duration::from_secs(10));
            scene.until("an attempt", |world| !world.reality.lock().unwrap().pending.is_empty());
            scene.reality().broken.retain(|(node, ..), _| *node == id(2) && !succeeds);
            scene.reality().active.entry(id(3)).or_default().insert("d".into());
            scene.run(40.0);
            assert_eq!(scene.places("d").len(), 1);
            crate::assert_sound(&scene.world);
        }
    });
}

#[test]
fn a_copy_that_is_started_by_hand_during_a_slow_stop_gets_no_second_one() {
    each_seed(|seed| {
        for node in [id(1), id(3)] {
            let mut scene = start(&bed(&["app"]), seed);
            scene.outage("d", ALL);
            scene.run(40.0);
            scene.reality().slow.insert(("d".into(), "stop".into()), Duration::from_secs(10));
            scene.mark();
            while !scene.did("d", "stop").contains(&id(2)) {
                scene.run(0.5);
            }
            scene.run(3.0);
            scene.reality().broken.clear();
            scene.reality().active.entry(node).or_default().insert("d".into());
            scene.mark();
            scene.run(40.0);
            assert_eq!((scene.places("d"), scene.changes()), (vec![node], vec![]));
        }
    });
}

#[test]
fn a_fatal_probe_on_one_node_does_not_prevent_a_retry_on_the_others() {
    each_seed(|seed| {
        let mut bed = bed(&["app"]);
        bed.constraints += "<rsc_location id='never' rsc='d' node='node3' score='-INFINITY'/>";
        let mut scene = start(&bed, seed);
        scene.outage("d", ALL);
        scene.breaks("d", &["monitor"], &[3], 6);
        scene.run(40.0);
        scene.reality().broken.retain(|(node, ..), _| *node == id(3));
        scene.run(20.0);
        scene.mark();
        scene.run(700.0);
        assert_eq!((scene.places("d").len(), scene.changes()), (1, vec![]));
    });
}

#[test]
fn failed_probes_on_a_standby_neither_delay_nor_restart_a_group() {
    each_seed(|seed| {
        let mut bed = bed(&["ip", "disk", "db", "app"]);
        bed.constraints += "<rsc_location id='home' rsc='shop' node='node1' score='50'/>";
        let mut scene = start(&bed, seed);
        scene.outage("ip", ALL);
        scene.run(6.0);
        for member in ["disk", "db", "app"] {
            scene.breaks(member, &["monitor"], &[3], 1);
            scene.reality().slow.insert((member.into(), "stop".into()), Duration::from_secs(3));
        }
        scene.reality().broken.retain(|(_, resource, _), _| resource != "ip");
        scene.mark();
        scene.run(60.0);
        assert_eq!(
            (scene.did("app", "start"), scene.did("app", "stop")),
            (vec![id(1)], vec![id(3)])
        );
    });
}

#[test]
fn a_dependent_that_is_started_by_hand_gets_no_second_copy() {
    let ordered = "<rsc_order id='o' first='d' then='next'/>";
    let any_of = "<rsc_order id='o'><resource_set id='any' sequential='false' require-all='false'>\
        <resource_ref id='d'/></resource_set><resource_set id='then'><resource_ref id='next'/></resource_set></rsc_order>";
    let by_rule = "<rsc_location id='l' rsc='next'><rule id='r' score='-INFINITY'>\
        <expression id='e' attribute='ready' operation='not_defined'/></rule></rsc_location>";
    each_seed(|seed| {
        for (constraint, is_during_start) in [(ordered, true), (any_of, false), (by_rule, false)] {
            let mut bed = bed(&["app"]).service("next", id(1));
            bed.constraints += constraint;
            let mut scene = start(&bed, seed);
            scene.outage("d", ALL);
            scene.run(40.0);
            scene.world.mend();
            if is_during_start {
                scene.reality().slow.insert(("d".into(), "start".into()), Duration::from_secs(10));
                scene
                    .until("an attempt", |world| !world.reality.lock().unwrap().pending.is_empty());
                scene.run(2.0);
            }
            assert_eq!(scene.places("next"), [], "{constraint}");
            scene.reality().active.entry(id(3)).or_default().insert("next".into());
            scene.run(20.0);
            scene.reality().said.push((id(1), "ready".into(), Some("1".into())));
            scene.run(20.0);
            assert_eq!(scene.places("next").len(), 1, "{constraint}");
            let violations = scene.reality().violations.join("\n");
            assert!(!violations.contains("double start"), "{violations}");
        }
    });
}

#[test]
fn a_retry_that_is_interrupted_leaves_no_start_without_probes() {
    each_seed(|seed| {
        let mut scene = start(&bed(&["app"]), seed);
        scene.outage("d", ALL);
        scene.run(40.0);
        scene.reality().slow.insert(("d".into(), "start".into()), Duration::from_secs(5));
        scene.until("an attempt", |world| !world.reality.lock().unwrap().pending.is_empty());
        let node = scene.places("d")[0];
        scene.set_meta("target-role", "Stopped");
        scene.run(15.0);
        scene.world.mend();
        scene.reality().active.entry(node).or_default().insert("d".into());
        scene.set_meta("target-role", "Started");
        scene.run(60.0);
        assert_eq!(scene.places("d"), [node]);
    });
}
