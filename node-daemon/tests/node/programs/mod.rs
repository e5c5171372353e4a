//! Programs of Debian that are written for corosync, on nodes of ours.

mod dialect;
mod quorum_device;
mod units;

use std::process::Command;
use std::time::{Duration, Instant};

use cluster_lab::{
    Cluster, Daemon, Machine, Outcome, Setup, Signal, Stack, TIMEOUT, UNPACKED, wait_for,
    wait_until,
};

use crate::PROGRAM;

/// Configured machines with Debian's CLI tools. No daemon runs.
fn machines<const N: usize>() -> (Cluster, [Machine; N]) {
    let lab = Setup::new(Stack::Pacemaker, N).option("dc-deadtime", "5s").build();
    let nodes = lab.nodes().try_into().unwrap();
    (lab, nodes)
}

fn start_messaging(node: &Machine) -> Daemon {
    node.spawn("messaging", &format!("{PROGRAM} run --messaging-only --state /run/understudy"))
}

fn start_corosync(node: &Machine) -> Daemon {
    Stack::Pacemaker.start_messaging(node)
}

/// Starts messaging and waits until all are in one ring with quorum.
fn cluster(start: fn(&Machine) -> Daemon) -> (Cluster, [Machine; 3]) {
    let (lab, nodes) = machines();
    nodes.iter().for_each(|node| drop(start(node)));
    nodes.iter().for_each(|node| wait_for_members(node, 3));
    (lab, nodes)
}

#[track_caller]
fn wait_for_members(node: &Machine, count: usize) {
    wait_until("all nodes are in the ring", || {
        let quorate = node.sh("corosync-quorumtool -s").ok();
        quorate.is_some_and(|text| text.contains(&format!("Nodes:            {count}\n")))
    });
}

#[track_caller]
fn wait_for_output(node: &Machine, command: &str, expected: &str) {
    wait_until(expected, || node.sh(command).stdout.contains(expected));
}

/// The output of a command that must fail.
#[track_caller]
fn refusal(node: &Machine, command: &str) -> String {
    let outcome = node.sh(command);
    assert!(!outcome.succeeded(), "{outcome:?}");
    outcome.text()
}

#[track_caller]
fn stop(daemon: &Daemon) {
    assert!(daemon.is_running());
    daemon.signal(Signal::TERM);
    daemon.wait(TIMEOUT).expect("the daemon did not exit");
}

#[test]
#[ignore = "needs Debian's corosync, and namespaces"]
fn corosyncs_tools_say_of_our_nodes_what_they_say_of_theirs() {
    let (_lab, [n1, n2, _]) = cluster(start_messaging);
    let links = "Local node ID 1, transport knet\nLINK ID 0 udp\n\taddr\t= 10.78.0.1\n\tstatus:\n\
                 \t\tnodeid:          1:\tlocalhost\n\t\tnodeid:          2:\tconnected\n\
                 \t\tnodeid:          3:\tconnected\n";
    assert_eq!(n1.run("corosync-cfgtool -s"), links);
    assert_eq!(n1.run("corosync-cfgtool -a 2"), "10.78.0.2\n");
    assert_eq!(n1.run("corosync-cfgtool -R"), "Reloading corosync.conf...\nDone\n");
    assert_eq!(
        n2.run("corosync-quorumtool -l"),
        "\nMembership information\n----------------------\n    Nodeid      Votes Name\n\
         \u{20}        1          1 node1\n         2          1 node2 (local)\n         3          1 node3\n"
    );
    assert_eq!(
        n1.run("corosync-cmapctl -g totem.cluster_name"),
        "totem.cluster_name (str) = lab\n"
    );
    n1.run("corosync-cmapctl -s test.key u32 5");
    assert_eq!(n1.run("corosync-cmapctl -g test.key"), "test.key (u32) = 5\n");
    assert_eq!(
        refusal(&n1, "corosync-cmapctl -s nodelist.local_node_pos u32 5"),
        "Failed to set key nodelist.local_node_pos. Error CS_ERR_ACCESS\n"
    );
    assert!(n1.run("corosync-cmapctl -m stats").contains("stats.srp.orf_token_rx (u64) = "));
    assert_eq!(n1.run("corosync-cpgtool"), "Group Name\t       PID\t   Node ID\n");

    // Users without a right to it are refused until a key of the map gives it.
    let look = "setpriv --reuid 65534 --regid 65534 --clear-groups corosync-cpgtool";
    refusal(&n1, look);
    n1.run("corosync-cmapctl -s uidgid.gid.65534 u8 1");
    n1.run(look);

    assert_eq!(n1.run("corosync-cfgtool -k 3"), "Killing node 3\n");
    wait_for_members(&n1, 2);
    n2.run("corosync-cfgtool -H");
    wait_until("the last node has lost quorum", || !n1.sh("corosync-quorumtool -s").succeeded());
    wait_until("nothing is left of connections", || n1.run("ls /dev/shm").is_empty());
}

