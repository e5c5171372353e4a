//! Shortened histories that have shown a defect.

use std::time::Duration;

use node_daemon::subsystem::Room;

use super::shape::{Feature, Shape};
use crate::world::{Fault, World};

fn play(story: &str) {
    super::play(&serde_json::from_str(story).unwrap());
}

/// The DC still has a part of the history of a node whose executor began anew.
#[test]
fn nothing_is_stopped_before_what_depends_on_it_was_looked_for() {
    play(
        r#"{"seed":1189,"nodes":4,"features":["Group","Topology"],"faults":[
          [3676,{"Pause":[3,{"secs":4,"nanos":335000000}]}],
          [4368,{"Crash":[4,"Executor"]}],
          [4459,{"Pause":[2,{"secs":1,"nanos":589000000}]}]]}"#,
    );
}

/// The DC ordered `migrate_from` fifty times a second, for ever.
#[test]
fn nothing_migrates_to_a_remote_node_that_stays_off() {
    play(
        r#"{"seed":2750,"nodes":2,"features":["Remote","Migration","Topology"],"faults":[
          [8318,{"Kill":101}]]}"#,
    );
}

/// Some exclude the node as silent while others already hear it again.
#[test]
fn a_node_that_starts_anew_at_once_does_not_split_the_others() {
    let seeds = if cfg!(debug_assertions) { 4..=5 } else { 1..=200 };
    let faults = r#"[[6214,{"Kill":5}],[6431,{"Start":5}]]"#;
    for seed in seeds {
        play(&format!(r#"{{"seed":{seed},"nodes":6,"features":[],"faults":{faults}}}"#));
    }
}

/// The history of a guest's machine is lost with the executor of its host.
pub fn host_of_guests_begins_anew(seed: u64) {
    let mut world = Shape { nodes: 3, features: [Feature::Guest].into() }.started(seed);
    crate::settle(&mut world, Duration::from_secs(20));
    let host = world.reality.lock().unwrap().places("vm")[0];
    world.fault(Fault::Crash(host, Room::Executor));
    let counts_as_fenced = |world: &World| {
        let mut elements = world.nodes[&host].cib.document().elements();
        elements.any(|state| state.attribute("node_fenced").is_some_and(|time| time != "0"))
    };
    assert!(world.run_until(world.now + Duration::from_secs(20), counts_as_fenced));
    let reality = world.reality.lock().unwrap();
    assert!(reality.deeds.iter().any(|deed| deed.resource == "vm" && deed.action == "stop"));
}

#[test]
fn a_guest_counts_as_fenced_only_when_its_machine_was_looked_for() {
    crate::thinned(1..=8).for_each(host_of_guests_begins_anew);
}
