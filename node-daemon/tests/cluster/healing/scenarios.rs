use std::time::Duration;

use super::{ALL, bed, primitive, start};
use crate::agents::Role;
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
            let findings = scene.findings();
            assert!(
                ["The next attempt is", "is being retried"]
                    .iter()
                    .any(|text| findings.contains(text)),
                "{findings}"
            );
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
            // `disk` is a service here, so the bans that keep it in place stay. A fatal error has left none.
            assert_eq!(scene.findings().contains("Fail count"), code != 6, "{}", scene.findings());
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
        scene.assert_finding("allowing it on node2 again would interrupt d");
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
fn a_retried_replica_is_promoted_once_a_score_shifts_in_its_favour() {
    each_seed(|seed| {
        for cause in ["preference", "connectivity"] {
            let mut bed = bed(&["app"]);
            bed.constraints += "<rsc_location id='home' rsc='s-clone' role='Promoted' node='node1' score='100'/>\
                <rsc_location id='never' rsc='s-clone' role='Promoted' node='node3' score='-INFINITY'/>\
                <rsc_location id='net' rsc='shop'><rule id='r' score-attribute='pingd'>\
                <expression id='e' attribute='pingd' operation='defined'/></rule></rsc_location>\
                <rsc_colocation id='c' rsc='shop' with-rsc='s-clone' with-rsc-role='Promoted' score='INFINITY'/>";
            let mut scene = start(&bed, seed);
            let report = |scene: &mut Scene, node, name: &str, value: &str| {
                scene.reality().said.push((id(node), name.to_owned(), Some(value.to_owned())));
                scene.run(10.0);
            };
            [1, 2].into_iter().for_each(|node| report(&mut scene, node, "pingd", "1000"));
            scene.outage("s", &[1]);
            scene.run(10.0);
            // The connectivity returns after the replica, and is no new reason.
            report(&mut scene, 1, "pingd", "0");
            scene.world.mend();
            scene.run(30.0);
            report(&mut scene, 1, "pingd", "1000");
            scene.run(900.0);
            assert_eq!((scene.places("s").len(), scene.promoted()), (3, vec![id(2)]));
            scene.assert_finding("s-clone stays on node2");
            if cause == "preference" {
                scene.world.modify(
                    id(1),
                    0,
                    "constraints",
                    "<rsc_location id='home' score='5000'/>",
                );
            } else {
                report(&mut scene, 2, "pingd", "0");
            }
            scene.run(20.0);
            assert_eq!(scene.promoted(), [id(1)], "{cause}");
            assert_eq!(scene.select("//understudy_no_failback", "id"), [""; 0]);
        }
    });
}

#[test]
fn a_replica_returns_with_its_storage_and_without_a_failback() {
    each_seed(|seed| {
        let storage = format!("<clone id='webs'>{}</clone>", primitive("web", "Filesystem", ""));
        let mut bed = bed(&["app"]).resource(&storage);
        bed.constraints += "<rsc_location id='home' rsc='s-clone' role='Promoted' node='node1' score='500'/>\
            <rsc_order id='o' first='webs' then='s-clone'/>\
            <rsc_colocation id='c' rsc='s-clone' with-rsc='webs' score='INFINITY'/>";
        let mut scene = start(&bed, seed);
        let interleave = "<rsc_defaults><meta_attributes id='all'><nvpair id='all-i' name='interleave' value='true'/>\
            </meta_attributes></rsc_defaults>";
        scene.world.modify(id(1), 0, "rsc_defaults", interleave);
        scene.outage("web", &[1]);
        scene.run(20.0);
        scene.world.mend();
        scene.mark();
        scene.run(30.0);
        assert_eq!(scene.changes(), ["start web node1", "start s node1"]);
    });
}

