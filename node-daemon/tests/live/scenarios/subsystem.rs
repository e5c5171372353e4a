//! One process of a node crashes.

use std::thread;
use std::time::Duration;

use cluster_lab::{FenceMode, Process, Signal, TIMEOUT};

use crate::bed::{Bed, Cluster};

/// Subsystems, and whether a node may be fenced for being without it too long: a race of its return with the
/// DC's next calculation.
const SUBSYSTEMS: [(&str, bool); 7] = [
    ("scheduler", true),
    ("attributes", false),
    ("executor", true),
    ("fencer", true),
    ("cib", true),
    ("clients", false),
    ("controller", true),
];

/// A subsystem crashes; it is started again and nothing that runs is touched.
fn crash(cluster: &mut Cluster, subsystem: &str, victim: &str, may_be_fenced: bool) {
    cluster.mark();
    let orders = cluster.orders().len();
    let before = cluster.subsystem(victim, subsystem);
    cluster.signal(victim, subsystem, Signal::KILL);
    cluster.wait("it is started again, or the node is fenced", || {
        let now = cluster.subsystem(victim, subsystem);
        let again = !now.is_empty() && now.iter().all(|pid| !before.contains(pid));
        again || cluster.orders().len() > orders
    });
    cluster.settle();
    if cluster.orders().len() > orders {
        assert!(may_be_fenced, "{victim} was fenced when it lost its {subsystem}");
        eprintln!("{subsystem} of {victim}: fenced");
        cluster.start(victim);
        cluster.until("it is back", |status| status.online.contains(victim));
    } else {
        let running = cluster.subsystem(victim, subsystem);
        assert_eq!(running.len(), 1, "{subsystem} of {victim}");
        // Scores that agents set are gone with an attribute manager until the next monitor.
        let mut changes = cluster.changes();
        changes.retain(|event| !matches!(event.action.as_str(), "promote" | "demote"));
        assert_eq!(changes, [], "{subsystem} of {victim}");
    }
    cluster.until("all runs", |status| {
        status.places("d") == ["node2"]
            && status.places("s").len() == 3
            && status.promoted("s").len() == 1
    });
    let status = cluster.status().unwrap();
    assert!(status.failures.is_empty(), "{subsystem} of {victim}: {status:#?}");
}

#[test]
#[ignore = "needs root, for namespaces; minutes of real time"]
fn a_crashed_subsystem_is_started_again_and_what_runs_is_left_alone() {
    let mut cluster = Bed::three().settled();
    for (subsystem, may_be_fenced) in SUBSYSTEMS {
        crash(&mut cluster, subsystem, "node2", may_be_fenced);
    }
    cluster.finish();
}

#[test]
#[ignore = "needs root, for namespaces; minutes of real time"]
fn without_messaging_a_node_is_fenced() {
    let mut cluster = Bed::three().settled();
    cluster.mark();
    let orders = cluster.orders().len();
    cluster.signal("node2", "messaging", Signal::KILL);
    let started = cluster.started(|node| node != "node2");
    let orders = cluster.orders().split_off(orders);
    assert_eq!(orders.len(), 1, "{orders:?}");
    assert!(orders[0].target == "node2" && orders[0].at < started.at);
    cluster.start("node2");
    cluster.until("it is back", |status| status.places("d") == ["node2"]);
    cluster.finish();
}

#[test]
#[ignore = "needs root, for namespaces; minutes of real time"]
fn a_node_goes_on_without_its_supervisor_and_the_next_one_takes_over() {
    let mut cluster = Bed::three().settled();
    cluster.mark();
    let orders = cluster.orders().len();
    let processes = |cluster: &Cluster| -> Vec<Vec<Process>> {
        let others = SUBSYSTEMS.iter().map(|(name, _)| *name);
        others.chain(["messaging"]).map(|name| cluster.subsystem("node2", name)).collect()
    };
    let before = processes(&cluster);
    assert!(before.iter().all(|one| one.len() == 1), "{before:?}");
    cluster.daemon("node2").signal(Signal::KILL);
    // Longer than it takes the others to miss a node.
    thread::sleep(Duration::from_secs(6));
    assert_eq!(processes(&cluster), before);
    cluster.start("node2");
    cluster.wait("the next one has taken over", || {
        cluster.daemon("node2").log().contains("messaging (process")
    });
    assert_eq!(processes(&cluster), before);
    cluster.settle();
    assert_eq!(cluster.changes(), []);
    assert_eq!(cluster.orders().len(), orders, "somebody was fenced");
    // It does for them what it does for its own.
    crash(&mut cluster, "attributes", "node2", false);
    assert_eq!(cluster.leave("node2"), Some(0));
    assert!(processes(&cluster).iter().all(Vec::is_empty), "something goes on");
    assert_eq!(cluster.orders().len(), orders, "it left in order");
    cluster.start("node2");
    cluster.until("it is back", |status| status.places("d") == ["node2"]);
    cluster.finish();
}

#[test]
#[ignore = "needs root, for namespaces; minutes of real time"]
fn a_node_that_is_to_fail_fast_goes_down_with_its_first_subsystem() {
    let mut cluster = Bed::three().settled();
    assert_eq!(cluster.leave("node2"), Some(0));
    let daemon = cluster.stack().start(&cluster.machine("node2"), "PCMK_fail_fast=yes");
    cluster.until("it is back", |status| status.places("d") == ["node2"]);
    cluster.settle();
    cluster.mark();
    // The exit status is lost with the power.
    cluster.fencing(FenceMode::Waits);
    cluster.signal("node2", "attributes", Signal::KILL);
    assert_eq!(daemon.wait(TIMEOUT), Some(101));
    cluster.fencing(FenceMode::Works);
    let started = cluster.started(|node| node != "node2");
    assert_eq!(cluster.fenced(), ["node2"]);
    assert!(cluster.orders()[0].at < started.at);
    cluster.start("node2");
    cluster.until("it is back", |status| status.places("d") == ["node2"]);
    cluster.finish();
}
