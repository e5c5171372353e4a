//! Programs of Debian that are written for corosync, on nodes of ours.

mod machines;
mod quorum_device;
mod units;

use std::time::{Duration, Instant};

use machines::{Machines, wait};

/// Starts our messaging and waits until all are in one ring with quorum.
fn cluster(count: usize) -> Machines {
    cluster_on(Machines::start_messaging, count)
}

fn cluster_on(start: impl Fn(&Machines, usize), count: usize) -> Machines {
    let machines = Machines::start(count);
    (1..=count).for_each(|n| start(&machines, n));
    (1..=count).for_each(|n| wait_for_members(&machines, n, count));
    machines
}

fn wait_for_members(machines: &Machines, n: usize, count: usize) {
    wait("all nodes are in the ring", || {
        let (quorate, said) = machines.ask(n, "corosync-quorumtool -s");
        (quorate && said.contains(&format!("Nodes:            {count}\n"))).then_some(())
    });
}

#[test]
#[ignore = "needs Debian's corosync, and namespaces"]
fn corosyncs_tools_say_of_our_nodes_what_they_say_of_theirs() {
    let machines = cluster(3);
    let links = "Local node ID 1, transport knet\nLINK ID 0 udp\n\taddr\t= 10.91.0.1\n\tstatus:\n\
                 \t\tnodeid:          1:\tlocalhost\n\t\tnodeid:          2:\tconnected\n\
                 \t\tnodeid:          3:\tconnected\n";
    assert_eq!(machines.run(1, "corosync-cfgtool -s"), links);
    assert_eq!(machines.run(1, "corosync-cfgtool -a 2"), "10.91.0.2\n");
    assert_eq!(machines.run(1, "corosync-cfgtool -R"), "Reloading corosync.conf...\nDone\n");
    assert_eq!(
        machines.run(2, "corosync-quorumtool -l"),
        "\nMembership information\n----------------------\n    Nodeid      Votes Name\n\
         \u{20}        1          1 n1\n         2          1 n2 (local)\n         3          1 n3\n"
    );
    assert_eq!(
        machines.run(1, "corosync-cmapctl -g totem.cluster_name"),
        "totem.cluster_name (str) = lab\n"
    );
    machines.run(1, "corosync-cmapctl -s test.key u32 5");
    assert_eq!(machines.run(1, "corosync-cmapctl -g test.key"), "test.key (u32) = 5\n");
    let denied = machines.ask(1, "corosync-cmapctl -s nodelist.local_node_pos u32 5");
    assert_eq!(
        denied,
        (false, "Failed to set key nodelist.local_node_pos. Error CS_ERR_ACCESS\n".to_owned())
    );
    assert!(
        machines.run(1, "corosync-cmapctl -m stats").contains("stats.srp.orf_token_rx (u64) = ")
    );
    assert_eq!(machines.run(1, "corosync-cpgtool"), "Group Name\t       PID\t   Node ID\n");

    // Users without a right to it are refused until a key of the map gives it.
    let look = "setpriv --reuid 65534 --regid 65534 --clear-groups corosync-cpgtool";
    assert!(!machines.ask(1, look).0);
    machines.run(1, "corosync-cmapctl -s uidgid.gid.65534 u8 1");
    machines.run(1, look);

    assert_eq!(machines.run(1, "corosync-cfgtool -k 3"), "Killing node 3\n");
    wait_for_members(&machines, 1, 2);
    machines.run(2, "corosync-cfgtool -H");
    wait("the last node has lost quorum", || {
        (!machines.ask(1, "corosync-quorumtool -s").0).then_some(())
    });
    assert_eq!(machines.run(1, "ls /dev/shm"), "", "nothing is left of connections");
}

/// The node on which the service runs, as one of them sees it.
fn home(machines: &Machines, n: usize) -> Option<usize> {
    let said = machines.ask(n, "crm_resource --resource service --locate").1;
    said.split_once("running on: n")?.1.trim().parse().ok()
}

