//! A node joins with a copy of a service that its host has started.

use crate::scene::{Bed, Scene, each_seed, with_init_defaults};
use crate::world::{Fault, id};

/// The changes after node 3 has joined with these members of the group `app`, `tail`, which runs on node 1.
fn changes(seed: u64, agent: &str, meta: &str, copies: &[&str]) -> Vec<String> {
    let mut bed = Bed::three().resource(&format!(
        "<group id='g'>{meta}<primitive id='app' class='ocf' provider='virtual' type='Dummy'/>\
         <primitive id='tail' class='ocf' provider='virtual' type='{agent}'/></group>"
    ));
    bed.constraints += "<rsc_location id='g-prefers' rsc='g' node='node1' score='10'/>";
    let mut scene: Scene = bed.dark(seed);
    scene.world.configure(&with_init_defaults(&bed.xml()));
    scene.world.start_all();
    scene.settle();
    scene.world.fault(Fault::Shutdown(id(3)));
    scene.run(5.0);
    scene.settle();
    scene.mark();
    scene.world.fault(Fault::Start(id(3)));
    scene.reality().active.entry(id(3)).or_default().extend(copies.iter().map(|it| it.to_string()));
    scene.run(10.0);
    scene.settle();
    assert_eq!(["app", "tail"].map(|it| scene.places(it)), [[id(1)], [id(1)]]);
    let mut changes = scene.changes();
    changes.retain(|line| line.contains("app") || line.contains("tail"));
    changes
}

#[test]
fn only_the_copy_that_the_cluster_has_not_started_stops() {
    each_seed(|seed| {
        assert_eq!(changes(seed, "IPaddr2", "", &["app"]), ["stop app node3"]);
        assert_eq!(
            changes(seed, "Dummy", "", &["app", "tail"]),
            ["stop tail node3", "stop app node3"]
        );
    });
}

#[test]
fn both_stop_for_addresses_storage_and_an_explicit_setting() {
    let own = "<meta_attributes id='m'><nvpair id='a' name='multiple-active' value='stop_start'/></meta_attributes>";
    each_seed(|seed| {
        for (agent, meta) in [("IPaddr2", ""), ("Filesystem", ""), ("Dummy", own)] {
            let changes = changes(seed, agent, meta, &["tail"]);
            assert!(changes.contains(&"stop tail node1".to_owned()), "{changes:?}");
        }
    });
}
