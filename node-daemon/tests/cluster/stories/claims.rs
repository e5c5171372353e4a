//! The start gate where the history in the CIB is wrong, and what the cluster does after a refusal.

use std::time::Duration;

use cib_model::DateTime;
use cluster_incident::analysis::explain;
use cluster_messages::tenure::TenureRequest;
use cluster_messages::{
    CibOperation, CibRequest, CibUpdate, ControllerRequest, NodeId, Scope, SubsystemId,
};
use cluster_policy::health::{Facts, Probe, assess};

use crate::agents::FenceMode;
use crate::scene::{Bed, Scene, each_seed};
use crate::world::{Command, Fault, id, name};

fn was_refused(scene: &Scene) -> bool {
    scene.world.refused.contains(&("start".to_owned(), "d".to_owned()))
}

fn holders(scene: &Scene, viewer: NodeId) -> Vec<String> {
    let mut holders = scene.world.nodes[&viewer].claims();
    holders.retain(|holder| holder.claims.iter().any(|claim| claim.resource == "d"));
    holders.into_iter().map(|holder| holder.name).collect()
}

/// The commands that `status` and `why` suggest on a node for a refused start of `d`.
fn remedies(scene: &mut Scene, viewer: NodeId) -> Vec<String> {
    let cib = Probe::Known(scene.world.nodes[&viewer].cib.document().clone());
    let facts = Facts::of_cib(cib, DateTime::from_epoch(1_700_000_000, 0), "understudy");
    let mut findings = assess(&facts).findings;
    findings.retain(|finding| finding.subject == "d" && finding.reason.contains("was refused"));
    let refusals = explain(&scene.world.records(viewer), "d", 1).refusals;
    let of_why = refusals.iter().map(|refused| refused.remedy("understudy").1.join(" "));
    findings.into_iter().map(|finding| finding.fix.unwrap().command).chain(of_why).collect()
}

fn assert_no_refusal_is_shown(scene: &mut Scene) {
    assert_eq!(remedies(scene, id(1)), [""; 0]);
    assert_eq!(scene.select("//understudy-refusal[starts-with(@id, 'd_')]", "id"), [""; 0]);
}

fn shut_down(scene: &mut Scene, node: NodeId) {
    scene.world.fault(Fault::Shutdown(node));
    scene.until("the shutdown", |world| !world.nodes.contains_key(&node));
}

/// Without probes, a cleanup makes the scheduler take `d` on node 2 for stopped. It is then wanted on node 1.
fn forgotten_and_moved(seed: u64, is_running: bool) -> Scene {
    let mut scene = Bed::three().option("enable-startup-probes", "false").settled(seed);
    scene.set_option("maintenance-mode", "true");
    scene.settle();
    if !is_running {
        scene.reality().dies(id(2), "d");
    }
    scene.world.fault(Fault::CleanUp(id(2), "d".to_owned()));
    scene.world.fault(Fault::Admin(id(1), Command::Move("d".to_owned(), id(1))));
    scene.settle();
    scene.set_option("maintenance-mode", "false");
    scene.run(1.0);
    scene.finish();
    assert!(was_refused(&scene));
    assert_eq!((scene.places("d"), scene.fenced()), (vec![id(1)], vec![]));
    assert_no_refusal_is_shown(&mut scene);
    scene
}

#[test]
fn a_probe_finds_the_holder_and_it_is_stopped_first() {
    each_seed(|seed| assert_eq!(forgotten_and_moved(seed, true).did("d", "stop"), [id(2)]));
}

#[test]
fn a_probe_releases_a_stale_claim() {
    each_seed(|seed| assert_eq!(forgotten_and_moved(seed, false).did("d", "stop"), []));
}

/// Node 2 has shut down in maintenance mode with `d` running, and its history is lost.
fn left_running(seed: u64) -> Scene {
    let mut scene = Bed::three().settled(seed);
    scene.set_option("maintenance-mode", "true");
    scene.settle();
    shut_down(&mut scene, id(2));
    scene.settle();
    let expression = "//node_state[@id='2']/lrm".to_owned();
    let update =
        CibUpdate::Delete { scope: Scope::XPath { expression, multiple: false }, content: None };
    let operation = CibOperation::Update { update, dry_run: false };
    let request = CibRequest { token: 0, operation, client: "crm_resource".to_owned(), user: None };
    scene.world.deliver(id(1), SubsystemId::Cib, request.into());
    scene.settle();
    assert_eq!((holders(&scene, id(1)), scene.fenced()), (vec![name(id(2))], vec![]));
    scene
}

