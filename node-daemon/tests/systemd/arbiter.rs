//! The arbiter on n3, for two Understudy nodes and for two nodes with `corosync-qdevice`.

use cluster_lab::{CorosyncConf, Machine, cib, wait_until};

use crate::setup::{self, INSTALL_PACKAGE, PURGE_PACEMAKER, run_on_all};

/// Fails where the resource does not run.
const WEB_STARTED: &str = "stat -c %y /run/Dummy-web.state";

#[track_caller]
fn until_votes<'m>(nodes: impl IntoIterator<Item = &'m Machine>, votes: u32) {
    for node in nodes {
        node.until(&format!("corosync-quorumtool -s | grep -E '^Total votes: +{votes}'"));
    }
}

#[track_caller]
fn until_alone(node: &Machine, quorate: bool) {
    let quorum = if quorate { "Yes.*Totalvotes:2" } else { "No.*Totalvotes:1" };
    node.until(&format!("corosync-quorumtool -s | tr -d ' \n' | grep 'Nodes:1.*Quorate:{quorum}'"));
}

#[test]
#[ignore = "needs root and systemd"]
fn two_nodes_survive_the_loss_of_any_one_host() {
    let (lab, machines) = setup::boot(["n1", "n2", "n3"]);
    let [n1, n2, n3] = &machines;
    setup::provide_package(&lab);
    setup::install_binary(&machines[..2]);
    n3.run(&format!("{PURGE_PACEMAKER} corosync-qnetd; rm -rf /etc/corosync; {INSTALL_PACKAGE}"));
    n1.run("understudy init --token-timeout 2s --name shop --address 10.78.0.1");
    n2.run(&format!("understudy join n1 {}", n1.run("understudy token --quiet")));

    // A failed join changes nothing.
    let join =
        format!("understudy arbiter --join n1 {}", n1.run("understudy token --quiet").trim());
    let file = n1.run("cat /etc/corosync/corosync.conf");
    n2.exits(1, &join, "this host is node n2");
    n3.exits(1, &format!("{join} --address 10.78.0.2"), "cannot reach");
    n3.exits(3, "systemctl is-active understudy-arbiter", "inactive");
    n3.exits(1, "systemctl is-enabled understudy-arbiter", "disabled");
    n3.run("test ! -e /var/lib/understudy-arbiter");
    assert_eq!(n1.run("cat /etc/corosync/corosync.conf"), file);

    n3.run(&format!("{join}; understudy arbiter status"));
    n3.run("test $(ps -o uid= -p $(systemctl show -p MainPID --value understudy-arbiter)) -ne 0");
    n3.run("systemctl start understudy-metrics");
    n3.until("curl -sf 127.0.0.1:7682/health | grep -x ok");
    n1.run(&format!(
        r#"crm_attribute --type rsc_defaults --name resource-stickiness --update 100
           cibadmin -C -o resources -X '{}'
           cibadmin -C -o resources -X '<primitive id="web" class="ocf" provider="pacemaker" type="Dummy"/>'"#,
        cib::fence_device("power", "n1 n2", &[])
    ));
    n1.settle();
    until_votes([n1, n2], 3);
    let (active, other) = if n1.sh(WEB_STARTED).succeeded() { (n1, n2) } else { (n2, n1) };
    for (victim, survivor) in [(active, other), (other, active)] {
        assert_eq!([victim, survivor].map(|node| node.sh(WEB_STARTED).succeeded()), [true, false]);
        victim.cut_power();
        survivor.until(WEB_STARTED);
        until_votes([victim, survivor], 3);
        survivor.until_online("n1 n2");
    }

    let started = active.run(WEB_STARTED);
    n3.cut_power();
    n1.until("understudy why --last 5 | grep 'Cause: the quorum device'");
    until_votes([n1, n2], 2);
    active.until("understudy status | grep -i 'quorum device'");
    other.run("systemctl stop understudy");
    other.exits(1, "understudy install --remove", "would lose quorum");
    n3.power_on();
    until_votes([n1, n2], 3);

    other.run("systemctl stop understudy-messaging");
    n3.until("journalctl -u understudy-arbiter | grep 'disconnected: the client closed'");
    n3.until("test $(understudy arbiter status | grep -c ' yes$') = 1");
    until_votes([active], 2);
    // The vote that the node has kept expires within 10 s.
    n3.run("systemctl restart understudy-arbiter");
    active.run("for _ in $(seq 24); do corosync-quorumtool -s; sleep 0.5; done");
    other.run("systemctl start understudy");
    until_votes([n1, n2], 3);
    active.until_online("n1 n2");
    assert_eq!(active.run(WEB_STARTED), started);

    n1.run("ip route add blackhole 10.78.0.2");
    wait_until("a third fencing", || lab.fence_device().targets().len() > 2);
    n1.until_online("n1");
    n1.run(&format!("{WEB_STARTED}; ip route del blackhole 10.78.0.2"));
    until_votes([n2, n1], 3);
    n1.until_online("n1 n2");

    n3.exits(1, "understudy arbiter forget shop", "are connected");
    n1.run("understudy ring remove-device");
    n3.until("understudy arbiter forget shop");
}

