//! Defects of the scheduler and the controller that start a resource twice without the gate, and are refused with it.

use std::time::Duration;

use cluster_messages::mutation::{Mutation, plant};

use crate::agents::FenceMode;
use crate::scene::{Bed, Scene};
use crate::world::{Fault, WITHOUT_GATE, id};

/// The fault that brings a defect out.
type Trigger = fn(&mut Scene);

const DEFECTS: [(Mutation, Trigger); 6] = [
    (Mutation::StartBeforeStop, move_slowly),
    (Mutation::ConfirmWhenSent, move_slowly),
    (Mutation::PromoteBeforeDemote, switch_over_slowly),
    (Mutation::StartBeforeFencing, cut_off),
    (Mutation::TrustFailedFencing, cut_off),
    (Mutation::ExpectLossOfAll, cut_off),
];

fn move_slowly(scene: &mut Scene) {
    scene.reality().slow.insert(("d".into(), "stop".into()), Duration::from_secs(3));
    scene.world.fault(Fault::Standby(id(2), true));
}

fn switch_over_slowly(scene: &mut Scene) {
    scene.reality().slow.insert(("s".into(), "demote".into()), Duration::from_secs(3));
    let promoted = scene.promoted()[0];
    scene.world.fault(Fault::Standby(promoted, true));
}

/// The node keeps running `d`, since a partition without quorum freezes.
fn cut_off(scene: &mut Scene) {
    scene.reality().fencing = FenceMode::Fails;
    scene.world.fault(Fault::Cut(vec![id(2)]));
}

fn play(defect: Mutation, fault: Trigger, has_gate: bool) -> Scene {
    WITHOUT_GATE.set(!has_gate);
    let mut scene = Bed::three().option("no-quorum-policy", "freeze").settled(1);
    plant(Some(defect));
    fault(&mut scene);
    scene.run(20.0);
    plant(None);
    scene
}

#[test]
fn each_defect_ends_in_a_refused_start() {
    for (defect, fault) in DEFECTS {
        let violations = play(defect, fault, false).reality().violations.clone();
        assert!(violations.iter().any(|text| text.contains("double")), "{defect:?} does no harm");

        let mut scene = play(defect, fault, true);
        assert!(!scene.world.refused.is_empty(), "{defect:?} is not refused");
        println!("{defect:?}: refused {:?}", scene.world.refused[0]);
        scene.world.mend();
        scene.until("all nodes", |world| world.nodes.len() == 3 && world.is_one_ring());
        scene.finish();
        assert_eq!((scene.places("d").len(), scene.promoted().len()), (1, 1), "{defect:?}");
    }
}
