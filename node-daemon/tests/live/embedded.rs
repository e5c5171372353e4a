//! A cluster of two embedded nodes, which run the example `embedded` of `cluster-node`, and an ordinary one.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::thread::sleep;
use std::time::{Duration, Instant};
use std::{env, fs};

use cluster_lab::{Signal, cib, wait_until};

use crate::bed::{Bed, Cluster};

const ORDINARY: &str = "node3";

fn start(cluster: &Cluster, name: &str) {
    if name == ORDINARY {
        return drop(cluster.start(name));
    }
    let program = Path::new(env!("CARGO_BIN_EXE_node-daemon")).with_file_name("examples/embedded");
    let machine = cluster.machine(name);
    machine.power_on();
    machine
        .spawn("node", &format!("{} {name} /etc/corosync /var/lib/understudy", program.display()));
}

/// The usual resources, and the Rust resource `writer`, which prefers node1 and logs to `tokens` in the lab's folder.
fn mixed() -> Cluster {
    let cluster = Bed::three().dark();
    cluster.nodes().iter().for_each(|node| start(&cluster, node.name()));
    cluster.settle();
    let log = cluster.folder().join("tokens");
    let parameters = cib::set("instance_attributes", "writer", &[("log", log.to_str().unwrap())]);
    let changes = format!(
        "<configuration><resources><primitive id='writer' class='ocf' provider='rust' type='Writer'>{parameters}\
         <operations><op id='writer-monitor' name='monitor' interval='100ms'/></operations></primitive></resources>\
         <constraints><rsc_location id='writer-prefers' rsc='writer' node='node1' score='10'/>\
         <rsc_location id='writer-avoids' rsc='writer' node='{ORDINARY}' score='-INFINITY' resource-discovery='never'/>\
         </constraints></configuration>"
    );
    cluster.machine("node1").write("/run/changes.xml", changes);
    cluster.machine("node1").run("cibadmin -M -c -o configuration -x /run/changes.xml");
    cluster.until("writer runs", |status| status.places("writer") == ["node1"]);
    cluster.settle();
    cluster
}

/// Returns how many tokens have written. A copy that ran beside a newer one would have broken their order.
fn assert_no_overlap(cluster: &Cluster) -> usize {
    assert_eq!(cluster.agents().overlaps(), []);
    let log = fs::read_to_string(cluster.folder().join("tokens")).unwrap();
    let lines = log.lines().map(|line| line.split_once(' ').unwrap());
    let mut writers =
        Vec::from_iter(lines.map(|(token, node)| (token.parse::<u64>().unwrap(), node)));
    writers.dedup();
    assert!(writers.is_sorted_by(|old, new| old.0 < new.0), "{writers:?}");
    writers.len()
}

#[test]
#[ignore = "needs root and curl"]
fn the_tools_operate_an_embedded_node() {
    let cluster = mixed();
    let (first, second) = (cluster.machine("node1"), cluster.machine("node2"));
    first.exits(0, "crm_mon -1", r"writer\s+\(ocf:rust:Writer\):\s+Started node1");
    // The usual configuration has warnings.
    first.exits(1, "understudy status", "writer.*node1");
    first.run("understudy export | sed 's/100ms/200ms/' >/run/policy.toml");
    first.exits(0, "understudy apply --yes /run/policy.toml", "all resources run as planned");
    first.spawn("page", "understudy page");
    first.until("curl -fs --noproxy 127.0.0.1 http://127.0.0.1:7680/api/health | grep writer");
    let drill = cluster.machine(ORDINARY).sh("understudy drill").text();
    assert!(drill.contains("embedded"), "{drill}");

    cluster.kill("node1");
    cluster.until("writer fails over", |status| status.places("writer") == ["node2"]);
    second.until("understudy why writer | grep node1");
    start(&cluster, "node1");
    cluster.settle();
    assert_eq!(cluster.leave("node2"), Some(0));
    cluster.until("writer returns", |status| status.places("writer") == ["node1"]);
    assert_eq!(cluster.fence_device().targets(), ["node1"]);
    assert!(assert_no_overlap(&cluster) >= 3);
}

/// `EMBEDDED_SECONDS` and `EMBEDDED_SEED` choose another history.
#[test]
#[ignore = "needs root"]
fn random_faults_run_nothing_twice() {
    let setting = |name, default| env::var(name).map_or(default, |text| text.parse().unwrap());
    let end = Instant::now() + Duration::from_secs(setting("EMBEDDED_SECONDS", 600));
    let (cluster, mut random) = (mixed(), fastrand::Rng::with_seed(setting("EMBEDDED_SEED", 1)));
    let mut faults = 0;
    while Instant::now() < end {
        let name = format!("node{}", random.usize(1..=3));
        let (machine, time) = (cluster.machine(&name), Duration::from_millis(random.u64(..6000)));
        match random.usize(..5) {
            0 => machine.cut_power(),
            1 => cluster.daemon(&name).signal(Signal::KILL),
            2 => cluster.daemon(&name).signal(Signal::TERM),
            3 => machine.set_links(false),
            _ => machine.set_paused(true),
        }
        sleep(time);
        machine.set_links(true);
        machine.set_paused(false);
        faults += 1;
        // As a service manager and an administrator would.
        let restart = || {
            for node in cluster
                .machines()
                .iter()
                .filter(|node| !node.is_on() || !node.daemon("node").is_running())
            {
                // The lab panics if the machine is fenced during the command.
                let _ = catch_unwind(AssertUnwindSafe(|| start(&cluster, node.name())));
            }
        };
        wait_until("the cluster has recovered", || {
            restart();
            sleep(Duration::from_secs(1));
            let runs_all = |status: cluster_lab::Status| {
                status.online.len() == 3
                    && ["writer", "d"].iter().all(|id| status.places(id).len() == 1)
            };
            cluster.idle_dc().is_some() && cluster.status().is_some_and(runs_all)
        });
    }
    let (tokens, fenced) = (assert_no_overlap(&cluster), cluster.fence_device().targets().len());
    println!("{faults} faults, {fenced} fencings, {tokens} tokens");
}
