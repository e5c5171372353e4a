//! The quorum device with the certificates, daemon and status tool of Debian's corosync-qdevice.

use std::process::Command;

use cluster_lab::{CorosyncConf, Machine, Outcome, UNPACKED};

use super::{machines, refusal, start_messaging, wait_for_members, wait_for_output};
use crate::PROGRAM;

const SERVER_DB: &str = "/etc/corosync/qnetd/nssdb";
const NODE_DB: &str = "/etc/corosync/qdevice/net/nssdb";
const DEVICE: &[(&str, &str)] = &[
    ("quorum.device.model", "net"),
    ("quorum.device.votes", "1"),
    ("quorum.device.timeout", "4000"),
    ("quorum.device.net.host", "10.78.0.3"),
    ("quorum.device.heuristics.mode", "yes"),
];

fn configure(nodes: &[Machine], keys: &[(&str, &str)]) {
    let file = CorosyncConf::of(nodes).set("totem.token", 3000);
    let file = keys.iter().fold(file, |file, (path, value)| file.set(path, value));
    nodes.iter().for_each(|node| node.write("/etc/corosync/corosync.conf", file.to_string()));
}

/// Copies a file to `/run/copy` on another machine.
fn copy(from: &Machine, path: &str, to: &Machine) {
    to.write("/run/copy", std::fs::read(from.host_path(path)).unwrap());
}

fn certutil(node: &Machine, options: &str) {
    node.run(&format!("{UNPACKED}/corosync-qdevice-net-certutil {options}"));
}

/// The steps of `pcs quorum device add`, up to the certificate on node 1.
fn certify_first_node([n1, n2, n3]: &[Machine; 3]) {
    n3.run("mkdir /etc/corosync/qnetd /run/corosync-qnetd && corosync-qnetd-certutil -i");
    for n in [n1, n2] {
        copy(n3, &format!("{SERVER_DB}/qnetd-cacert.crt"), n);
        n.run("mkdir -p /etc/corosync/qdevice/net");
        certutil(n, "-i -c /run/copy");
    }
    certutil(n1, "-r -n lab");
    copy(n1, &format!("{NODE_DB}/qdevice-net-node.crq"), n3);
    n3.run("corosync-qnetd-certutil -s -c /run/copy -n lab");
    copy(n3, &format!("{SERVER_DB}/cluster-lab.crt"), n1);
    certutil(n1, "-M -c /run/copy");
}

#[test]
#[ignore = "needs Debian's corosync-qdevice and corosync-qnetd, and namespaces"]
fn a_device_with_nss_certificates_is_added_live_and_its_vote_outlasts_corosync_qdevice() {
    let (_lab, machines) = machines();
    let ([n1, n2, n3], nodes) = (&machines, &machines[..2]);
    configure(nodes, &[("quorum.two_node", "1")]);
    nodes.iter().for_each(|n| drop(start_messaging(n)));
    certify_first_node(&machines);
    n3.spawn("qnetd", "corosync-qnetd -f");
    nodes.iter().for_each(|n| wait_for_members(n, 2));
    let (votes, status) =
        ("corosync-quorumtool -s", format!("{UNPACKED}/corosync-qdevice-tool -sv"));

    configure(nodes, DEVICE);
    let missing = "failed to export the certificate 'Cluster Cert'";
    let text = refusal(n2, &format!("{PROGRAM} check"));
    assert!(text.contains(missing), "{text}");
    let text = refusal(n1, &format!("{PROGRAM} ring reload --state /run/understudy"));
    assert!(text.contains("node node2: ") && text.contains(missing), "{text}");
    assert!(!n1.sh("corosync-cfgtool -R").succeeded(), "libcfg gets the refusal too");
    assert!(nodes.iter().all(|n| n.run(votes).contains("2Node")), "nothing was applied");

    copy(n1, &format!("{NODE_DB}/qdevice-net-node.p12"), n2);
    certutil(n2, "-m -c /run/copy");
    n1.run("corosync-cfgtool -R");
    for n in [n1, n2] {
        wait_for_output(n, votes, "Total votes:      3\n");
        wait_for_output(n, &status, "State:\t\t\tConnected\nTLS active:\t\tYes\n");
        let places = [n.disk_changes(), n.host_path("/run"), n.host_path("/dev/shm")];
        let keys =
            Outcome::of(Command::new("grep").args(["-rlsID", "skip", "PRIVATE KEY"]).args(places));
        assert_eq!(keys.stdout, "", "a key was left");
    }

    // It exits before it connects. Then systemd would remove its directory.
    let text = refusal(n2, &format!("timeout 60 {UNPACKED}/corosync-qdevice -f"));
    assert!(text.contains("Can't register votequorum device"), "{text}");
    n2.run("rm -r /run/corosync-qdevice");
    wait_for_output(n2, &status, "Yes (cast vote)");

    n1.power_off();
    wait_for_members(n2, 1);
}
