//! Results, answers and plans that have been overtaken by events.

use std::time::Duration;

use cib_model::elements::TransitionKey;
use cluster_controller::State;
use cluster_messages::{
    Address, Body, ControllerPeer, Envelope, Membership, Now, Outputs, Subsystem, SubsystemId,
    Target,
};

use crate::scene::{Bed, Scene, each_seed};
use crate::world::{Fault, id, result};

/// `d` has begun a stop of five seconds, after which it is to start elsewhere.
fn moving(seed: u64) -> Scene {
    let mut scene = Bed::three().settled(seed);
    scene.reality().slow.insert(("d".to_owned(), "stop".to_owned()), Duration::from_secs(5));
    scene.world.fault(Fault::Standby(id(2), true));
    scene.run(2.0);
    assert_eq!(scene.did("d", "stop"), [id(2)]);
    scene
}

pub fn late_results(seed: u64) {
    let mut scene = moving(seed);
    let awaited =
        scene.select("//lrm_rsc_op[@operation_key='d_stop_0']", "transition-key").concat();
    let TransitionKey { action, transition, uuid, .. } = TransitionKey::parse(&awaited).unwrap();
    let earlier = format!("{action}:{}:0:{uuid}", transition - 1);
    let late = result("s", [("transition-key", &*earlier), ("rc-code", "0"), ("op-status", "0")]);
    let dc = scene.dc();
    scene.world.deliver(dc, SubsystemId::Controller, late);
    scene.run(2.0);
    assert_eq!(scene.did("d", "start"), []);
    scene.finish();
    assert_eq!(scene.did("d", "stop"), [id(2)]);
}

#[test]
fn the_result_of_an_old_transition_confirms_nothing_of_the_present_one() {
    each_seed(late_results);
}

pub fn disabled_while_moving(seed: u64) {
    let mut scene = moving(seed);
    scene.set_meta("target-role", "Stopped");
    scene.finish();
    assert_eq!(scene.did("d", "start"), []);
}

#[test]
fn what_is_disabled_while_it_moves_is_not_started() {
    each_seed(disabled_while_moving);
}

pub fn late_fencing_answer(seed: u64) {
    let mut scene = Bed::three().settled(seed);
    let victim = scene.other_than(&[]);
    scene.world.kill(victim);
    scene.until("its return", |world| world.nodes.contains_key(&victim));
    scene.settle();
    scene.world.fault(Fault::Latecomers);
    scene.finish();
    scene.assert_state(victim, true, true, "member", "member");
}

#[test]
fn an_answer_to_earlier_fencing_says_nothing_of_a_node_that_is_back() {
    each_seed(late_fencing_answer);
}

#[test]
fn an_offer_that_overtakes_the_news_of_its_ring_is_accepted() {
    each_seed(|seed| {
        let mut scene = Bed::three().settled(seed);
        let (dc, node) = (scene.dc(), scene.other_than(&[]));
        let now = Now { elapsed: scene.world.now, ..Now::default() };
        let sim = scene.world.nodes.get_mut(&node).unwrap();
        let whole = sim.membership().clone();
        let without_dc = Membership { members: vec![node], ..whole.clone() };
        let offer =
            ControllerPeer::JoinOffer { round: 9, leaving: false, feature_set: "3.20.5".into() };
        for body in [without_dc.into(), Body::from(Box::new(offer)), whole.into()] {
            let (from, to) = (
                Address { node: dc, subsystem: SubsystemId::Controller },
                Target::Here(SubsystemId::Controller),
            );
            sim.controller.handle(now, Envelope { from, to, body }, &mut Outputs::default());
        }
        assert_eq!((sim.controller.state(), sim.controller.dc()), (State::Pending, Some(dc)));
    });
}
