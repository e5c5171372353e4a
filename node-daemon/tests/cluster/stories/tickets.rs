//! Tickets that a site is granted and that are taken from it.

use cluster_incident::analysis::explain;
use cluster_messages::NodeId;

use crate::scene::{Bed, Scene, each_seed};
use crate::world::id;

/// `d` needs the ticket `site`.
fn bound(seed: u64, policy: &str) -> Scene {
    let mut scene = Bed::three().settled(seed);
    bind(&mut scene, policy);
    scene
}

fn bind(scene: &mut Scene, policy: &str) {
    let text = format!("<rsc_ticket id='d-site' rsc='d' ticket='site' loss-policy='{policy}'/>");
    scene.world.modify(id(1), 0, "constraints", &text);
    scene.settle();
}

fn tell(scene: &mut Scene, attributes: &str) {
    let text =
        format!("<status><tickets><ticket_state id='site' {attributes}/></tickets></status>");
    let node = scene.other_than(&[]);
    scene.world.modify(node, 0, "status", &text);
    scene.settle();
}

#[test]
fn what_needs_a_ticket_runs_while_it_is_granted() {
    each_seed(|seed| {
        let mut scene = bound(seed, "stop");
        assert!(scene.places("d").is_empty(), "never granted");
        tell(&mut scene, "granted='true' last-granted='1700000000'");
        assert_eq!(scene.place("d"), id(2));
        tell(&mut scene, "granted='false'");
        assert!(scene.places("d").is_empty());
        let incident = explain(&scene.world.records(id(1)), "d", 1).incidents.remove(0);
        assert_eq!(incident.summary, "ticket site was granted or revoked");
        tell(&mut scene, "granted='true'");
        assert_eq!(scene.place("d"), id(2));
        tell(&mut scene, "standby='true'");
        assert!(scene.places("d").is_empty());
        assert!(scene.fenced().is_empty());
        scene.finish();
    });
}

#[test]
fn a_lost_ticket_may_have_the_node_fenced() {
    each_seed(|seed| {
        let mut scene = Bed::three().settled(seed);
        // The other way round the node would be fenced at once.
        tell(&mut scene, "granted='true' last-granted='1700000000'");
        bind(&mut scene, "fence");
        assert_eq!(scene.place("d"), id(2));
        let text = "<status><tickets><ticket_state id='site' granted='false'/></tickets></status>";
        let node = scene.other_than(&[id(2)]);
        scene.world.modify(node, 0, "status", text);
        scene.until("fencing", |world| !world.reality.lock().unwrap().fenced.is_empty());
        scene.until("its return", |world| world.nodes.len() == 3);
        scene.settle();
        assert_eq!(scene.fenced(), ["node2"]);
        assert!(scene.places("d").is_empty());
        scene.finish();
    });
}

#[test]
fn a_lost_ticket_may_leave_all_as_it_is() {
    each_seed(|seed| {
        let mut scene = bound(seed, "freeze");
        tell(&mut scene, "granted='true' last-granted='1700000000'");
        scene.mark();
        tell(&mut scene, "granted='false'");
        assert_eq!(scene.changes(), [] as [String; 0]);
        assert_eq!(scene.place("d"), id(2));
        scene.finish();
    });
}

/// The status of all nodes is lost with them, and tickets with it: a site that restarts asks for them anew.
#[test]
fn tickets_outlive_a_dc() {
    each_seed(|seed| {
        let mut scene = bound(seed, "stop");
        tell(&mut scene, "granted='true' last-granted='1700000000'");
        let dc = scene.dc();
        scene.world.kill(dc);
        scene.until("fencing", |world| !world.reality.lock().unwrap().fenced.is_empty());
        scene.until("its return", |world| world.nodes.len() == 3);
        scene.settle();
        assert_eq!(scene.select("//ticket_state", "granted"), ["true"]);
        let places: Vec<NodeId> = scene.places("d");
        assert_eq!(places, [id(2)]);
        scene.finish();
    });
}
