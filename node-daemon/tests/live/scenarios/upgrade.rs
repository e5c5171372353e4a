//! A rolling upgrade from the last release, and back.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::thread::sleep;
use std::time::Duration;
use std::{env, fs};

use cluster_lab::{Release, Signal, Stack, poll};

use crate::bed::{Bed, Cluster};

const CURRENT: &str = env!("CARGO_BIN_EXE_node-daemon");
const NODES: [&str; 3] = ["node1", "node2", "node3"];

fn cluster_of(binary: &Path) -> Cluster {
    let mut bed = Bed::three();
    bed.setup.stack = Stack::Understudy(binary.into());
    bed.settled()
}

/// Restarts a node's daemon with another binary. `meanwhile` runs while the node is out of the cluster.
fn replace(cluster: &Cluster, name: &str, binary: &Path, meanwhile: impl FnOnce()) {
    let node = cluster.machine(name);
    // Two builds may have the same version.
    let running =
        || node.run(&format!("readlink /proc/{}/exe", cluster.daemon(name).pid().unwrap()));
    let before = running();
    assert_eq!(cluster.leave(name), Some(0), "{name}");
    meanwhile();
    Stack::Understudy(binary.into()).install(&node);
    cluster.start(name);
    cluster.settled_with("all nodes and resources are back", |status| {
        status.online.len() == 3
            && status.places("d") == ["node2"]
            && status.places("s").len() == 3
            && status.promoted("s").len() == 1
    });
    assert_ne!(running(), before);
}

/// A node of the last release turns its gate off for a peer that it takes for an older one.
fn expect_gate(cluster: &Cluster) {
    for name in NODES {
        cluster.wait("the start gate is on", || {
            let listing = cluster.machine(name).sh("node-daemon claims").ok();
            listing.is_some_and(|text| text.starts_with("Start gate: on"))
        });
        assert!(!cluster.daemon(name).log().contains("the start gate is off"), "{name}");
    }
}

#[test]
#[ignore = "needs root and .ci/previous-release"]
fn resources_move_and_changes_replicate_during_an_upgrade_and_a_downgrade() {
    let old = Release::previous().daemon();
    let cluster = cluster_of(&old);
    let mut written = Vec::new();
    for (direction, binary) in [("up", Path::new(CURRENT)), ("down", &old)] {
        for name in NODES {
            let other = cluster.other_than(&[name]);
            replace(&cluster, name, binary, || {
                cluster.wait("the other nodes run everything", || {
                    cluster.status_at(&other).is_some_and(|status| {
                        !status.online.contains(name)
                            && status.places("d").len() == 1
                            && status.promoted("s").len() == 1
                    })
                });
            });
            let option = format!("{direction}-{name}");
            cluster.machine(name).run(&format!("crm_attribute -n {option} -v written"));
            written.push(option);
            for option in &written {
                cluster.until_read(option, "written");
            }
            expect_gate(&cluster);
        }
    }
    assert_eq!(cluster.fenced(), [] as [&str; 0]);
    cluster.finish();
}

#[test]
#[ignore = "needs root and .ci/previous-release"]
fn in_maintenance_mode_an_upgrade_and_a_downgrade_restart_no_resource() {
    let old = Release::previous().daemon();
    let mut cluster = cluster_of(&old);
    cluster.settled_with("d is where it prefers to be", |status| status.places("d") == ["node2"]);
    cluster.mark();
    for binary in [Path::new(CURRENT), &old] {
        cluster.run("crm_attribute -n maintenance-mode -v true");
        cluster.settled_with("unmanaged", |status| status.unmanaged.contains("d"));
        for name in NODES.into_iter().rev() {
            replace(&cluster, name, binary, || ());
        }
        cluster.run("crm_attribute -n maintenance-mode -D");
        cluster.settled_with("managed", |status| status.unmanaged.is_empty());
    }
    let mut changes = cluster.changes();
    changes.retain(|event| event.resource == "d");
    assert_eq!((changes, cluster.fenced()), (vec![], vec![]));
    cluster.finish();
}

#[derive(Debug, Clone, Copy)]
enum Fault {
    PowerLoss,
    Partition,
    Pause,
}

