//! The configuration changes while a transition runs, attributes move a promotion.

use std::time::Duration;

use cib_model::Document;
use cluster_messages::{CibUpdate, NodeId, Scope};

use crate::scene::{Bed, each_seed};
use crate::world::id;

#[test]
fn what_runs_when_the_configuration_changes_ends_and_nothing_more_begins() {
    each_seed(|seed| {
        let mut scene = Bed::three().meta("target-role", "Stopped").settled(seed);
        scene.reality().slow.insert(("d".into(), "start".into()), Duration::from_secs(5));
        scene.set_meta("target-role", "Started");
        scene.until("the start", |world| {
            world.reality.lock().unwrap().active.get(&id(2)).is_some_and(|set| set.contains("d"))
        });
        scene.run(1.0);
        scene.set_meta("target-role", "Stopped");
        scene.run(2.0);
        assert_eq!(scene.did("d", "stop"), [] as [NodeId; 0], "the start runs to its end");
        scene.settle();
        assert_eq!(scene.changes(), ["start d node2", "stop d node2"]);
        assert!(scene.places("d").is_empty());
        // The monitor that was to follow the start has never begun.
        let reality = scene.reality();
        assert!(!reality.deeds.iter().any(|deed| deed.resource == "d" && deed.interval > 0));
        drop(reality);
        scene.finish();
    });
}

#[test]
fn attributes_that_somebody_deletes_by_hand_are_written_again() {
    each_seed(|seed| {
        let mut scene = Bed::three().settled(seed);
        scene.world.set_attribute(id(3), "colour", Some("green"));
        scene.settle();
        scene.delete("//node_state[@id='3']/transient_attributes");
        scene.run(0.5);
        scene.settle();
        assert_eq!(scene.attribute(id(3), "colour").as_deref(), Some("green"));
        scene.finish();
    });
}

#[test]
fn the_last_of_many_changes_counts() {
    each_seed(|seed| {
        let mut scene = Bed::three().settled(seed);
        scene.reality().slow.insert(("d".into(), "start".into()), Duration::from_secs(1));
        for step in 0..20 {
            let role = if step % 2 == 0 { "Stopped" } else { "Started" };
            scene.set_meta("target-role", role);
            let pause = scene.world.random.f64() * 0.4;
            scene.run(pause);
        }
        scene.settle();
        assert_eq!(scene.place("d"), id(2));
        scene.finish();
    });
}

#[test]
fn a_constraint_removed_in_flight_decides_where_the_resource_ends() {
    each_seed(|seed| {
        let mut scene = Bed::three().meta("target-role", "Stopped").settled(seed);
        scene.reality().slow.insert(("d".into(), "start".into()), Duration::from_secs(5));
        scene.set_meta("target-role", "Started");
        scene.run(1.0);
        let text = "<rsc_location id='d-third' rsc='d' node='node3' score='INFINITY'/>";
        scene.world.modify(id(1), 0, "constraints", text);
        scene.settle();
        assert_eq!(scene.changes(), ["start d node2", "stop d node2", "start d node3"]);
        scene.finish();
    });
}

#[test]
fn a_resource_that_leaves_the_configuration_is_stopped_and_forgotten() {
    each_seed(|seed| {
        let mut scene = Bed::three().settled(seed);
        let place = scene.place("d");
        scene.mark();
        scene.delete("//constraints/*[@rsc='d']");
        scene.delete("//resources/primitive[@id='d']");
        scene.settle();
        assert_eq!(scene.did("d", "stop"), [place]);
        assert!(scene.places("d").is_empty());
        assert_eq!(scene.did("d", "delete"), [] as [NodeId; 0], "no agent knows such an action");
        assert_eq!(scene.select("//lrm_resource[@id='d']", "id"), [] as [String; 0]);
        scene.finish();
    });
}