#[test]
fn a_replica_with_a_fatal_error_does_not_stop_its_primary() {
    each_seed(|seed| {
        for action in ["monitor", "start"] {
            let mut scene = start(&bed(&["app"]), seed);
            let primary = scene.promoted()[0];
            let broken = scene.other_than(&[primary]).get();
            scene.outage("s", &[broken]);
            scene.run(7.0);
            scene.breaks("s", &[action], &[broken], 6);
            scene.run(60.0);
            assert!(!scene.did("s", "stop").contains(&primary), "{action}");
        }
    });
}

#[test]
fn retries_move_nothing_to_balance_the_nodes() {
    let names = ["one", "two", "free1", "free2", "free3", "free4"];
    let resources = names.map(|name| primitive(name, "Dummy", "")).concat();
    let zero = "<rsc_defaults><meta_attributes id='all'><nvpair id='zero' name='resource-stickiness' value='0'/>\
        </meta_attributes></rsc_defaults>";
    each_seed(|seed| {
        for is_zero in [false, true] {
            let mut scene = start(&bed(&["app"]).resource(&resources), seed);
            scene.delete("//rsc_defaults//nvpair[@name='resource-stickiness']");
            if is_zero {
                scene.world.modify(id(1), 0, "rsc_defaults", zero);
            }
            let has_moved =
                |scene: &Scene| names[2..].iter().any(|name| !scene.did(name, "stop").is_empty());
            for name in &names[..2] {
                scene.outage(name, ALL);
                scene
                    .reality()
                    .slow
                    .insert(((*name).into(), "start".into()), Duration::from_secs(1));
            }
            scene.run(20.0);
            scene.mark();
            scene.run(60.0);
            assert!(!has_moved(&scene), "{:?}", scene.changes());
            scene.world.mend();
            scene.run(30.0);
            assert!(names.iter().all(|name| scene.places(name).len() == 1));
            assert!(is_zero || !has_moved(&scene));
        }
    });
}

