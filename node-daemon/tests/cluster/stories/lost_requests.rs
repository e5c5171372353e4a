//! Requests to a subsystem of another node that exits.

use cluster_messages::{Body, ControllerAnswer, ControllerRequest, SubsystemId};

use crate::scene::{Bed, each_seed};
use crate::world::{Fault, name};

#[test]
fn a_ping_fails_if_the_other_controller_exits_or_is_down() {
    each_seed(|seed| {
        let mut scene = Bed::three().settled(seed);
        let (dc, node) = (scene.dc(), scene.other_than(&[]));
        scene.world.fault(Fault::Hang(node, SubsystemId::Controller));
        for token in [1, 2] {
            let ping = ControllerRequest::Ping { token, node: Some(name(node)) };
            scene.world.deliver(dc, SubsystemId::Controller, ping.into());
            scene.run(0.1);
            if token == 1 {
                scene.world.take_down(node, SubsystemId::Controller);
                scene.run(0.3);
            }
            let failed = scene.world.answers.iter().any(|(_, body)| {
                matches!(body, Body::ControllerAnswer(ControllerAnswer::Done { token: of, result: Err(_) }) if *of == token)
            });
            assert!(failed, "ping {token} has no answer");
        }
    });
}
