use super::{ALL, bed, primitive, start};
use crate::chronicle::LINES;
use crate::scene::{Bed, Scene, each_seed};
use crate::world::{Fault, id};

#[test]
fn a_service_returns_after_an_outage_and_the_rest_of_its_group_keeps_running() {
    each_seed(|seed| {
        // Errors that ban from one node, and from all.
        for code in [1, 5, 6] {
            let mut scene = start(&bed(&["disk", "app"]), seed);
            scene.outage("app", ALL);
            scene.breaks("app", &["start"], ALL, code);
            scene.run(10.0);
            scene.mark();
            scene.run(300.0);
            assert!((15..25).contains(&scene.did("app", "start").len()), "{:?}", scene.changes());
            scene.assert_finding("The next attempt is");
            scene.world.mend();
            scene.run(30.0);
            assert_eq!(scene.place("app"), scene.place("disk"));
            scene.run(10.0);
            assert!(
                scene.changes().iter().all(|change| change.contains(" app ")),
                "{:?}",
                scene.changes()
            );
            let [down, back] = &scene.summaries()[..] else { panic!("{:?}", scene.summaries()) };
            assert!(down.starts_with("shop is down: ") && back.starts_with("shop is back on node"));
            assert!(!scene.findings().contains("fail"), "{}", scene.findings());
            scene.assert_safe();
        }
    });
}

#[test]
fn a_crash_loop_moves_and_returns_only_when_no_other_node_is_left() {
    each_seed(|seed| {
        let mut scene = start(&bed(&["app"]), seed);
        scene.breaks("d", &["monitor"], &[2], 7);
        scene.run(30.0);
        assert_eq!(scene.did("d", "stop"), [id(2); 3]);
        assert!(
            matches!(&scene.summaries()[..], [text] if text.starts_with("d has moved from node2")),
            "{:?}",
            scene.summaries()
        );
        scene.world.mend();
        scene.mark();
        scene.run(900.0);
        assert_eq!(scene.changes(), [""; 0]);
        scene.assert_finding("Resource d stays on node");
        scene.outage("d", &[1, 3]);
        scene.run(20.0);
        assert_eq!(scene.place("d"), id(2));
        scene.assert_safe();
    });
}

#[test]
fn an_address_does_not_hold_its_group_on_a_broken_node() {
    each_seed(|seed| {
        let mut scene = start(&bed(&["ip", "app"]), seed);
        scene.outage("app", ALL);
        scene.run(30.0);
        let broken = scene.place("ip");
        scene.reality().broken.retain(|(node, ..), _| *node == broken);
        scene.run(130.0);
        assert_ne!(scene.place("app"), broken);
    });
}

#[test]
fn a_replica_returns_without_a_failback() {
    each_seed(|seed| {
        let mut scene = start(&bed(&["app"]), seed);
        let first = scene.promoted()[0];
        scene.reality().scores.insert(first, 10_000);
        scene.outage("s", &[first.get()]);
        scene.run(60.0);
        scene.mark();
        scene.world.mend();
        scene.run(30.0);
        assert_eq!(
            (scene.places("s").len(), scene.changes().len()),
            (3, 1),
            "{:?}",
            scene.changes()
        );
        scene.run(900.0);
        assert_eq!(scene.changes().len(), 1);
        scene.world.fault(Fault::Standby(scene.promoted()[0], true));
        scene.run(5.0);
        assert_eq!(scene.promoted(), [first]);
    });
}

#[test]
fn what_an_administrator_has_chosen_stays() {
    each_seed(|seed| {
        for choice in ["stop", "block", "off"] {
            let mut scene = match choice {
                "off" => bed(&["app"]).settled(seed),
                policy => start(&bed(&["app"]).on_fail("d-monitor", policy), seed),
            };
            scene.outage("d", ALL);
            scene.run(30.0);
            scene.world.mend();
            scene.mark();
            scene.run(700.0);
            assert_eq!((scene.places("d"), scene.changes()), (vec![], vec![]), "{choice}");
        }
    });
}

#[test]
fn a_stop_that_fails_everywhere_costs_one_node() {
    each_seed(|seed| {
        let mut scene = start(&bed(&["app"]), seed);
        scene.outage("d", ALL);
        scene.breaks("d", &["stop"], ALL, 1);
        scene.run(400.0);
        scene.assert_finding("The stop is repeated until it succeeds");
        scene.world.mend();
        scene.run(30.0);
        assert_eq!(scene.place("d"), id(2));
        scene.run(200.0);
        assert_eq!(scene.fenced(), ["node2"]);

        // After the recovery, another failed stop is a new fault.
        scene.breaks("d", &["monitor", "stop"], &[2], 1);
        scene.until("fencing", |world| world.reality.lock().unwrap().fenced == ["node2"; 2]);
        scene.assert_safe();
    });
}

