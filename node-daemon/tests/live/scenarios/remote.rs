//! A machine that runs services for the cluster and is no member of it.

use cluster_lab::cib::{fence_device, pairs};
use cluster_lab::{Stack, UNPACKED};

use super::load_balancer;
use crate::bed::{Bed, Cluster};

/// The machine; the first number after those of the cluster's nodes.
const MACHINE: &str = "node4";

/// The resource that is the connection with the machine. Each node tries for as long as a start may take, before
/// what ran there is started elsewhere.
fn connect(cluster: &Cluster, stack: &Stack) {
    stack.start_remote(&cluster.add_node(), "");
    let connection = format!(
        "<primitive id=\"{MACHINE}\" class=\"ocf\" provider=\"pacemaker\" type=\"remote\"><instance_attributes \
         id=\"c-i\"><nvpair id=\"c-s\" name=\"server\" value=\"10.78.0.4\"/></instance_attributes><operations>\
         <op id=\"c-m\" name=\"monitor\" interval=\"2s\" timeout=\"5s\"/><op id=\"c-b\" name=\"start\" \
         interval=\"0\" timeout=\"5s\"/></operations></primitive>"
    );
    cluster.create("resources", &connection);
    cluster.until("it is connected", |status| status.online.contains(MACHINE));
}

/// Has the service `r` prefer the machine.
fn prefer(cluster: &Cluster) {
    let there = format!("<rsc_location id=\"r-at\" rsc=\"r\" node=\"{MACHINE}\" score=\"100\"/>");
    cluster.create("constraints", &there);
}

/// Three nodes, and the machine with `r`.
pub fn with_machine() -> Cluster {
    let mut bed = Bed::three();
    bed.devices = Some(fence_device("F", "node1 node2 node3 node4", &[]));
    let cluster = bed.settled();
    connect(&cluster, cluster.stack());
    cluster.create("resources", &Bed::service("r", "", 1));
    prefer(&cluster);
    cluster.settled_with("its services run", |status| {
        status.places("r") == [MACHINE] && status.places("s").contains(&MACHINE)
    });
    cluster
}

#[test]
#[ignore = "needs root, for namespaces; minutes of real time"]
fn what_runs_on_a_remote_node_outlives_the_node_that_is_connected_with_it() {
    let mut cluster = with_machine();
    let machine = cluster.machine(MACHINE);
    // Its programs speak with the cluster.
    assert_eq!(machine.run("crm_node -n").trim(), MACHINE);
    machine.run("attrd_updater -n colour -U blue");
    cluster.wait("the attribute is everywhere", || {
        let read = format!("attrd_updater -n colour -Q -N {MACHINE}");
        cluster.nodes().iter().all(|node| node.sh(&read).stdout.contains("blue"))
    });
    cluster.run("attrd_updater -n colour -U red -N node1 --wait cluster");
    let [own, all] = ["-Q", "-A"].map(|it| machine.run(&format!("attrd_updater -n colour {it}")));
    assert!(own.contains("blue") && !own.contains("red"), "{own}");
    assert!(all.contains("blue") && all.contains("red"), "{all}");
    assert!(machine.run("cibadmin -Q -o resources").contains("r-monitor"));
    load_balancer::serve_health(&machine);
    cluster.wait("load balancers find it", || load_balancer::is(&machine, "r", "up"));
    assert!(load_balancer::is(&machine, "d", "down"));

    cluster.mark();
    let host = cluster.until("a host", |status| status.places(MACHINE).len() == 1);
    let host = host.places(MACHINE)[0].to_owned();
    cluster.kill(&host);
    cluster.settled_with("another node is connected", |status| {
        status.places(MACHINE).len() == 1 && status.places(MACHINE) != [host.as_str()]
    });
    assert_eq!(cluster.fenced(), [host.as_str()]);
    assert_eq!((cluster.did("r", "start"), cluster.did("r", "stop")), (vec![], vec![]));
    // It is still looked after.
    cluster.kill_service("r", MACHINE);
    cluster.wait("it is started again", || !cluster.did("r", "start").is_empty());
    assert_eq!(cluster.did("r", "start")[0].node, MACHINE);
    cluster.start(&host);
    cluster.until("it is back", |status| status.online.contains(&host));
    cluster.wait("it is found again", || load_balancer::is(&cluster.machine(MACHINE), "r", "up"));
    cluster.finish();
}

#[test]
#[ignore = "needs root, for namespaces; minutes of real time"]
fn a_remote_node_is_fenced_when_it_dies_and_emptied_when_it_leaves() {
    let mut cluster = with_machine();
    cluster.mark();
    cluster.kill(MACHINE);
    cluster.wait("its service is started elsewhere", || !cluster.did("r", "start").is_empty());
    assert_eq!(cluster.fenced(), [MACHINE]);
    assert!(cluster.orders()[0].at < cluster.did("r", "start")[0].at);
    cluster.start(MACHINE);
    cluster.run("crm_resource --cleanup");
    cluster.until("it is back", |status| status.places("r") == [MACHINE]);
    cluster.settle();
    cluster.mark();
    assert_eq!(cluster.leave(MACHINE), Some(0));
    assert!(cluster.did("r", "stop").iter().any(|stop| stop.node == MACHINE));
    cluster.until("its service runs elsewhere", |status| {
        status.places("r").len() == 1 && status.places("r") != [MACHINE]
    });
    assert_eq!(cluster.fenced(), [MACHINE]);
    cluster.finish();
}

