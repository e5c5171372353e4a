//! Transient attributes last as long as their node is in the ring.

use std::time::Duration;

use cluster_messages::{NodeId, SubsystemId};

use crate::scene::{Bed, Scene, each_seed};
use crate::world::{Event, Fault, SUBSYSTEMS, id, name};

/// `d` runs on the node because of a dampened attribute, as with `ocf:pacemaker:ping`.
fn depending_on_an_attribute(
    bed: Bed,
    node: impl Fn(&Scene) -> NodeId,
    seed: u64,
) -> (Scene, NodeId) {
    let rule = "<rsc_location id='needs' rsc='d'><rule id='r' score='-INFINITY'>\
                <expression id='e' attribute='pingd' operation='not_defined'/></rule></rsc_location>";
    let mut scene = Bed { constraints: rule.to_owned(), ..bed }.settled(seed);
    let node = node(&scene);
    let update = [
        ("task", "update-both"),
        ("attr_name", "pingd"),
        ("attr_value", "1"),
        ("attr_dampening", "5s"),
    ];
    scene.world.tell_attributes(node, &update);
    scene.run(6.0);
    scene.settle();
    assert_eq!(scene.place("d"), node);
    scene.mark();
    (scene, node)
}

#[test]
fn they_stay_in_the_cib_throughout_the_restart_of_any_subsystem() {
    each_seed(|seed| {
        for number in 1..=3 {
            let (mut scene, node) = depending_on_an_attribute(Bed::three(), |_| id(number), seed);
            let witness = id(number % 3 + 1);
            for subsystem in SUBSYSTEMS {
                scene.world.take_down(node, subsystem);
                let back = scene.world.now + Duration::from_millis(200);
                scene.world.schedule(back, Event::Respawn(node, subsystem));
                let vanished = scene.world.run_until(back + Duration::from_secs(1), |world| {
                    let mut elements = world.nodes[&witness].cib.document().root().descendants();
                    !elements.any(|element| element.attribute("name") == Some("pingd"))
                });
                assert!(!vanished, "{subsystem} of node {node}");
                scene.finish();
                assert_eq!(scene.changes(), [] as [&str; 0], "{subsystem} of node {node}");
            }
        }
    });
}

/// Alone, a node is the writer and deletes the others' attributes. Its CIB does that after the merge.
#[test]
fn a_late_deletion_after_a_partition_stops_no_resource() {
    each_seed(|seed| {
        for slow in (1..=3).map(id) {
            let bed = Bed::three().option("stonith-enabled", "false");
            let (mut scene, _) =
                depending_on_an_attribute(bed, |scene| scene.other_than(&[slow]), seed);
            scene.world.set_stalled(slow, SubsystemId::Cib, true);
            scene.world.fault(Fault::Cut(vec![slow]));
            scene.until("the partition", |world| !world.is_quorate(slow));
            scene.run(0.5);
            scene.world.fault(Fault::Heal);
            scene.until("the merge", |world| world.is_quorate(slow));
            scene.run(0.5);
            // This delays the repair.
            scene.world.set_stalled(slow, SubsystemId::Attributes, true);
            scene.world.set_stalled(slow, SubsystemId::Cib, false);
            scene.run(0.3);
            scene.world.set_stalled(slow, SubsystemId::Attributes, false);
            scene.finish();
            assert_eq!(scene.did("d", "stop"), [], "node {slow} was cut off");
        }
    });
}

/// Each half drops the other's values, and gets them back at the merge.
#[test]
fn dampened_values_return_at_once_after_a_partition() {
    each_seed(|seed| {
        for node in (1..=4).map(id) {
            let bed = Bed::of(4).option("no-quorum-policy", "freeze");
            let (mut scene, _) = depending_on_an_attribute(bed, |_| node, seed);
            scene.world.fault(Fault::Cut(vec![id(1), id(2)]));
            scene.until("the partition", |world| !world.is_quorate(node));
            scene.run(5.0);
            scene.world.fault(Fault::Heal);
            scene.finish();
            assert_eq!(scene.changes(), [] as [&str; 0], "on node {node}");
        }
    });
}

fn set_pingd(scene: &mut Scene, node: NodeId, value: Option<&str>) {
    let mut update =
        vec![("task", "update-both"), ("attr_name", "pingd"), ("attr_dampening", "30s")];
    update.extend(value.map(|value| ("attr_value", value)));
    scene.world.tell_attributes(node, &update);
}

