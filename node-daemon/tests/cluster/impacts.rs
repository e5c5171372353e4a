//! Compares the predicted result of each service with what then happens in the simulated cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cib_model::DateTime;
use cluster_lab::prediction::{Case, Failure, Mistake, PROMOTABLE, generate};
use cluster_messages::NodeId;
use cluster_policy::{Event, Impact, Policy, Prediction, Simulation};
use fastrand::Rng;

use crate::agents::{Deed, Reality, Role};
use crate::predictions::start;
use crate::world::{EPOCH, Fault, World, id, name};
use crate::{chronicle, variable};

/// Longer than a monitor interval, a fencing delay and the watchdog's timeout together.
const STEADY: Duration = Duration::from_secs(25);
/// The time that a forecast covers.
const HORIZON: Duration = Duration::from_secs(120);
const SELF_HEALING: &str = "understudy-self-healing = true\n";
const CLONE: &str = "cloned";
const GENERATED: [&str; 4] = ["a", "b", "c", PROMOTABLE];
const ADDED: [&str; 4] = ["x", "y", "z", CLONE];

/// Adds services that depend on the case's own in various ways.
fn policy(case: &Case, heals: bool, random: &mut Rng) -> String {
    let options = format!("[options]\n{}", if heals { SELF_HEALING } else { "" });
    let mut text = case.policy.replace(SELF_HEALING, "").replace("[options]\n", &options);
    let mut earlier = vec![match case.services {
        [PROMOTABLE] => "db",
        [_, _] => "g",
        _ => "a",
    }];
    text += &format!("[resource.{CLONE}]\nagent = 'ocf:lab:Service'\nmonitor = 5\n");
    text += &format!("[resource.all]\nclone = '{CLONE}'\nmeta.interleave = {}\n", random.bool());
    earlier.push("all");
    for service in ["x", "y", "z"] {
        let (other, home) = (random.choice(&earlier).unwrap(), random.usize(1..=case.votes.len()));
        let reaction = random
            .choice(
                ["restart"; 8].into_iter().chain(["stop", "fence", "block"]).collect::<Vec<_>>(),
            )
            .unwrap();
        text += &format!(
            "[resource.{service}]\nagent = 'ocf:lab:Service'\nprefers.node{home} = 10\n\
             monitor = {{ interval = 5, on-fail = '{reaction}' }}\n"
        );
        text += &match random.u8(..5) {
            0 => String::new(),
            1 => format!("with = '{other}'\n"),
            2 => format!("with = '{other}'\nafter = '{other}'\n"),
            _ => format!("after = '{other}'\n"),
        };
        if random.bool() {
            text += &format!("meta.migration-threshold = {}\n", random.u8(1..=2));
        }
        earlier.push(service);
    }
    text
}

fn instances(world: &World) -> Vec<(NodeId, &'static str)> {
    let reality = world.reality.lock().unwrap();
    let on =
        |service: &'static str| reality.places(service).into_iter().map(move |it| (it, service));
    GENERATED.into_iter().chain(ADDED).flat_map(on).collect()
}

/// Runs until no agent has changed anything for a while, and `may_end`, which sees every state, agrees.
fn play(world: &mut World, mut may_end: impl FnMut(&Reality) -> bool) {
    let mut last = (0, world.now);
    world.run_until(world.now + HORIZON, |world| {
        let reality = world.reality.lock().unwrap();
        if reality.changes != last.0 {
            last = (reality.changes, world.now);
        }
        may_end(&reality) && world.now > last.1 + STEADY
    });
}

/// Some services die, and half of them cannot start on that node again. A fault that leaves no trace in the CIB is
/// repaired, because no forecast could know it.
fn add_old_failures(case: &Case, world: &mut World, random: &mut Rng) {
    for round in 0..random.u8(1..=3) {
        let mut monitored = instances(world);
        if case.mistake == Some(Mistake::NoMonitor) {
            monitored.retain(|(_, service)| ADDED.contains(service));
        }
        let Some((node, service)) = random.choice(monitored) else { return };
        if random.bool() {
            world.fault(Fault::Break(node, service.to_owned(), "start".to_owned()));
        }
        let since = world.now;
        world.reality.lock().unwrap().dies(node, service);
        play(world, |_| true);
        let mut reality = world.reality.lock().unwrap();
        let is_start =
            |it: &Deed| (it.node, &*it.resource, &*it.action) == (node, service, "start");
        if !reality.deeds.iter().any(|deed| deed.at >= since && is_start(deed)) {
            reality.broken.remove(&(node, service.to_owned(), "start".to_owned()));
        }
        drop(reality);
        // A forecast starts from a cluster at rest, and a blocked transition leaves actions to the next one.
        let Some(writer) = world.nodes.keys().next().copied() else { return };
        world.fault(Fault::Write(writer, format!("round{round}")));
        play(world, |_| true);
    }
}

