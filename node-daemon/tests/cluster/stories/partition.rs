//! Quorum is lost and comes back; two nodes lose sight of each other.

use std::time::Duration;

use cib_model::Document;
use cluster_controller::State;
use cluster_messages::{Body, CibUpdate, NodeId, Scope, Subsystem, SubsystemId};

use crate::agents::FenceMode;
use crate::scene::{Bed, Scene, each_seed};
use crate::world::{Fault, World, id, name};

fn cut(scene: &mut Scene, node: NodeId) {
    scene.world.fault(Fault::Cut(vec![node]));
}

fn heal(scene: &mut Scene) {
    scene.world.fault(Fault::Heal);
    // Fencing that is on its way still strikes.
    for _ in 0..3 {
        scene
            .until("whole", |world| world.nodes.len() == world.everyone.len() && world.is_stable());
        scene.settle();
    }
}

#[test]
fn who_is_cut_off_stops_all_and_fences_nobody() {
    each_seed(|seed| {
        for number in 1..=3 {
            let mut scene = Bed::three().settled(seed);
            scene.reality().fencing = FenceMode::Fails;
            cut(&mut scene, id(number));
            scene.run(15.0);
            assert!(scene.reality().active.get(&id(number)).is_none_or(|set| !set.contains("d")));
            assert!(!scene.reality().active[&id(number)].contains("s"));
            let orders = scene.reality().orders.clone();
            let foreign = orders.iter().filter(|(_, by, _)| *by == id(number)).count();
            assert_eq!(foreign, 0, "{orders:?}");
            assert_eq!(scene.select_at(id(number), "/cib", "have-quorum"), ["0"]);
            scene.reality().fencing = FenceMode::Works;
            // Fencing during the merge can delay its result until the node has booted, which stops that node.
            scene.until("fencing", |world| !world.reality.lock().unwrap().fenced.is_empty());
            heal(&mut scene);
            assert_eq!((scene.place("d"), scene.places("s").len()), (id(2), 3));
            scene.finish();
        }
    });
}

#[test]
fn a_node_that_reconnects_last_after_an_outage_is_fenced_only_if_it_is_seconds_late() {
    each_seed(|seed| {
        for (late, is_fenced) in [(3.0, false), (12.0, true)] {
            let mut scene = Bed::three().settled(seed);
            for (from, to) in [(1, 2), (2, 1), (1, 3), (3, 1), (2, 3), (3, 2)] {
                scene.world.fault(Fault::OneWay(id(from), id(to)));
            }
            scene.run(15.0);
            scene.world.fault(Fault::Heal);
            cut(&mut scene, id(3));
            scene.run(late);
            heal(&mut scene);
            assert_eq!(!scene.fenced().is_empty(), is_fenced, "{late} s");
        }
    });
}

#[test]
fn a_crashed_node_whose_vote_restores_quorum_has_dc_deadtime_to_start_its_controller() {
    each_seed(|seed| {
        for (late, is_fenced) in [(12.0, false), (30.0, true)] {
            let mut scene = Bed::three().settled(seed);
            scene.world.kill(id(2));
            scene.world.kill(id(3));
            scene.run(15.0);
            scene.world.start(id(2));
            scene.world.take_down(id(2), SubsystemId::Controller);
            scene.run(late);
            scene.world.respawn(id(2), SubsystemId::Controller);
            scene.run(2.0);
            assert!(scene.fenced().contains(&name(id(3))), "{late} s");
            assert_eq!(scene.fenced().contains(&name(id(2))), is_fenced, "{late} s");
            heal(&mut scene);
            assert_eq!((scene.places("d").len(), scene.places("s").len()), (1, 3));
            scene.finish();
        }
    });
}