/// The CIB of one half is discarded.
#[test]
fn a_value_with_a_pending_change_also_returns_after_a_partition() {
    each_seed(|seed| {
        for node in (1..=4).map(id) {
            let bed = Bed::of(4).option("no-quorum-policy", "freeze");
            let (mut scene, _) = depending_on_an_attribute(bed, |_| node, seed);
            scene.world.fault(Fault::Cut(vec![id(1), id(2)]));
            scene.until("the partition", |world| !world.is_quorate(node));
            scene.run(5.0);
            set_pingd(&mut scene, node, Some("2"));
            scene.run(1.0);
            scene.world.fault(Fault::Heal);
            scene.run(40.0);
            scene.finish();
            assert_eq!(scene.changes(), [] as [&str; 0], "on node {node}");
        }
    });
}

/// The other nodes do not know that the refresh has ended the dampening.
#[test]
fn a_value_that_a_refresh_has_replaced_does_not_return() {
    each_seed(|seed| {
        for refreshing in (1..=3).map(id) {
            let mut scene = Bed::three().settled(seed);
            let node = scene.other_than(&[refreshing]);
            (1..=3).for_each(|number| set_pingd(&mut scene, id(number), Some("1")));
            scene.run(31.0);
            set_pingd(&mut scene, node, None);
            scene.run(1.0);
            scene.world.tell_attributes(refreshing, &[("task", "refresh")]);
            scene.run(1.0);
            set_pingd(&mut scene, node, Some("0"));
            scene.run(1.0);
            scene.world.fault(Fault::Crash(refreshing, SubsystemId::Attributes));
            scene.run(5.0);
            assert_ne!(scene.attribute(node, "pingd").as_deref(), Some("1"), "on node {node}");
            scene.run(35.0);
            scene.finish();
        }
    });
}

/// Only one node has the attribute, and any node may become the writer.
#[test]
fn dampened_values_return_at_once_after_the_restart_of_all_cibs() {
    each_seed(|seed| {
        for node in (1..=3).map(id) {
            let (mut scene, _) = depending_on_an_attribute(Bed::three(), |_| node, seed);
            (1..=3)
                .for_each(|number| scene.world.fault(Fault::Crash(id(number), SubsystemId::Cib)));
            scene.run(10.0);
            scene.finish();
            assert_eq!(scene.did("d", "stop"), [], "on node {node}");
        }
    });
}

/// The change is a new value, a deletion, or a node's first value.
#[test]
fn a_joining_manager_does_not_end_the_dampening_of_a_change() {
    each_seed(|seed| {
        let changes = [(Some("1"), Some("0")), (Some("1"), None), (None, Some("1"))];
        for (before, after) in changes {
            for boots in [false, true] {
                let mut scene = Bed::three().settled(seed);
                let changing = scene.dc();
                let joining = scene.other_than(&[changing]);
                for node in (1..=3).map(id) {
                    set_pingd(&mut scene, node, if node == changing { before } else { Some("1") });
                }
                scene.run(31.0);
                if boots {
                    scene.world.fault(Fault::Shutdown(joining));
                    scene.until("the shutdown", |world| !world.nodes.contains_key(&joining));
                    scene.settle();
                }
                set_pingd(&mut scene, changing, after);
                scene.run(1.0);
                match boots {
                    true => scene.world.start(joining),
                    false => scene.world.fault(Fault::Crash(joining, SubsystemId::Attributes)),
                }
                scene.run(20.0);
                let case = format!("{before:?} to {after:?}, boots: {boots}");
                assert_eq!(scene.attribute(changing, "pingd").as_deref(), before, "{case}");
                scene.run(20.0);
                assert_eq!(scene.attribute(changing, "pingd").as_deref(), after, "{case}");
                scene.finish();
            }
        }
    });
}

#[test]
fn the_restart_of_a_manager_does_not_end_the_dampening_of_its_own_change() {
    each_seed(|seed| {
        for node in (1..=3).map(id) {
            for before in [Some("1"), None] {
                let mut scene = Bed::three().settled(seed);
                for other in (1..=3).map(id) {
                    set_pingd(&mut scene, other, if other == node { before } else { Some("1") });
                }
                scene.run(31.0);
                set_pingd(&mut scene, node, Some("0"));
                scene.run(1.0);
                scene.world.fault(Fault::Crash(node, SubsystemId::Attributes));
                scene.run(20.0);
                assert_eq!(scene.attribute(node, "pingd").as_deref(), before, "on node {node}");
                scene.run(20.0);
                assert_eq!(scene.attribute(node, "pingd").as_deref(), Some("0"), "on node {node}");
                scene.finish();
            }
        }
    });
}

