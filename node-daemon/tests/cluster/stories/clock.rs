//! What happens because time has passed: failures expire, rules come into effect.

use cluster_messages::NodeId;

use crate::scene::{Bed, Scene, each_seed};
use crate::world::{Fault, id};

fn dies(scene: &mut Scene) {
    let node = scene.place("d");
    scene.reality().dies(node, "d");
    scene.run(11.0);
    scene.settle();
}

#[test]
fn failures_expire_and_the_resource_comes_back() {
    each_seed(|seed| {
        let bed = Bed::three().meta("failure-timeout", "90s");
        let mut scene = bed.settled(seed);
        scene.run(11.0);
        dies(&mut scene);
        scene.run(11.0);
        dies(&mut scene);
        assert_ne!(scene.place("d"), id(2), "the threshold is reached");
        scene.run(30.0);
        assert_ne!(scene.place("d"), id(2), "it has not expired yet");
        scene.run(90.0);
        scene.settle();
        assert_eq!(scene.attribute(id(2), "fail-count-d#monitor_10000"), None);
        assert_eq!(scene.attribute(id(2), "last-failure-d#monitor_10000"), None);
        assert_eq!(scene.select("//lrm_rsc_op[@id='d_last_failure_0']", "id"), [] as [&str; 0]);
        assert_eq!(scene.place("d"), id(2));
        scene.finish();
    });
}

/// The failure seems to be older than the success before it.
#[test]
fn a_failure_after_the_clock_was_set_back_is_seen() {
    each_seed(|seed| {
        let mut scene = Bed::three().settled(seed);
        scene.run(21.0);
        scene.world.fault(Fault::Clock(id(2), -100_000));
        dies(&mut scene);
        assert_eq!(scene.did("d", "start"), [id(2)]);
        assert_eq!(scene.place("d"), id(2));
        scene.finish();
    });
}

#[test]
fn a_rule_moves_a_resource_when_its_time_has_come() {
    each_seed(|seed| {
        let mut scene = Bed::three().settled(seed);
        let now = 1_700_000_000 + scene.world.now.as_secs() as i64;
        let [start, end] =
            [60, 120].map(|later| cib_model::DateTime::from_epoch(now + later, 0).to_string());
        let rule = format!(
            "<rsc_location id='d-shift' rsc='d'><rule id='d-shift-rule' score='INFINITY' boolean-op='and'>\
             <expression id='d-shift-node' attribute='#uname' operation='eq' value='node3'/>\
             <date_expression id='d-shift-date' operation='in_range' start='{start}' end='{end}'/></rule>\
             </rsc_location>"
        );
        scene.world.modify(id(1), 0, "constraints", &rule);
        scene.run(50.0);
        assert_eq!(scene.place("d"), id(2));
        assert_eq!(scene.changes(), [] as [String; 0]);
        scene.run(15.0);
        assert_eq!(scene.place("d"), id(3));
        scene.run(60.0);
        assert_eq!(scene.place("d"), id(2));
        assert_eq!(scene.did("d", "start"), [id(3), id(2)] as [NodeId; 2]);
        scene.finish();
    });
}

/// What only the clock and no event tells is seen at the next recheck.
#[test]
fn the_cluster_looks_again_after_the_recheck_interval() {
    each_seed(|seed| {
        let mut scene = Bed::three().option("cluster-recheck-interval", "30s").settled(seed);
        scene.reality().fencing = crate::agents::FenceMode::Fails;
        scene.world.kill(id(2));
        scene.run(100.0);
        let orders = scene.reality().orders.len();
        scene.reality().fencing = crate::agents::FenceMode::Works;
        scene.run(40.0);
        assert!(scene.reality().orders.len() > orders, "given up, but not for good");
        scene.until("its return", |world| world.nodes.len() == 3);
        scene.settle();
        assert_eq!(scene.place("d"), id(2));
        scene.finish();
    });
}
