//! All nodes start from empty state.

use std::time::Duration;

use crate::scene::{Bed, each_seed};
use crate::world::{id, name};

#[test]
fn three_nodes_come_up_together() {
    each_seed(|seed| {
        let mut scene = Bed::three().settled(seed);
        assert!(scene.world.now.as_secs() < 30);
        let dc = Some(scene.dc());
        assert!(scene.world.nodes.values().all(|sim| sim.controller.dc() == dc));
        for number in 1..=3 {
            scene.assert_state(id(number), true, true, "member", "member");
        }
        assert_eq!(scene.select("/cib", "have-quorum"), ["1"]);
        assert_eq!(scene.select("/cib", "dc-uuid"), [scene.dc().to_string()]);
        assert_eq!(scene.select("//nodes/node", "id").len(), 3);
        assert_eq!(scene.place("d"), id(2));
        assert_eq!((scene.places("s").len(), scene.promoted().len()), (3, 1));
        // Each resource is looked for once on each node before anything is started.
        let reality = scene.reality();
        for resource in ["d", "s"] {
            for number in 1..=3 {
                let probes = reality.deeds.iter().filter(|deed| {
                    (deed.interval, deed.action.as_str()) == (0, "monitor")
                        && deed.resource == resource
                        && deed.node == id(number)
                });
                assert_eq!(probes.count(), 1, "probes of {resource} on node {number}");
            }
        }
        drop(reality);
        assert!(scene.select("//lrm_rsc_op[@id='d_last_failure_0']", "id").is_empty());
        assert!(scene.fenced().is_empty());
        scene.finish();
    });
}

/// A promotable clone is started by at most so many actions at a time, and promoted once: where its agents say, while
/// they start, that they want it most.
fn promoted_once(seed: u64, batch: &'static str) {
    let mut bed = Bed::three().option("stonith-enabled", "false").option("batch-limit", batch);
    bed.devices = Some(String::new());
    let mut scene = bed.dark(seed);
    let best = id(seed as u32 % 3 + 1);
    let score = |node: u32| if id(node) == best { 30 } else { 10 + node as i32 };
    scene.reality().scores = [1, 2, 3].map(|node| (id(node), score(node))).into();
    // The starts of `s` end at the same time if they may, and no other action after them.
    for (resource, action, millis) in
        [("d", "start", 1), ("d", "monitor", 1), ("s", "monitor", 1), ("s", "start", 20)]
    {
        let action = (resource.to_owned(), action.to_owned());
        scene.reality().slow.insert(action, Duration::from_millis(millis));
    }
    scene.world.start_all();
    scene.settle();
    let changes: Vec<String> =
        scene.changes().into_iter().filter(|change| change.contains("mote s ")).collect();
    assert_eq!(changes, [format!("promote s {}", name(best))], "seed {seed}, batch {batch}");
    scene.finish();
}

#[test]
fn a_promotable_clone_is_promoted_once_and_where_its_agents_want_it() {
    for seed in crate::thinned(1..=30) {
        promoted_once(seed, "0");
        promoted_once(seed, "2");
    }
}

#[test]
fn one_node_alone_starts_nothing_and_fences_nobody() {
    each_seed(|seed| {
        let mut scene = Bed::three().dark(seed);
        scene.world.start(id(1));
        scene.run(40.0);
        assert_eq!(scene.dc(), id(1));
        assert_eq!(scene.select("/cib", "have-quorum"), ["0"]);
        assert!(scene.changes().is_empty() && scene.fenced().is_empty());
        // The second comes, and with it quorum. Nobody has ever heard of the third: it is fenced.
        scene.world.start(id(2));
        scene.settle();
        assert_eq!(scene.select("/cib", "have-quorum"), ["1"]);
        assert_eq!(scene.place("d"), id(2));
        assert_eq!(scene.fenced(), ["node3"]);
        scene.finish();
    });
}

#[test]
fn a_configured_node_that_the_cib_does_not_list_is_fenced_before_anything_starts() {
    each_seed(|seed| {
        let mut bed = Bed::three();
        bed.listed = false;
        let mut scene = bed.dark(seed);
        scene.world.start(id(1));
        scene.world.start(id(2));
        scene.until("fencing", |world| !world.reality.lock().unwrap().fenced.is_empty());
        assert_eq!(scene.did("d", "start"), []);
        scene.finish();
        assert_eq!(scene.place("d"), id(2));
        assert_eq!(scene.fenced(), ["node3"]);
    });
}

#[test]
fn a_node_that_has_come_back_under_another_id_is_not_fenced_for_its_former_one() {
    each_seed(|seed| {
        let mut scene = Bed::three().settled(seed);
        scene.world.modify(id(1), 0, "nodes", "<node id='7' uname='node2'/>");
        // Its next join would remove the entry.
        scene.until("fencing", |world| !world.reality.lock().unwrap().fenced.is_empty());
        scene.run(0.2);
        assert_eq!(scene.select_at(id(1), "//node[@uname='node2']", "id"), ["2", "7"]);
        (1..=3).for_each(|node| scene.world.kill(id(node)));
        // Somebody who never was there was fenced already.
        let before = scene.fenced().len();
        (1..=3).for_each(|node| scene.world.start(id(node)));
        scene.settle();
        assert_eq!(scene.select("//node[@uname='node2']", "id"), ["2"]);
        assert_eq!(scene.fenced().len(), before);
        scene.finish();
    });
}
