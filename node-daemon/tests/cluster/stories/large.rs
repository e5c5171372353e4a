//! Joins as they go in a cluster of more than 16 nodes.

use std::time::Duration;

use cluster_messages::{Body, CibOperation, CibRequest, CibUpdate, NodeId, Scope, SubsystemId};

use crate::world::{World, id};
use crate::{check, configuration, settle, started, whole_and_quiet};

const LONG: Duration = Duration::from_secs(30);

fn dc(world: &World) -> NodeId {
    world.nodes.values().find_map(|sim| sim.controller.dc()).unwrap()
}

/// The ids of the nodes whose history was sent with a confirmation.
fn resent(world: &World) -> Vec<String> {
    let status = world.nodes[&dc(world)].cib.document().root().child("status").unwrap();
    let histories = status.children().filter_map(|state| state.child("lrm"));
    let resent = histories.filter(|history| history.to_xml().contains("build_active_RAs"));
    resent.map(|history| history.xml_id().unwrap().to_owned()).collect()
}

#[test]
#[cfg_attr(debug_assertions, ignore = "slow without optimisation")]
fn a_new_dc_of_eighteen_nodes_is_sent_no_history() {
    let mut world = started(18, 1);
    settle(&mut world, LONG);
    world.kill(dc(&world));
    world.run_for(Duration::from_secs(2));
    whole_and_quiet(&mut world, Duration::from_secs(1));
    assert_eq!(resent(&world), [dc(&world).to_string()]);
    check(&world);
}

#[test]
fn a_node_sends_its_history_if_the_cib_has_another() {
    let mut world = World::new(3, 1);
    world.large_above = 0;
    world.configure(&configuration(3));
    world.start_all();
    settle(&mut world, LONG);
    let node = id(dc(&world).get() % 3 + 1);
    let expression = format!("//node_state[@id='{node}']//lrm_resource[@id='clone-member']");
    let update =
        CibUpdate::Delete { scope: Scope::XPath { expression, multiple: true }, content: None };
    let operation = CibOperation::Update { update, dry_run: false };
    let request = CibRequest { token: 0, operation, client: "cibadmin".to_owned(), user: None };
    world.deliver(node, SubsystemId::Cib, request.into());
    settle(&mut world, LONG);
    assert!(resent(&world).contains(&node.to_string()));
    assert_eq!(resent(&world).len(), 2, "the DC writes its own, and the third node none");
    check(&world);
}

#[test]
#[cfg_attr(debug_assertions, ignore = "slow without optimisation")]
fn thousands_of_probes_that_wait_for_their_turn_all_run() {
    let primitive = |number| {
        format!("<primitive id='p{number}' class='ocf' provider='virtual' type='Virtual'/>")
    };
    let many: String = (0..700).map(primitive).collect();
    let mut world = World::new(3, 1);
    world.large_above = 0;
    world.configure(&configuration(3).replace("</resources>", &(many + "</resources>")));
    world.start_all();
    settle(&mut world, LONG);
    assert!(
        (0..700)
            .all(|number| world.reality.lock().unwrap().places(&format!("p{number}")).len() == 1)
    );
    check(&world);
}

#[test]
fn a_follower_puts_changes_off_until_it_is_asked_and_not_for_long() {
    let mut world = World::new(4, 1);
    world.large_above = 0;
    world.configure(&configuration(4));
    world.start_all();
    settle(&mut world, LONG);
    let [writer, asked, unasked] = [0, 1, 2].map(|next| id((dc(&world).get() + next) % 4 + 1));
    let has_it =
        |world: &World, node| world.nodes[&node].cib.document().to_xml().contains("written-it");
    // Nobody waits for the answer, so no disk is asked to confirm it.
    let text = "<cluster_property_set id='s'><nvpair id='written-it' name='it' value='1'/></cluster_property_set>";
    world.modify(writer, 0, "crm_config", text);
    assert!(world.run_until(world.now + LONG, |world| has_it(world, dc(world))));
    world.run_for(Duration::from_millis(20));
    assert_eq!([dc(&world), asked, unasked].map(|node| has_it(&world, node)), [true, false, false]);

    let operation = CibOperation::Query { scope: Scope::All, children: true };
    let request = CibRequest { token: 99, operation, client: "cibadmin".to_owned(), user: None };
    world.deliver(asked, SubsystemId::Cib, request.into());
    world.run_for(Duration::ZERO);
    let Some((_, Body::CibAnswer(answer))) = world.answers.pop() else { panic!("no answer") };
    assert!(answer.result.unwrap().unwrap().to_xml().contains("written-it"));

    world.run_for(Duration::from_millis(400));
    assert!(world.disk_holds(unasked, "written-it"));
}