#[test]
fn stops_that_fail_together_fence_one_node_unless_the_configuration_demands_more() {
    each_seed(|seed| {
        let plain = bed(&["app"]).service("other", id(3));
        let mut with_ticket = plain.clone();
        with_ticket.constraints += "<rsc_ticket id='t' rsc='shop' ticket='site'/>";
        for (bed, count) in
            [(plain.clone(), 1), (plain.on_fail("d-stop", "fence"), 2), (with_ticket, 2)]
        {
            let mut scene = start(&bed, seed);
            scene.breaks("d", &["monitor", "stop"], &[2], 1);
            scene.breaks("other", &["monitor", "stop"], &[3], 1);
            scene.breaks("d", &["start"], ALL, 1);
            scene.breaks("other", &["start"], ALL, 1);
            scene.run(200.0);
            assert_eq!(std::collections::BTreeSet::from_iter(scene.fenced()).len(), count);
        }
    });
}

#[test]
fn a_fenced_remote_node_may_boot_slowly() {
    each_seed(|seed| {
        let mut scene = start(&bed(&["app"]).remotes(1).option("stonith-action", "off"), seed);
        scene.world.kill_remote(id(101));
        scene.run(300.0);
        assert_eq!(scene.fenced(), ["node101"]);
        scene.world.mend();
        scene.run(40.0);
        assert!(scene.places("s").contains(&id(101)));
        crate::assert_sound(&scene.world);
    });
}

#[test]
fn old_failures_block_neither_a_start_nor_the_escape_from_a_dead_link() {
    each_seed(|seed| {
        let mut scene = start(&bed(&["app", "ip"]), seed);
        scene.outage("d", ALL);
        for _ in 0..2 {
            scene.outage("app", &[scene.place("app").get()]);
            scene.run(10.0);
        }
        scene.set_meta("target-role", "Stopped");
        scene.world.mend();
        let last = scene.place("ip");
        scene.unplug(&[last.get()]);
        scene.run(6.0);
        assert_ne!(scene.place("ip"), last);
        assert_eq!(scene.select("//nvpair[starts-with(@name, 'fail-count-d#')]", "id"), [""; 0]);
    });
}

#[test]
fn an_expiry_during_maintenance_causes_no_failback() {
    each_seed(|seed| {
        let mut scene = start(&bed(&["app"]), seed);
        scene.outage("d", &[2]);
        scene.run(20.0);
        scene.mark();
        for (value, seconds) in [("true", 900.0), ("false", 300.0)] {
            scene.set_meta("maintenance", value);
            scene.run(seconds);
        }
        assert_eq!(scene.changes(), [""; 0]);
    });
}

#[test]
fn a_probe_that_has_ruled_a_node_out_is_repeated() {
    each_seed(|seed| {
        for code in [2, 5] {
            let mut scene = start(&bed(&["app"]), seed);
            scene.breaks("late", &["monitor"], ALL, code);
            let late = format!("<resources>{}</resources>", primitive("late", "Dummy", ""));
            scene.world.modify(id(1), 0, "resources", &late);
            scene.run(40.0);
            assert_eq!(scene.places("late"), []);
            scene.world.mend();
            scene.run(20.0);
            assert_eq!(scene.places("late").len(), 1);
        }
    });
}

#[test]
#[ignore = "many resources"]
fn forty_services_return_from_one_outage() {
    let names = Vec::from_iter((0..40).map(|number| format!("app{number}")));
    let resources: String = names.iter().map(|name| primitive(name, "Dummy", "")).collect();
    let mut scene = start(&bed(&["app"]).resource(&resources), 1);
    names.iter().for_each(|name| scene.outage(name, ALL));
    scene.run(20.0);
    scene.world.mend();
    scene.run(30.0);
    assert!(names.iter().all(|name| scene.places(name).len() == 1));
}

#[test]
fn an_attempt_that_hangs_delays_no_other_recovery() {
    each_seed(|seed| {
        let mut scene = start(&bed(&["app"]), seed);
        scene.outage("d", ALL);
        scene.run(60.0);
        scene
            .reality()
            .endless
            .extend(ALL.iter().map(|node| (id(*node), "d".to_owned(), "start".to_owned())));
        scene.until("an attempt", |world| !world.reality.lock().unwrap().pending.is_empty());
        let broken = scene.place("app");
        scene.outage("app", &[broken.get()]);
        scene.run(9.0);
        assert_ne!(scene.place("app"), broken);
    });
}

#[test]
fn fencing_is_retried_on_any_cluster_unless_it_has_a_limit() {
    each_seed(|seed| {
        for (bed, recovers) in
            [(Bed::three(), true), (Bed::three().option("stonith-max-attempts", "10"), false)]
        {
            let mut scene = bed.settled(seed);
            scene.world.fault(Fault::Fencing(false));
            scene.world.kill(id(2));
            scene.run(400.0);
            scene.world.fault(Fault::Fencing(true));
            scene.run(20.0);
            assert_eq!(scene.places("d").len(), usize::from(recovers));
        }
    });
}

