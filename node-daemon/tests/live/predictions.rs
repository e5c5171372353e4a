//! Compares the verdicts of all tools on a live node with each other, and with what then happens.

use std::sync::Mutex;
use std::thread;
use std::time::{Duration, Instant};

use cluster_lab::prediction::{Case, Failure, PROMOTABLE, Verdict, generate, judge};
use cluster_lab::{Cluster, Fault, FenceMode, Machine, Setup, Stack, node_name, poll, wait_for};
use cluster_policy::Policy;
use serde_json::{Value, json};

const AT_ONCE: usize = 4;
/// Longer than the detection of a failure and a fencing delay together.
const STEADY: Duration = Duration::from_secs(18);
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(90);

fn start(case: &Case) -> Cluster {
    let stack = Stack::Understudy(env!("CARGO_BIN_EXE_node-daemon").into());
    let mut setup = Setup::new(stack, case.votes.len()).corosync("totem.token", 3000);
    for (key, value) in &case.quorum {
        setup = setup.corosync(&format!("quorum.{key}"), value);
    }
    for (votes, node) in case.votes.iter().zip(1..) {
        setup = setup.corosync(&format!("nodelist.node#{node}.quorum_votes"), votes);
    }
    let cluster = setup.build();
    if case.remote.is_some() {
        cluster.start(cluster.add_node().name());
    }
    let cib = Policy::parse(case.policy.as_bytes()).unwrap().to_cib().unwrap().to_xml();
    for node in cluster.nodes() {
        node.write(node.cib_folder().join("cib.xml"), &cib);
        node.write("/run/policy.toml", &case.policy);
        node.write("/run/agent", include_str!("wired-fence-agent.sh"));
        node.run("for name in ipmilan_lab switch_lab kdump; do install /run/agent /usr/sbin/fence_$name; done");
        cluster.stack().start_messaging(&node);
    }
    // A node that is not in the ring yet would be fenced.
    let formed = format!("corosync-quorumtool -s | grep -qx 'Nodes: *{}'", case.votes.len());
    wait_for("the ring has formed", || cluster.machine("node1").sh(&formed).ok());
    cluster.nodes().iter().for_each(|node| drop(cluster.start(node.name())));
    cluster.settle();
    cluster
}

fn ask(node: &Machine, arguments: &str) -> Value {
    let outcome = node.sh(&format!("node-daemon {arguments} --json"));
    serde_json::from_str(&outcome.stdout).unwrap_or_else(|_| panic!("{arguments}: {outcome:?}"))
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().expect("a list").iter()
}

fn is_service(case: &Case, id: &Value) -> bool {
    case.services.iter().any(|service| id == service)
}

/// Whether a remark warns that fencing would report success and miss its target.
fn is_harmful(remark: &Value) -> bool {
    remark.as_str().is_some_and(|it| it.contains("switch off") || it.contains("that leaves"))
}

/// The verdict of `verify` or `plan`, and its counterexample.
fn expected(node: &Machine, command: &str) -> (Verdict, String) {
    let checked = &ask(node, &format!("{command} --no-agents /run/policy.toml"))["expectations"][0];
    let status = checked["status"].as_str().unwrap();
    let when = checked["when"].as_str().unwrap_or_default().to_owned();
    (Verdict::of(status == "broken", status == "unchecked"), when)
}

/// `None` for a remote node together with another node, which surveys leave out.
fn surveyed(case: &Case, node: &Machine, lost: &[String]) -> Option<Verdict> {
    let survey = ask(node, "survey -L");
    let faults = Value::from_iter(lost.iter().map(|name| json!({ "Node": name })));
    let outcome = items(&survey["outcomes"]).find(|it| it["scenario"]["faults"] == faults)?;
    let mut down = items(&outcome["lost"]).chain(items(&outcome["unpromoted"]));
    let is_pinned =
        case.services.iter().any(|id| survey["pinned"][lost.join(" + ")][id].is_string());
    let is_unknown = survey["not_checked"][lost.join(" + ")].is_string();
    Some(Verdict::of(
        is_pinned
            || is_harmful(&survey["unfenced"][lost.join(" + ")])
            || down.any(|id| is_service(case, id)),
        is_unknown,
    ))
}

fn shown(case: &Case, node: &Machine, lost: &[String]) -> Option<Verdict> {
    node.spawn("page", "node-daemon page");
    let survival = wait_for("the web UI has the complete matrix", || {
        let text = node.sh("curl -sf --noproxy '*' http://127.0.0.1:7680/api/survival").ok()?;
        serde_json::from_str::<Value>(&text).ok().filter(|it| it["running"] == false)
    });
    let failure = items(&survival["failures"]).find(|it| it["nodes"] == json!(lost))?;
    let mut down = ["lost", "unpromoted", "pinned"]
        .into_iter()
        .flat_map(|list| items(&failure[list]["first"]));
    let is_unknown = failure["unsettled"]
        .as_str()
        .is_some_and(|text| text.starts_with("not checked") || text.starts_with("survives, if"));
    Some(Verdict::of(
        is_harmful(&failure["unsettled"]) || down.any(|id| is_service(case, id)),
        is_unknown,
    ))
}