#[test]
fn after_quorum_returns_fencing_waits_only_for_a_booting_node_that_is_needed() {
    each_seed(|seed| {
        for has_joined in [false, true] {
            let mut scene = Bed::three().option("dc-deadtime", "40s").settled(seed);
            scene.world.kill(id(2));
            scene.world.kill(id(3));
            scene.run(15.0);
            scene.world.start(id(2));
            if has_joined {
                scene.run(3.0);
            } else {
                scene.world.start(id(3));
            }
            scene.world.take_down(id(2), SubsystemId::Controller);
            scene.run(10.0);
            assert!(scene.fenced().contains(&name(id(2))), "joined: {has_joined}");
        }
    });
}

#[test]
fn the_majority_fences_who_is_cut_off_and_takes_over() {
    each_seed(|seed| {
        let mut scene = Bed::three().settled(seed);
        cut(&mut scene, id(2));
        scene.until("fencing", |world| !world.reality.lock().unwrap().fenced.is_empty());
        scene.run(5.0);
        assert_eq!(scene.fenced(), ["node2"]);
        assert_ne!(scene.place("d"), id(2));
        heal(&mut scene);
        scene.finish();
    });
}

#[test]
fn healed_before_anybody_is_fenced_two_dcs_become_one() {
    each_seed(|seed| {
        let mut scene = Bed::three().settled(seed);
        scene
            .reality()
            .slow
            .insert(("d".into(), "stop".into()), std::time::Duration::from_millis(10));
        scene.reality().fencing = FenceMode::Fails;
        cut(&mut scene, id(1));
        scene.until("two DCs", |world| {
            world.nodes.values().filter(|sim| sim.controller.leads()).count() == 2
        });
        scene.run(1.0);
        scene.world.fault(Fault::Heal);
        scene.reality().fencing = FenceMode::Works;
        scene.until("whole", |world| world.nodes.len() == 3 && world.is_stable());
        scene.settle();
        scene.finish();
        assert_eq!(
            (scene.places("d").len(), scene.places("s").len(), scene.promoted().len()),
            (1, 3, 1)
        );
    });
}

/// Its word that it waits may come to the DC before the votes say that it is a member.
#[test]
fn who_waits_for_a_dc_is_let_in_with_the_verdict_on_the_common_ring() {
    each_seed(|seed| {
        let mut scene = Bed::three().settled(seed);
        let dc = scene.dc();
        for node in (1..=3).map(id).filter(|node| *node != dc) {
            scene.reality().fencing = FenceMode::Fails;
            cut(&mut scene, node);
            scene.run(1.5);
            scene.world.fault(Fault::Crash(node, SubsystemId::Controller));
            scene
                .until("it waits", |world| world.nodes[&node].controller.state() == State::Pending);
            scene.world.fault(Fault::Heal);
            scene.until("one ring", |world| world.is_one_ring());
            let soon = scene.world.now + Duration::from_millis(500);
            let welcome = |world: &World| world.nodes[&node].controller.dc() == Some(dc);
            assert!(scene.world.run_until(soon, welcome), "{}", scene.world.states());
            scene.reality().fencing = FenceMode::Works;
            heal(&mut scene);
        }
        scene.finish();
    });
}

#[test]
fn a_minority_may_have_to_take_its_machines_down() {
    each_seed(|seed| {
        let mut bed = Bed::three().option("no-quorum-policy", "fence");
        bed.watchdogs = true;
        let mut scene = bed.settled(seed);
        scene.reality().fencing = FenceMode::Fails;
        cut(&mut scene, id(2));
        scene.until("its end", |world| !world.nodes.contains_key(&id(2)));
        assert_eq!((scene.fenced(), scene.world.nodes.len()), (vec![], 2));
        scene.reality().fencing = FenceMode::Works;
        heal(&mut scene);
        scene.finish();
    });
}

#[test]
fn frozen_a_minority_keeps_what_it_has() {
    each_seed(|seed| {
        let mut scene = Bed::three().option("no-quorum-policy", "freeze").settled(seed);
        scene.reality().fencing = FenceMode::Fails;
        cut(&mut scene, id(2));
        scene.run(20.0);
        assert_eq!(scene.place("d"), id(2));
        assert_eq!(scene.changes(), [] as [String; 0]);
        // What it has it may recover.
        scene.reality().dies(id(2), "d");
        scene.run(15.0);
        assert_eq!(scene.place("d"), id(2));
        scene.reality().fencing = FenceMode::Works;
        heal(&mut scene);
        scene.finish();
    });
}

