//! Disks are full: the cluster goes on in memory, and calls nothing durable that is not.

use cib_model::Document;
use cluster_messages::{
    Body, CibError, CibOperation, CibRequest, CibUpdate, NodeId, Scope, SharedDocument, SubsystemId,
};

use crate::scene::{Bed, Scene, each_seed};
use crate::world::id;

/// What a client was answered, by its token.
pub fn answer(scene: &Scene, token: u64) -> Option<Result<(), CibError>> {
    scene.world.answers.iter().rev().find_map(|(_, body)| match body {
        Body::CibAnswer(answer) if answer.token == token => Some(answer.result.clone().map(|_| ())),
        _ => None,
    })
}

fn option(name: &str) -> String {
    format!(
        "<cluster_property_set id='cib-bootstrap-options'><nvpair id='{name}' name='{name}' value='1'/>\
         </cluster_property_set>"
    )
}

/// Asks the CIB manager itself, as the clients' subsystem does once it knows that the disk is full.
pub fn ask(scene: &mut Scene, node: NodeId, token: u64, section: &str, text: &str) {
    let content = SharedDocument::new(Document::parse(text).unwrap());
    let scope = Scope::Section(section.to_owned());
    let update = CibUpdate::Modify { scope, content, create: true, scores: false };
    let operation = CibOperation::Update { update, dry_run: false };
    let request = CibRequest { token, operation, client: "cibadmin".to_owned(), user: None };
    scene.world.deliver(node, SubsystemId::Cib, request.into());
    scene.run(1.0);
}

#[test]
fn a_change_that_no_disk_takes_is_refused_and_one_of_the_status_is_not() {
    each_seed(|seed| {
        let mut scene = Bed::three().settled(seed);
        let nodes = [1, 2, 3].map(id);
        for node in nodes {
            scene.world.fill_disk(node, true);
        }
        // One that is ordered already stays in memory, and nobody is told that it is durable.
        scene.world.modify(id(1), 501, "crm_config", &option("ordered"));
        scene.run(1.0);
        assert_eq!(answer(&scene, 501), Some(Err(CibError::Unusable)));
        assert_eq!(
            answer(&scene, 0),
            Some(Err(CibError::Unusable)),
            "the clients' subsystem knows"
        );
        // Asked again, it is no more durable than before; another one is not even made.
        ask(&mut scene, id(1), 502, "crm_config", &option("ordered"));
        ask(&mut scene, id(1), 503, "crm_config", &option("refused"));
        for token in [502, 503] {
            assert_eq!(answer(&scene, token), Some(Err(CibError::Unusable)), "{token}");
        }
        assert_eq!(scene.select("//nvpair[@id='refused']", "id"), [] as [String; 0]);
        let state = "<node_state id='1'><transient_attributes id='1'><instance_attributes id='status-1'>\
                     <nvpair id='x' name='x' value='1'/></instance_attributes></transient_attributes></node_state>";
        for token in [504, 505] {
            ask(&mut scene, id(1), token, "status", state);
            assert_eq!(answer(&scene, token), Some(Ok(())), "{token}");
        }
        for node in nodes {
            scene.world.fill_disk(node, false);
        }
        scene.run(1.0);
        assert!(nodes.iter().all(|node| scene.world.disk_holds(*node, "ordered")));
        ask(&mut scene, id(1), 506, "crm_config", &option("refused"));
        assert_eq!(answer(&scene, 506), Some(Ok(())));
        assert!(scene.world.disk_holds(id(1), "refused"));
        scene.delete("//transient_attributes/*/nvpair[@id='x']");
        scene.settle();
        scene.finish();
    });
}

#[test]
fn a_change_is_acknowledged_only_when_every_majority_has_it_on_a_disk() {
    each_seed(|seed| {
        for (nodes, full, is_acknowledged) in
            [(3, 1, true), (3, 2, false), (2, 1, true), (4, 2, true), (5, 3, false)]
        {
            let mut scene = Bed::of(nodes).settled(seed);
            (1..=full).for_each(|node| scene.world.fill_disk(id(node), true));
            ask(&mut scene, id(nodes), 501, "crm_config", &option("new"));
            scene.run(1.0);
            let expected = if is_acknowledged { Ok(()) } else { Err(CibError::Unusable) };
            assert_eq!(answer(&scene, 501), Some(expected), "{full} of {nodes} disks are full");
        }
    });
}

#[test]
fn a_service_moves_though_all_disks_are_full() {
    each_seed(lose_a_node_with_full_disks);
}

/// With this seed the DC is lost. A node repeats the record of its failing disk at each join.
#[test]
fn a_report_during_a_join_does_not_repeat_the_join() {
    lose_a_node_with_full_disks(4);
}

fn lose_a_node_with_full_disks(seed: u64) {
    let mut scene = Bed::three().settled(seed);
    for node in [1, 2, 3].map(id) {
        scene.world.fill_disk(node, true);
    }
    let place = scene.place("d");
    scene.world.kill(place);
    scene.until("the service elsewhere", |world| {
        let reality = world.reality.lock().unwrap();
        reality.active.iter().any(|(node, set)| *node != place && set.contains("d"))
    });
    for node in [1, 2, 3].map(id) {
        scene.world.fill_disk(node, false);
    }
    scene.world.start(place);
    scene.run(5.0);
    scene.settle();
    scene.finish();
}
