//! Pacemaker Remote nodes and guest nodes: `node101` runs agents and no cluster stack.

use std::collections::BTreeSet;
use std::time::Duration;

use cluster_messages::{NodeId, SubsystemId};

use crate::scene::{Bed, Scene, each_seed};
use crate::world::{Event, Fault, id, name};

fn machine() -> NodeId {
    id(101)
}

/// Three nodes, and one more that runs the service `r`.
fn bed() -> Bed {
    Bed::three().remotes(1).service("r", machine())
}

/// The cluster node that is connected to the machine.
fn host(scene: &Scene) -> NodeId {
    let clients = scene.world.clients_of(machine());
    assert_eq!(clients.len(), 1, "{clients:?} are connected");
    clients[0]
}

/// What became of a service since the mark.
fn fate(scene: &Scene, resource: &str) -> Vec<String> {
    let own = |change: &String| change.split(' ').nth(1) == Some(resource);
    scene.changes().into_iter().filter(own).collect()
}

fn nothing() -> Vec<String> {
    Vec::new()
}

fn remote_state(scene: &Scene, attribute: &str) -> String {
    scene.select("//node_state[@id='node101']", attribute).concat()
}

fn remote_attribute(scene: &Scene, attribute: &str) -> Vec<String> {
    let path = "//node_state[@id='node101']/transient_attributes";
    scene.select(&format!("{path}//nvpair[@name='{attribute}']"), "value")
}

#[test]
fn a_remote_node_joins_and_runs_services() {
    each_seed(|seed| {
        let mut scene = bed().settled(seed);
        assert_eq!(scene.place("r"), machine());
        host(&scene);
        assert_eq!(remote_state(&scene, "remote_node"), "true");
        assert_ne!(remote_state(&scene, "in_ccm"), "0");
        let history = "//node_state[@id='node101']//lrm_resource[@id='r']/lrm_rsc_op";
        assert!(scene.select(history, "operation").contains(&"start".to_owned()));
        // It is monitored there.
        scene.run(21.0);
        let monitors =
            scene.reality().deeds.iter().filter(|d| d.resource == "r" && d.interval > 0).count();
        assert!(monitors >= 2, "{monitors} monitors");
        scene.finish();
    });
}

#[test]
fn a_service_that_fails_on_a_remote_node_is_restarted_there_and_counted() {
    each_seed(|seed| {
        let mut scene = bed().settled(seed);
        scene.mark();
        scene.reality().dies(machine(), "r");
        scene.run(11.0);
        scene.settle();
        assert_eq!(fate(&scene, "r"), ["stop r node101", "start r node101"]);
        assert_eq!(remote_attribute(&scene, "fail-count-r#monitor_10000"), ["1"]);
        scene.finish();
    });
}

#[test]
fn another_node_takes_the_connection_over_when_its_host_dies() {
    each_seed(|seed| {
        let mut scene = bed().settled(seed);
        scene.world.set_attribute(machine(), "colour", Some("green"));
        scene.settle();
        assert_eq!(remote_attribute(&scene, "colour"), ["green"]);
        let first = host(&scene);
        scene.mark();
        scene.world.kill(first);
        scene.until("its return", |world| world.nodes.len() == 3);
        scene.settle();
        host(&scene);
        assert_eq!(fate(&scene, "r"), nothing(), "the service was touched");
        assert_eq!(scene.fenced(), [name(first)]);
        assert_eq!(remote_attribute(&scene, "colour"), ["green"]);
        // It is monitored again.
        let before = scene.reality().deeds.len();
        scene.run(21.0);
        let monitored =
            scene.reality().deeds[before..].iter().filter(|deed| deed.resource == "r").count();
        assert!((1..=3).contains(&monitored), "{monitored} monitors in 21 s");
        scene.finish();
    });
}