/// Nodes 1 and 2 of five run, and node 3 has a newer CIB. None if this seed elects the other attribute writer.
fn outdated_minority(seed: u64, dc_is_writer: bool) -> Option<Scene> {
    let mut scene = Bed::of(5).option("startup-fencing", "false").settled(seed);
    for node in (1..=5).map(id) {
        if node == id(3) {
            scene.set_option("cluster-delay", "61s");
            scene.settle();
        }
        scene.world.fault(Fault::Shutdown(node));
        scene.until("the shutdown", |world| !world.nodes.contains_key(&node));
        scene.run(3.0);
    }
    (1..=2).for_each(|number| scene.world.start(id(number)));
    scene.settle();
    let dc = scene.dc();
    let not_writer = if dc_is_writer { scene.other_than(&[dc]) } else { dc };
    scene.world.fault(Fault::Crash(not_writer, SubsystemId::Attributes));
    scene.run(5.0);
    let writer = scene.world.nodes[&dc].attributes.manager().writer();
    ((writer == Some(&name(dc))) == dc_is_writer).then_some(scene)
}

#[test]
fn they_survive_the_join_of_a_node_with_a_newer_cib() {
    each_seed(|seed| {
        for dc_is_writer in [true, false] {
            let mut scene = (0..20)
                .find_map(|index| outdated_minority(seed + 100 * index, dc_is_writer))
                .expect("no seed elects that writer");
            scene.world.set_attribute(id(2), "standby", Some("on"));
            scene.settle();

            scene.mark();
            scene.world.start(id(3));
            // Its attribute manager comes last, because it may cause an election, whose winner writes everything.
            scene.world.take_down(id(3), SubsystemId::Attributes);
            scene.world.take_down(id(3), SubsystemId::Controller);
            scene.run(2.0);
            assert!(scene.select_at(id(3), "//nvpair[@name='standby']", "id").is_empty());
            scene.world.respawn(id(3), SubsystemId::Controller);
            scene.run(10.0);
            assert_eq!(scene.select("//nvpair[@name='cluster-delay']", "value"), ["61s"]);
            assert_eq!(scene.attribute(id(2), "standby").as_deref(), Some("on"));
            scene.world.respawn(id(3), SubsystemId::Attributes);
            scene.finish();
            assert_eq!(scene.did("d", "start"), [scene.place("d")]);
            assert_ne!(scene.place("d"), id(2));
        }
    });
}

#[test]
fn a_single_node_recovers_them_and_those_of_its_remote_nodes() {
    each_seed(|seed| {
        let (mut scene, node) = depending_on_an_attribute(Bed::of(1), |_| id(1), seed);
        scene.world.fault(Fault::Crash(node, SubsystemId::Cib));
        scene.finish();
        assert_eq!(scene.changes(), [] as [&str; 0]);

        let mut scene = Bed::of(1).remotes(1).settled(seed);
        scene.world.set_attribute(id(101), "colour", Some("blue"));
        scene.settle();
        scene.world.fault(Fault::Crash(node, SubsystemId::Attributes));
        scene.finish();
        let pair = format!("//node_state[@id='{}']//nvpair[@name='colour']", name(id(101)));
        assert_eq!(scene.select(&pair, "value"), ["blue"]);
    });
}

#[test]
fn they_are_removed_if_the_node_leaves_before_its_manager_is_back() {
    each_seed(|seed| {
        let bed = Bed::three().option("stonith-enabled", "false");
        let (mut scene, node) = depending_on_an_attribute(bed, |scene| scene.other_than(&[]), seed);
        scene.world.take_down(node, SubsystemId::Attributes);
        scene.run(0.5);
        scene.world.kill(node);
        scene.run(5.0);
        assert_eq!(scene.attribute(node, "pingd"), None);
        scene.world.start(node);
        scene.finish();
        assert_eq!(scene.attribute(node, "pingd"), None);
    });
}