/// The others must fence the node and take `d` over. Back again, the node must get the change that it has missed.
fn fail_over(cluster: &mut Cluster, name: &str, fault: Fault) {
    let (node, other) = (cluster.machine(name), cluster.other_than(&[name]));
    cluster.run(&format!(
        "cibadmin -M -X '<rsc_location id=\"d-prefers\" node=\"{name}\"/>' -o constraints"
    ));
    cluster.settled_with("d runs on the victim", |status| status.places("d") == [name]);
    cluster.mark();
    let earlier = cluster.fenced().len();
    match fault {
        Fault::PowerLoss => node.cut_power(),
        Fault::Partition => node.set_links(false),
        Fault::Pause => node.set_paused(true),
    }
    cluster.started(|place| place != name);
    cluster.settled_with("another instance is promoted", |status| {
        status.online.len() == 2 && status.promoted("s").len() == 1
    });
    assert_eq!(cluster.fenced()[earlier..], [name], "{fault:?}");

    cluster.machine(&other).run(&format!("crm_attribute -n missed -v {earlier}"));
    cluster.start(name);
    cluster.until_read("missed", &earlier.to_string());
    cluster.settled_with("the node is back", |status| status.places("s").len() == 3);
}

#[test]
#[ignore = "needs root and .ci/previous-release"]
fn old_and_new_nodes_take_over_from_each_other_after_each_fault() {
    let mut cluster = cluster_of(&Release::previous().daemon());
    // Each step ends with `d` on node2, where `replace` expects it.
    for (upgraded, victims) in [("node1", ["node1", "node2"]), ("node2", ["node3", "node2"])] {
        replace(&cluster, upgraded, Path::new(CURRENT), || ());
        for fault in [Fault::PowerLoss, Fault::Partition, Fault::Pause] {
            victims.iter().for_each(|victim| fail_over(&mut cluster, victim, fault));
        }
    }
    replace(&cluster, "node3", Path::new(CURRENT), || ());
    expect_gate(&cluster);
    cluster.finish();
}

#[test]
#[ignore = "needs root and .ci/previous-release"]
fn a_new_supervisor_does_not_leave_an_old_dc_waiting_for_a_crashed_scheduler() {
    let cluster = cluster_of(&Release::previous().daemon());
    let dc = cluster.settle();
    let node = cluster.machine(&dc);
    Stack::Understudy(CURRENT.into()).install(&node);
    cluster.daemon(&dc).signal(Signal::KILL);
    cluster.wait("the supervisor has exited", || !cluster.daemon(&dc).is_running());
    cluster.start(&dc);
    cluster.wait("the new one has taken over", || {
        cluster.daemon(&dc).log().contains("scheduler (process")
    });

    cluster.signal(&dc, "scheduler", Signal::STOP);
    cluster.kill_service("d", &cluster.place());
    cluster.wait("the DC waits for the scheduler", || {
        node.controller_state().as_deref() == Some("S_POLICY_ENGINE")
    });
    cluster.signal(&dc, "scheduler", Signal::KILL);
    // The controller's own timeout is 120 s.
    poll(Duration::from_secs(60), || cluster.did("d", "start").pop()).expect("d is not recovered");
    cluster.finish();
}

/// Disturbs a random node for up to 6 s, and waits until all nodes and resources are back.
fn disturb(cluster: &Cluster, random: &mut fastrand::Rng) {
    let name = NODES[random.usize(..3)];
    let (node, fault) = (cluster.machine(name), random.usize(..6));
    let time = Duration::from_millis(random.u64(..6000));
    println!("fault {fault} on {name} for {time:?}");
    match fault {
        0 => node.cut_power(),
        1 => node.set_links(false),
        2 => node.set_paused(true),
        3 => cluster.daemon(name).signal(Signal::TERM),
        _ => {
            let subsystems = ["controller", "executor", "cib", "fencer", "attributes", "scheduler"];
            cluster.signal(name, subsystems[random.usize(..subsystems.len())], Signal::KILL);
        }
    }
    sleep(time);
    node.set_links(true);
    node.set_paused(false);
    cluster.wait("the cluster has recovered", || {
        for name in NODES {
            if !cluster.machine(name).is_on() || !cluster.daemon(name).is_running() {
                // The lab panics if the machine is fenced during the command.
                _ = catch_unwind(AssertUnwindSafe(|| cluster.start(name)));
            }
        }
        sleep(Duration::from_secs(1));
        cluster.idle_dc().is_some()
            && cluster.status().is_some_and(|status| {
                status.online.len() == 3
                    && status.places("d").len() == 1
                    && status.promoted("s").len() == 1
            })
    });
}

/// `UPGRADE_SEED` chooses another history.
#[test]
#[ignore = "needs root and .ci/previous-release"]
fn random_faults_during_an_upgrade_and_a_downgrade_run_nothing_twice() {
    let seed = env::var("UPGRADE_SEED").map_or(1, |text| text.parse().unwrap());
    let (old, mut random) = (Release::previous().daemon(), fastrand::Rng::with_seed(seed));
    let cluster = cluster_of(&old);
    for binary in [Path::new(CURRENT), &old] {
        let mut order = NODES;
        random.shuffle(&mut order);
        for name in order {
            replace(&cluster, name, binary, || ());
            for _ in 0..4 {
                disturb(&cluster, &mut random);
                expect_gate(&cluster);
            }
        }
    }
    println!("{} fencings", cluster.fenced().len());
    cluster.finish();
}