#[test]
fn a_dead_remote_node_is_fenced_before_its_services_go_elsewhere() {
    each_seed(|seed| {
        let mut scene = bed().settled(seed);
        scene.world.set_attribute(machine(), "colour", Some("green"));
        scene.settle();
        scene.mark();
        scene.world.kill_remote(machine());
        scene.until("fencing", |world| !world.reality.lock().unwrap().fenced.is_empty());
        scene.settle();
        scene.run(10.0);
        scene.settle();
        assert_eq!(scene.fenced(), ["node101"]);
        // It is back, and preferred.
        assert_eq!(scene.place("r"), machine());
        assert_eq!(remote_attribute(&scene, "colour"), nothing());
        host(&scene);
        scene.finish();
    });
}

#[test]
fn a_remote_node_that_loses_one_host_is_reached_from_another() {
    each_seed(|seed| {
        let mut scene = bed().settled(seed);
        let first = host(&scene);
        scene.world.cut_line(first, machine());
        scene.run(15.0);
        scene.settle();
        assert_ne!(host(&scene), first);
        assert_eq!(scene.place("r"), machine());
        scene.finish();
    });
}

#[test]
fn a_connection_moves_and_the_services_do_not_notice() {
    each_seed(|seed| {
        let mut scene = bed().settled(seed);
        let first = host(&scene);
        scene.mark();
        scene.world.fault(Fault::Standby(first, true));
        scene.run(1.0);
        scene.settle();
        assert_ne!(host(&scene), first);
        assert_eq!(fate(&scene, "r"), nothing());
        let before = scene.reality().deeds.len();
        scene.run(21.0);
        let monitored =
            scene.reality().deeds[before..].iter().filter(|deed| deed.resource == "r").count();
        assert!((1..=3).contains(&monitored), "{monitored} monitors in 21 s");
        // The one that has the connection now can stop what the other started.
        let text = "<rsc_location id='r-away' rsc='r' node='node101' score='-INFINITY'/>";
        scene.world.modify(id(1), 0, "constraints", text);
        scene.run(1.0);
        scene.settle();
        assert_ne!(scene.place("r"), machine());
        assert!(scene.fenced().is_empty());
        scene.finish();
    });
}

#[test]
fn a_remote_node_that_began_anew_before_its_connection_moved_gets_its_services_back() {
    each_seed(|seed| {
        let mut scene = bed().settled(seed);
        scene.run(5.0);
        let first = host(&scene);
        scene.world.kill_remote(machine());
        scene.run(0.1);
        scene.world.start_remote(machine());
        scene.world.fault(Fault::Standby(first, true));
        scene.run(1.0);
        scene.settle();
        assert_ne!(host(&scene), first);
        assert_eq!(scene.place("r"), machine());
        scene.finish();
    });
}

#[test]
fn a_remote_node_that_began_twice_before_its_connection_moved_gets_its_services_back() {
    each_seed(|seed| {
        let mut scene = bed().dark(seed);
        scene.world.start_all();
        scene.until("r", |world| world.reality.lock().unwrap().places("r") == [machine()]);
        scene.run(0.15);
        // Executors tell whole seconds: the one that follows has run for as long as this one.
        let first = host(&scene);
        scene.world.kill_remote(machine());
        scene.run(0.1);
        scene.world.start_remote(machine());
        scene.world.fault(Fault::Shutdown(first));
        scene.run(1.0);
        scene.settle();
        assert_eq!(scene.place("r"), machine());
        scene.finish();
    });
}

#[test]
fn a_remote_node_that_wants_to_leave_is_let_go_when_nothing_runs_there() {
    each_seed(|seed| {
        let mut scene = bed().settled(seed);
        scene.mark();
        scene.world.ask_to_leave(machine());
        scene.until("its leave", |world| world.may_leave(machine()));
        assert!(!scene.places("r").contains(&machine()));
        assert!(scene.reality().active.get(&machine()).is_none_or(|set| set.is_empty()));
        assert!(scene.fenced().is_empty());
    });
}

