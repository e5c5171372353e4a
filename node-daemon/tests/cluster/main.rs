//! Whole clusters in one thread: virtual time, network, disks and agents, every run from one seed.
//!
//! `CLUSTER_SEEDS=N` sets how many random histories of each kind ([`histories`]) are run (unless set 100,
//! or 10 without optimisation) and `CLUSTER_FIRST=S` from which seed on (1 unless set), `CLUSTER_SEED=S` runs one of
//! them and prints what happened. The thorough run is `CLUSTER_SEEDS=10000 cargo test --release -p node-daemon --test cluster random`.
//!
//! Beside the histories there are stories ([`stories`]): one scenario each, told with several seeds. With
//! `CLUSTER_SEED=S` and its name one of them is told with that seed alone, and all that the nodes log:
//! `CLUSTER_SEED=4 cargo test --release -p node-daemon --test cluster the_last_node -- --nocapture`.

mod agents;
mod any_cluster;
mod chronicle;
mod circumstances;
mod healing;
mod histories;
mod impacts;
mod oracle;
#[cfg(feature = "mutations")]
mod planted;
#[cfg(feature = "mutations")]
mod planted_double_starts;
mod power_cuts;
mod predictions;
mod scene;
mod stories;
mod sweep;
mod twin;
mod why;
mod world;

use std::cell::Cell;
use std::collections::BTreeSet;
use std::panic::{self, AssertUnwindSafe};
use std::sync::Once;
use std::time::Duration;

use cluster_messages::{NodeId, SubsystemId};
use cluster_subsystems::attributes::Attributes;

use world::{Fault, World, id, name};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Three primitives, a clone and a fence device that can fence everybody. The limit of actions keeps histories from
/// depending on the processors of this machine.
fn configuration(nodes: u32) -> String {
    let hosts: Vec<String> = (1..=nodes).map(|n| name(id(n))).collect();
    let primitive = |id: &str| {
        format!(
            "<primitive id='{id}' class='ocf' provider='virtual' type='Virtual'><operations>\
             <op id='{id}-monitor' name='monitor' interval='10s' timeout='20s'/></operations></primitive>"
        )
    };
    let members: String = hosts
        .iter()
        .enumerate()
        .map(|(i, host)| format!("<node id='{}' uname='{host}'/>", i + 1))
        .collect();
    format!(
        "<cib crm_feature_set='3.20.5' validate-with='pacemaker-3.9' admin_epoch='0' epoch='5' num_updates='0'>\
         <configuration><crm_config><cluster_property_set id='cib-bootstrap-options'>\
         <nvpair id='o1' name='stonith-enabled' value='true'/>\
         <nvpair id='jobs' name='node-action-limit' value='4'/></cluster_property_set></crm_config>\
         <nodes>{members}</nodes><resources>\
         <primitive id='fence' class='stonith' type='fence_virtual'><instance_attributes id='fi'>\
         <nvpair id='fi1' name='pcmk_host_list' value='{}'/></instance_attributes></primitive>\
         {}{}{}<clone id='everywhere'>{}</clone></resources>\
         <constraints/></configuration><status/></cib>",
        hosts.join(" "),
        primitive("a"),
        primitive("b"),
        primitive("c"),
        primitive("clone-member"),
    )
}

fn started(nodes: u32, seed: u64) -> World {
    let mut world = World::new(nodes, seed);
    world.configure(&configuration(nodes));
    world.start_all();
    world
}

/// Whether a start has failed on every node, after which none may try again.
fn has_failed_everywhere(world: &World, resource: &str) -> bool {
    let Some(sim) = world.nodes.values().next() else { return false };
    let count = format!("fail-count-{resource}#start_0");
    let cib = sim.cib.document();
    let failed = cib.root().descendants().filter(|e| e.attribute("name") == Some(&*count)).count();
    failed == world.nodes.len() + world.machines.len()
}

