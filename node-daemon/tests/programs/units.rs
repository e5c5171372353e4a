//! A node as its two systemd units run it, sbd beside it, and the Debian package.

use std::path::Path;
use std::process::Command;

use crate::UNPACKED;
use crate::machines::{Machines, wait};

const PROGRAM: &str = env!("CARGO_BIN_EXE_node-daemon");
/// Long enough that a busy host does not make sbd reset a machine.
const SBD_SETTINGS: &str =
    "SBD_WATCHDOG_DEV=/dev/null SBD_WATCHDOG_TIMEOUT=120 SBD_SYNC_RESOURCE_STARTUP=yes";

/// One machine that does not see the host's settings for sbd.
fn machine() -> Machines {
    let machines = Machines::start(1);
    machines.run(1, "mount -t tmpfs tmpfs /etc/default");
    machines
}

fn start_node(machines: &Machines, variables: &str) {
    let line = format!("env {variables} {PROGRAM} run --state /run/understudy");
    machines.start_program(1, "node", &line);
    logged(machines, "node", "node n1 (1) started");
}

fn logged(machines: &Machines, log: &str, text: &str) {
    wait(text, || machines.run(1, &format!("cat /var/log/{log}.log")).contains(text).then_some(()));
}

fn is_online(machines: &Machines) {
    wait("the node is online", || {
        machines.ask(1, "crm_mon -1").1.contains("Online: [ n1 ]").then_some(())
    });
}

fn stop(machines: &Machines, name: &str) {
    machines.run(1, &format!("kill $(cat /run/{name}.pid)"));
    machines.wait_for_end(1, name);
}

#[test]
#[ignore = "needs namespaces"]
fn the_resource_manager_restarts_on_a_messaging_daemon_and_stops_before_it() {
    let machines = machine();
    machines.start_messaging(1);
    logged(&machines, "messaging", "started messaging and quorum");
    start_node(&machines, "");
    is_online(&machines);
    stop(&machines, "node");
    machines.run(1, "kill -0 $(cat /run/messaging.pid)");

    start_node(&machines, "");
    is_online(&machines);
    stop(&machines, "messaging");
    logged(&machines, "node", "all subsystems stopped");
}

#[test]
#[ignore = "needs namespaces"]
fn a_messaging_daemon_takes_over_from_a_node_that_ran_as_one_unit() {
    let machines = machine();
    start_node(&machines, "");
    let messaging = format!("{PROGRAM} run --messaging-only --state /run/understudy");
    let (started, said) = machines.ask(1, &messaging);
    assert!(!started && said.contains("a node is already running"), "{said}");
    machines.start_program(1, "messaging", &format!("{messaging} --wait-for-node"));
    logged(&machines, "messaging", "taking over when that exits");
    is_online(&machines);
    stop(&machines, "node");
    logged(&machines, "messaging", "started messaging and quorum");
}

/// Any other exit of its watcher makes sbd reset the host.
#[test]
#[ignore = "needs Debian's sbd, strace and namespaces"]
fn diskless_sbd_triggers_the_start_and_sees_a_clean_shutdown() {
    let machines = machine();
    machines.start_messaging(1);
    logged(&machines, "messaging", "started messaging and quorum");
    machines.run(1, &format!("env {SBD_SETTINGS} {UNPACKED}/sbd -p /run/sbd.pid watch"));
    start_node(&machines, SBD_SETTINGS);
    is_online(&machines);
    wait("the CIB records the watchdog", || {
        (machines.ask(1, "crm_attribute -q -G -n have-watchdog").1.trim() == "true").then_some(())
    });
    let watcher = machines.run(1, "pgrep -f '^sbd: watcher: Pacemaker'");
    machines.start_program(1, "watcher", &format!("strace -e trace=none -p {}", watcher.trim()));
    logged(&machines, "watcher", "attached");
    stop(&machines, "node");
    machines.wait_for_end(1, "watcher");
    let trace = machines.run(1, "cat /var/log/watcher.log");
    assert!(trace.contains("exited with 30"), "30 stands for a clean shutdown: {trace}");
}

#[test]
#[ignore = "needs Debian's corosync and pacemaker packages, and namespaces"]
fn packages_neither_switch_nor_stop_a_node_nor_delete_its_configuration() {
    let succeed = |command: &mut Command| {
        let output = command.output().unwrap();
        let text = [output.stdout, output.stderr].concat();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&text));
    };
    let source = Path::new(env!("CARGO_MANIFEST_DIR"));
    let [target, overlay] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let mut build = Command::new(source.join("debian/package"));
    build.env("CARGO_TARGET_DIR", target.path()).env("DPKG_DEB_COMPRESSOR_TYPE", "none");
    succeed(build.arg(PROGRAM));
    let built = std::fs::read_dir(target.path().join("debian")).unwrap();
    let package = built.map(|entry| entry.unwrap().path()).find(|path| path.is_file()).unwrap();
    let mut test = Command::new("unshare");
    test.args(["--mount", "--net", "--pid", "--fork"])
        .arg(source.join("tests/programs/package.sh"));
    succeed(test.arg(package).arg(overlay.path()));
}

#[test]
fn the_units_do_not_restart_what_would_fail_again_or_disarm_sbd() {
    let setting = |unit: &'static str, name: &str| {
        unit.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix('=')).unwrap()
    };
    let node = include_str!("../../understudy.service");
    for unit in [node, include_str!("../../understudy-remote.service")] {
        assert!(setting(unit, "RestartPreventExitStatus").split(' ').any(|status| status == "78"));
    }
    assert_eq!(setting(include_str!("../../understudy-messaging.service"), "Restart"), "no");
    assert!(!node.contains("/sbd"), "sbd's settings must not count while it is disabled");
}