#[test]
fn a_remote_node_that_has_shut_down_is_not_fenced() {
    each_seed(|seed| {
        let mut scene = bed().option("understudy-self-healing", "true").settled(seed);
        scene.world.ask_to_leave(machine());
        scene.until("its leave", |world| world.may_leave(machine()));
        scene.world.kill_remote(machine());
        scene.run(400.0);
        assert_eq!(scene.fenced(), nothing());
    });
}

#[test]
fn a_remote_node_that_restarts_cleanly_is_connected_again() {
    each_seed(|seed| {
        let mut scene = bed().settled(seed);
        scene.world.ask_to_leave(machine());
        scene.until("its leave", |world| world.may_leave(machine()));
        scene.world.kill_remote(machine());
        scene.run(3.0);
        scene.world.start_remote(machine());
        scene.until("a connection", |world| !world.clients_of(machine()).is_empty());
        scene.settle();
        assert_eq!(scene.place("r"), machine());
        assert!(scene.fenced().is_empty());
        scene.finish();
    });
}

#[test]
fn monitors_resume_if_the_old_host_dies_while_the_connection_moves() {
    each_seed(|seed| {
        let mut scene = bed().settled(seed);
        scene.run(5.0);
        let first = host(&scene);
        for node in [1, 2, 3].map(id).into_iter().filter(|node| *node != first) {
            scene.world.cut_line(node, machine());
        }
        scene.world.fault(Fault::Standby(first, true));
        scene.run(2.0);
        scene.world.kill(first);
        scene.run(5.0);
        scene.world.fault(Fault::Heal);
        scene.run(15.0);
        scene.settle();
        assert_eq!(scene.fenced(), [name(first)]);
        scene.mark();
        scene.reality().dies(machine(), "r");
        scene.run(11.0);
        scene.settle();
        assert_eq!(fate(&scene, "r"), ["stop r node101", "start r node101"]);
        scene.finish();
    });
}

#[test]
fn a_guest_comes_with_its_container_and_goes_with_it() {
    each_seed(|seed| {
        let vm = "<primitive id='vm' class='ocf' provider='virtual' type='Dummy'><meta_attributes id='vm-m'>\
                  <nvpair id='vm-r' name='remote-node' value='node101'/></meta_attributes><operations>\
                  <op id='vm-monitor' name='monitor' interval='10s' timeout='20s'/></operations></primitive>";
        let mut scene = Bed::three().resource(vm).service("r", machine()).dark(seed);
        scene.world.machines = vec![machine()];
        scene.reality().guests.insert("vm".to_owned(), machine());
        for node in scene.world.everyone.clone() {
            scene.world.start(node);
        }
        scene.settle();
        assert_eq!(scene.place("r"), machine());
        let first = scene.place("vm");
        // The machine breaks down: it is started again, and its service with it.
        scene.mark();
        scene.reality().dies(first, "vm");
        scene.run(40.0);
        scene.settle();
        assert_eq!(scene.place("r"), machine());
        assert_eq!(fate(&scene, "r").last().map(String::as_str), Some("start r node101"));
        assert!(scene.fenced().is_empty(), "{:?}", scene.fenced());
        // Stopped in order, it lets its service go elsewhere first.
        let text = "<primitive id='vm'><meta_attributes id='vm-m'><nvpair id='vm-t' name='target-role' \
                    value='Stopped'/></meta_attributes></primitive>";
        scene.world.modify(id(1), 0, "resources", text);
        scene.run(1.0);
        scene.settle();
        assert!(scene.places("vm").is_empty());
        assert_ne!(scene.place("r"), machine());
        scene.finish();
    });
}