/// Everything runs where it may: primitives once, the clone everywhere.
fn assert_services(world: &World) {
    let reality = world.reality.lock().unwrap();
    for resource in ["a", "b", "c"] {
        let places = reality.active.values().filter(|set| set.contains(resource)).count();
        let may = if has_failed_everywhere(world, resource) { 0 } else { 1 };
        assert_eq!(places, may, "{resource} runs in {places} places: {:?}", reality.active);
    }
    if reality.deeds.iter().any(|deed| deed.resource == "s") {
        let promoted = reality.promoted.values().filter(|set| set.contains("s")).count();
        assert_eq!(promoted, 1, "promoted: {:?}", reality.promoted);
        for member in ["g1", "g2"] {
            assert_eq!(reality.places(member), reality.places("a"), "{member} is not with a");
        }
    }
    for node in world.nodes.keys() {
        let has = reality.active.get(node).is_some_and(|set| set.contains("clone-member"));
        assert!(has, "the clone does not run on node {node}");
    }
}

fn assert_sound(world: &World) {
    let reality = world.reality.lock().unwrap();
    assert!(reality.violations.is_empty(), "{:#?}", reality.violations);
}

/// Waits until the cluster is stable, or says how it stands.
fn settle(world: &mut World, within: Duration) {
    let end = world.now + within;
    let stable = world.run_until(end, |world| world.is_stable());
    assert!(stable, "not stable after {within:?}:\n{}", world.states());
    // Stable for good: monitors run, nothing else happens.
    world.run_for(Duration::from_secs(3));
    let end = world.now + within;
    assert!(
        world.run_until(end, |world| world.is_stable()),
        "not stable again:\n{}",
        world.states()
    );
}

fn assert_agreement(world: &World) {
    let digests = world.replicas();
    assert_eq!(digests.len(), 1, "replicas differ: {digests:?}");
    let tables: Vec<(NodeId, BTreeSet<_>)> =
        world.nodes.iter().map(|(node, sim)| (*node, table(&sim.attributes))).collect();
    let same = tables.windows(2).all(|pair| pair[0].1 == pair[1].1);
    assert!(same, "attribute tables differ: {tables:#?}");
}

/// Name, node and value of all attributes that a manager knows.
fn table(attributes: &Attributes) -> BTreeSet<(String, String, String)> {
    let mut table = BTreeSet::new();
    for (name, attribute) in attributes.manager().attributes() {
        for value in attribute.values() {
            if let Some(current) = &value.current {
                table.insert((name.to_owned(), value.node.clone(), current.clone()));
            }
        }
    }
    table
}

#[test]
fn three_nodes_start_run_services_and_survive_the_death_of_each() {
    let mut world = started(3, 1);
    settle(&mut world, Duration::from_secs(10));
    let at = world.now;
    assert_services(&world);
    assert_agreement(&world);
    assert!(at < Duration::from_secs(8), "the start took until {at:?}");
    for number in 1..=3 {
        world.kill(id(number));
        settle(&mut world, Duration::from_secs(30));
        assert_services(&world);
        assert_sound(&world);
        assert!(world.reality.lock().unwrap().fenced.contains(&name(id(number))));
        let end = world.now + Duration::from_secs(20);
        world.run_until(end, |world| world.nodes.len() == 3);
        settle(&mut world, Duration::from_secs(30));
        assert_services(&world);
        assert_agreement(&world);
    }
    assert_sound(&world);
}

/// A node is cut off and keeps what it runs, and cannot be fenced: nobody may take it over.
fn cut_off_and_not_fenced(seed: u64) -> World {
    let mut world = World::new(3, seed);
    let freeze = "<nvpair id='o2' name='no-quorum-policy' value='freeze'/></cluster_property_set>";
    world.configure(&configuration(3).replacen("</cluster_property_set>", freeze, 1));
    world.start_all();
    settle(&mut world, Duration::from_secs(10));
    world.fault(Fault::Fencing(false));
    let places = world.reality.lock().unwrap().active.clone();
    let owner = places.iter().find(|(_, set)| set.contains("a")).map(|(node, _)| *node);
    let owner = owner.expect("a runs somewhere");
    world.fault(Fault::Cut(vec![owner]));
    world.run_for(Duration::from_secs(30));
    assert_sound(&world);
    let kept =
        world.reality.lock().unwrap().active.get(&owner).is_some_and(|set| set.contains("a"));
    assert!(kept, "a was taken from node {owner}");
    world.fault(Fault::Fencing(true));
    world.fault(Fault::Heal);
    whole_and_quiet(&mut world, Duration::from_secs(5));
    world
}

