//! `adopt` moves a Pacemaker cluster to Understudy and `release` moves it back, without disturbing a resource.

use std::fs::File;
use std::process::Command;

use cluster_lab::{Lab, Machine, Outcome, UNPACKED, wait_until};

use crate::setup::{self, FENCE_DEVICE, load, run_on_all};

const RESOURCES: &str = "node n3:remote
    primitive db ocf:pacemaker:Stateful op monitor interval=20s role=Promoted op monitor interval=21s role=Unpromoted
    clone db-clone db meta promotable=true
    primitive web ocf:pacemaker:Dummy op monitor interval=20s
    primitive far ocf:pacemaker:Dummy op monitor interval=20s
    primitive broken ocf:pacemaker:Dummy params state=/no/such/directory/state
    primitive ticketed ocf:pacemaker:Dummy
    location web-home web 100: n2
    location far-home far 100: n3
    rsc_ticket needs-site site: ticketed";

const PAST_WINDOW: &str = "<cluster_property_set id='window'>
    <rule id='past' score='0'><date_expression id='end' operation='lt' end='2001-01-01'/></rule>
    <nvpair id='paused' name='maintenance-mode' value='true'/></cluster_property_set>";

/// Pacemaker on n1 and n2, of which only n1 starts it at boot, and its remote daemon on any further machine.
fn start_pacemaker(lab: &Lab, more_resources: &str) {
    let machines = lab.machines();
    let (nodes, remotes) = machines.split_at(2);
    let file = setup::encrypted_ring(nodes).set("quorum.two_node", 1);
    setup::configure_as_pacemaker(
        &machines,
        &file.unset("nodelist.node#1.name").unset("nodelist.node#2.name"),
    );
    lab.start_ssh();
    run_on_all(remotes, &format!("systemd-run -p Restart=always {UNPACKED}/pacemaker-remoted"));
    run_on_all(nodes, "systemctl start corosync pacemaker");
    setup::install_binary(nodes);
    let n1 = &nodes[0];
    n1.run("systemctl enable corosync pacemaker");
    n1.until_online("n1 n2");
    n1.run(
        "crm_attribute -N n2 -l reboot -n standby -v on; attrd_updater -n '#health-disk' -U green",
    );
    n1.run("crm_ticket -t site --grant --force");
    load(n1, &format!("{FENCE_DEVICE}\n{RESOURCES}\n{more_resources}"));
    n1.run(&format!("cibadmin --create --scope crm_config --xml-text \"{PAST_WINDOW}\""));
    n1.until("crm_resource -r db-clone --locate | grep -E 'Promoted|Master'");
}

/// Placement, attributes, fail counts, tickets, the time of each resource's last action, and the state at boot.
fn state(lab: &Lab) -> Vec<String> {
    let n1 = lab.machine("n1");
    n1.settle();
    let cluster = n1.run(
        "set -o pipefail
         crm_mon -1 --exclude=all --include=nodes,resources,failcounts,attributes,tickets | grep -v pacemakerd | sort
         attrd_updater -n '#health-disk' -Q
         cibadmin -Q | sed -n /understudy-move/p",
    );
    let host = "find /run -maxdepth 1 -name '*.state' -printf '%p %t\n' | sort
                systemctl show --value -p UnitFileState pacemaker | sed -n /^enabled$/p";
    lab.machines().iter().map(|machine| machine.run(host)).chain([cluster]).collect()
}

fn adopt_and_release(lab: &Lab) {
    let before = state(lab);
    for command in ["adopt", "release"] {
        lab.machine("n1").run(&format!("understudy {command} --dry-run; understudy {command}"));
        assert_eq!(state(lab), before, "after {command}");
        assert_eq!(lab.fence_device().history(), []);
    }
}

#[test]
#[ignore = "needs root and systemd"]
fn a_remote_node_stays_online_or_offline() {
    let (lab, [n1, ..]) = setup::boot(["n1", "n2", "n3"]);
    start_pacemaker(&lab, "primitive n3 ocf:pacemaker:remote op monitor interval=20s");
    n1.until_online("n1 n2 n3");
    adopt_and_release(&lab);
    n1.run("crm_resource -r n3 --meta -p target-role -v Stopped");
    n1.until_online("n1 n2");
    adopt_and_release(&lab);
}

#[test]
#[ignore = "needs root and systemd"]
fn a_guest_node_stays_online() {
    let (lab, [n1, ..]) = setup::boot(["n1", "n2", "n3"]);
    start_pacemaker(&lab, "primitive vm ocf:pacemaker:Dummy meta remote-node=n3");
    n1.until_online("n1 n2 n3");
    adopt_and_release(&lab);
}

