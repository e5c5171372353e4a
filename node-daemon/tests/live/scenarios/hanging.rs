//! Processes of a node that are there and do nothing, and what keeps them from it.

use std::fs;
use std::time::{Duration, Instant};

use cluster_lab::{Process, Signal};

use crate::bed::{Bed, Cluster};

/// Most that a hanging subsystem may go unnoticed, on a machine that has much else to do.
const SECONDS: Duration = Duration::from_secs(20);

/// Those without which a service does not come back after the death of a node.
const NEEDED: [&str; 6] = ["controller", "cib", "fencer", "executor", "scheduler", "attributes"];

/// Stops a subsystem, as a fault may that is no crash; how long it takes until another one runs.
fn hang(cluster: &Cluster, node: &str, subsystem: &str) -> Duration {
    let before = cluster.subsystem(node, subsystem);
    cluster.signal(node, subsystem, Signal::STOP);
    let begun = Instant::now();
    cluster.wait("another one runs", || {
        let now = cluster.subsystem(node, subsystem);
        !now.is_empty() && now.iter().all(|pid| !before.contains(pid))
    });
    begun.elapsed()
}

#[test]
#[ignore = "needs root, for namespaces; minutes of real time"]
fn a_subsystem_that_hangs_is_started_again_within_seconds() {
    let options = vec![("stonith-enabled", "false")];
    let cluster = (Bed { options, ..Bed::three() }).settled();
    for subsystem in NEEDED {
        let dc = cluster.settle();
        let took = hang(&cluster, &dc, subsystem);
        assert!(took < SECONDS, "{subsystem} hung for {took:?}");
    }
    cluster.until("all runs", |status| status.places("d") == ["node2"]);
    cluster.finish();
}

/// Messaging alone keeps a node in the ring. It does not keep its controller in office.
#[test]
#[ignore = "needs root, for namespaces; minutes of real time"]
fn a_dc_that_hangs_but_for_messaging_is_replaced_and_fenced() {
    let cluster = Bed::three().settled();
    let dc = cluster.settle();
    // It would start the others again.
    cluster.daemon(&dc).signal(Signal::KILL);
    for subsystem in NEEDED {
        cluster.signal(&dc, subsystem, Signal::STOP);
    }
    let begun = Instant::now();
    let other = cluster.other_than(&[&dc]);
    cluster.wait("another node leads", || {
        let status = cluster.status_at(&other);
        status.is_some_and(|status| status.dc.is_some_and(|now| now != dc))
    });
    let took = begun.elapsed();
    assert!(took < SECONDS, "{dc} led for {took:?}");
    cluster.wait("it is fenced", || cluster.fenced() == [dc.as_str()]);
    // Back before the result is told, it would hear that it was fenced, and stop.
    cluster.wait("the others know it", || {
        let status = cluster.status_at(&other);
        status.is_some_and(|status| !status.online.contains(&dc) && status.unclean.is_empty())
    });
    cluster.start(&dc);
    cluster.until("all runs", |status| status.places("d") == ["node2"]);
    cluster.finish();
}

/// A number of kB in a file of `/proc`.
fn kib(pid: i32, file: &str, name: &str) -> u64 {
    let text = fs::read_to_string(format!("/proc/{pid}/{file}")).unwrap();
    let line = text.lines().find_map(|line| line.strip_prefix(name)).unwrap();
    line.split_whitespace().next().unwrap().parse().unwrap()
}

/// Nice value and scheduling policy of a process.
fn scheduling(pid: i32) -> (i32, i32) {
    let line = fs::read_to_string(format!("/proc/{pid}/stat")).unwrap();
    let fields: Vec<&str> = line.rsplit_once(") ").unwrap().1.split(' ').collect();
    (fields[16].parse().unwrap(), fields[38].parse().unwrap())
}

/// How much of the program and of its libraries is not in a process's memory, in kB.
fn absent_text(pid: i32) -> u64 {
    let text = fs::read_to_string(format!("/proc/{pid}/smaps")).unwrap();
    let (mut absent, mut is_text, mut size) = (0, false, 0);
    for line in text.lines() {
        match line.split_whitespace().collect::<Vec<_>>()[..] {
            ["Size:", kib, _] => size = kib.parse().unwrap(),
            ["Rss:", kib, _] if is_text => absent += size - kib.parse::<u64>().unwrap(),
            [range, permissions, ..] if range.contains('-') => is_text = permissions == "r-xp",
            _ => {}
        }
    }
    absent
}

/// With root's rights, which the namespaces of the nodes take anyway.
#[test]
#[ignore = "needs root, for namespaces; minutes of real time"]
fn what_a_failover_takes_is_in_memory_and_goes_first_and_services_inherit_nothing_of_it() {
    const OTHER: i32 = 0;
    let cluster = Bed::three().settled();
    let node = "node2";
    for subsystem in NEEDED.into_iter().chain(["messaging"]) {
        let pid = cluster.subsystem(node, subsystem)[0].pid;
        let (resident, locked) = (kib(pid, "status", "VmRSS:"), kib(pid, "status", "VmLck:"));
        assert!(locked >= resident, "{subsystem}: {locked} kB of {resident} are locked");
        let (nice, policy) = scheduling(pid);
        match subsystem {
            // They may calculate for long, and must not keep the machine from all else.
            "scheduler" | "cib" => assert!(nice < 0 && policy == OTHER, "{subsystem}: {nice}"),
            // The ring has a thread of its own.
            "messaging" => {}
            _ => assert!(nice < 0 || policy != OTHER, "{subsystem} may starve"),
        }
    }
    assert_eq!(
        absent_text(cluster.subsystem(node, "messaging")[0].pid),
        0,
        "kB would come from a disk"
    );
    let limit = |pid: &str| {
        let limits = fs::read_to_string(format!("/proc/{pid}/limits")).unwrap();
        limits.lines().find(|line| line.starts_with("Max locked memory")).unwrap().to_owned()
    };
    let services = cluster.services(node);
    assert!(!services.is_empty());
    for Process { pid, .. } in services {
        assert_eq!(kib(pid, "status", "VmLck:"), 0);
        assert_eq!(scheduling(pid), (0, OTHER));
        assert_eq!(limit(&pid.to_string()), limit("self"));
    }
    cluster.finish();
}
