//! Scenarios that have started a resource twice on real processes.

use cluster_messages::{NodeId, SubsystemId};

use crate::agents::{Delay, Role};
use crate::assert_sound;
use crate::scene::{Bed, Scene};
use crate::world::{Command, Fault, World, id, name};

/// Several seeds in the quick tests too, since the outcome may depend on which node is the DC.
fn each_seed(scenario: impl Fn(u64)) {
    crate::scene::each_seed(|seed| (0..3).for_each(|round| scenario(seed + 100 * round)));
}

/// Nodes with a sticky resource `r` and no constraint on it; returns them with the DC first.
fn cluster(nodes: u32, migrates: bool, seed: u64) -> (Scene, Vec<NodeId>) {
    let operation = |name| format!("<op id='r-{name}' name='{name}' interval='0' timeout='120s'/>");
    let operations = ["start", "migrate_to"].map(operation).concat();
    let resource = format!(
        "<primitive id='r' class='ocf' provider='virtual' type='Virtual'><meta_attributes id='r-meta'>\
         <nvpair id='r-migrate' name='allow-migrate' value='{migrates}'/>\
         <nvpair id='r-sticky' name='resource-stickiness' value='100'/></meta_attributes><operations>\
         <op id='r-monitor' name='monitor' interval='2s' timeout='20s'/>{operations}</operations></primitive>"
    );
    let scene = Bed::of(nodes).option("node-action-limit", "4").resource(&resource).settled(seed);
    let mut nodes: Vec<NodeId> = (1..=nodes).map(id).collect();
    nodes.sort_by_key(|node| *node != scene.dc());
    (scene, nodes)
}

fn move_to(scene: &mut Scene, resource: &str, node: NodeId) {
    let command = Command::Move(resource.to_owned(), node);
    scene.world.fault(Fault::Admin(scene.dc(), command));
}

fn place(scene: &mut Scene, resource: &str, node: NodeId) {
    move_to(scene, resource, node);
    scene.settle();
    assert_eq!(scene.place(resource), node);
}

fn shut_down(scene: &mut Scene, node: NodeId) {
    scene.world.fault(Fault::Shutdown(node));
    scene.until("the shutdown", |world| !world.nodes.contains_key(&node));
    scene.settle();
}

/// Returns when `trigger` has begun an action of `r`, which alone has this delay.
fn begin_slowly(scene: &mut Scene, action: &str, delay: Delay, trigger: impl FnOnce(&mut Scene)) {
    scene.world.fault(Fault::Slow("r".to_owned(), action.to_owned(), delay));
    let earlier = scene.reality().deeds.len();
    trigger(scene);
    scene.until(action, |world| {
        let reality = world.reality.lock().unwrap();
        reality.deeds[earlier..].iter().any(|deed| deed.resource == "r" && deed.action == action)
    });
    scene.reality().delays.clear();
}

fn await_arrival(scene: &mut Scene, node: NodeId) {
    scene.until("the arrival", |world| world.reality.lock().unwrap().runs(node, "r", Role::Active));
}

/// Lets the slow operation complete, repairs the cluster, and expects `r` on exactly one node.
fn finish(mut scene: Scene, seconds: f64) {
    scene.run(seconds);
    assert_sound(&scene.world);
    scene.world.mend();
    scene.until("all nodes", |world: &World| world.nodes.len() == world.everyone.len());
    scene.finish();
    assert_eq!(scene.places("r").len(), 1);
}

#[test]
fn a_node_joins_during_a_migration_that_outlasts_dc_deadtime() {
    each_seed(|seed| {
        let (mut scene, nodes) = cluster(3, true, seed);
        let [dc, source, joiner] = nodes[..] else { unreachable!() };
        // With this load on the DC, the scheduler prefers the joining node for `r`.
        move_to(&mut scene, "F", dc);
        place(&mut scene, "d", dc);
        place(&mut scene, "r", source);
        shut_down(&mut scene, joiner);
        let delay = Delay { before_ms: 40_000, after_ms: 0 };
        begin_slowly(&mut scene, "migrate_to", delay, |scene| {
            scene.world.fault(Fault::Standby(source, true));
        });
        scene.run(0.5);
        scene.world.start(joiner);
        finish(scene, 48.0);
    });
}

/// `r` has failed on `node`, and its failure is cleaned up while the restart takes `start_ms`.
fn clean_up_during_recovery(scene: &mut Scene, node: NodeId, start_ms: u64) {
    // With this load on the node, the scheduler prefers another one for `r`.
    move_to(scene, "F", node);
    for resource in ["d", "r"] {
        place(scene, resource, node);
    }
    scene.delete("//rsc_location[@id='cli-prefer-r']");
    scene.settle();
    let delay = Delay { before_ms: start_ms, after_ms: 0 };
    begin_slowly(scene, "start", delay, |scene| scene.reality().dies(node, "r"));
    scene.run(0.5);
    scene.world.fault(Fault::Admin(scene.dc(), Command::CleanUpAll));
    scene.run(1.0);
}

#[test]
fn a_node_joins_after_a_cleanup_during_a_long_start() {
    each_seed(|seed| {
        let (mut scene, nodes) = cluster(3, false, seed);
        shut_down(&mut scene, nodes[2]);
        clean_up_during_recovery(&mut scene, nodes[1], 40_000);
        scene.world.start(nodes[2]);
        finish(scene, 45.0);
    });
}

#[test]
fn the_dc_is_lost_after_a_cleanup_during_a_long_start() {
    each_seed(|seed| {
        let (mut scene, nodes) = cluster(3, false, seed);
        scene.set_option("dc-deadtime", "5s");
        clean_up_during_recovery(&mut scene, nodes[1], 17_000);
        scene.world.kill(nodes[0]);
        finish(scene, 22.0);
    });
}

#[test]
fn the_source_of_a_migration_loses_its_history_after_the_arrival() {
    each_seed(|seed| {
        let (mut scene, nodes) = cluster(3, true, seed);
        let [dc, source, target] = nodes[..] else { unreachable!() };
        place(&mut scene, "r", source);
        let delay = Delay { before_ms: 50, after_ms: 5000 };
        begin_slowly(&mut scene, "migrate_to", delay, |scene| move_to(scene, "r", target));
        await_arrival(&mut scene, target);
        scene.run(0.5);
        move_to(&mut scene, "r", dc);
        scene.run(0.1);
        scene.world.fault(Fault::Crash(source, SubsystemId::Executor));
        finish(scene, 12.0);
    });
}

#[test]
fn an_idle_migration_target_is_cut_off_together_with_the_dc() {
    each_seed(|seed| {
        let (mut scene, nodes) = cluster(5, true, seed);
        let [dc, target, source, ..] = nodes[..] else { unreachable!() };
        place(&mut scene, "r", source);
        for resource in ["d", "s-clone", "F"] {
            let ban = format!(
                "<rsc_location id='ban-{resource}' rsc='{resource}' node='{}' score='-INFINITY'/>",
                name(target)
            );
            scene.world.modify(dc, 0, "constraints", &ban);
        }
        scene.settle();
        let delay = Delay { before_ms: 50, after_ms: 1000 };
        begin_slowly(&mut scene, "migrate_to", delay, |scene| move_to(scene, "r", target));
        await_arrival(&mut scene, target);
        scene.world.fault(Fault::Cut(vec![dc, target]));
        // Otherwise the minority stops `r` before the majority can start it.
        let delay = Delay { before_ms: 5000, after_ms: 0 };
        scene.world.fault(Fault::Slow("r".to_owned(), "stop".to_owned(), delay));
        finish(scene, 20.0);
    });
}