#[test]
fn a_minority_may_only_have_to_demote() {
    each_seed(|seed| {
        let mut scene = Bed::three().option("no-quorum-policy", "demote").settled(seed);
        scene.reality().fencing = FenceMode::Fails;
        let node = scene.promoted()[0];
        cut(&mut scene, node);
        scene.run(15.0);
        assert!(!scene.promoted().contains(&node));
        assert_eq!(scene.did("s", "demote"), [node]);
        scene.reality().fencing = FenceMode::Works;
        heal(&mut scene);
        assert_eq!(scene.promoted().len(), 1);
        scene.finish();
    });
}

#[test]
fn without_interest_in_quorum_all_goes_on() {
    each_seed(|seed| {
        let mut scene = Bed::three()
            .option("no-quorum-policy", "ignore")
            .option("stonith-enabled", "false")
            .settled(seed);
        cut(&mut scene, id(3));
        scene.run(15.0);
        assert!(scene.places("s").contains(&id(3)));
        assert!(scene.places("d").contains(&id(2)));
        assert_eq!(scene.did("s", "stop"), [] as [NodeId; 0]);
    });
}

#[test]
fn waiting_for_all_two_of_three_start_nothing() {
    each_seed(|seed| {
        let mut scene = Bed::three().quorum("wait_for_all", "1").dark(seed);
        scene.world.start(id(1));
        scene.world.start(id(2));
        scene.run(60.0);
        assert_eq!(scene.select("/cib", "have-quorum"), ["0"]);
        assert!(scene.changes().is_empty() && scene.reality().orders.is_empty());
        scene.world.start(id(3));
        scene.settle();
        assert_eq!(scene.place("d"), id(2));
        scene.finish();
    });
}

fn pair() -> Bed {
    let mut bed = Bed::of(2).quorum("two_node", "1");
    // Whoever is to survive is fenced later.
    bed.devices = Some(
        Bed::device("F1", "node1", Some(("pcmk_delay_base", "5s")))
            + &Bed::device("F2", "node2", None)
            + "",
    );
    bed
}

#[test]
fn of_two_that_lose_sight_the_favoured_one_survives() {
    each_seed(|seed| {
        let mut scene = pair().settled(seed);
        cut(&mut scene, id(1));
        scene.until("fencing", |world| !world.reality.lock().unwrap().fenced.is_empty());
        scene.run(20.0);
        assert_eq!(scene.fenced(), ["node2"]);
        assert_eq!(scene.place("d"), id(1));
        // Back again, but alone: it waits for the other.
        assert!(scene.world.nodes.contains_key(&id(2)) && !scene.world.is_quorate(id(2)));
        assert!(scene.reality().active.get(&id(2)).is_none_or(|set| set.is_empty()));
        heal(&mut scene);
        assert_eq!(scene.fenced(), ["node2"]);
        assert_eq!(scene.place("d"), id(2));
        scene.finish();
    });
}

#[test]
fn of_two_with_equal_delays_the_services_end_up_running_once() {
    each_seed(|seed| {
        let mut scene = Bed::of(2).quorum("two_node", "1").settled(seed);
        cut(&mut scene, id(1));
        scene.run(30.0);
        assert!(!scene.fenced().is_empty(), "{}", name(id(1)));
        heal(&mut scene);
        assert_eq!((scene.places("d").len(), scene.promoted().len()), (1, 1));
        scene.finish();
    });
}