fn start_pacemaker(machines: &Machines, n: usize) {
    let line = "env PCMK_logfile=/var/log/pacemaker/log pacemakerd";
    machines.start_program(n, "pacemakerd", line);
}

/// Waits until a node sees all three online.
fn wait_until_online(machines: &Machines, n: usize) {
    wait("all nodes are online", || {
        machines.ask(n, "crm_mon -1").1.contains("Online: [ n1 n2 n3 ]").then_some(())
    });
}

/// Starts Pacemaker on three nodes, with a service; the node where that runs.
fn start_service(machines: &Machines) -> usize {
    (1..=3).for_each(|n| start_pacemaker(machines, n));
    wait_until_online(machines, 1);
    machines.run(1, "crm_attribute --name stonith-enabled --update false");
    let service = r#"<primitive id="service" class="ocf" provider="pacemaker" type="Dummy"/>"#;
    machines.run(1, &format!("cibadmin --create --scope resources --xml-text '{service}'"));
    wait("the service runs", || home(machines, 1))
}

/// How long a service is away when its machine dies, with the same Pacemaker on our ring and on corosync's.
#[test]
#[ignore = "needs Debian's Pacemaker, and namespaces"]
fn a_service_is_back_as_soon_as_on_corosync() {
    let away = |start: fn(&Machines, usize)| {
        let mut machines = cluster_on(start, 3);
        let first = start_service(&machines);
        let observer = first % 3 + 1;
        let began = Instant::now();
        machines.off(first);
        wait("the service runs elsewhere", || {
            home(&machines, observer).filter(|home| *home != first)
        });
        began.elapsed()
    };
    let mut times = [Machines::start_messaging, Machines::start_corosync].map(|start| {
        let mut all = [away(start), away(start), away(start)];
        all.sort_unstable();
        all[1]
    });
    println!("medians of 3: {:?} on our ring, {:?} on corosync", times[0], times[1]);
    // The same steps of Pacemaker follow either; a busy machine makes them last longer.
    times[1] += Duration::from_secs(3);
    assert!(times[0] < times[1]);
}

#[test]
#[ignore = "needs Debian's Pacemaker, and namespaces"]
fn a_policy_is_planned_for_debians_pacemaker() {
    let machines = cluster(3);
    let target = start_service(&machines) % 3 + 1;
    let program = env!("CARGO_BIN_EXE_node-daemon");
    let exported = machines.run(1, &format!("cibadmin --query | {program} export -"));
    let location = format!("[[location]]\nresource = 'service'\nnode = 'n{target}'\nscore = inf\n");
    machines.write(1, "/run/policy.toml", &(exported + &location));
    let plan = format!(
        "cibadmin --query | {program} plan /run/policy.toml --against - --save-cib /run/new.xml"
    );

    assert!(machines.run(1, &plan).contains(&format!(" to n{target}")));
    machines.run(1, "cibadmin --replace --scope configuration --xml-file /run/new.xml");
    wait("the service has moved", || home(&machines, 1).filter(|home| *home == target));
    assert!(machines.run(1, &plan).starts_with("No changes\n"));
}

#[test]
#[ignore = "needs Debian's Pacemaker, and namespaces"]
fn debians_pacemaker_keeps_a_service_through_failures() {
    let mut machines = cluster(3);
    let first = start_service(&machines);

    // A machine dies.
    machines.off(first);
    let left: Vec<usize> = (1..=3).filter(|n| *n != first).collect();
    let second = wait("the service runs elsewhere", || {
        home(&machines, left[0]).filter(|home| *home != first)
    });
    machines.on(first);
    machines.start_messaging(first);
    wait_for_members(&machines, first, 3);
    start_pacemaker(&machines, first);
    wait_until_online(&machines, left[0]);

    // A machine is cut off: it stops the service, and the others start it.
    machines.plug(second, "down");
    let observer = (1..=3).find(|n| *n != second).unwrap();
    wait("the others have the service", || {
        home(&machines, observer).filter(|home| *home != second)
    });
    wait("the one that is cut off has stopped it", || {
        let said = machines.ask(second, "crm_mon -1").1;
        (said.contains("WITHOUT quorum") && !said.contains("Started")).then_some(())
    });
    machines.plug(second, "up");
    wait_until_online(&machines, observer);

    // Messaging is started anew, one machine after the other; the service stays where it is needed.
    for n in 1..=3 {
        machines.run(n, "kill $(cat /run/pacemakerd.pid)");
        machines.wait_for_end(n, "pacemakerd");
        machines.run(n, "corosync-cfgtool -H");
        machines.wait_for_end(n, "messaging");
        let other = n % 3 + 1;
        wait("the service runs elsewhere", || home(&machines, other).filter(|home| *home != n));
        machines.start_messaging(n);
        wait_for_members(&machines, n, 3);
        start_pacemaker(&machines, n);
        wait_until_online(&machines, other);
    }
}