#[test]
fn in_maintenance_a_lost_connection_is_no_failure() {
    each_seed(|seed| {
        let mut scene = bed().settled(seed);
        let text = "<node id='node101' uname='node101' type='remote'><instance_attributes id='m'>\
                    <nvpair id='m-m' name='maintenance' value='true'/></instance_attributes></node>";
        scene.world.modify(id(1), 0, "nodes", text);
        scene.run(1.0);
        scene.settle();
        assert_eq!(remote_state(&scene, "node_in_maintenance"), "1");
        scene.world.run_for(Duration::from_secs(1));
        scene.finish();
    });
}

/// Whoever plans anew has to reckon with what was ordered on a remote node, too, also if the CIB is not told of what
/// is in flight.
#[test]
fn a_remote_node_that_is_fenced_in_maintenance_is_not_probed_for_ever() {
    each_seed(|seed| {
        let mut scene = bed().settled(seed);
        scene.set_option("maintenance-mode", "true");
        scene.settle();
        scene.world.fault(Fault::Reboot(id(1), machine()));
        scene.run(5.0);
        scene.settle();
        assert_eq!(scene.fenced(), [name(machine())]);
    });
}

#[test]
fn a_start_under_way_on_a_remote_node_is_known_to_whoever_plans_anew() {
    let service = |role: &str| {
        format!(
            "<primitive id='r' class='ocf' provider='virtual' type='Dummy'><meta_attributes id='r-meta'>\
             <nvpair id='role' name='target-role' value='{role}'/></meta_attributes></primitive>"
        )
    };
    let prefers =
        |node: &str| format!("<rsc_location id='r-prefers' rsc='r' node='{node}' score='50'/>");
    each_seed(|seed| {
        for recorded in ["true", "false"] {
            for millis in [3, 30] {
                for of_dc in [false, true] {
                    let mut bed = Bed::three().remotes(1).resource(&service("Stopped").replace(
                        "</primitive>",
                        &format!(
                            "<operations><op id='r-start' name='start' interval='0' timeout='20s' \
                             record-pending='{recorded}'/></operations></primitive>"
                        ),
                    ));
                    bed.constraints += &prefers("node101");
                    let mut scene = bed.settled(seed + millis);
                    let slowly = Duration::from_secs(4);
                    scene.reality().slow.insert(("r".to_owned(), "start".to_owned()), slowly);
                    scene.world.modify(id(1), 0, "resources", &service("Started"));
                    scene.run(millis as f64 / 1000.0);
                    let node = if of_dc { scene.dc() } else { host(&scene) };
                    scene.world.modify(id(1), 0, "constraints", &prefers("node3"));
                    scene.world.take_down(node, SubsystemId::Controller);
                    let back = scene.world.now + Duration::from_millis(20);
                    scene.world.schedule(back, Event::Respawn(node, SubsystemId::Controller));
                    scene.run(6.0);
                    scene.settle();
                    assert_eq!(scene.place("r"), id(3));
                    scene.finish();
                }
            }
        }
    });
}

/// A cluster node has a service started on a remote node, and is cut off before the others hear of it. They cannot
/// connect to the remote node to look there.
#[test]
fn a_service_whose_return_to_a_remote_node_was_called_off_returns_all_the_same() {
    each_seed(|seed| {
        let mut scene = bed().settled(seed);
        let (connected, dc) = (host(&scene), scene.dc());
        for place in BTreeSet::from([machine(), connected, dc]) {
            let away = format!(
                "<rsc_location id='off-{place}' rsc='r' node='{}' score='-INFINITY'/>",
                name(place)
            );
            scene.world.modify(connected, 0, "constraints", &away);
        }
        scene.run(1.0);
        scene.settle();
        let refuge = scene.place("r");
        scene.delete("//rsc_location[@id='off-101']");
        // Not all can be told that the service begins on the machine.
        scene.until("its stop", |world| world.reality.lock().unwrap().places("r").is_empty());
        scene.world.kill(refuge);
        scene.run(1.0);
        scene.settle();
        assert_eq!(scene.place("r"), machine());
        scene.finish();
    });
}