#[test]
fn a_resource_of_another_kind_under_the_same_name_starts_anew() {
    each_seed(|seed| {
        let mut scene = Bed::three().settled(seed);
        scene.mark();
        let text = "<primitive id='d' class='ocf' provider='virtual' type='Stateful'/>";
        scene.world.modify(id(1), 0, "resources", text);
        scene.settle();
        assert_eq!(scene.did("d", "stop").len(), 1);
        assert_eq!(scene.did("d", "delete"), [] as [NodeId; 0], "no agent knows such an action");
        let running = scene.place("d");
        let history = format!("//node_state[@id='{running}']//lrm_resource[@id='d']");
        assert_eq!(scene.select(&history, "type"), ["Stateful"]);
        scene.finish();
    });
}

#[test]
fn an_attribute_moves_the_promotion_once() {
    each_seed(|seed| {
        let mut scene = Bed::three().settled(seed);
        scene.run(15.0);
        let from = scene.promoted()[0];
        let to = id(if from == id(1) { 2 } else { 1 });
        scene.mark();
        scene.world.set_attribute(to, "master-s", Some("50"));
        scene.until("the promotion", |world| {
            world.reality.lock().unwrap().promoted.get(&to).is_some_and(|set| set.contains("s"))
        });
        scene.settle();
        assert_eq!(scene.promoted(), [to]);
        assert_eq!((scene.did("s", "demote"), scene.did("s", "promote")), (vec![from], vec![to]));
        // The agent has an opinion of its own again, and the cluster keeps what it has.
        scene.run(30.0);
        scene.settle();
        assert_eq!(scene.attribute(to, "master-s").as_deref(), Some("10"));
        assert_eq!(scene.promoted(), [to]);
        assert_eq!(scene.did("s", "promote").len(), 1);
        let monitors = |node: NodeId, interval: u32| {
            let path =
                format!("//node_state[@id='{node}']//lrm_rsc_op[@id='s_monitor_{interval}']");
            scene.select(&path, "id").len()
        };
        assert_eq!((monitors(to, 11_000), monitors(to, 12_000)), (1, 0));
        assert_eq!((monitors(from, 11_000), monitors(from, 12_000)), (0, 1));
        scene.finish();
    });
}

#[test]
fn a_dampened_attribute_is_written_once_when_it_has_come_to_rest() {
    each_seed(|seed| {
        let mut scene = Bed::three().settled(seed);
        let set = |scene: &mut crate::scene::Scene, value: &str| {
            let pairs = [
                ("task", "update"),
                ("attr_name", "x"),
                ("attr_value", value),
                ("attr_host", "node1"),
                ("attr_dampening", "5"),
            ];
            scene.world.tell_attributes(id(1), &pairs);
        };
        set(&mut scene, "1");
        scene.run(3.0);
        set(&mut scene, "2");
        scene.run(2.5);
        // The same value again does not postpone the write.
        set(&mut scene, "2");
        assert_eq!(scene.attribute(id(1), "x"), None);
        let tables = scene.world.nodes.values().all(|sim| {
            let attribute = sim.attributes.manager().attribute("x");
            let value = attribute.and_then(|attribute| attribute.value("node1"));
            value.and_then(|value| value.current.as_deref()) == Some("2")
        });
        assert!(tables, "all managers know it before it is written");
        scene.run(2.8);
        assert_eq!(scene.attribute(id(1), "x").as_deref(), Some("2"));
        scene.finish();
    });
}

#[test]
fn two_changes_at_two_nodes_at_once_both_stay() {
    each_seed(|seed| {
        let mut scene = Bed::three().settled(seed);
        for round in 0..10 {
            for number in 1..=3 {
                let text = format!(
                    "<cluster_property_set id='cib-bootstrap-options'><nvpair id='o-{round}-{number}' \
                     name='x-{round}-{number}' value='1'/></cluster_property_set>"
                );
                scene.world.modify(id(number), 0, "crm_config", &text);
            }
            let pause = scene.world.random.f64() * 0.01;
            scene.run(pause);
        }
        // The same attribute at once: one of both, and the same everywhere.
        for (number, role) in [(1, "Stopped"), (3, "Started")] {
            let text = format!(
                "<primitive id='d'><meta_attributes id='d-meta'><nvpair id='d-target-role' name='target-role' \
                 value='{role}'/></meta_attributes></primitive>"
            );
            scene.world.modify(id(number), 0, "resources", &text);
        }
        scene.settle();
        assert_eq!(scene.select("//nvpair[starts-with(@name,'x-')]", "name").len(), 30);
        let role = scene.select("//nvpair[@name='target-role']", "value").concat();
        assert_eq!(scene.places("d").len(), usize::from(role == "Started"), "{role}");
        scene.finish();
    });
}