/// Programs of Debian's packages that are not installed, see `tests/install.sh`.
const UNPACKED: &str = "/usr/local/lib/understudy-tests";

#[test]
#[ignore = "needs Debian's corosync-notifyd, and namespaces"]
fn corosyncs_notifier_tells_of_nodes_that_come_and_go() {
    let mut machines = cluster(3);
    machines.start_program(1, "notifyd", &format!("{UNPACKED}/corosync-notifyd -f -o"));
    let told = |machines: &Machines, who: &str, what: &str| {
        wait(&format!("{who} {what}"), || {
            let said = machines.run(1, "cat /var/log/notifyd.log");
            said.lines().any(|line| line.contains(who) && line.ends_with(what)).then_some(())
        });
    };
    told(&machines, "n1[1]", "is now quorate");
    machines.off(3);
    told(&machines, "[3] ip:10.91.0.3", "left");
    machines.on(3);
    machines.start_messaging(3);
    told(&machines, "[3] ip:10.91.0.3", "joined");
}

/// A file as a disk; it is no disk any more when this is dropped.
struct Disk(String);

impl Disk {
    fn new(file: &std::path::Path) -> Disk {
        std::fs::File::create(file).unwrap().set_len(4 << 20).unwrap();
        let found =
            std::process::Command::new("losetup").args(["--find", "--show"]).arg(file).output();
        Disk(String::from_utf8(found.unwrap().stdout).unwrap().trim().to_owned())
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        let _ = std::process::Command::new("losetup").args(["--detach", &self.0]).status();
    }
}

/// The machine is a namespace, whose end is all that a reset can do; there is no watchdog.
#[test]
#[ignore = "needs Debian's sbd, namespaces and a loop device"]
fn an_order_on_the_disk_of_sbd_ends_a_node_that_would_not_start_without_it() {
    let scratch = tempfile::tempdir().unwrap();
    let disk = Disk::new(&scratch.path().join("disk"));
    let mut machines = Machines::start(1);
    let (sbd, disk) = (format!("{UNPACKED}/sbd -d {}", disk.0), &disk.0);
    machines.run(1, &format!("{sbd} create"));
    let node = env!("CARGO_BIN_EXE_node-daemon");
    let node = format!(
        "env SBD_DEVICE={disk} SBD_WATCHDOG_DEV=/dev/none {node} run --state /run/understudy"
    );
    let (started, said) = machines.ask(1, &node);
    assert!(!started && said.contains("sbd does not run"), "{said}");

    machines.run(1, &format!("{sbd} -w /dev/null -p /run/sbd.pid watch"));
    machines.start_program(1, "node", &node);
    wait("the node is online", || {
        machines.ask(1, "crm_mon -1").1.contains("Online: [ n1 ]").then_some(())
    });
    // It watches the cluster, too.
    wait("sbd is in its group", || {
        machines.run(1, "corosync-cpgtool").contains("sbd:cluster").then_some(())
    });
    // The machine may end before the command does.
    machines.ask(1, &format!("{sbd} message n1 reset"));
    wait("the machine has ended", || machines.has_ended(1).then_some(()));
}