/// Copies the last release into `directory`, with the version of the one before it in the binary. Returns the copy, and
/// the words with which a node names that release.
fn too_old(directory: &Path) -> (PathBuf, String) {
    let last = Release::previous().daemon();
    let printed = std::process::Command::new(&last).arg("--version").output().unwrap().stdout;
    let version = String::from_utf8(printed).unwrap().split_whitespace().nth(1).unwrap().to_owned();
    let minor: u32 = version.split('.').nth(1).unwrap().parse().unwrap();
    let replacement = version.replacen(&format!(".{minor}."), &format!(".{}.", minor - 1), 1);
    assert_eq!(replacement.len(), version.len());
    let pattern = regex::bytes::Regex::new(&regex::escape(&version)).unwrap();
    let copy = directory.join("node-daemon");
    let content = fs::read(&last).unwrap();
    fs::write(&copy, pattern.replace_all(&content, replacement.as_bytes())).unwrap();
    fs::set_permissions(&copy, fs::metadata(&last).unwrap().permissions()).unwrap();
    (copy, format!("runs release {replacement}"))
}

#[test]
#[ignore = "needs root and .ci/previous-release"]
fn a_node_does_not_wait_for_a_dc_that_is_too_old() {
    let directory = tempfile::tempdir().unwrap();
    let (too_old, named) = too_old(directory.path());
    let mut cluster = cluster_of(&too_old);
    cluster.settled_with("d runs on node2", |status| status.places("d") == ["node2"]);
    assert_eq!(cluster.leave("node3"), Some(0));
    cluster.mark();
    // The DC has no time for the node, as if the two did not understand each other.
    cluster.run("crm_attribute -n batch-limit -v 1");
    cluster.agents().inject("e.start", cluster_lab::Fault::Hold);
    let start = "<op id='e-start' name='start' interval='0' timeout='1h'/></operations>";
    cluster.create("resources", &Bed::service("e", "", 60).replace("</operations>", start));
    cluster.wait("the DC is busy", || cluster.agents().is_delayed("e.start"));
    // Otherwise it would meet the others before its controller has started.
    cluster.cable("node3", false);
    Stack::Understudy(CURRENT.into()).install(&cluster.machine("node3"));
    cluster.start("node3");
    let daemon = cluster.daemon("node3");
    let starts = || daemon.log().matches("S_STARTING -> S_PENDING").count();
    cluster.wait("it has started again", || starts() == 2);
    cluster.cable("node3", true);
    cluster.wait("it has left", || !daemon.is_running());
    assert!(daemon.log().contains(&named), "{}", daemon.log());
    cluster.machine("node3").cut_power();
    cluster.agents().clear("e.start");
    cluster.settled_with("the others continue", |status| status.online.len() == 2);
    assert_eq!((cluster.did("d", "stop"), cluster.fenced()), (vec![], vec![]));
}

#[test]
#[ignore = "needs root and .ci/previous-release"]
fn a_release_that_is_too_old_is_refused_in_both_directions() {
    let directory = tempfile::tempdir().unwrap();
    let (too_old, named) = too_old(directory.path());
    for (running, joining, loggers, refused) in [
        (Path::new(CURRENT), &*too_old, &["node1", "node2"][..], "node3"),
        (&too_old, CURRENT.as_ref(), &["node3"], "node"),
    ] {
        let mut cluster = cluster_of(running);
        cluster.settled_with("d runs on node2", |status| status.places("d") == ["node2"]);
        assert_eq!(cluster.leave("node3"), Some(0));
        cluster.mark();
        Stack::Understudy(joining.into()).install(&cluster.machine("node3"));
        cluster.start("node3");
        cluster.wait("the old node is named", || {
            let names = |line: &str| line.contains(refused) && line.contains(&named);
            loggers.iter().any(|logger| cluster.daemon(logger).log().lines().any(names))
        });
        cluster.wait("the new member has left", || {
            !cluster.machine("node3").is_on() || !cluster.daemon("node3").is_running()
        });
        // As systemd does, before the ring has noticed the exit.
        if cluster.machine("node3").is_on() {
            cluster.start("node3");
            cluster.wait("it has left again", || {
                !cluster.machine("node3").is_on() || !cluster.daemon("node3").is_running()
            });
        }
        cluster.machine("node3").cut_power();
        cluster.settled_with("the others continue", |status| {
            status.online.len() == 2 && status.places("d") == ["node2"]
        });
        assert_eq!(cluster.did("d", "stop"), []);
        assert_eq!(cluster.agents().overlaps(), []);
    }
}