#[test]
fn an_address_moves_only_to_a_working_link() {
    each_seed(|seed| {
        let mut bed = bed(&["app", "ip"]);
        bed.constraints += "<rsc_location id='one' rsc='shop' node='node1' score='50'/><rsc_location id='two' rsc='shop' node='node2' score='40'/>";
        let mut scene = start(&bed, seed);
        let mut moves = |unplugged: &[u32], seconds| {
            scene.mark();
            scene.unplug(unplugged);
            scene.run(seconds);
            assert_eq!(scene.did("ip", "stop").len(), scene.did("ip", "start").len());
            Vec::from_iter(scene.did("ip", "start").iter().map(|node| node.get()))
        };
        // A blip, and a switch whose ports return one by one.
        for (unplugged, seconds) in
            [(&[1][..], 1.0), (&[], 30.0), (&[1], 0.5), (ALL, 60.0), (&[1], 3.0), (&[], 30.0)]
        {
            assert_eq!(moves(unplugged, seconds), [0; 0], "{unplugged:?}");
        }
        assert_eq!(moves(&[1, 2], 2.5), [3]);
        assert_eq!(moves(ALL, 60.0), [0; 0]);
        assert_eq!(moves(&[1, 3], 15.0), [2]);
        assert_eq!(moves(&[], 30.0), [1]);
        assert_eq!(scene.select("//understudy_link_ban | //understudy_dead_link", "id"), [""; 0]);
        assert_eq!(
            scene.summaries()[..2],
            ["shop is down: link eth1 of node1 is down", "shop is back on node1"]
        );
        scene.assert_safe();
    });
}

#[test]
fn a_monitor_tolerates_failures_below_its_threshold() {
    each_seed(|seed| {
        let mut scene = start(&bed(&["app"]).resource(&primitive("flaky", "Dummy", "")), seed);
        let threshold = "<op id='flaky-m'><meta_attributes id='t'><nvpair id='t3' name='failure-threshold' value='3'/></meta_attributes></op>";
        scene.world.modify(id(1), 0, "resources", threshold);
        for seconds in [10.0, 10.0, 16.0] {
            scene.run(7.0);
            assert_eq!(scene.changes(), [""; 0]);
            assert!(!scene.findings().contains("flaky"), "{}", scene.findings());
            scene.breaks("flaky", &["monitor"], ALL, 7);
            scene.run(6.0);
            scene.assert_finding("recovery follows 3 failures in a row");
            scene.run(seconds - 6.0);
            scene.world.mend();
        }
        assert_eq!(scene.did("flaky", "stop").len(), 1);
    });
}

#[test]
fn the_loss_of_the_dc_gives_one_message_for_its_resource() {
    each_seed(|seed| {
        let mut scene = start(&bed(&["app"]), seed);
        let dc = scene.dc();
        let prefer = format!(
            "<constraints><rsc_location id='here' rsc='shop' node='node{dc}' score='50'/></constraints>"
        );
        scene.world.modify(dc, 0, "constraints", &prefer);
        scene.run(10.0);
        scene.delete("//rsc_location[@id='here']");
        scene.run(10.0);
        scene.reality().alerts.clear();
        scene.world.kill(dc);
        scene.run(60.0);
        let own =
            Vec::from_iter(scene.summaries().into_iter().filter(|text| text.starts_with("shop")));
        let expected =
            format!("shop has moved from node{dc} to node{}: node node{dc} ", scene.place("app"));
        assert!(matches!(&own[..], [text] if text.starts_with(&expected)), "{own:?}");
    });
}

/// A service cannot start, one crashes after each start, or a node cannot be fenced. The last blocks all starts, so they
/// are played separately.
fn fail_for(minutes: u32) {
    assert_bounded(minutes, |scene| scene.outage("app", ALL));
    assert_bounded(minutes, |scene| scene.breaks("d", &["monitor"], ALL, 7));
    assert_bounded(minutes, |scene| {
        scene.world.fault(Fault::Fencing(false));
        scene.world.kill(id(2));
    });
}

fn assert_bounded(minutes: u32, fault: impl Fn(&mut Scene)) {
    let mut scene = start(&bed(&["app"]), 1);
    scene.reality().recorder.is_on = false;
    fault(&mut scene);
    let sample = |scene: &mut Scene| {
        LINES.set(0);
        scene.run(300.0);
        let size = scene.world.nodes[&scene.dc()].cib.document().to_xml().len();
        (size, LINES.get(), scene.epoch(), scene.reality().alerts.len())
    };
    let (size, lines, epoch, alerts) = sample(&mut scene);
    println!(
        "first 5 minutes: CIB {size} bytes, {lines} log lines, {alerts} alerts, {:?}",
        scene.summaries()
    );
    for _ in 1..minutes / 5 {
        let later = sample(&mut scene);
        assert!(
            later.0 < size * 5 / 4
                && later.1 < lines * 11 / 10
                && (later.2, later.3) == (epoch, alerts),
            "{later:?}"
        );
    }
    println!("last 5 minutes: {} log lines", LINES.get());
}

#[test]
fn a_lasting_failure_grows_nothing() {
    fail_for(15);
}

#[test]
#[ignore = "simulates a day"]
fn a_day_of_failure_grows_nothing() {
    fail_for(24 * 60);
}