/// Gives the nodes a shared `/dev/sbd0`. The kernel detaches it when they and the returned file have closed it.
fn attach_disk(lab: &Lab, nodes: &[Machine]) -> File {
    let image = lab.folder().join("sbd.img");
    File::create(&image).unwrap().set_len(8 << 20).unwrap();
    let device =
        Outcome::of(Command::new("losetup").args(["--find", "--show"]).arg(image)).unwrap();
    let device = device.trim();
    let open = File::open(device).unwrap();
    Outcome::of(Command::new("losetup").args(["--detach", device])).unwrap();
    for node in nodes {
        Outcome::of(Command::new("cp").args(["-a", device]).arg(node.host_path("/dev/sbd0")))
            .unwrap();
    }
    open
}

#[test]
#[ignore = "needs root, systemd and a loop device"]
fn sbd_still_fences_and_dlm_is_refused() {
    let (lab, nodes) = setup::boot(["n1", "n2"]);
    let [n1, n2] = &nodes;
    lab.fence_device().set_boot_delay(None);
    let _disk = attach_disk(&lab, &nodes);
    setup::unpack(&nodes, "sbd");
    run_on_all(
        &nodes,
        "printf 'SBD_%s\n' DEVICE=/dev/sbd0 WATCHDOG_DEV=/dev/null SYNC_RESOURCE_STARTUP=yes >/etc/default/sbd
         systemctl enable sbd",
    );
    n1.run("sbd -d /dev/sbd0 -1 15 -4 30 create");
    start_pacemaker(
        &lab,
        "primitive disk stonith:external/sbd params sbd_device=/dev/sbd0 op monitor interval=60s
         primitive vm ocf:pacemaker:Dummy meta remote-node=n3 target-role=Stopped",
    );
    n1.run("crm_attribute -N n2 -n standby -v on; crm_attribute -N n2 -l reboot -n standby -D");
    adopt_and_release(&lab);

    n2.run(
        "cp /bin/sleep /dlm_controld; systemd-run -p Type=exec --unit dlm /dlm_controld infinity",
    );
    n1.exits(1, "understudy adopt", "DLM is in use");
    n1.exits(3, "systemctl is-active understudy", "inactive");
    n2.run("systemctl stop dlm");

    n1.run("understudy adopt; crm_resource -r fence --meta -p target-role -v Stopped");
    n1.settle();
    n1.run("stonith_admin --timeout 60 --reboot n2");
    wait_until("sbd has reset n2", || !n2.is_on());
    assert_eq!(lab.fence_device().history(), []);
}

#[test]
#[ignore = "needs root and systemd"]
fn release_refuses_or_converts_what_pacemaker_lacks() {
    let (_lab, nodes) = setup::boot(["n1"]);
    setup::install_binary(&nodes);
    setup::configure_as_pacemaker(&nodes, &setup::encrypted_ring(&nodes));
    let [node] = &nodes;
    node.write(
        "/etc/systemd/system/app.service",
        "[Service]\nExecStart=/bin/sleep infinity\nTimeoutStopSec=50\n",
    );
    node.write(
        "/root/policy.toml",
        "[options]\nunderstudy-self-healing = true\nstonith-enabled = false\n\
         [resource.app]\nagent = 'systemd:app'\nmonitor = '5s'\n",
    );
    // Without Pacemaker's tools, the node claims a newer feature set than theirs.
    node.run(
        "understudy install --only names; mv /usr/sbin/cibadmin /root; systemctl start understudy",
    );
    node.until_online("n1");
    node.run(
        "mv /root/cibadmin /usr/sbin; understudy apply --yes --force /root/policy.toml
         crm_attribute -n fencing-action -v off; crm_resource -r app --meta -p health-check -v 1",
    );
    let configuration = || node.run("cibadmin -Q -o configuration");
    let before = configuration();
    node.exits(
        1,
        "understudy release",
        "(?s)nothing was changed.*health-check of app.*feature set",
    );
    assert_eq!(configuration(), before);

    node.run("crm_resource -r app --meta -d health-check; systemctl restart understudy-messaging");
    node.until_online("n1");
    node.settle();
    let invocation = || node.run("systemctl show -p InvocationID app");
    let before = invocation();
    node.exits(
        0,
        "understudy release",
        "(?s)stop of app gets a timeout of 60 s.*ignores understudy-self-healing",
    );
    assert_eq!(invocation(), before);
    node.exits(0, "crm_attribute -n stonith-action -Gq", "off");
    node.exits(0, "crm_verify -L && cibadmin -Q --xpath '//op[@name=\"stop\"]'", "timeout=.60s");
}