/// What the agent of `vm` starts is an ordinary process; the test has the guest's machine boot and die.
#[test]
#[ignore = "needs root, for namespaces; minutes of real time"]
fn a_guest_that_dies_comes_back_with_what_it_runs_in() {
    let mut cluster = Bed::three().settled();
    cluster.start(cluster.add_node().name());
    let guest = [("remote-node", MACHINE), ("remote-addr", "10.78.0.4")];
    let meta = format!("<meta_attributes id=\"vm-m\">{}</meta_attributes>", pairs("vm", &guest));
    cluster.create("resources", &Bed::service("vm", &meta, 2));
    cluster.until("it is connected", |status| status.online.contains(MACHINE));
    cluster.create("resources", &Bed::service("r", "", 1));
    prefer(&cluster);
    cluster.settled_with("its service runs", |status| status.places("r") == [MACHINE]);
    cluster.mark();
    cluster.kill(MACHINE);
    cluster.wait("what it runs in is stopped", || !cluster.did("vm", "stop").is_empty());
    cluster.start(MACHINE);
    cluster.settled_with("its service runs again", |status| {
        status.places("r") == [MACHINE] && status.places("vm").len() == 1
    });
    assert!(cluster.did("vm", "start")[0].at < cluster.did("r", "start")[0].at);
    // No power switch is asked: a guest is off when what it runs in has stopped.
    assert_eq!(cluster.fenced(), [] as [&str; 0]);
    // Stopped in order, it lets its service go first.
    cluster.mark();
    cluster.run("crm_resource -r vm --meta -p target-role -v Stopped");
    cluster.settled_with("its service runs elsewhere", |status| {
        status.places("vm").is_empty() && !matches!(status.places("r")[..], [] | [MACHINE])
    });
    assert!(cluster.did("r", "stop")[0].at < cluster.did("vm", "stop")[0].at);
    cluster.finish();
}

#[test]
#[ignore = "needs root, for namespaces; minutes of real time"]
fn a_classic_remote_node_runs_services_for_the_cluster() {
    let classic = std::path::Path::new(UNPACKED).join("pacemaker-remoted");
    assert!(classic.exists(), "needs {classic:?}; see install.sh");
    let dummy = |id: &str| {
        format!(
            "<primitive id=\"{id}\" class=\"ocf\" provider=\"pacemaker\" type=\"Dummy\"><operations>\
             <op id=\"{id}-m\" name=\"monitor\" interval=\"1s\" timeout=\"20s\"/></operations></primitive>"
        )
    };
    let mut bed = Bed::three();
    bed.devices = Some(fence_device("F", "node1 node2 node3 node4", &[]));
    bed.resources = Some((dummy("d"), String::new()));
    let cluster = bed.settled();
    connect(&cluster, &Stack::Pacemaker);
    cluster.create("resources", &dummy("r"));
    prefer(&cluster);
    cluster.settled_with("its service runs", |status| status.places("r") == [MACHINE]);
    let machine = cluster.machine(MACHINE);
    let state = machine.host_path("/run/Dummy-r.state");
    assert!(state.exists());
    // Debian's tools there speak with our daemons.
    let classic = |line: &str| machine.run(&format!("/usr/sbin/{line}"));
    assert_eq!(classic("crm_node -n").trim(), MACHINE);
    classic("attrd_updater -n colour -U blue");
    assert!(classic("attrd_updater -n colour -Q").contains("blue"));
    assert!(classic("cibadmin -Q -o resources").contains("r-m"));
    // A failure is noticed and counted.
    std::fs::remove_file(&state).unwrap();
    cluster.until("it has failed once", |status| {
        let key = ("r".to_owned(), MACHINE.to_owned());
        status.failures.get(&key).is_some_and(|count| count == "1")
    });
    cluster.settled_with("it runs again", |status| status.places("r") == [MACHINE]);
    assert!(state.exists());
    assert_eq!(cluster.fenced(), [] as [&str; 0]);
    cluster.finish();
}

#[test]
#[ignore = "needs root, for namespaces; minutes of real time"]
fn a_remote_node_without_sbd_exits_when_the_cluster_relies_on_its_watchdog() {
    let cluster = with_machine();
    let device = fence_device("watchdog", MACHINE, &[]).replace("fence_lab", "fence_watchdog");
    cluster.create("resources", &device);
    cluster.run("crm_attribute --name stonith-watchdog-timeout --update 60s");
    cluster.until("it has left", |status| !status.online.contains(MACHINE));
}
