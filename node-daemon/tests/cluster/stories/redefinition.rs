//! The agent or the parameters of an active resource change.

use cluster_messages::{NodeId, SubsystemId};

use crate::scene::{Bed, Scene, each_seed};
use crate::world::{Command, Fault, id};

fn start(bed: Bed, seed: u64) -> Scene {
    let mut scene = bed.dark(seed);
    scene.reality().redefinable.extend(["d", "r", "s"].map(str::to_owned));
    scene.world.start_all();
    scene.settle();
    scene.mark();
    scene
}

/// Sets the agent, and the parameter `state` to 1.
fn redefine(scene: &mut Scene, resource: &str, agent: &str) {
    let text = format!(
        "<primitive id='{resource}' type='{agent}'><instance_attributes id='{resource}-i'>\
         <nvpair id='{resource}-state' name='state' value='1'/></instance_attributes></primitive>"
    );
    scene.world.modify(scene.dc(), 0, "resources", &text);
    scene.settle();
}

fn inject(scene: &mut Scene, fault: Fault) {
    scene.world.fault(fault);
    scene.run(3.0);
    scene.settle();
}

fn maintenance(scene: &mut Scene, on: bool) {
    inject(scene, Fault::Admin(scene.dc(), Command::Maintenance(on)));
}

fn calls(scene: &Scene, resource: &str, node: NodeId) -> String {
    let own = scene.deeds().into_iter().filter(|it| it.resource == resource && it.node == node);
    own.map(|it| format!("{} {}", it.action, it.definition)).collect::<Vec<_>>().join(", ")
}

const REPLACED: &str = "stop Dummy(), monitor New(1), start New(1)";

#[test]
fn the_old_agent_stops_and_the_new_one_is_probed_everywhere_before_it_starts() {
    each_seed(|seed| {
        let mut scene = start(Bed::three(), seed);
        redefine(&mut scene, "d", "New");
        assert_eq!(calls(&scene, "d", id(2)), REPLACED);
        let actions: Vec<_> = scene.deeds().into_iter().map(|deed| deed.action).collect();
        assert_eq!(actions, ["stop", "monitor", "monitor", "monitor", "start"]);
        scene.finish();
    });
}

#[test]
fn without_quorum_the_new_agent_is_probed_if_the_policy_allows_a_later_start() {
    each_seed(|seed| {
        for (policy, resource, expected) in [
            ("ignore", "d", "stop Dummy(), monitor New(), start New()"),
            ("ignore", "s", "stop Stateful(), monitor New(), start New()"),
            ("freeze", "d", "stop Dummy(), start New()"),
        ] {
            let mut scene = start(Bed::three().option("no-quorum-policy", policy), seed);
            inject(&mut scene, Fault::Shutdown(id(1)));
            inject(&mut scene, Fault::Shutdown(id(3)));
            scene.mark();
            let text = format!("<primitive id='{resource}' type='New'/>");
            scene.world.modify(id(2), 0, "resources", &text);
            scene.settle();
            let calls = calls(&scene, resource, id(2));
            assert!(calls.contains(expected), "{policy}: {calls}");
        }
    });
}

#[test]
fn the_old_definition_survives_crashes_and_cleanups() {
    let restarted = "stop Dummy(), start Dummy(1)";
    each_seed(|seed| {
        for (fault, agent, probes, rest) in [
            (Fault::Crash(id(2), SubsystemId::Controller), "New", "", REPLACED),
            (Fault::Crash(id(2), SubsystemId::Controller), "Dummy", "", restarted),
            (Fault::Crash(id(2), SubsystemId::Executor), "New", "monitor Dummy(), ", REPLACED),
            (Fault::Crash(id(2), SubsystemId::Executor), "Dummy", "monitor Dummy(), ", restarted),
            (Fault::Admin(id(1), Command::RefreshAll), "New", "monitor Dummy(), ", REPLACED),
            (
                Fault::CleanUp(id(2), "d".into()),
                "Dummy",
                "monitor Dummy(1), monitor Dummy(), ",
                restarted,
            ),
        ] {
            let mut scene = start(Bed::three(), seed);
            maintenance(&mut scene, true);
            redefine(&mut scene, "d", "Interim");
            redefine(&mut scene, "d", agent);
            inject(&mut scene, fault.clone());
            maintenance(&mut scene, false);
            assert_eq!(
                calls(&scene, "d", id(2)),
                format!("{probes}monitor Dummy(), {rest}"),
                "{fault:?}"
            );
            scene.finish();
        }
    });
}

#[test]
fn a_service_that_was_replaced_by_hand_is_adopted_after_a_refresh() {
    each_seed(|seed| {
        let mut scene = start(Bed::three(), seed);
        maintenance(&mut scene, true);
        redefine(&mut scene, "d", "New");
        scene.reality().started_by.insert((id(2), "d".into()), "New(1)".into());
        inject(&mut scene, Fault::Admin(id(1), Command::RefreshAll));
        maintenance(&mut scene, false);
        assert_eq!(calls(&scene, "d", id(2)), "monitor Dummy(), monitor New(1), monitor New(1)");
        scene.finish();
    });
}

