//! Compares the plans for random edits with the agent calls that `apply` then causes.

use std::collections::BTreeSet;
use std::time::{Duration, SystemTime};

use cluster_lab::differential::disagreements;
use cluster_lab::{Call, Cluster, Fault, Machine, Stack, wait_for};
use fastrand::Rng;
use serde::Deserialize;
use serde_json::Value;

use super::generate::{Policy, STOP_TIMEOUT_MS};
use super::{BINARY, assert_unchanged, cluster, cluster_of, run};

#[derive(Deserialize)]
struct Operation {
    resource: String,
    action: String,
    node: String,
    transition: u64,
}

/// The least time that an action takes. Without it, concurrent calls could look ordered.
fn delay(action: &str) -> Duration {
    Duration::from_millis(match action {
        "stop" => 200,
        "start" => 30,
        _ => 0,
    })
}

fn describe(call: &Call) -> String {
    format!("{} {} on {}", call.action, call.resource, call.node)
}

/// Whether `a` has to complete before `b` begins, if they are in one transition.
fn is_ordered(policy: &Policy, a: &Operation, b: &Operation) -> bool {
    match (&*a.action, &*b.action) {
        ("start", "start") => policy.orders(&a.resource, &b.resource, a.node == b.node),
        ("stop", "stop") => policy.orders(&b.resource, &a.resource, a.node == b.node),
        ("stop", "start") | ("demote", "promote") => a.resource == b.resource,
        _ => false,
    }
}

fn mismatches(plan: &Value, calls: &[Call], old: &Policy, new: &Policy) -> Vec<String> {
    let planned = Vec::<Operation>::deserialize(&plan["forecast"]["operations"]).unwrap();
    let (mut found, mut pairs, mut unplanned) = (Vec::new(), Vec::new(), Vec::from_iter(calls));
    // Cancelling a monitor and deleting a history call no agent.
    let is_compared = |action: &str| !matches!(action, "monitor" | "cancel" | "delete");
    for operation in planned.iter().filter(|it| is_compared(&it.action) && it.resource != "power") {
        let text = format!("{} {} on {}", operation.action, operation.resource, operation.node);
        match unplanned.iter().position(|call| describe(call) == text) {
            Some(at) => pairs.push((operation, unplanned.remove(at))),
            None => found.push(format!("not called: {text}")),
        }
    }
    found.extend(unplanned.iter().map(|call| format!("not planned: {}", describe(call))));
    let stage = plan["stop_stage"]["transitions"].as_u64().unwrap_or(0);
    for (i, (a, first)) in pairs.iter().enumerate() {
        let policy = if a.transition < stage { old } else { new };
        for (j, (b, then)) in pairs.iter().enumerate() {
            let must_precede = a.transition < stage && b.transition >= stage
                || i < j && (&a.resource, &a.node) == (&b.resource, &b.node)
                || a.transition == b.transition && is_ordered(policy, a, b);
            if must_precede && (i > j || first.at + delay(&a.action).as_nanos() > then.at) {
                found.push(format!("{} is not before {}", describe(first), describe(then)));
            }
        }
    }
    for call in calls {
        let (status, timeout) = (call.status, &call.variables["CRM_meta_timeout"]);
        if status != Some(0) || call.action == "stop" && timeout != STOP_TIMEOUT_MS {
            found.push(format!("{}: status {status:?}, timeout {timeout} ms", describe(call)));
        }
    }
    found
}

fn calls(cluster: &Cluster) -> Vec<Call> {
    Vec::from_iter(cluster.agents().calls().into_iter().filter(|call| call.action != "monitor"))
}

/// Returns the plan, and what `apply` has printed, as an error if it has failed.
fn plan_and_apply(node: &Machine, file: &str) -> (Value, Result<String, String>) {
    let planned = run(node, "plan --json", file);
    let plan = serde_json::from_str(&planned.stdout)
        .unwrap_or_else(|_| panic!("{}{file}", planned.text()));
    // Random constraints may leave a resource without a node, which is a lint error.
    let force = if planned.succeeded() { "" } else { "--force" };
    let applied = run(node, &format!("apply --yes --timeout 1m {force}"), file);
    (plan, if applied.succeeded() { Ok(applied.text()) } else { Err(applied.text()) })
}

#[test]
#[ignore = "needs root"]
fn the_agent_calls_and_their_order_are_the_plans() {
    let variable = |name, default| std::env::var(name).map_or(default, |it| it.parse().unwrap());
    let (seed, count) = (variable("CLUSTER_SEED", 11), variable("LAB_EDITS", 14));
    let on_pacemaker = variable("LAB_PACEMAKER", 0) == 1;
    let cluster = if on_pacemaker { cluster_of(Stack::Pacemaker) } else { cluster() };
    let (mut random, mut policy) = (Rng::with_seed(seed), Policy::default());
    let agents = cluster.agents();
    let (mut seen, mut overlaps, mut staged, mut failed) = (0, 0, 0, BTreeSet::new());
    for number in 1..=count {
        let old = policy.clone();
        while policy.to_toml() == old.to_toml() || random.bool() {
            policy.edit(&mut random);
        }
        policy.rebase(&old);
        for id in policy.primitives() {
            for action in ["start", "stop"] {
                agents.inject(&format!("{id}.{action}"), Fault::Slow(delay(action)));
            }
        }
        let (node, file) = (random.choice(cluster.nodes()).unwrap(), policy.to_toml());
        let begun = SystemTime::now();
        let (plan, printed) = plan_and_apply(&node, &file);
        wait_for("the DC is idle", || cluster.idle_dc());
        let calls = calls(&cluster).split_off(seen);
        seen += calls.len();
        staged += usize::from(plan["stop_stage"].is_object());
        let mut found = mismatches(&plan, &calls, &old, &policy);
        found.extend(printed.is_err().then(|| "`apply` failed".to_owned()));
        for overlap in agents.overlaps().split_off(overlaps) {
            overlaps += 1;
            found.push(format!("{overlap:?}"));
        }
        if !found.is_empty() {
            failed.insert(number);
            let (Ok(printed) | Err(printed)) = printed;
            let calls = Vec::from_iter(calls.iter().map(describe)).join(", ");
            println!("=== edit {number}\n{}\n--- calls\n{calls}", found.join("\n"));
            println!("--- apply\n{printed}--- old file\n{}--- new file\n{file}", old.to_toml());
            if on_pacemaker {
                let actions = disagreements(&cluster, BINARY.as_ref(), begun);
                println!("--- ordered by only one scheduler, for the DC's inputs\n{actions:#?}");
            }
        } else if on_pacemaker {
            assert_unchanged(run(&node, "plan", &file));
        }
        assert_eq!(cluster.fence_device().targets(), [""; 0], "fenced in edit {number}");
    }
    println!("seed {seed}: {count} edits, {staged} with a stop stage, {seen} agent calls");
    assert!(failed.is_empty(), "edits that differ from their plans: {failed:?}");
}