/// A machine stands still while the two others go on without it. It comes back to one of them, and has not noticed
/// that there was a later ring with quorum than its own.
#[test]
fn who_stood_still_does_not_undo_what_a_quorum_acknowledged_meanwhile() {
    each_seed(|seed| {
        for number in 0..3 {
            let [still, lost, last] = [0, 1, 2].map(|other| id((number + other) % 3 + 1));
            let mut scene = Bed::three().settled(seed);
            scene.reality().fencing = FenceMode::Fails;
            scene.world.fault(Fault::Pause(still, Duration::from_secs(4)));
            scene.run(2.5);
            scene.world.fault(Fault::Write(last, "meanwhile".to_owned()));
            scene.run(0.5);
            assert!(scene.world.acknowledged.contains("meanwhile"));
            scene.world.kill(lost);
            scene.until("two", |world| world.is_quorate(still) && world.is_quorate(last));
            scene.settle();
            scene.reality().fencing = FenceMode::Works;
            scene.world.fault(Fault::Start(lost));
            heal(&mut scene);
            assert_eq!(scene.select("//nvpair[@id='written-meanwhile']", "value"), ["meanwhile"]);
            scene.finish();
        }
    });
}

/// A node that is alone changes its CIB, and has met the others again before its disk has the change. The join undoes it.
#[test]
fn nobody_hears_of_success_for_what_a_minority_changed_and_a_join_undoes() {
    each_seed(|seed| {
        let mut scene = Bed::three().settled(seed);
        scene.reality().fencing = FenceMode::Fails;
        let alone = scene.other_than(&[]);
        let is_minority = |world: &World| {
            let membership = world.nodes[&alone].membership();
            membership.settled && !membership.quorate
        };
        let told = |scene: &Scene, token: u64| {
            let answer = |body: &Body| match body {
                Body::CibAnswer(answer) if answer.token == token => Some(answer.result.is_ok()),
                _ => None,
            };
            scene.world.answers.iter().find_map(|(_, body)| answer(body))
        };
        let mut late = 0;
        for round in 1..=6 {
            cut(&mut scene, alone);
            scene.until("a minority", is_minority);
            scene.world.slow_disks = true;
            let text = format!(
                "<cluster_property_set id='cib-bootstrap-options'><nvpair id='late-{round}' name='late-{round}' \
                 value='1'/></cluster_property_set>"
            );
            scene.world.modify(alone, round, "crm_config", &text);
            scene.world.fault(Fault::Heal);
            scene.until("the others", |world| !is_minority(world));
            // Alone, it answers for itself.
            let is_late = told(&scene, round).is_none();
            scene.settle();
            scene.run(3.0);
            scene.world.slow_disks = false;
            if is_late {
                late += 1;
                let stays = scene.select(&format!("//nvpair[@id='late-{round}']"), "id").len() == 1;
                assert_eq!(told(&scene, round), Some(stays), "round {round}");
            }
        }
        assert!(late > 0, "the disk was always in time");
        scene.reality().fencing = FenceMode::Works;
        heal(&mut scene);
        scene.finish();
    });
}

/// The others fence such a node only if their CIB shows the start.
#[test]
fn an_idle_node_that_is_cut_off_with_the_dc_as_it_begins_a_start_is_fenced() {
    each_seed(|seed| {
        let mut scene = Bed::of(5).meta("target-role", "Stopped").settled(seed);
        scene.delete("//clone");
        scene.settle();
        let dc = scene.dc();
        let idle = scene.other_than(&[dc, id(1)]);
        let there = format!("<rsc_location id='there' rsc='d' node='{}' score='100'/>", name(idle));
        let content = Document::parse(&there).unwrap().into();
        scene
            .update(dc, CibUpdate::Create { scope: Scope::Section("constraints".into()), content });
        scene.settle();
        scene.set_meta("target-role", "Started");
        scene.until("the order", |world| world.nodes[&idle].executor.poll_timeout().is_some());
        scene.world.fault(Fault::Cut(vec![dc, idle]));
        scene.run(15.0);
        assert_eq!(scene.did("d", "start")[0], idle);
        assert!(scene.fenced().contains(&name(idle)), "{:?}", scene.fenced());
        heal(&mut scene);
        scene.finish();
    });
}