#[test]
fn an_absent_holder_is_fenced() {
    each_seed(|seed| {
        let mut scene = left_running(seed);
        scene.set_option("maintenance-mode", "false");
        scene.until("node 2 back", |world| world.nodes.len() == 3);
        scene.finish();
        assert!(was_refused(&scene));
        assert_eq!((scene.places("d").len(), scene.fenced()), (1, vec![name(id(2))]));
        assert_no_refusal_is_shown(&mut scene);
    });
}

#[test]
fn an_administrator_releases_the_claims_of_a_node_that_cannot_be_fenced() {
    each_seed(|seed| {
        let mut scene = left_running(seed);
        scene.reality().fencing = FenceMode::Fails;
        scene.set_option("maintenance-mode", "false");
        scene.run(20.0);
        assert_eq!(scene.places("d"), [id(2)]);
        for viewer in [id(1), id(3)] {
            assert_eq!(
                remedies(&mut scene, viewer),
                ["understudy claims release d node2 --force"; 2]
            );
        }
        for resource in ["d", "s"] {
            scene.reality().dies(id(2), resource);
            let request = TenureRequest::Revoke { node: name(id(2)), resource: resource.into() };
            scene.world.ask_tenures(id(3), request);
        }
        scene.run(1.0);
        scene.finish();
        assert_eq!((scene.places("d").len(), scene.promoted().len()), (1, 1));
        assert!(scene.fenced().is_empty());
        assert_no_refusal_is_shown(&mut scene);
    });
}

#[test]
fn a_refusal_is_not_shown_once_the_start_is_no_longer_wanted() {
    each_seed(|seed| {
        for loses_dc in [false, true] {
            let mut scene = left_running(seed);
            scene.reality().fencing = FenceMode::Fails;
            scene.set_option("maintenance-mode", "false");
            scene.run(20.0);
            assert_eq!(remedies(&mut scene, id(1)).len(), 2);
            if loses_dc {
                scene.world.fault(Fault::Crash(scene.dc(), SubsystemId::Controller));
            }
            let ban = "<rsc_location id='nowhere' rsc='d'><rule id='all' score='-INFINITY'>\
                       <expression id='any' attribute='#uname' operation='defined'/></rule></rsc_location>";
            scene.world.modify(id(1), 0, "constraints", ban);
            scene.run(30.0);
            assert_no_refusal_is_shown(&mut scene);
        }
    });
}

#[test]
fn claims_outlive_a_restart_of_the_whole_cluster_without_a_reboot() {
    each_seed(|seed| {
        let mut scene = Bed::three().option("enable-startup-probes", "false").settled(seed);
        scene.set_option("maintenance-mode", "true");
        scene.settle();
        (1..=3).for_each(|node| shut_down(&mut scene, id(node)));
        scene.world.start_all();
        scene.until("all nodes", |world| world.nodes.len() == 3);
        scene.settle();
        assert_eq!(holders(&scene, id(3)), [name(id(2))]);
    });
}

#[test]
fn ordinary_operation_is_never_refused() {
    each_seed(|seed| {
        let mut scene = Bed::three().meta("allow-migrate", "true").settled(seed);
        for fault in [
            Fault::Standby(id(2), true),
            Fault::Standby(id(2), false),
            Fault::Fail(id(2), "d".to_owned()),
            Fault::Kill(id(2)),
            Fault::Admin(id(1), Command::RefreshAll),
            Fault::Shutdown(id(1)),
        ] {
            scene.world.fault(fault);
            scene.run(15.0);
        }
        scene.finish();
        assert_eq!(scene.world.refused, []);
        assert_eq!(holders(&scene, id(2)), [name(scene.place("d"))]);
    });
}

fn start(scene: &mut Scene, nodes: &[u32]) {
    nodes.iter().for_each(|node| scene.world.fault(Fault::Start(id(*node))));
    scene.run(30.0);
}

#[test]
fn a_confirmation_before_quorum_counts() {
    each_seed(|seed| {
        let mut scene = Bed::three().dark(seed);
        scene.reality().fencing = FenceMode::Fails;
        start(&mut scene, &[1]);
        assert!(scene.confirm_by_hand(id(3)).ok);
        start(&mut scene, &[2]);
        scene.finish();
        assert_eq!(scene.places("d"), [id(2)]);
        assert_eq!(scene.reality().orders, []);
    });
}