#[test]
fn a_failed_resource_is_recovered_with_the_new_agent() {
    each_seed(|seed| {
        let mut scene = start(Bed::three(), seed);
        scene.set_meta("is-managed", "false");
        scene.settle();
        redefine(&mut scene, "d", "New");
        scene.reality().dies(id(2), "d");
        scene.run(11.0);
        scene.set_meta("is-managed", "true");
        scene.settle();
        assert_eq!(calls(&scene, "d", id(2)), "monitor Dummy(), monitor New(1), start New(1)");
        scene.finish();
    });
}

#[test]
fn a_failed_stop_is_repeated_with_the_old_agent() {
    each_seed(|seed| {
        let mut scene = start(Bed::three().on_fail("d-stop", "block"), seed);
        inject(&mut scene, Fault::Break(id(2), "d".into(), "stop".into()));
        redefine(&mut scene, "d", "New");
        scene.reality().broken.clear();
        inject(&mut scene, Fault::CleanUp(id(2), "d".into()));
        assert_eq!(calls(&scene, "d", id(2)), format!("stop Dummy(), monitor Dummy(), {REPLACED}"));
        scene.finish();
    });
}

#[test]
fn a_resource_that_also_moves_does_not_migrate() {
    each_seed(|seed| {
        let mut scene = start(Bed::three().meta("allow-migrate", "true"), seed);
        maintenance(&mut scene, true);
        redefine(&mut scene, "d", "New");
        inject(&mut scene, Fault::Admin(id(1), Command::Move("d".into(), id(3))));
        maintenance(&mut scene, false);
        assert_eq!(calls(&scene, "d", id(2)), "monitor Dummy(), stop Dummy(), monitor New(1)");
        assert_eq!(calls(&scene, "d", id(3)), "monitor New(1), start New(1)");
        scene.finish();
    });
}

#[test]
fn the_old_agent_demotes_and_stops_a_clone() {
    each_seed(|seed| {
        let mut scene = start(Bed::three(), seed);
        let promoted = scene.promoted();
        redefine(&mut scene, "s", "New");
        for node in (1..=3).map(id) {
            let demote = if promoted == [node] { "demote Stateful(), " } else { "" };
            let promote = if scene.promoted() == [node] { ", promote New(1)" } else { "" };
            let expected =
                format!("{demote}stop Stateful(), monitor New(1), start New(1){promote}");
            assert_eq!(calls(&scene, "s", node), expected);
        }
        assert_eq!(scene.promoted().len(), 1);
        scene.finish();
    });
}

#[test]
fn the_old_definition_follows_the_connection_to_a_remote_node() {
    each_seed(|seed| {
        for is_lost in [false, true] {
            let mut scene = start(Bed::three().remotes(1).service("r", id(101)), seed);
            let text = "<primitive id='r'><meta_attributes id='r-meta'>\
                        <nvpair id='r-managed' name='is-managed' value='false'/></meta_attributes></primitive>";
            scene.world.modify(id(1), 0, "resources", text);
            scene.settle();
            redefine(&mut scene, "r", "New");
            let host = scene.world.clients_of(id(101))[0];
            scene.world.fault(if is_lost { Fault::Kill(host) } else { Fault::Standby(host, true) });
            scene.until("another host", |world| {
                world.clients_of(id(101)).iter().any(|it| *it != host)
            });
            scene.settle();
            scene.mark();
            scene.delete("//nvpair[@id='r-managed']");
            scene.settle();
            assert_eq!(
                calls(&scene, "r", id(101)),
                format!("monitor Dummy(), {REPLACED}"),
                "host lost: {is_lost}"
            );
            scene.finish();
        }
    });
}

#[test]
fn a_resource_that_is_deleted_while_the_executor_restarts_is_stopped() {
    each_seed(|seed| {
        let mut scene = start(Bed::three(), seed);
        redefine(&mut scene, "d", "Dummy");
        scene.mark();
        scene.world.fault(Fault::Crash(id(2), SubsystemId::Executor));
        scene.delete("//constraints/*[@rsc='d']");
        inject(&mut scene, Fault::Delete(id(1), "d".into()));
        assert_eq!(calls(&scene, "d", id(2)), "monitor Dummy(1), stop Dummy(1)");
        scene.finish();
    });
}

#[test]
fn the_old_definition_survives_a_restart_of_the_daemon() {
    each_seed(|seed| {
        let mut scene = start(Bed::three(), seed);
        maintenance(&mut scene, true);
        redefine(&mut scene, "d", "Dummy");
        inject(&mut scene, Fault::Shutdown(id(2)));
        inject(&mut scene, Fault::Start(id(2)));
        maintenance(&mut scene, false);
        let expected = "monitor Dummy(), monitor Dummy(), stop Dummy(), start Dummy(1)";
        assert_eq!(calls(&scene, "d", id(2)), expected);
        scene.finish();
    });
}
