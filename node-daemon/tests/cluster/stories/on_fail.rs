//! What operations may have follow when they fail (`on-fail`).

use cluster_messages::NodeId;

use crate::scene::{Bed, Scene, each_seed};
use crate::world::id;

/// `d` has run for a while and dies.
fn dead(bed: &Bed, seed: u64) -> Scene {
    let mut scene = bed.settled(seed);
    scene.run(11.0);
    scene.mark();
    scene.reality().dies(id(2), "d");
    scene.run(11.0);
    scene
}

#[test]
fn ignored_nothing_follows_but_the_failure_shows() {
    each_seed(|seed| {
        let mut scene = dead(&Bed::three().on_fail("d-monitor", "ignore"), seed);
        scene.run(25.0);
        scene.settle();
        assert_eq!(scene.changes(), [] as [String; 0]);
        assert!(scene.attribute(id(2), "last-failure-d#monitor_10000").is_some());
        let failed = "//lrm_rsc_op[@id='d_last_failure_0' or @id='d_monitor_10000']";
        assert!(scene.select(failed, "rc-code").contains(&"7".to_owned()));
        scene.finish();
    });
}

#[test]
fn blocked_it_is_left_alone_until_somebody_cleans_up() {
    each_seed(|seed| {
        let mut scene = dead(&Bed::three().on_fail("d-monitor", "block"), seed);
        scene.run(25.0);
        scene.settle();
        assert_eq!(scene.changes(), [] as [String; 0]);
        assert!(scene.places("d").is_empty());
        super::failure::clean_up(&mut scene, id(2));
        assert_eq!(scene.place("d"), id(2));
        scene.finish();
    });
}

#[test]
fn stopped_it_stays_stopped() {
    each_seed(|seed| {
        let mut scene = dead(&Bed::three().on_fail("d-monitor", "stop"), seed);
        scene.run(25.0);
        scene.settle();
        assert_eq!(scene.changes(), ["stop d node2"]);
        assert!(scene.places("d").is_empty());
        scene.finish();
    });
}

#[test]
fn the_node_may_be_put_in_standby() {
    each_seed(|seed| {
        let mut scene = dead(&Bed::three().on_fail("d-monitor", "standby"), seed);
        scene.settle();
        assert_ne!(scene.place("d"), id(2));
        assert!(!scene.places("s").contains(&id(2)));
        assert!(scene.fenced().is_empty());
        super::failure::clean_up(&mut scene, id(2));
        assert_eq!((scene.place("d"), scene.places("s").len()), (id(2), 3));
        scene.finish();
    });
}

#[test]
fn the_node_may_be_fenced() {
    each_seed(|seed| {
        let mut scene = dead(&Bed::three().on_fail("d-monitor", "fence"), seed);
        scene.until("fencing", |world| !world.reality.lock().unwrap().fenced.is_empty());
        scene.until("its return", |world| world.nodes.len() == 3);
        scene.settle();
        assert_eq!(scene.fenced(), ["node2"]);
        assert_eq!(scene.places("d").len(), 1);
        scene.finish();
    });
}

#[test]
fn a_promoted_instance_may_only_be_demoted() {
    each_seed(|seed| {
        let mut scene = Bed::three().on_fail("s-promoted", "demote").settled(seed);
        scene.run(13.0);
        let node = scene.promoted()[0];
        scene.mark();
        let monitor = (node, "s".to_owned(), "monitor".to_owned());
        scene.reality().broken.insert(monitor.clone(), 1);
        scene.until("its demotion", |world| {
            !world.reality.lock().unwrap().promoted[&node].contains("s")
        });
        scene.reality().broken.remove(&monitor);
        scene.settle();
        // Promoted again, it may fail again before it is well.
        let demoted = scene.did("s", "demote");
        assert!(!demoted.is_empty() && demoted.iter().all(|at| *at == node), "{demoted:?}");
        assert_eq!(scene.did("s", "stop"), [] as [NodeId; 0], "{:?}", scene.changes());
        assert_eq!(scene.places("s").len(), 3);
        assert_eq!(scene.promoted().len(), 1);
        scene.finish();
    });
}