/// The index of the node on which the service runs, as this node sees it.
fn home(node: &Machine) -> Option<usize> {
    let said = node.sh("crm_resource --resource service --locate").stdout;
    Some(said.split_once("running on: node")?.1.trim().parse::<usize>().ok()? - 1)
}

/// Waits until the next node sees the service somewhere other than at this index.
#[track_caller]
fn wait_for_move(nodes: &[Machine; 3], from: usize) -> usize {
    wait_for("the service runs elsewhere", || {
        home(&nodes[(from + 1) % 3]).filter(|home| *home != from)
    })
}

fn start_pacemaker(node: &Machine) {
    assert!(node.daemon("messaging").is_running(), "the lab would start corosync");
    Stack::Pacemaker.start(node, "");
}

/// Waits until a node sees all three online.
#[track_caller]
fn wait_until_online(node: &Machine) {
    wait_for_output(node, "crm_mon -1", "Online: [ node1 node2 node3 ]");
}

/// Starts Pacemaker on three nodes, with a service; the index of the node where that runs.
fn start_service(nodes: &[Machine; 3]) -> usize {
    nodes.iter().for_each(start_pacemaker);
    let n1 = &nodes[0];
    wait_until_online(n1);
    n1.run("crm_attribute --name stonith-enabled --update false");
    let service = r#"<primitive id="service" class="ocf" provider="pacemaker" type="Dummy"/>"#;
    n1.run(&format!("cibadmin --create --scope resources --xml-text '{service}'"));
    wait_for("the service runs", || home(n1))
}

/// How long a service is away when its machine dies, with the same Pacemaker on our ring and on corosync's.
#[test]
#[ignore = "needs Debian's Pacemaker, and namespaces"]
fn a_service_is_back_as_soon_as_on_corosync() {
    let away = |start: fn(&Machine) -> Daemon| {
        let (_lab, nodes) = cluster(start);
        let first = start_service(&nodes);
        let began = Instant::now();
        nodes[first].power_off();
        wait_for_move(&nodes, first);
        began.elapsed()
    };
    let median = |start: fn(&Machine) -> Daemon| {
        let mut all = [away(start), away(start), away(start)];
        all.sort_unstable();
        all[1]
    };
    // Both run at once, so that both see the same load.
    let mut times = std::thread::scope(|scope| {
        let corosync = scope.spawn(|| median(start_corosync));
        [median(start_messaging), corosync.join().unwrap()]
    });
    println!("medians of 3: {:?} on our ring, {:?} on corosync", times[0], times[1]);
    // The same steps of Pacemaker follow either; a busy machine makes them last longer.
    times[1] += Duration::from_secs(3);
    assert!(times[0] < times[1]);
}

#[test]
#[ignore = "needs Debian's Pacemaker, and namespaces"]
fn a_policy_is_planned_for_debians_pacemaker() {
    let (_lab, nodes) = cluster(start_messaging);
    let target = (start_service(&nodes) + 1) % 3;
    let (n1, name) = (&nodes[0], nodes[target].name());
    let exported = n1.run(&format!("cibadmin --query | {PROGRAM} export -"));
    let location = format!("[[location]]\nresource = 'service'\nnode = '{name}'\nscore = inf\n");
    n1.write("/run/policy.toml", exported + &location);
    let plan = format!(
        "cibadmin --query | {PROGRAM} plan /run/policy.toml --against - --save-cib /run/new.xml"
    );

    assert!(n1.run(&plan).contains(&format!(" to {name}")));
    n1.run("cibadmin --replace --scope configuration --xml-file /run/new.xml");
    wait_for("the service has moved", || home(n1).filter(|home| *home == target));
    assert!(n1.run(&plan).starts_with("No changes\n"));
}