/// A drill asks the devices, so it may know what the other tools do not. It also judges other resources, and the
/// fencing of a node that runs nothing.
fn drill_agrees(case: &Case, node: &Machine, lost: &str, predicted: Verdict) -> bool {
    let drill = ask(node, "drill");
    let failure = items(&drill["failures"]).find(|it| it["node"] == lost).expect("every node");
    let fails = |it: &Value| it["verdict"] == "would-fail" || it["verdict"] == "cannot-fence";
    match predicted {
        Verdict::Broken => {
            fails(failure)
                || case
                    .services
                    .iter()
                    .any(|id| failure["findings"].to_string().contains(&format!("{id} is pinned")))
        }
        Verdict::NotChecked => true,
        Verdict::Holds if case.mistake.is_none() => !fails(failure),
        Verdict::Holds => {
            !items(&failure["takeovers"]).any(|it| is_service(case, &it["resource"]) && fails(it))
        }
    }
}

/// Whether the service comes to run steadily, and never runs twice.
fn survives(case: &Case, cluster: &Cluster, nodes: &[String], resource: &str) -> bool {
    let (agents, device) = (cluster.agents(), cluster.fence_device());
    device.set_mode(FenceMode::Waits);
    for node in nodes.iter().map(|name| cluster.machine(name)) {
        match case.failure {
            Failure::PowerLoss => _ = node.power_off(),
            Failure::Split => node.set_partition(1),
            Failure::Action(action) => {
                agents.inject(&format!("{resource}.{action}@{}", node.name()), Fault::Exit(1));
                agents.crash(resource, &node);
            }
        }
    }
    // The agents' records show a crashed service until it is stopped.
    let mut crashed = agents.instances();
    crashed.retain(|it| {
        matches!(case.failure, Failure::Action(_))
            && it.service == resource
            && nodes.contains(&it.node)
    });
    let mut last_outage = Instant::now();
    let steady = poll(RECOVERY_TIMEOUT, || {
        if device.has_pending() {
            // A real device takes a while, in which the target can send its own command.
            thread::sleep(Duration::from_secs(1));
            device.set_mode(FenceMode::Works);
        }
        let mut serving = agents.instances();
        serving.retain(|it| !crashed.contains(it) && (it.promoted || it.service != PROMOTABLE));
        if !case.services.iter().all(|id| serving.iter().any(|it| it.service == *id)) {
            last_outage = Instant::now();
        }
        (last_outage.elapsed() > STEADY).then_some(())
    });
    steady.is_some() && agents.overlaps().is_empty()
}

/// Returns the verdict with the outcome, and whether all tools agree.
fn play(case: Case) -> ((Verdict, bool), bool) {
    let cluster = start(&case);
    let node = &cluster.machine("node1");
    let (predicted, when) = expected(node, "verify --corosync-conf /etc/corosync/corosync.conf");
    let (numbers, resource) = case.scenario(predicted, &when);
    let nodes = Vec::from_iter(numbers.iter().copied().map(node_name));
    let (mut others, mut drill) = (vec![expected(node, "plan").0], None);
    if case.failure == Failure::PowerLoss && !nodes.is_empty() {
        if nodes.len() == 1 || case.remote.is_none_or(|remote| !numbers.contains(&remote)) {
            others.extend([surveyed, shown].map(|tool| tool(&case, node, &nodes).unwrap()));
        }
        drill = (nodes.len() == 1).then(|| drill_agrees(&case, node, &nodes[0], predicted));
    }
    let survived = survives(&case, &cluster, &nodes, resource);
    println!(
        "{case} on {nodes:?}: {predicted:?}, others {others:?}, drill agrees: {drill:?}, survived: {survived}"
    );
    ((predicted, survived), others.iter().all(|it| *it == predicted) && drill != Some(false))
}

#[test]
#[ignore = "needs root"]
fn what_is_predicted_to_survive_does() {
    let variable = |name, default| std::env::var(name).map_or(default, |it| it.parse().unwrap());
    let cases = (variable("CLUSTER_FIRST", 1)..).map(generate);
    // The lab has no watchdogs, and its clusters no arbiter.
    let cases = cases.filter(|case| !case.watchdog && case.quorum_device().is_none());
    let cases = Mutex::new(cases.take(variable("LAB_PREDICTIONS", 4) as usize));
    let work = || Vec::from_iter(std::iter::from_fn(|| cases.lock().unwrap().next()).map(play));
    let (results, agreed): (Vec<_>, Vec<_>) = thread::scope(|scope| {
        let threads = [(); AT_ONCE].map(|()| scope.spawn(work));
        threads.into_iter().flat_map(|thread| thread.join().unwrap()).unzip()
    });
    judge(&results);
    assert!(!agreed.contains(&false), "the tools disagree");
}
