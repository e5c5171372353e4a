//! The DC crashes, alone or with others.

use cluster_controller::State;
use cluster_messages::{NodeId, SubsystemId};

use crate::scene::{Bed, each_seed};
use crate::world::{World, id, name};

#[test]
fn another_dc_takes_over_at_once_fences_the_old_one_and_restarts_nothing() {
    each_seed(|seed| {
        let mut scene = Bed::three().settled(seed);
        let old = scene.dc();
        let lost_d = scene.places("d") == [old];
        scene.world.kill(old);
        let began = scene.world.now;
        scene.until("the next DC", |world| world.nodes.values().any(|sim| sim.controller.leads()));
        let took = scene.world.now - began;
        // Token and consensus of the bed are 1.0 s and 1.2 s, and nothing is waited for.
        assert!(took.as_secs_f64() < 4.0, "{took:?}");
        scene.until("fencing", |world| !world.reality.lock().unwrap().fenced.is_empty());
        scene.until("its return", |world| world.nodes.len() == 3);
        scene.settle();
        assert_eq!(scene.fenced(), [name(old)]);
        assert_eq!(scene.reality().orders.len(), 1);
        if !lost_d {
            assert_eq!(scene.did("d", "start"), [] as [NodeId; 0]);
        }
        assert!(scene.did("s", "start").iter().all(|node| *node == old));
        scene.finish();
    });
}

#[test]
fn an_election_is_repeated_at_once_if_its_winner_fails_before_the_join_offers() {
    let in_state = |world: &World, state| {
        let nodes = world.nodes.iter().filter(|(_, sim)| sim.controller.state() == state);
        Vec::from_iter(nodes.map(|(node, _)| *node))
    };
    each_seed(|seed| {
        for loses_power in [false, true] {
            let mut scene = Bed::of(5).settled(seed);
            scene.world.kill(scene.dc());
            scene.until("three concessions", |world| {
                in_state(world, State::Pending).len() == 3
                    && in_state(world, State::Election).len() == 1
            });
            let winner = in_state(&scene.world, State::Election)[0];
            if loses_power {
                scene.world.kill(winner);
            } else {
                scene.world.take_down(winner, SubsystemId::Controller);
            }
            let began = scene.world.now;
            scene.until("a DC", |world| world.nodes.values().any(|sim| sim.controller.leads()));
            let took = scene.world.now - began;
            assert!(took.as_secs_f64() < 4.0, "{took:?}, power loss: {loses_power}");
            scene.until("both back", |world| world.nodes.len() == 5 && world.is_stable());
            scene.finish();
        }
    });
}

#[test]
fn a_node_lost_with_the_dc_is_fenced_if_something_was_active_there() {
    each_seed(|seed| {
        let mut bed = Bed::of(5);
        bed.meta = Vec::new();
        let mut scene = bed.settled(seed);
        let old = scene.dc();
        let with = scene.other_than(&[]);
        scene.world.kill(old);
        scene.world.kill(with);
        scene.until("both back", |world| world.nodes.len() == 5);
        scene.settle();
        let mut fenced = scene.fenced();
        fenced.sort();
        let mut both = vec![name(old), name(with)];
        both.sort();
        assert_eq!(fenced, both);
        scene.finish();
    });
}

#[test]
fn a_node_lost_with_the_dc_is_fenced_even_if_it_was_idle() {
    each_seed(|seed| {
        let mut scene = Bed::of(5).settled(seed);
        let old = scene.dc();
        let with = scene.other_than(&[id(2)]);
        let bare = format!(
            "<node id='{with}'><instance_attributes id='nodes-{with}'><nvpair id='nodes-{with}-standby' \
             name='standby' value='on'/></instance_attributes></node>"
        );
        scene.world.modify(old, 0, "nodes", &bare);
        scene.settle();
        // A fence device may be active there; it is told to be elsewhere.
        let text =
            format!("<rsc_location id='F-away' rsc='F' node='{}' score='-INFINITY'/>", name(with));
        scene.world.modify(old, 0, "constraints", &text);
        scene.settle();
        assert!(!scene.places("s").contains(&with));
        scene.world.kill(old);
        scene.world.kill(with);
        scene.until("both back", |world| world.nodes.len() == 5);
        scene.settle();
        let fenced = scene.fenced();
        assert!(fenced.len() == 2 && fenced.contains(&name(old)) && fenced.contains(&name(with)));
        scene.finish();
    });
}