#[test]
#[ignore = "needs root and systemd"]
fn corosync_qdevice_gets_its_vote() {
    let (_lab, machines) = setup::boot(["n1", "n2", "n3"]);
    let ([n1, n2, n3], (nodes, arbiter)) = (&machines, machines.split_at(2));
    setup::install_binary(arbiter);
    setup::unpack(nodes, "corosync-qdevice");

    let (certutil, files) = ("corosync-qdevice-net-certutil", "/etc/corosync/qdevice/net/nssdb");
    n3.run(
        "understudy arbiter authority >/share/ca.crt; systemctl enable --now understudy-arbiter",
    );
    run_on_all(nodes, &format!("{certutil} -i -c /share/ca.crt"));
    n1.run(&format!("{certutil} -r -n lab; cp {files}/*.crq /share"));
    n3.run("understudy arbiter sign /share/*.crq >/share/cluster.crt");
    n1.run(&format!("{certutil} -M -c /share/cluster.crt; cp {files}/*.p12 /share"));
    n2.run(&format!("{certutil} -m -c /share/*.p12"));

    let file = CorosyncConf::of(nodes)
        .set("quorum.device.model", "net")
        .set("quorum.device.net.host", "n3")
        .set("quorum.device.net.tls", "required")
        .set("quorum.device.heuristics.mode", "on")
        .set("quorum.device.heuristics.interval", 1000)
        .set("quorum.device.heuristics.exec_healthy", "/usr/bin/test ! -e /run/unhealthy");
    let start = |file: CorosyncConf, algorithm| {
        setup::configure(nodes, &file.set("quorum.device.net.algorithm", algorithm));
        run_on_all(
            nodes,
            "systemctl enable corosync corosync-qdevice; systemctl start corosync-qdevice",
        );
        until_votes(nodes, 3);
    };
    start(file.clone().set("quorum.device.votes", 1), "ffsplit");
    n1.exits(0, "corosync-qdevice-tool -sv", "TLS active:.*Yes");

    n1.run("touch /run/unhealthy");
    n3.until("understudy arbiter status | grep fail");
    n1.run("ip route add blackhole 10.78.0.2");
    until_alone(n1, false);
    until_alone(n2, true);
    n1.run("rm /run/unhealthy; ip route del blackhole 10.78.0.2");
    until_votes(nodes, 3);

    n1.run("systemctl stop corosync-qdevice corosync");
    until_alone(n2, true);
    n1.run("systemctl start corosync corosync-qdevice");
    until_votes(nodes, 3);
    n1.cut_power();
    until_alone(n2, true);
    n1.power_on();
    until_votes(nodes, 3);
    n3.run("systemctl restart understudy-arbiter");
    until_votes(nodes, 3);

    run_on_all(nodes, "systemctl stop corosync-qdevice corosync");
    start(file, "lms");
    n1.run("ip route add blackhole 10.78.0.2");
    until_alone(n1, true);
    until_alone(n2, false);
    n3.exits(0, "understudy arbiter status", "lms");
}