#[test]
fn what_cannot_be_fenced_is_not_taken_over() {
    for seed in 1..=5 {
        check(&cut_off_and_not_fenced(seed));
    }
}

/// A node is cut off and has its CIB changed again and again, while the others change theirs once; then they
/// lose their memory and find it again. What the cluster had acknowledged stays, whatever the versions say.
fn changed_while_cut_off(seed: u64) -> World {
    let mut world = started(3, seed);
    settle(&mut world, Duration::from_secs(10));
    world.fault(Fault::Fencing(false));
    let [alone, ..] = [1, 2, 3].map(|number| id((number + seed as u32) % 3 + 1));
    let others: Vec<NodeId> = world.everyone.iter().copied().filter(|n| *n != alone).collect();
    world.fault(Fault::Cut(vec![alone]));
    world.run_for(Duration::from_secs(10));
    world.fault(Fault::Write(others[0], format!("{seed}-kept")));
    for number in 0..6 {
        world.fault(Fault::Write(alone, format!("{seed}-alone-{number}")));
        world.run_for(Duration::from_millis(300));
    }
    assert!(world.acknowledged.contains(&format!("{seed}-kept")), "nobody acknowledged the write");
    for node in others {
        world.kill(node);
        world.run_for(Duration::from_millis(200));
        world.fault(Fault::Start(node));
    }
    world.fault(Fault::Heal);
    world.fault(Fault::Fencing(true));
    whole_and_quiet(&mut world, Duration::from_secs(5));
    world
}

#[test]
fn a_node_that_was_cut_off_does_not_undo_what_the_cluster_acknowledged() {
    for seed in crate::thinned(1..=12) {
        check(&changed_while_cut_off(seed));
    }
}

/// A node is changed in the moment in which it is cut off, and dies soon: the others have not heard of the change,
/// so nobody may have been told that it was made.
fn changed_before_it_dies_unheard(seed: u64) -> World {
    let mut world = started(3, seed);
    settle(&mut world, Duration::from_secs(10));
    for round in 0..3 {
        let node = id(world.random.u32(1..=3));
        world.fault(Fault::Cut(vec![node]));
        world.fault(Fault::Write(node, format!("{seed}-{round}")));
        let pause = world.random.u64(1..60);
        world.run_for(Duration::from_millis(pause));
        world.kill(node);
        world.fault(Fault::Heal);
        world.run_for(Duration::from_secs(5));
        whole_and_quiet(&mut world, Duration::from_secs(1));
    }
    world
}

#[test]
fn what_only_a_dying_node_has_heard_is_acknowledged_to_nobody() {
    for seed in crate::thinned(1..=12) {
        check(&changed_before_it_dies_unheard(seed));
    }
}

/// The CIB is changed again and again while nodes join and the cluster's CIB is sent to all.
fn changed_while_joining(seed: u64) -> World {
    let mut world = started(3, seed);
    settle(&mut world, Duration::from_secs(10));
    for round in 0..4 {
        let node = id((round + seed as u32) % 3 + 1);
        match round % 2 {
            0 => world.fault(Fault::Crash(node, SubsystemId::Controller)),
            _ => world.fault(Fault::Crash(node, SubsystemId::Cib)),
        }
        for write in 0..60 {
            let at = id(world.random.u32(1..=3));
            world.fault(Fault::Write(at, format!("{seed}-{round}-{write}")));
            let pause = world.random.u64(100..2000);
            world.run_for(Duration::from_micros(pause));
        }
        whole_and_quiet(&mut world, Duration::from_secs(1));
    }
    world
}

#[test]
fn what_is_changed_while_the_cib_is_sent_to_all_stays() {
    for seed in crate::thinned(1..=12) {
        let world = changed_while_joining(seed);
        assert!(world.acknowledged.len() > 100, "{}", world.acknowledged.len());
        check(&world);
    }
}