#[test]
fn what_a_lost_node_had_begun_on_a_remote_node_is_started_nowhere_else() {
    let service = |role: &str| {
        format!(
            "<primitive id='r' class='ocf' provider='virtual' type='Dummy'><meta_attributes id='r-meta'>\
             <nvpair id='role' name='target-role' value='{role}'/></meta_attributes></primitive>"
        )
    };
    let prefers = |node: NodeId| {
        format!("<rsc_location id='r-prefers' rsc='r' node='{}' score='50'/>", name(node))
    };
    each_seed(|seed| {
        for tenths in crate::thinned(0..12) {
            let mut bed = Bed::three().remotes(1).resource(&service("Stopped"));
            bed.constraints += &prefers(machine());
            let mut scene = bed.settled(seed);
            let host = host(&scene);
            let others = [1, 2, 3].map(id).into_iter().filter(|node| *node != host);
            let others: Vec<NodeId> = others.collect();
            let other = others[0];
            for node in others {
                scene.world.cut_line(node, machine());
            }
            scene.world.modify(host, 0, "resources", &service("Started"));
            scene.run(f64::from(tenths) / 10_000.0);
            scene.world.fault(Fault::Cut(vec![host]));
            scene.run(0.7);
            // That it is to run may not have reached the others either.
            scene.world.modify(other, 0, "resources", &service("Started"));
            scene.world.modify(other, 0, "constraints", &prefers(other));
            scene.run(5.0);
            scene.world.fault(Fault::Heal);
            scene.until("whole", |world| world.nodes.len() == 3);
            scene.settle();
            assert_eq!(scene.place("r"), other);
            scene.finish();
        }
    });
}

#[test]
fn the_late_result_of_a_reboot_by_hand_does_not_count_for_a_remote_node_that_serves_again() {
    each_seed(|seed| {
        let mut scene = bed().settled(seed);
        let stopped = "<primitive id='node101'><meta_attributes id='meta'>\
                       <nvpair id='role' name='target-role' value='Stopped'/></meta_attributes></primitive>";
        scene.world.modify(id(1), 0, "resources", stopped);
        scene.settle();
        scene.world.fault(Fault::FencingLingers(30));
        scene.world.fault(Fault::Reboot(scene.dc(), machine()));
        scene.run(12.0);
        scene.delete("//nvpair[@id='role']");
        scene.run(10.0);
        assert_eq!(scene.places("r"), [machine()]);
        scene.run(40.0);
        scene.finish();
        assert_eq!(scene.fenced(), ["node101", "node101"]);
    });
}

#[test]
fn a_migration_that_cannot_run_does_not_block_the_recovery_of_its_targets_connection() {
    each_seed(|seed| {
        let mut bed = Bed::three().remotes(1).resource(
            "<group id='g'><primitive id='disk' class='ocf' provider='virtual' type='Dummy'/>\
             <primitive id='vm' class='ocf' provider='virtual' type='Dummy'><meta_attributes id='vm-meta'>\
             <nvpair id='vm-live' name='allow-migrate' value='true'/></meta_attributes></primitive></group>",
        );
        bed.constraints = "<rsc_location id='there' rsc='g' node='node101' score='50'/>\
            <rsc_location id='host' rsc='node101' node='node1' score='50'/>\
            <rsc_location id='off' rsc='node101'><rule id='all' score='-INFINITY'>\
            <expression id='any' attribute='#uname' operation='defined'/></rule></rsc_location>"
            .to_owned();
        let mut scene = bed.dark(seed);
        scene.world.start_all();
        scene.until("the group runs", |world| {
            !world.reality.lock().unwrap().places("vm").is_empty()
        });
        scene.world.cut_line(id(1), machine());
        scene.delete("//rsc_location[@id='off']");
        scene.run(60.0);
        assert_eq!(scene.places("vm"), [machine()]);
    });
}
