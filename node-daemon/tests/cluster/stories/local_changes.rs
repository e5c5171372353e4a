//! Configuration changes that are acknowledged without a majority.

use cluster_messages::{CibError, NodeId, SubsystemId};

use super::disk::{answer, ask};
use crate::agents::FenceMode;
use crate::assert_recorded;
use crate::scene::{Bed, Scene, each_seed};
use crate::world::{Fault, id};

fn stop(scene: &mut Scene, node: NodeId) {
    scene.world.fault(Fault::Shutdown(node));
    scene.until("the shutdown", |world| !world.nodes.contains_key(&node));
}

fn write(scene: &mut Scene, node: NodeId, key: &str) {
    scene.world.fault(Fault::Write(node, key.to_owned()));
    scene.until("the answer", |world| {
        world.acknowledged.contains(key) || world.acknowledged_locally.contains_key(key)
    });
}

fn start(scene: &mut Scene, nodes: &[u32]) {
    nodes.iter().for_each(|node| scene.world.start(id(*node)));
    scene.settle();
}

/// The cluster is stopped, node1 first, so that the others were in a later ring. Then node1 is changed alone.
fn edited_alone(seed: u64) -> Scene {
    let mut scene = Bed::three().option("startup-fencing", "false").settled(seed);
    (1..=3).for_each(|node| stop(&mut scene, id(node)));
    start(&mut scene, &[1]);
    ["a", "b"].into_iter().for_each(|key| write(&mut scene, id(1), key));
    scene
}

/// Checks which writes are in effect, and how many CIBs were saved.
fn assert_outcome(scene: &mut Scene, kept: &[&str], saved: usize) {
    scene.finish();
    assert_recorded(&scene.world);
    assert_eq!(scene.select("//nvpair[starts-with(@name,'written-')]", "value"), kept);
    let files = scene.world.everyone.iter().flat_map(|node| scene.world.superseded(*node));
    assert_eq!(files.count(), saved);
}

#[test]
fn they_survive_when_the_other_nodes_start() {
    each_seed(|seed| {
        for crashes in [false, true] {
            let mut scene = edited_alone(seed);
            if crashes {
                scene.world.fault(Fault::Crash(id(1), SubsystemId::Cib));
            }
            start(&mut scene, &[2, 3]);
            assert_outcome(&mut scene, &["a", "b"], 0);
        }
    });
}

#[test]
fn they_survive_a_power_cut_and_the_bookkeeping_of_a_running_cluster() {
    each_seed(|seed| {
        let mut scene = edited_alone(seed);
        scene.world.kill(id(1));
        start(&mut scene, &[2, 3]);
        scene.world.fault(Fault::CleanUp(id(2), "d".to_owned()));
        scene.world.set_attribute(id(2), "colour", Some("blue"));
        scene.settle();
        start(&mut scene, &[1]);
        assert_outcome(&mut scene, &["a", "b"], 0);
        assert_eq!(scene.select("//nvpair[@name='last-lrm-refresh']", "id").len(), 1);
        assert_eq!(scene.attribute(id(2), "colour").as_deref(), Some("blue"));
    });
}

#[test]
fn they_are_merged_with_the_changes_of_the_majority() {
    each_seed(|seed| {
        let mut scene = edited_alone(seed);
        scene.world.kill(id(1));
        start(&mut scene, &[2, 3]);
        write(&mut scene, id(2), "quorate");
        scene.world.fault(Fault::CleanUp(id(2), "d".to_owned()));
        scene.settle();
        start(&mut scene, &[1]);
        assert_outcome(&mut scene, &["quorate", "a", "b"], 0);
    });
}

#[test]
fn once_confirmed_they_do_not_come_back() {
    each_seed(|seed| {
        let mut scene = edited_alone(seed);
        start(&mut scene, &[2, 3]);
        stop(&mut scene, id(1));
        for key in ["a", "b"] {
            assert!(scene.world.acknowledged.remove(key));
            scene.delete(&format!("//nvpair[@id='written-{key}']"));
        }
        scene.world.fault(Fault::CleanUp(id(2), "d".to_owned()));
        scene.settle();
        start(&mut scene, &[1]);
        assert_outcome(&mut scene, &[], 0);
    });
}

#[test]
fn two_nodes_that_both_have_quorum_lose_nothing() {
    each_seed(|seed| {
        for writers in [&[1][..], &[2], &[1, 2]] {
            let bed = Bed::of(2).quorum("two_node", "1").meta("target-role", "Stopped");
            let mut scene = bed.settled(seed);
            scene.reality().fencing = FenceMode::Fails;
            scene.world.fault(Fault::Cut(vec![id(1)]));
            scene.run(5.0);
            writers.iter().for_each(|node| write(&mut scene, id(*node), &node.to_string()));
            scene.world.fault(Fault::Heal);
            scene.run(10.0);
            assert_recorded(&scene.world);
            let saved = [1, 2].map(|node| scene.world.superseded(id(node)).len());
            assert_eq!(saved, [0, 0]);
        }
    });
}

#[test]
fn without_quorum_only_options_and_nodes_can_be_changed() {
    each_seed(|seed| {
        let mut scene = edited_alone(seed);
        let resource = "<resources><primitive id='d' description='edited'/></resources>";
        let option = "<cluster_property_set id='late'><nvpair id='late-1' name='no-quorum-policy' value='ignore'/></cluster_property_set>";
        ask(&mut scene, id(1), 501, "resources", resource);
        assert_eq!(answer(&scene, 501), Some(Err(CibError::NoQuorum)));
        assert_eq!(answer(&scene, 0), Some(Err(CibError::NoQuorum)), "the clients subsystem knows");
        ask(&mut scene, id(1), 502, "crm_config", option);
        ask(&mut scene, id(1), 503, "resources", resource);
        assert_eq!([502, 503].map(|token| answer(&scene, token)), [Some(Ok(())), Some(Ok(()))]);
    });
}