#[test]
fn a_failover_does_not_wait_for_the_retry_of_a_replica() {
    each_seed(|seed| {
        let mut scene = start(&bed(&["app"]), seed);
        let check = "<meta_attributes id='s-meta'><nvpair id='check' name='health-check' value='80'/></meta_attributes>";
        scene.world.modify(id(1), 0, "resources", check);
        let primary = scene.promoted()[0];
        let replica = scene.other_than(&[primary]);
        scene.outage("s", &[replica.get()]);
        scene.run(20.0);
        scene.world.mend();
        scene.reality().unhealthy.insert((replica, "s".into()));
        scene.run(17.0);
        assert!(scene.places("s").contains(&replica));
        scene.world.fault(Fault::Standby(primary, true));
        scene.run(2.0);
        assert!(matches!(scene.promoted()[..], [node] if node != primary));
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
        scene.run(90.0);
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
fn related_stops_that_fail_together_fence_one_node_for_two_minutes() {
    each_seed(|seed| {
        let unrelated = bed(&["app"]).service("other", id(3));
        let mut plain = unrelated.clone();
        plain.constraints += "<rsc_order id='o1' first='s-clone' then='d' kind='Optional'/>\
                              <rsc_order id='o2' first='s-clone' then='other' kind='Optional'/>";
        let mut with_ticket = plain.clone();
        with_ticket.constraints += "<rsc_ticket id='t' rsc='shop' ticket='site'/>";
        for (bed, count) in [
            (plain.clone(), 1),
            (plain.on_fail("d-stop", "fence"), 2),
            (with_ticket, 2),
            (unrelated, 2),
        ] {
            let mut scene = start(&bed, seed);
            scene.breaks("d", &["monitor", "stop"], &[2], 1);
            scene.breaks("other", &["monitor", "stop"], &[3], 1);
            scene.breaks("d", &["start"], ALL, 1);
            scene.breaks("other", &["start"], ALL, 1);
            for (seconds, count) in [(100.0, count), (40.0, 2)] {
                scene.run(seconds);
                assert_eq!(std::collections::BTreeSet::from_iter(scene.fenced()).len(), count);
            }
        }
    });
}

#[test]
fn a_stop_that_fails_in_a_retry_causes_fencing_only_for_another_service() {
    each_seed(|seed| {
        for address_fails in [false, true] {
            let mut scene = start(&bed(&["ip", "db", "app"]), seed);
            scene.outage("app", ALL);
            scene.run(30.0);
            let node = scene.place("db");
            scene.mark();
            scene.breaks("app", &["stop"], &[node.get()], 1);
            scene.run(160.0);
            scene.assert_finding("the stop was part of a retry");
            assert_eq!((scene.did("db", "stop"), scene.fenced()), (vec![], vec![]));
            if address_fails {
                scene.reality().dies(node, "ip");
                scene.until("fencing", |world| !world.reality.lock().unwrap().fenced.is_empty());
            }
            scene.world.mend();
            scene.run(30.0);
            assert_eq!(
                (scene.places("app").len(), scene.fenced().len()),
                (1, usize::from(address_fails))
            );
        }
    });
}

#[test]
fn a_service_that_has_just_returned_can_leave_a_node_that_shuts_down() {
    each_seed(|seed| {
        let mut scene = start(&bed(&["app"]), seed);
        scene.outage("d", ALL);
        scene.run(20.0);
        scene.world.mend();
        scene.until("a start", |world| {
            ALL.iter().any(|node| world.reality.lock().unwrap().runs(id(*node), "d", Role::Active))
        });
        scene.run(1.2);
        let node = scene.place("d");
        scene.world.fault(Fault::Shutdown(node));
        scene.run(1.0);
        assert_ne!(scene.place("d"), node);
    });
}

#[test]
fn a_primary_that_keeps_crashing_tries_each_broken_replica_once() {
    each_seed(|seed| {
        let mut scene = start(&bed(&["app"]), seed);
        let primary = scene.promoted()[0];
        let replicas = Vec::from_iter(ALL.iter().copied().filter(|node| *node != primary.get()));
        scene.breaks("s", &["promote"], &replicas, 1);
        for _ in 0..10 {
            scene.reality().failing.insert((primary, "s".into()));
            scene.run(15.0);
            assert_eq!(scene.promoted(), [primary]);
        }
        assert_eq!(scene.did("s", "promote").iter().filter(|node| **node != primary).count(), 2);
    });
}

#[test]
fn the_crashes_of_a_replica_do_not_change_which_one_is_promoted() {
    each_seed(|seed| {
        let mut scene = start(&bed(&["app"]), seed);
        let primary = scene.promoted()[0];
        let best = ALL.iter().copied().map(id).find(|node| *node != primary).unwrap();
        scene.reality().scores.insert(best, 8);
        for _ in 0..3 {
            scene.reality().failing.insert((best, "s".into()));
            scene.run(15.0);
        }
        scene.world.fault(Fault::Standby(primary, true));
        scene.run(5.0);
        assert_eq!(scene.promoted(), [best]);
    });
}

/// `app` runs on node1 with the clone of `web`, whose instance on node3 is broken.
fn with_broken_instance(seed: u64) -> Scene {
    let clone = format!("<clone id='webs'>{}</clone>", primitive("web", "Dummy", ""));
    let mut bed = bed(&["app"]).resource(&clone);
    bed.constraints += "<rsc_order id='o' first='webs' then='shop'/><rsc_location id='l' rsc='shop' node='node1' score='50'/>\
        <rsc_colocation id='c' rsc='shop' with-rsc='webs' score='INFINITY'/>";
    let mut scene = start(&bed, seed);
    scene.outage("web", &[3]);
    scene.run(20.0);
    scene
}

impl Scene {
    /// Makes the starts of a broken resource slow, and runs until one has just begun.
    fn begin_slow_retry(&mut self, resource: &str) {
        let key = (resource.to_owned(), "start".to_owned());
        self.reality().slow.insert(key.clone(), Duration::from_secs(18));
        self.until("an attempt", |world| {
            world.reality.lock().unwrap().pending.iter().any(|it| it.1 == resource)
        });
        self.run(0.5);
        self.reality().slow.remove(&key);
    }

    #[track_caller]
    fn assert_restarts_at_once(&mut self, resource: &str, node: u32) {
        self.reality().dies(id(node), resource);
        self.run(6.0);
        assert!(self.reality().runs(id(node), resource, Role::Active), "{:?}", self.changes());
    }
}

#[test]
fn the_retry_of_an_instance_delays_nothing_on_other_nodes() {
    each_seed(|seed| {
        let mut scene = with_broken_instance(seed);
        scene.begin_slow_retry("web");
        scene.assert_restarts_at_once("app", 1);
        scene.assert_restarts_at_once("web", 2);
        scene.world.mend();
        scene.run(40.0);
        assert_eq!(scene.places("web").len(), 3);
        crate::assert_sound(&scene.world);
    });
}

#[test]
fn the_failed_stop_of_a_retried_instance_gets_no_node_fenced_for_a_restart_elsewhere() {
    each_seed(|seed| {
        let mut scene = with_broken_instance(seed);
        scene.breaks("web", &["stop"], &[3], 1);
        scene.run(30.0);
        scene.assert_restarts_at_once("app", 1);
        assert_eq!(scene.fenced(), [""; 0]);
    });
}

#[test]
fn a_retry_delays_no_service_by_an_optional_ordering_or_a_stop_of_their_clone() {
    each_seed(|seed| {
        let clone = format!("<clone id='webs'>{}</clone>", primitive("web", "Dummy", ""));
        let mut bed = bed(&["app"]).resource(&clone);
        bed.constraints += "<rsc_order id='o1' first='webs' then='shop'/><rsc_order id='o2' first='webs' then='d'/>\
            <rsc_order id='o3' first='d' then='shop' kind='Optional'/><rsc_location id='l' rsc='shop' node='node1' score='50'/>";
        let mut scene = start(&bed, seed);
        scene.outage("d", ALL);
        scene.run(20.0);
        scene.begin_slow_retry("d");
        scene.assert_restarts_at_once("app", 1);
        scene.world.fault(Fault::Standby(id(2), true));
        scene.assert_restarts_at_once("app", 1);
        assert!(scene.places("web").contains(&id(2)));
        scene.run(20.0);
        assert!(!scene.places("web").contains(&id(2)));
        crate::assert_sound(&scene.world);
    });
}

#[test]
fn what_starts_after_a_database_waits_with_it_for_the_retry_of_its_worker() {
    each_seed(|seed| {
        let mut bed = bed(&["db", "app"]);
        bed.constraints += "<rsc_order id='o' first='db' then='d'/>";
        let mut scene = start(&bed, seed);
        scene.outage("app", ALL);
        scene.run(20.0);
        scene.begin_slow_retry("app");
        let node = scene.place("db");
        scene.mark();
        scene.reality().dies(node, "db");
        scene.run(10.0);
        assert_eq!(scene.changes(), [""; 0]);
        scene.run(15.0);
        let starts =
            Vec::from_iter(scene.changes().into_iter().filter(|it| it.starts_with("start d")));
        assert_eq!(starts, [format!("start db node{node}"), "start d node2".to_owned()]);
    });
}

#[test]
fn a_new_dc_continues_a_retry() {
    each_seed(|seed| {
        let mut scene = start(&bed(&["app"]), seed);
        scene.outage("d", ALL);
        scene.run(40.0);
        scene.reality().slow.insert(("d".into(), "start".into()), Duration::from_secs(10));
        scene.until("an attempt", |world| !world.reality.lock().unwrap().pending.is_empty());
        scene.breaks("d", &["stop"], ALL, 1);
        let dc = scene.dc();
        scene.world.kill(dc);
        scene.run(200.0);
        assert_eq!(scene.fenced(), [format!("node{dc}")]);
    });
}

pub(super) fn with_rival() -> Bed {
    let mut bed = bed(&["app"]).service("rival", id(1));
    bed.constraints += "<rsc_colocation id='apart' rsc='d' with-rsc='rival' score='-INFINITY'/>";
    bed
}

#[test]
fn a_crash_loop_moves_to_a_free_node_and_displaces_nothing() {
    each_seed(|seed| {
        let mut scene = start(&with_rival(), seed);
        scene.reality().crashing.extend(ALL.iter().map(|node| (id(*node), "d".to_owned())));
        scene.run(120.0);
        assert!(scene.did("d", "start").contains(&id(3)));
        assert_eq!(scene.did("rival", "stop"), []);
    });
}

/// `d` has crashed, and its restart waits 50 s for the health check. `next` starts after it.
fn warming_up(seed: u64, option: &'static str) -> Scene {
    let bed = bed(&["app"]).meta("health-check", "8080").option("understudy-self-healing", option);
    let mut bed = bed.service("next", id(2));
    bed.constraints += "<rsc_order id='order' first='d' then='next'/>";
    let mut scene = bed.meta("resource-stickiness", "100").settled(seed);
    scene.reality().warm_up.insert("d".into(), Duration::from_secs(50));
    scene.reality().dies(id(2), "d");
    scene.run(12.0);
    scene.mark();
    scene
}

#[test]
fn a_wait_for_health_gives_way_without_a_stop() {
    each_seed(|seed| {
        for option in ["true", "false"] {
            let mut scene = warming_up(seed, option);
            let node = scene.place("app");
            scene.reality().dies(node, "app");
            scene.world.modify(
                id(1),
                0,
                "resources",
                &format!("<resources>{}</resources>", primitive("new", "Dummy", "")),
            );
            scene.run(7.0);
            assert_eq!((scene.places("app").len(), scene.places("new").len()), (1, 1));
            let leaving = if scene.dc() == id(2) { id(1) } else { scene.dc() };
            scene.world.fault(Fault::Shutdown(leaving));
            scene.run(5.0);
            assert!(!scene.world.nodes.contains_key(&leaving));
            assert_eq!(scene.places("next"), []);
            scene.run(45.0);
            assert_eq!(scene.places("next"), [id(2)]);
            assert_eq!((scene.did("d", "stop"), scene.places("d")), (vec![], vec![id(2)]));
            scene.finish();
        }
    });
}

#[test]
fn a_wait_for_health_that_gives_way_counts_against_no_limit() {
    each_seed(|seed| {
        let mut scene = warming_up(seed, "true");
        scene.set_option("batch-limit", "1");
        let new = format!("<resources>{}</resources>", primitive("new", "Dummy", ""));
        scene.world.modify(id(1), 0, "resources", &new);
        scene.run(5.0);
        assert_eq!((scene.places("new").len(), scene.places("next")), (1, vec![]));
    });
}

#[test]
fn maintenance_cancels_a_wait_for_health() {
    each_seed(|seed| {
        let mut scene = warming_up(seed, "true");
        scene.set_option("maintenance-mode", "true");
        scene.run(3.0);
        assert!(scene.world.is_stable());
        assert_eq!(
            cluster_policy::progress::in_flight(scene.world.nodes[&id(1)].cib.document()).count(),
            0
        );
        scene.set_option("maintenance-mode", "false");
        scene.run(55.0);
        assert_eq!(scene.changes(), ["start d node2", "start next node2"]);
    });
}

#[test]
fn a_wait_for_health_is_cancelled_for_a_stop_and_for_new_parameters() {
    each_seed(|seed| {
        for (set, name, value) in [("meta", "target-role", "Stopped"), ("instance", "state", "2")] {
            let mut scene = warming_up(seed, "true");
            let edit = format!(
                "<primitive id='d'><{set}_attributes id='set'><nvpair id='pair' name='{name}' value='{value}'/></{set}_attributes></primitive>"
            );
            scene.world.modify(id(1), 0, "resources", &edit);
            scene.run(2.0);
            assert_eq!(scene.did("d", "stop"), [id(2)], "{name}");
            assert_eq!(scene.attribute(id(2), "fail-count-d#start_0"), None);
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
fn old_failures_do_not_block_the_escape_from_a_dead_link() {
    each_seed(|seed| {
        let mut scene = start(&bed(&["app", "ip"]), seed);
        for _ in 0..2 {
            scene.outage("app", &[scene.place("app").get()]);
            scene.run(10.0);
        }
        scene.world.mend();
        let last = scene.place("ip");
        scene.unplug(&[last.get()]);
        scene.run(6.0);
        assert_ne!(scene.place("ip"), last);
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
        assert_eq!(moves(&[1, 3], 17.0), [2]);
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

        // The outage counts from the first of the last three failures, and not from those that passed.
        scene.run(30.0);
        let report = cluster_incident::analysis::explain(&scene.world.records(id(1)), "flaky", 1);
        let outage = &report.incidents[0].outages[0];
        assert_eq!(outage.unnoticed_ms, Some(5000));
        assert!((10_000..15_000).contains(&outage.duration_ms.unwrap()), "{outage}");
        assert!(outage.to_string().contains(" s to "), "{outage}");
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
        // A simulated node can be back within a second, before the new DC has looked for a cause.
        scene.world.nodes_stay_off = true;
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

#[test]
fn a_start_gets_twice_the_time_of_one_that_was_too_slow_unless_the_user_has_set_it() {
    each_seed(|seed| {
        for (startup, comes_up) in [("#default", true), ("60s", false)] {
            let bed = bed(&["app"]).meta("health-check", "8080");
            let mut scene = start(&bed.meta("health-check-startup", startup), seed);
            // Longer than the first attempt on each of the three nodes.
            scene.reality().warm_up.insert("d".into(), Duration::from_secs(300));
            let node = scene.place("d");
            scene.reality().dies(node, "d");
            scene.run(60.0 + 120.0 + 240.0 + 340.0);
            scene.mark();
            scene.run(200.0);
            assert_eq!(scene.did("d", "start").is_empty(), comes_up, "{:?}", scene.changes());
        }
    });
}

#[test]
fn frozen_storage_fences_one_node_at_most_and_none_if_it_returns_in_time() {
    each_seed(|seed| {
        let both: &[&str] = &["d", "other"];
        for (resources, nodes, seconds, most) in [
            (&["d"][..], &[2][..], 40.0, 0),
            (&["d"], &[2], 300.0, 1),
            (&["d"], ALL, 600.0, 1),
            (both, ALL, 600.0, 1),
            (&["s"], ALL, 600.0, 1),
        ] {
            let mut scene = start(&bed(&["app"]).service("other", id(3)), seed);
            for (node, resource) in
                nodes.iter().flat_map(|node| resources.iter().map(move |it| (node, it)))
            {
                scene.reality().frozen.insert((id(*node), (*resource).to_owned()));
            }
            scene.run(seconds);
            let is_local = nodes.len() == 1 && most == 1;
            if is_local {
                // The freeze outlasts each reboot, and the failed probe must not block the service for good.
                scene.until("d runs", |world| {
                    !world
                        .reality
                        .lock()
                        .unwrap()
                        .holders("d", Role::Active)
                        .iter()
                        .all(|node| *node == id(2))
                });
            }
            scene.reality().frozen.clear();
            scene.run(200.0);
            let mut fenced = scene.fenced();
            fenced.dedup_by(|one, other| is_local && one == other);
            assert!(fenced.len() <= most, "{resources:?} {nodes:?}: {fenced:?}");
            assert!(both.iter().all(|resource| scene.places(resource).len() == 1));
            assert!(!scene.findings().contains("waits in the kernel"));
        }
    });
}