#[test]
fn a_clean_shutdown_before_quorum_counts() {
    each_seed(|seed| {
        let mut scene = Bed::of(5).dark(seed);
        start(&mut scene, &[1, 5]);
        shut_down(&mut scene, id(5));
        [2, 3].into_iter().for_each(|node| scene.world.fault(Fault::Start(id(node))));
        scene.run(3.0);
        start(&mut scene, &[4]);
        scene.finish();
        assert_eq!((scene.places("d"), scene.fenced()), (vec![id(2)], vec![]));
    });
}

#[test]
fn a_probe_without_its_agent_releases_nothing() {
    each_seed(|seed| {
        let mut scene = Bed::three().settled(seed);
        scene.set_option("maintenance-mode", "true");
        scene.settle();
        scene.reality().broken.insert((id(2), "d".to_owned(), "monitor".to_owned()), 5);
        scene.world.fault(Fault::CleanUp(id(2), "d".to_owned()));
        scene.world.fault(Fault::Admin(id(1), Command::Move("d".to_owned(), id(1))));
        scene.settle();
        scene.set_option("maintenance-mode", "false");
        scene.run(20.0);
        assert!(was_refused(&scene));
        assert_eq!(scene.places("d"), [id(2)]);
        scene.reality().broken.clear();
        scene.finish();
        assert_eq!((scene.places("d"), scene.fenced()), (vec![id(1)], vec![]));
    });
}

#[test]
fn purging_a_configured_node_releases_nothing() {
    each_seed(|seed| {
        let mut scene = left_running(seed);
        let purge = ControllerRequest::ForgetNode { id: Some(id(2)), name: None };
        scene.world.deliver(id(1), SubsystemId::Controller, purge.into());
        scene.settle();
        assert_eq!(holders(&scene, id(1)), [name(id(2))]);
    });
}

#[test]
fn the_fencing_of_a_holder_obeys_the_cluster_options() {
    each_seed(|seed| {
        let mut scene = left_running(seed);
        scene.set_option("stonith-action", "off");
        scene.set_option("maintenance-mode", "false");
        scene.run(30.0);
        scene.finish();
        assert_eq!((scene.fenced(), scene.world.nodes.len()), (vec![name(id(2))], 2));

        let mut scene = left_running(seed);
        scene.reality().fencing = FenceMode::Fails;
        scene.set_option("stonith-max-attempts", "2");
        scene.set_option("maintenance-mode", "false");
        scene.run(90.0);
        assert_eq!(scene.fencing_history(id(2)).len(), 2);
    });
}

#[test]
fn the_claim_of_a_deleted_resource_ends_once_it_has_stopped() {
    each_seed(|seed| {
        for stops_first in [true, false] {
            let mut scene = Bed::three().settled(seed);
            scene.set_option("maintenance-mode", "true");
            scene.settle();
            if stops_first {
                scene.reality().dies(id(2), "d");
            }
            scene.delete("//rsc_location[@rsc='d']");
            scene.delete("//primitive[@id='d']");
            scene.world.fault(Fault::Admin(id(1), Command::RefreshAll));
            scene.settle();
            scene.set_option("maintenance-mode", "false");
            scene.settle();
            assert_eq!(
                (holders(&scene, id(1)).is_empty(), scene.did("d", "stop")),
                (stops_first, vec![])
            );
            scene.reality().dies(id(2), "d");
            shut_down(&mut scene, id(2));
            assert!(holders(&scene, id(1)).is_empty());
        }
    });
}

#[test]
fn a_stop_on_a_remote_node_counts_although_a_node_joins_meanwhile() {
    each_seed(|seed| {
        let mut scene = Bed::three().remotes(1).service("r", id(101)).settled(seed);
        shut_down(&mut scene, id(3));
        scene.settle();
        scene.reality().slow.insert(("r".to_owned(), "stop".to_owned()), Duration::from_secs(8));
        scene.world.fault(Fault::Admin(id(1), Command::Move("r".to_owned(), id(1))));
        scene.run(1.0);
        start(&mut scene, &[3]);
        scene.finish();
        assert_eq!((scene.places("r"), &scene.world.refused), (vec![id(1)], &vec![]));
    });
}

#[test]
fn an_unpromoted_instance_restarts_without_quorum_under_demote() {
    each_seed(|seed| {
        let mut scene = Bed::three().option("no-quorum-policy", "demote").settled(seed);
        [3, 2].into_iter().for_each(|node| shut_down(&mut scene, id(node)));
        scene.settle();
        scene.reality().dies(id(1), "s");
        scene.run(20.0);
        assert_eq!((scene.places("s"), scene.promoted()), (vec![id(1)], vec![]));
    });
}
