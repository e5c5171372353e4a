//! A node as its two systemd units run it, and sbd beside it.

use cluster_lab::{Cluster, Daemon, Machine, Signal, TIMEOUT, UNPACKED, wait_until};

use super::{machines, refusal, start_messaging, stop, wait_for_output};
use crate::PROGRAM;

/// Long enough that a busy host does not make sbd reset a machine.
const SBD_SETTINGS: &str =
    "SBD_WATCHDOG_DEV=/dev/null SBD_WATCHDOG_TIMEOUT=120 SBD_SYNC_RESOURCE_STARTUP=yes";

/// One machine that does not see the host's settings for sbd.
fn machine() -> (Cluster, Machine) {
    let (lab, [machine]) = machines();
    machine.run("rm -rf /etc/default/*");
    (lab, machine)
}

/// Starts the node with an empty log.
fn start_node(machine: &Machine, variables: &str) -> Daemon {
    std::fs::write(machine.daemon("node").log_file(), "").unwrap();
    let node =
        machine.spawn("node", &format!("env {variables} {PROGRAM} run --state /run/understudy"));
    logged(&node, "node node1 (1) started");
    node
}

#[track_caller]
fn logged(daemon: &Daemon, text: &str) {
    wait_until(text, || daemon.log().contains(text));
}

#[track_caller]
fn is_online(machine: &Machine) {
    wait_for_output(machine, "crm_mon -1", "Online: [ node1 ]");
}

#[test]
#[ignore = "needs namespaces"]
fn the_resource_manager_restarts_on_a_messaging_daemon_and_stops_before_it() {
    let (_lab, machine) = machine();
    let messaging = start_messaging(&machine);
    logged(&messaging, "started messaging and quorum");
    let node = start_node(&machine, "");
    is_online(&machine);
    stop(&node);
    assert!(messaging.is_running());

    let node = start_node(&machine, "");
    is_online(&machine);
    stop(&messaging);
    logged(&node, "all subsystems stopped");
}

#[test]
#[ignore = "needs namespaces"]
fn a_messaging_daemon_takes_over_from_a_node_that_ran_as_one_unit() {
    let (_lab, machine) = machine();
    let node = start_node(&machine, "");
    let messaging = format!("{PROGRAM} run --messaging-only --state /run/understudy");
    let said = refusal(&machine, &messaging);
    assert!(said.contains("a node is already running"), "{said}");
    let messaging = machine.spawn("messaging", &format!("{messaging} --wait-for-node"));
    logged(&messaging, "taking over when that exits");
    is_online(&machine);
    stop(&node);
    logged(&messaging, "started messaging and quorum");
}

#[test]
#[ignore = "needs strace and namespaces"]
fn a_node_runs_agents_and_supervises_messaging_on_a_kernel_without_pidfds() {
    const CALLS: &str = "pidfd_open,pidfd_send_signal,close_range";
    let (_lab, machine) = machine();
    let messaging = start_messaging(&machine);
    logged(&messaging, "started messaging and quorum");
    let strace = format!(
        "strace -Df --seccomp-bpf -o /dev/null -e trace={CALLS} -e inject={CALLS}:error=ENOSYS"
    );
    let node = start_node(&machine, &strace);
    is_online(&machine);
    machine.run(
        r#"crm_attribute -n stonith-enabled -v false
           cibadmin -C -o resources -X '<primitive id="r" class="ocf" provider="heartbeat" type="Dummy"/>'"#,
    );
    wait_for_output(&machine, "crm_mon -1", "Started node1");
    messaging.signal(Signal::KILL);
    logged(&node, "no clean exit was recorded");
}

/// Any other exit of its watcher makes sbd reset the host.
#[test]
#[ignore = "needs Debian's sbd, strace and namespaces"]
fn diskless_sbd_triggers_the_start_and_sees_a_clean_shutdown() {
    let (_lab, machine) = machine();
    let messaging = start_messaging(&machine);
    logged(&messaging, "started messaging and quorum");
    machine.run(&format!("env {SBD_SETTINGS} {UNPACKED}/sbd -p /run/sbd.pid watch"));
    let node = start_node(&machine, SBD_SETTINGS);
    is_online(&machine);
    wait_for_output(&machine, "crm_attribute -q -G -n have-watchdog", "true");
    let watcher = machine.run("pgrep -f '^sbd: watcher: Pacemaker'");
    let watcher = machine.spawn("watcher", &format!("strace -e trace=none -p {}", watcher.trim()));
    logged(&watcher, "attached");
    stop(&node);
    watcher.wait(TIMEOUT);
    let trace = watcher.log();
    assert!(trace.contains("exited with 30"), "30 stands for a clean shutdown: {trace}");
}

#[test]
fn the_units_do_not_restart_what_would_fail_again_or_disarm_sbd() {
    let setting = |unit: &'static str, name: &str| {
        unit.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix('=')).unwrap()
    };
    let node = include_str!("../../../packaging/units/understudy.service");
    for unit in [node, include_str!("../../../packaging/units/understudy-remote.service")] {
        assert!(setting(unit, "RestartPreventExitStatus").split(' ').any(|status| status == "78"));
    }
    assert_eq!(
        setting(include_str!("../../../packaging/units/understudy-messaging.service"), "Restart"),
        "no"
    );
    assert!(!node.contains("/sbd"), "sbd's settings must not count while it is disabled");
}

#[test]
#[ignore = "needs namespaces"]
fn the_configuration_changes_while_another_node_runs_only_messaging() {
    let (_lab, [first, second]) = machines();
    let start = |machine: &Machine| {
        machine.spawn("node", &format!("{PROGRAM} run --state /run/understudy"))
    };
    let nodes = [&first, &second].map(|machine| {
        machine.run("rm -rf /etc/default/*");
        logged(&start_messaging(machine), "started messaging and quorum");
        start(machine)
    });
    wait_for_output(&first, "crm_mon -1", "Online: [ node1 node2 ]");
    stop(&nodes[1]);
    first.run("crm_attribute --name cluster-delay --update 61s");
    start(&second);
    wait_for_output(&second, "crm_mon -1", "Online: [ node1 node2 ]");
    wait_for_output(&second, "crm_attribute --name cluster-delay --query", "61s");
}
