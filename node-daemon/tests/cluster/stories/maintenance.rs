//! Things that go wrong while the cluster keeps its hands off.

use cluster_mailbox::{NodeId, Room};

use crate::scene::{Bed, each_seed};
use crate::world::id;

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
        scene.world.take_down(id(2), Room::Executor);
        scene.world.respawn(id(2), Room::Executor);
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
