//! The quorum device with the certificates, daemon and status tool of Debian's corosync-qdevice.

use crate::machines::{Machines, wait};
use crate::wait_for_members;

/// Where `tests/install.sh` unpacks them.
const TOOLS: &str = "/usr/local/lib/understudy-tests";
const SERVER_DB: &str = "/etc/corosync/qnetd/nssdb";
const NODE_DB: &str = "/etc/corosync/qdevice/net/nssdb";
const DEVICE: &str = "device {\n model: net\n votes: 1\n timeout: 4000\n net {\n host: 10.91.0.3\n }\n \
                      heuristics {\n mode: yes\n }\n}";

fn configure(machines: &Machines, quorum: &str) {
    let node = |n| format!("node {{\n nodeid: {n}\n name: n{n}\n ring0_addr: 10.91.0.{n}\n}}\n");
    let text = format!(
        "totem {{\n version: 2\n cluster_name: lab\n token: 3000\n crypto_cipher: none\n}}\n\
         quorum {{\n provider: corosync_votequorum\n{quorum}\n}}\nnodelist {{\n{}{}}}\n",
        node(1),
        node(2)
    );
    (1..=2).for_each(|n| machines.write(n, "/etc/corosync/corosync.conf", &text));
}

/// Copies a file to `/tmp/copy` on another machine.
fn copy(machines: &Machines, from: usize, path: &str, to: usize) {
    machines.write(to, "/tmp/base64", &machines.run(from, &format!("base64 {path}")));
    machines.run(to, "base64 -d /tmp/base64 >/tmp/copy && rm /tmp/base64");
}

fn certutil(machines: &Machines, n: usize, options: &str) {
    machines.run(n, &format!("{TOOLS}/corosync-qdevice-net-certutil {options}"));
}

/// The steps of `pcs quorum device add`, up to the certificate on node 1.
fn certify_first_node(machines: &Machines) {
    machines.run(3, "mkdir /etc/corosync/qnetd /run/corosync-qnetd && corosync-qnetd-certutil -i");
    for n in 1..=2 {
        copy(machines, 3, &format!("{SERVER_DB}/qnetd-cacert.crt"), n);
        machines.run(n, "mkdir -p /etc/corosync/qdevice/net");
        certutil(machines, n, "-i -c /tmp/copy");
    }
    certutil(machines, 1, "-r -n lab");
    copy(machines, 1, &format!("{NODE_DB}/qdevice-net-node.crq"), 3);
    machines.run(3, "corosync-qnetd-certutil -s -c /tmp/copy -n lab");
    copy(machines, 3, &format!("{SERVER_DB}/cluster-lab.crt"), 1);
    certutil(machines, 1, "-M -c /tmp/copy");
}

fn wait_for(machines: &Machines, n: usize, command: &str, expected: &str) {
    wait(expected, || machines.ask(n, command).1.contains(expected).then_some(()));
}

#[test]
#[ignore = "needs Debian's corosync-qdevice and corosync-qnetd, and namespaces"]
fn a_device_with_nss_certificates_is_added_live_and_its_vote_outlasts_corosync_qdevice() {
    let mut machines = Machines::start(3);
    configure(&machines, "two_node: 1");
    (1..=2).for_each(|n| machines.start_messaging(n));
    certify_first_node(&machines);
    machines.start_program(3, "qnetd", "corosync-qnetd -f");
    (1..=2).for_each(|n| wait_for_members(&machines, n, 2));
    let (votes, status) = ("corosync-quorumtool -s", format!("{TOOLS}/corosync-qdevice-tool -sv"));

    configure(&machines, DEVICE);
    let daemon = env!("CARGO_BIN_EXE_node-daemon");
    let missing = "failed to export the certificate 'Cluster Cert'";
    let (passed, text) = machines.ask(2, &format!("{daemon} check"));
    assert!(!passed && text.contains(missing), "{text}");
    let (done, text) = machines.ask(1, &format!("{daemon} ring reload --state /run/understudy"));
    assert!(!done && text.contains("node n2: ") && text.contains(missing), "{text}");
    assert!(!machines.ask(1, "corosync-cfgtool -R").0, "libcfg gets the refusal too");
    assert!((1..=2).all(|n| machines.run(n, votes).contains("2Node")), "nothing was applied");

    copy(&machines, 1, &format!("{NODE_DB}/qdevice-net-node.p12"), 2);
    certutil(&machines, 2, "-m -c /tmp/copy");
    machines.run(1, "corosync-cfgtool -R");
    for n in 1..=2 {
        wait_for(&machines, n, votes, "Total votes:      3\n");
        wait_for(&machines, n, &status, "State:\t\t\tConnected\nTLS active:\t\tYes\n");
        let keys =
            machines.ask(n, "grep -rlsID skip 'PRIVATE KEY' /etc/corosync /run /tmp /dev/shm");
        assert!(!keys.1.contains('/'), "a key was left in {}", keys.1);
    }

    // It exits before it connects. Then systemd would remove its directory.
    let (ran, text) = machines.ask(2, &format!("timeout 60 {TOOLS}/corosync-qdevice -f"));
    assert!(!ran && text.contains("Can't register votequorum device"), "{text}");
    machines.run(2, "rm -r /run/corosync-qdevice");
    wait_for(&machines, 2, &status, "Yes (cast vote)");

    machines.off(1);
    wait_for_members(&machines, 2, 1);
}
