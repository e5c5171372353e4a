//! The steps of a cleanup, as `cluster-client` takes them, from a slow client.

use cluster_messages::{ControllerRequest, SubsystemId, ToController};

use crate::scene::{Bed, Scene, each_seed};
use crate::world::{Fault, id, name};

fn announce(scene: &mut Scene, session: u64, is_complete: bool) {
    scene.world.deliver(
        id(1),
        SubsystemId::Controller,
        ToController::Cleanup { session, is_complete }.into(),
    );
    scene.run(0.1);
}

#[test]
fn a_resource_whose_stop_was_blocked_starts_on_its_preferred_node() {
    let (token, node, resource) = (0, name(id(2)), "d".to_owned());
    let one = ControllerRequest::CleanUp { token, node, resource, agent: None };
    for erase in [one, ControllerRequest::Reprobe { token, node: None }] {
        each_seed(|seed| {
            let mut scene = Bed::three().on_fail("d-stop", "block").settled(seed);
            scene.world.fault(Fault::Break(id(2), "d".into(), "stop".into()));
            scene.reality().dies(id(2), "d");
            scene.run(12.0);
            assert_eq!(scene.changes(), ["stop d node2"]);
            scene.reality().broken.clear();
            scene.mark();
            announce(&mut scene, 1, false);
            scene.world.deliver(id(1), SubsystemId::Controller, erase.clone().into());
            announce(&mut scene, 2, false);
            announce(&mut scene, 2, true);
            scene.run(3.0);
            scene.world.tell_attributes(id(1), &[("task", "clear-failure")]);
            announce(&mut scene, 1, true);
            scene.run(2.0);
            assert_eq!(scene.changes(), ["start d node2"]);
            scene.finish();
        });
    }
}

#[test]
fn clients_that_never_finish_delay_the_scheduler_by_ten_seconds() {
    each_seed(|seed| {
        let mut scene = Bed::three().settled(seed);
        announce(&mut scene, 1, false);
        scene.set_meta("target-role", "Stopped");
        scene.run(9.0);
        announce(&mut scene, 2, false);
        assert_eq!(scene.places("d"), [id(2)]);
        scene.run(2.0);
        assert_eq!(scene.changes(), ["stop d node2"]);
        scene.finish();
    });
}