#[test]
#[ignore = "needs Debian's Pacemaker, and namespaces"]
fn debians_pacemaker_keeps_a_service_through_failures() {
    let (lab, nodes) = cluster(start_messaging);
    let first = start_service(&nodes);
    let rejoin = |n: usize| {
        start_messaging(&nodes[n]);
        wait_for_members(&nodes[n], 3);
        start_pacemaker(&nodes[n]);
        wait_until_online(&nodes[(n + 1) % 3]);
    };

    // A machine dies.
    nodes[first].power_off();
    let second = wait_for_move(&nodes, first);
    nodes[first].power_on();
    rejoin(first);

    // A machine is cut off: it stops the service, and the others start it.
    nodes[second].set_links(false);
    wait_for_move(&nodes, second);
    wait_until("the one that is cut off has stopped it", || {
        let said = nodes[second].sh("crm_mon -1").stdout;
        said.contains("WITHOUT quorum") && !said.contains("Started")
    });
    nodes[second].set_links(true);
    wait_until_online(&nodes[(second + 1) % 3]);

    // Messaging is started anew, one machine after the other; the service stays where it is needed.
    for (n, node) in nodes.iter().enumerate() {
        lab.settle();
        stop(&node.daemon("node"));
        node.run("corosync-cfgtool -H");
        node.daemon("messaging").wait(TIMEOUT).expect("messaging did not exit");
        wait_for_move(&nodes, n);
        rejoin(n);
    }
}

#[test]
#[ignore = "needs Debian's corosync-notifyd, and namespaces"]
fn corosyncs_notifier_tells_of_nodes_that_come_and_go() {
    let (_lab, [n1, _, n3]) = cluster(start_messaging);
    let notifyd = n1.spawn("notifyd", &format!("{UNPACKED}/corosync-notifyd -f -o"));
    let told = |who: &str, what: &str| {
        wait_until(&format!("{who} {what}"), || {
            notifyd.log().lines().any(|line| line.contains(who) && line.ends_with(what))
        });
    };
    told("node1[1]", "is now quorate");
    n3.power_off();
    told("[3] ip:10.78.0.3", "left");
    n3.power_on();
    start_messaging(&n3);
    told("[3] ip:10.78.0.3", "joined");
}

/// A file as a disk; it is no disk any more when this is dropped.
struct Disk(String);

impl Disk {
    fn new(file: &std::path::Path) -> Disk {
        std::fs::File::create(file).unwrap().set_len(4 << 20).unwrap();
        let found = Command::new("losetup").args(["--find", "--show"]).arg(file).output();
        Disk(String::from_utf8(found.unwrap().stdout).unwrap().trim().to_owned())
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        let _ = Command::new("losetup").args(["--detach", &self.0]).status();
    }
}

/// The machine is a namespace, whose end is all that a reset can do; there is no watchdog.
#[test]
#[ignore = "needs Debian's sbd, namespaces and a loop device"]
fn an_order_on_the_disk_of_sbd_ends_a_node_that_would_not_start_without_it() {
    // In memory, because sbd takes a slow disk for a failed one.
    let scratch = tempfile::tempdir_in("/dev/shm").unwrap();
    let disk = Disk::new(&scratch.path().join("disk"));
    let (_lab, [n1]) = machines();
    let (sbd, disk) = (format!("{UNPACKED}/sbd -d {}", disk.0), &disk.0);
    Outcome::of(Command::new("cp").args(["-a", disk]).arg(n1.host_path(disk))).unwrap();
    n1.run(&format!("{sbd} create"));
    let node = format!(
        "env SBD_DEVICE={disk} SBD_WATCHDOG_DEV=/dev/none {PROGRAM} run --state /run/understudy"
    );
    let said = refusal(&n1, &node);
    assert!(said.contains("sbd does not run"), "{said}");

    n1.run(&format!("{sbd} -w /dev/null -p /run/sbd.pid watch"));
    n1.spawn("node", &node);
    wait_for_output(&n1, "crm_mon -1", "Online: [ node1 ]");
    // It watches the cluster, too.
    wait_for_output(&n1, "corosync-cpgtool", "sbd:cluster");
    // The machine may end before the command does.
    n1.sh(&format!("{sbd} message node1 reset"));
    wait_until("the machine has ended", || !n1.is_on());
}
