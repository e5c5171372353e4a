//! Compares the verdicts of `verify` with what then happens in the simulated cluster.

#![allow(clippy::disallowed_methods, reason = "it tests the forecasts of policy-engine itself")]

use std::sync::{Arc, Mutex};
use std::time::Duration;

use cib_model::{DateTime, Document};
use cluster_lab::prediction::{Case, Failure, PROMOTABLE, Verdict, generate, judge};
use cluster_policy::{Context, Policy, plan, verify};
use policy_engine::expect::{Checked, Status};
use policy_engine::survey::{self, Survey, Surveyor};
use quorum::device::{Algorithm, Arbiter};
use quorum::options::TieBreaker;

use crate::agents::Role;
use crate::world::{Fault, World, id, name};
use crate::{chronicle, variable};

/// Longer than a monitor interval, a fencing delay and the watchdog's timeout together.
const STEADY: Duration = Duration::from_secs(25);
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(90);
/// Each was a false "holds" for a different reason.
const REGRESSIONS: [u64; 19] = [
    267, 327, 407, 413, 575, 588, 615, 743, 831, 1119, 1319, 1361, 2787, 2868, 3517, 4220, 4619,
    4897, 5659,
];

fn verdict(checked: &Checked) -> Verdict {
    let verdict = Verdict::of(matches!(checked.status, Status::Broken { .. }), !checked.holds());
    assert!(verdict != Verdict::NotChecked || checked.is_inconclusive(), "{checked:?}");
    verdict
}

pub fn start(case: &Case, policy: &Policy) -> World {
    let mut world = World::new(case.votes.len() as u32, case.seed);
    world.votes.clone_from(&case.votes);
    world.quorum_options.clone_from(&case.quorum);
    world.machines.extend(case.remote.map(|node| id(node as u32)));
    world.watchdogs = case.watchdog;
    world.watchdog_timeout = case.watchdog.then_some(Duration::from_secs(5));
    world.arbiter = case.quorum_device().map(|name| {
        let algorithm =
            if name == "lms" { Algorithm::LastManStanding } else { Algorithm::FiftyFifty };
        let nodes = world.everyone.iter().map(|node| (*node).into());
        Arc::new(Mutex::new(Arbiter::new(algorithm, TieBreaker::Lowest, nodes)))
    });
    world.configure(&policy.to_cib().unwrap().to_xml());
    world.everyone.clone().into_iter().for_each(|node| world.start(node));
    world.machines.clone().into_iter().for_each(|node| world.start_remote(node));
    world.run_for(Duration::from_secs(5));
    assert!(
        world.run_until(RECOVERY_TIMEOUT, |world| world.is_stable()),
        "{case}: {}",
        world.states()
    );
    world.nodes_stay_off = true;
    world
}

/// Whether the service comes to run steadily, and never runs twice.
fn survives(case: &Case, mut world: World, nodes: &[usize], resource: &str) -> bool {
    let nodes = nodes.iter().map(|node| id(*node as u32));
    match case.failure {
        Failure::PowerLoss => nodes.for_each(|node| world.fault(Fault::Kill(node))),
        Failure::Split => {
            world.fault(Fault::Cut(nodes.filter(|node| world.everyone.contains(node)).collect()));
        }
        Failure::Action(action) => nodes.for_each(|node| {
            world.fault(Fault::Break(node, resource.to_owned(), action.to_owned()));
            world.reality.lock().unwrap().dies(node, resource);
        }),
    }
    let (mut last_outage, mut ran_twice) = (world.now, false);
    let is_decided = world.run_until(world.now + RECOVERY_TIMEOUT, |world| {
        let reality = world.reality.lock().unwrap();
        for service in case.services {
            let role = if *service == PROMOTABLE { Role::Promoted } else { Role::Active };
            match reality.holders(service, role).len() {
                0 => last_outage = world.now,
                count => ran_twice |= count > 1,
            }
        }
        ran_twice || world.now > last_outage + STEADY
    });
    is_decided && !ran_twice
}

fn surveyed(case: &Case, policy: &Policy, cib: &Document, now: DateTime) -> Verdict {
    let assumptions = policy.environment(cib).unwrap().assumptions();
    let surveyor = Surveyor::prepare(cib, now, &Survey::default(), &assumptions);
    let verdicts = case.scenarios.iter().map(|nodes| {
        let faults = nodes.iter().map(|node| survey::Fault::Node(name(id(*node as u32)))).collect();
        let (outcome, basis) = surveyor.run(&survey::Scenario { faults, quorum_lost: false });
        let down = [outcome.lost, outcome.unpromoted].concat();
        let is_down = down.iter().any(|id| case.services.contains(&id.as_str()));
        Verdict::of(is_down || basis.harm.is_some(), !basis.is_certain())
    });
    verdicts.max().unwrap()
}

#[test]
fn what_is_predicted_to_survive_does() {
    let first = variable("CLUSTER_FIRST").unwrap_or(1);
    let mut seeds: Vec<u64> = match variable("CLUSTER_SEEDS") {
        Some(count) => (first..first + count).collect(),
        None => (1..=40).chain(REGRESSIONS).collect(),
    };
    if let Some(seed) = variable("CLUSTER_SEED") {
        println!("{}", generate(seed).policy);
        chronicle::start();
        seeds = vec![seed];
    }
    let now = DateTime::from_epoch(1_700_000_010, 0);
    let (context, mut results, mut disagreements) = (Context::at(now), Vec::new(), Vec::new());
    for case in seeds.into_iter().map(generate) {
        let policy = Policy::parse(case.policy.as_bytes()).unwrap();
        let checked = verify(&policy, &context).unwrap().expectations.remove(0);
        let (predicted, when) = (verdict(&checked), checked.when.unwrap_or_default());
        let (nodes, resource) = case.scenario(predicted, &when);
        let world = start(&case, &policy);
        if case.failure == Failure::PowerLoss && !nodes.is_empty() {
            let cib = world.nodes.values().next().unwrap().cib.document();
            let planned =
                verdict(&plan(&policy, cib, &context).unwrap().verification.expectations[0]);
            let all = [predicted, planned, surveyed(&case, &policy, cib, now)];
            // Only the tools that have the status know which node has won a tie.
            let is_tied = matches!(&checked.status, Status::Unchecked { cause } if cause.contains("may be promoted"));
            let agree = all[usize::from(is_tied)..].iter().all(|it| *it == planned);
            disagreements.extend((!agree).then(|| format!("{case}: {all:?}")));
        }
        let survived = survives(&case, world, &nodes, resource);
        if predicted == Verdict::Broken && survived {
            println!("false \"broken\": {case}: {:?}", checked.status);
        } else if predicted == Verdict::Holds && !survived {
            println!("false \"holds\": {case} on {nodes:?}");
        }
        results.push((predicted, survived));
    }
    disagreements.iter().for_each(|line| println!("verify, plan and survey disagree: {line}"));
    judge(&results);
    assert_eq!(disagreements.len(), 0, "disagreements");
}