/// People restore configurations whole, with whatever status is in the file, and clean up by hand what only the
/// cluster knows.
#[test]
fn a_status_that_was_changed_by_hand_is_told_anew_and_nothing_is_touched() {
    each_seed(|seed| {
        for by_hand in ["//node_state[@id='2']", "//node_state[@id='2']/lrm", "//node_state"] {
            let mut scene = Bed::three().settled(seed);
            scene.run(13.0);
            scene.world.set_attribute(id(2), "colour", Some("blue"));
            scene.settle();
            scene.mark();
            let node = *scene.world.nodes.keys().next().unwrap();
            let scope = Scope::XPath { expression: by_hand.to_owned(), multiple: true };
            scene.update(node, CibUpdate::Delete { scope, content: None });
            scene.settle();
            assert_eq!(scene.changes(), [] as [String; 0], "{by_hand}");
            assert_eq!(scene.select("//node_state/lrm", "id").len(), 3);
            assert_eq!(scene.attribute(id(2), "colour").as_deref(), Some("blue"));
            assert!(scene.reality().orders.is_empty());
            scene.finish();
        }
    });
}

#[test]
fn an_old_file_put_in_the_place_of_the_whole_cib_brings_its_configuration_and_no_old_status() {
    each_seed(|seed| {
        let mut scene = Bed::three().settled(seed);
        let mut old = scene.world.nodes[&id(1)].cib.document().clone();
        // In the file node 3 has `d`, and node 2 is away.
        let status = old.root().child("status").unwrap().id();
        old.remove(status);
        let text = "<status><node_state id='3' uname='node3' in_ccm='1' crmd='1' join='member' expected='member'>\
                    <lrm id='3'><lrm_resources><lrm_resource id='d' class='ocf' provider='virtual' type='Dummy'>\
                    <lrm_rsc_op id='d_last_0' operation='start' operation_key='d_start_0' interval='0' rc-code='0' \
                    op-status='0' call-id='5' transition-key='1:1:0:11111111-2222-3333-4444-555555555555' \
                    transition-magic='0:0;1:1:0:11111111-2222-3333-4444-555555555555'/></lrm_resource>\
                    </lrm_resources></lrm></node_state></status>";
        let root = old.root_id();
        old.copy_subtree(root, Document::parse(text).unwrap().root());
        old.set_attribute(root, "epoch", "900");
        scene.mark();
        let update =
            CibUpdate::Replace { scope: Scope::All, content: old.into(), keep_version: false };
        scene.update(id(1), update);
        scene.settle();
        assert_eq!(scene.changes(), [] as [String; 0]);
        assert_eq!(scene.place("d"), id(2));
        assert!(scene.reality().orders.is_empty());
        scene.finish();
    });
}

#[test]
fn a_parameter_whose_name_starts_with_a_digit_reaches_the_agent() {
    let resource = "<primitive id='p' class='ocf' provider='virtual' type='Dummy'><instance_attributes id='p-a'>\
        <nvpair id='p-2fa' name='2fa' value='on'/></instance_attributes></primitive>";
    let mut scene = Bed::three().resource(resource).settled(1);
    scene.mark();
    // An agent that ran without it has another digest, which every transition answers with a restart.
    scene.set_option("batch-limit", "7");
    scene.settle();
    assert_eq!(scene.changes(), [""; 0]);
    assert_eq!(scene.places("p").len(), 1);
}