/// Two of three come back from a crash, while the third, which the cluster had last, is cut off and changes its
/// CIB; before any join one of the two changes theirs. With the third comes the join.
fn written_before_a_join(seed: u64) -> World {
    let mut world = started(3, seed);
    settle(&mut world, Duration::from_secs(10));
    world.fault(Fault::Fencing(false));
    let [early, late, third] = [0, 1, 2].map(|number| id((number + seed as u32) % 3 + 1));
    for node in [early, late] {
        world.kill(node);
        world.run_for(Duration::from_secs(3));
    }
    for number in 0..3 {
        world.fault(Fault::Write(third, format!("{seed}-alone-{number}")));
        world.run_for(Duration::from_millis(300));
    }
    world.fault(Fault::Cut(vec![third]));
    world.fault(Fault::Start(early));
    world.fault(Fault::Start(late));
    let end = world.now + Duration::from_secs(10);
    let both = |world: &World| world.is_quorate(early) && world.is_quorate(late);
    assert!(world.run_until(end, both), "no quorum:\n{}", world.states());
    world.fault(Fault::Write(late, format!("{seed}-kept")));
    let pause = world.random.u64(100..3000);
    world.run_for(Duration::from_millis(pause));
    world.fault(Fault::Heal);
    world.fault(Fault::Fencing(true));
    whole_and_quiet(&mut world, Duration::from_secs(5));
    world.fault(Fault::Write(late, format!("{seed}-after")));
    whole_and_quiet(&mut world, Duration::from_secs(1));
    world
}

#[test]
fn what_a_quorum_changes_before_a_join_is_acknowledged_only_if_it_stays() {
    for seed in crate::thinned(1..=12) {
        let world = written_before_a_join(seed);
        assert!(world.acknowledged.contains(&format!("{seed}-after")), "no answer after the join");
        check(&world);
    }
}

/// Runs until all nodes are there and the cluster was stable for so long.
fn whole_and_quiet(world: &mut World, quiet: Duration) {
    // The connection to a machine that stays off is tried from each node in turn.
    for _ in 0..world.everyone.len().max(8) {
        // Whoever was on its way out when peace came is started again.
        for node in world.everyone.clone() {
            world.start(node);
        }
        let end = world.now + Duration::from_secs(30) + quiet;
        let mut since = None;
        let stable = world.run_until(end, |world| {
            let whole = world.is_stable() && world.nodes.len() == world.everyone.len();
            since = if whole { since.or(Some(world.now)) } else { None };
            since.is_some_and(|since| world.now > since + quiet)
        });
        if stable {
            return;
        }
    }
    panic!("not stable long after the last fault:\n{}", world.states());
}

fn check(world: &World) {
    assert_sound(world);
    assert_services(world);
    oracle::assert_claimed(world);
    assert_agreement(world);
    assert_recorded(world);
}

/// The CIB has the end of every operation, and every change that was acknowledged.
fn assert_recorded(world: &World) {
    let text = world
        .nodes
        .values()
        .next()
        .map(|sim| sim.cib.document().root().to_xml())
        .unwrap_or_default();
    let pending = r#"op-status="-1""#;
    assert!(!text.contains(pending), "a completed operation is recorded as pending:\n{text}");
    for key in &world.acknowledged {
        assert!(text.contains(&format!("written-{key}")), "the acknowledged write {key} is lost");
    }
    for (key, node) in &world.acknowledged_locally {
        let has_it = |text: &String| text.contains(&format!("\"written-{key}\""));
        let is_safe = has_it(&text) || world.superseded(*node).iter().any(has_it);
        assert!(
            is_safe,
            "the write {key}, acknowledged by node {node} alone, is neither kept nor saved"
        );
    }
}

/// The message with which some work panics; it is not printed.
fn failure_of(work: impl FnOnce()) -> Option<String> {
    thread_local!(static EXPECTED: Cell<bool> = const { Cell::new(false) });
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        let print = panic::take_hook();
        panic::set_hook(Box::new(move |info| {
            if !EXPECTED.get() {
                print(info);
            }
        }));
    });
    EXPECTED.set(true);
    let cause = panic::catch_unwind(AssertUnwindSafe(work)).err();
    EXPECTED.set(false);
    let cause = cause?;
    let text = cause.downcast_ref::<String>().map(String::as_str);
    Some(text.or(cause.downcast_ref::<&str>().copied()).unwrap_or("a panic").to_owned())
}

fn variable(name: &str) -> Option<u64> {
    std::env::var(name).ok()?.parse().ok()
}

/// Every fourth case in the quick tests, all in an optimised build.
fn thinned<T>(cases: impl Iterator<Item = T>) -> impl Iterator<Item = T> {
    cases.step_by(if cfg!(debug_assertions) { 4 } else { 1 })
}
