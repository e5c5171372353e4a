//! `cluster stop` and `cluster start`.

use std::thread::sleep;
use std::time::Duration;

use cluster_lab::Machine;

use crate::setup::{self, FENCE_DEVICE, load, run_on_all};

const RESOURCES: &str = "primitive web ocf:pacemaker:Dummy op monitor interval=20s
    primitive db ocf:pacemaker:Stateful op monitor interval=20s role=Promoted op monitor interval=21s role=Unpromoted
    clone db-clone db meta promotable=true";
const IS_STOPPED: &str =
    "! systemctl is-active understudy understudy-messaging && ! ls /run/resource-agents/*.state";

fn assert_running(node: &Machine) {
    node.until("crm_resource -r web --locate | grep 'is running on'");
    node.until("crm_resource -r db-clone --locate | grep -E 'Promoted|Master'");
}

#[test]
#[ignore = "needs root and systemd"]
fn nobody_is_fenced_however_late_a_host_boots() {
    let (lab, nodes) = setup::boot(["n1", "n2", "n3"]);
    let [n1, n2, n3] = &nodes;
    setup::configure(&nodes, &setup::encrypted_ring(&nodes));
    setup::install_binary(&nodes);
    setup::simulate_watchdogs(&nodes);
    run_on_all(&nodes, "systemctl enable --now understudy");
    n1.until_online("n1 n2 n3");
    load(n1, &format!("{FENCE_DEVICE}\n{RESOURCES}"));
    n1.run("understudy watchdog on --yes --device /dev/zero");
    assert_running(n1);

    n1.run("understudy maintenance on web");
    n1.exits(1, "understudy cluster stop --yes", "web is in maintenance");
    n1.run("understudy maintenance off web");
    n1.exits(1, "understudy cluster stop </dev/null", "not confirmed");
    n2.exits(0, "understudy cluster stop --yes", "The cluster is stopped");
    run_on_all(&nodes, IS_STOPPED);
    run_on_all(&nodes, r#"grep '"armed":null' /run/understudy/*/watchdog.json"#);

    nodes.iter().for_each(|node| _ = node.power_off());
    for node in [n1, n2] {
        node.power_on();
        node.wait_for_boot();
    }
    n1.exits(1, "understudy cluster start --timeout 10s", "timed out waiting for n3 to join");
    n1.until("understudy status --json | grep 'is not fenced while stop-all-resources is set'");
    n1.exits(1, "understudy status", "WARNING");
    n1.run("ln -s $(command -v understudy) /crm_resource; /crm_resource --wait --timeout 60s");
    n1.run(
        "systemd-run -u starting -p StandardOutput=truncate:/start.log understudy cluster start",
    );
    // Longer than the election and the watchdog's wait together.
    sleep(Duration::from_secs(40));
    run_on_all(&nodes[..2], "! ls /run/resource-agents/*.state");
    n3.power_on();
    n1.until("grep 'The cluster is running on all nodes' /start.log");
    assert_running(n3);
    assert_eq!(lab.fence_device().history(), []);
    n1.run("! stonith_admin --history '*' | grep -E 'reboot|off'");
}

#[test]
#[ignore = "needs root and systemd"]
fn a_start_uses_calls_or_ssh_and_goes_on_without_a_host_that_is_confirmed_down() {
    let (lab, nodes) = setup::cluster();
    let [n1, n2, n3] = &nodes;
    load(n1, &format!("{FENCE_DEVICE}\n{RESOURCES}"));
    n3.run("systemctl stop understudy");
    n3.exits(1, "understudy cluster stop --yes", "runs only messaging; run this on n1");
    run_on_all(&nodes, "systemctl stop understudy");
    n3.exits(1, "understudy cluster stop --yes", "only messaging runs");
    n1.exits(0, "understudy cluster start", "running on all nodes");
    n3.run("systemctl stop understudy-messaging");
    n3.exits(1, "understudy cluster stop --yes", r"this node is stopped, but 10\.78\.0\.[12] runs");

    lab.start_ssh();
    n1.exits(0, "understudy cluster stop --yes", "n3 is offline");
    run_on_all(&nodes, IS_STOPPED);
    n3.exits(0, "understudy cluster start", "running on all nodes");
    assert_running(n3);

    n1.run("understudy cluster stop --yes");
    n2.power_off();
    n1.exits(1, "understudy cluster start --timeout 30s", "confirm-down");
    n1.run("understudy node confirm-down n2 --yes");
    n1.exits(0, "understudy cluster start", "running without n2");
    assert_running(n1);
    assert_eq!(lab.fence_device().history(), []);
}