/// Predicts a failure from the DC's CIB, and causes it. `None` if the cluster has nothing left that could fail.
fn fail(case: &Case, policy: &Policy, world: &mut World, random: &mut Rng) -> Option<Prediction> {
    let cib = world.nodes.values().find(|node| node.controller.leads())?.cib.document().clone();
    let now = DateTime::from_epoch((EPOCH + world.now.as_secs()) as i64, 0);
    let facts = policy.environment(&cib).unwrap();
    let cluster = Simulation::new(cib, now, facts);
    let mut nodes = Vec::from_iter(random.choice(&case.scenarios)?.iter().map(|it| id(*it as u32)));
    match case.failure {
        Failure::PowerLoss => {
            let prediction = cluster.fail_nodes(nodes.iter().copied().map(name)).ok()?;
            nodes.into_iter().for_each(|node| world.fault(Fault::Kill(node)));
            Some(prediction)
        }
        Failure::Split => {
            nodes.retain(|node| world.everyone.contains(node));
            let prediction = cluster.split(nodes.iter().copied().map(name)).ok()?;
            world.fault(Fault::Cut(nodes));
            Some(prediction)
        }
        Failure::Action(action) => {
            let (node, service) = random.choice(instances(world))?;
            let (resource, action) = (service.to_owned(), action.to_owned());
            let mut events =
                vec![Event::ResourceFails { resource: resource.clone(), node: name(node) }];
            if random.bool() {
                world.fault(Fault::Break(node, resource.clone(), action.clone()));
                events.push(Event::OperationFails {
                    resource,
                    action,
                    node: name(node),
                    exit_code: 1,
                });
            }
            world.reality.lock().unwrap().dies(node, service);
            Some(cluster.inject(&events).unwrap())
        }
    }
}

/// The services that serve, each with the role that its clients use.
fn serving(world: &World) -> Vec<(&'static str, Role)> {
    let reality = world.reality.lock().unwrap();
    let role = |service| match reality.holders(service, Role::Promoted).len() {
        0 => Role::Active,
        _ => Role::Promoted,
    };
    let running =
        GENERATED.into_iter().chain(ADDED).filter(|service| !reality.places(service).is_empty());
    running.map(|service| (service, role(service))).collect()
}

/// By the agents' own state.
fn outcome(world: &mut World, services: &[(&'static str, Role)]) -> Vec<Impact> {
    let copies = |reality: &Reality, (service, role): (&str, Role)| {
        let holders = reality.holders(service, role).into_iter();
        holders.filter(|node| reality.runs(*node, service, role)).count()
    };
    let (mut interrupted, mut doubled) = (BTreeSet::new(), BTreeSet::new());
    play(world, |reality| {
        for &(service, role) in services {
            let is_cloned = role == Role::Active && [CLONE, PROMOTABLE].contains(&service);
            match copies(reality, (service, role)) {
                0 => _ = interrupted.insert(service),
                2.. if !is_cloned => _ = doubled.insert(service),
                _ => {}
            }
        }
        // The cluster may try a lost remote node from each of its nodes before it starts a service.
        services.iter().all(|service| copies(reality, *service) > 0)
    });
    let reality = world.reality.lock().unwrap();
    let impact = |&(service, role): &(&str, Role)| match interrupted.contains(service) {
        _ if doubled.contains(service) || copies(&reality, (service, role)) == 0 => Impact::Down,
        true => Impact::Interrupted,
        false => Impact::Untouched,
    };
    services.iter().map(impact).collect()
}

#[test]
fn no_service_fares_worse_than_predicted() {
    let only = variable("CLUSTER_SEED").inspect(|_| chronicle::start());
    let wanted = only.map_or(variable("CLUSTER_SEEDS").unwrap_or(12), |_| 1);
    let first = only.or(variable("CLUSTER_FIRST")).unwrap_or(1);
    let (mut counts, mut too_good) = (BTreeMap::<String, u64>::new(), Vec::new());
    let mut count = |what: &str| *counts.entry(what.to_owned()).or_default() += 1;
    let mut compared = 0;
    for seed in first.. {
        if compared == wanted {
            break;
        }
        let (case, mut random) = (generate(seed), Rng::with_seed(!seed).fork());
        // Such a policy assumes a watchdog on every node, and a simulated remote node has none.
        if case.watchdog && case.remote.is_some() {
            continue;
        }
        // Odd seeds have a mistake, so this is independent of that.
        let (heals, has_history) = (seed / 2 % 2 == 0, seed % 3 == 0);
        let text = policy(&case, heals, &mut random);
        only.inspect(|_| println!("{text}"));
        let policy = Policy::parse(text.as_bytes()).unwrap();
        let mut world = start(&case, &policy);
        play(&mut world, |_| true);
        if has_history {
            add_old_failures(&case, &mut world, &mut random);
        }
        let services = serving(&world);
        let Some(prediction) = fail(&case, &policy, &mut world, &mut random) else { continue };
        if !prediction.basis().is_certain() {
            count("cases left out as conditional or open");
            continue;
        }
        only.inspect(|_| println!("{prediction}\n{:#?}", prediction.basis()));
        compared += 1;
        heals.then(|| count("cases with self-healing"));
        has_history.then(|| count("cases with old failures"));
        let mut is_worse = false;
        for ((service, _), real) in services.iter().zip(outcome(&mut world, &services)) {
            // Without a result, the forecast has reported it as down already.
            let predicted = prediction.impact(service).unwrap_or(Impact::Down);
            count(&format!("services predicted {predicted}, really {real}"));
            let line = format!("{case}: {service} is {real}, not {predicted}");
            if predicted < real {
                too_good.push(line);
            } else if predicted > real {
                is_worse = true;
                println!("worse in the forecast: {line}: {prediction}");
            }
        }
        is_worse.then(|| count("cases with a service that is worse in the forecast"));
    }
    counts.iter().for_each(|(what, count)| println!("{count:6} {what}"));
    assert!(too_good.is_empty(), "{too_good:#?}");
}
