//! `arbiter --join` and the arbiter's other commands.

use std::os::unix::fs::MetadataExt;

use cluster_lab::{Daemon, Signal, TIMEOUT, wait_until};
use serde_json::Value;

use super::{Hosts, assert_fails};
use crate::PROGRAM;

const ARBITER: u32 = 9;

/// The server, on the arbiter's address of these hosts.
fn start_server(hosts: &Hosts) -> Daemon {
    let (address, state) = (hosts.address(ARBITER), hosts.path(ARBITER, "state"));
    let line =
        format!("{PROGRAM} arbiter --port 25403 --listen {address} --state {}", state.display());
    let earlier = hosts.machine.daemon("arbiter").log().len();
    let server = hosts.machine.spawn("arbiter", &line);
    wait_until("the arbiter listens", || server.log()[earlier..].starts_with("listening on"));
    server
}

/// The arbiter's host is one of `hosts`; the member is the first of `cluster`.
fn join(hosts: &Hosts, cluster: &Hosts, token: &str, address: u32) -> Result<String, String> {
    let (member, address) = (cluster.address(1), hosts.address(address));
    hosts.run(ARBITER, &format!("arbiter --join {member} {token} --address {address}"))
}

fn status(hosts: &Hosts) -> Value {
    serde_json::from_str(&hosts.run(ARBITER, "arbiter status --json").unwrap()).unwrap()
}

#[test]
fn a_certificate_request_enrolls_its_cluster_until_it_is_forgotten() {
    let hosts = Hosts::new(5);
    assert_fails(hosts.run(ARBITER, "arbiter status"), "the server is not running");
    assert_fails(hosts.run(ARBITER, "arbiter sign /dev/zero"), "not a certificate request");
    assert!(!hosts.path(ARBITER, "").exists());
    start_server(&hosts);
    assert_fails(hosts.run(ARBITER, "arbiter"), "already running");
    assert_eq!(hosts.path(ARBITER, "state/lock").metadata().unwrap().mode() & 0o077, 0);

    let request = hosts.path(ARBITER, "request.pem");
    std::fs::write(&request, include_str!("arbiter-request.pem")).unwrap();
    let sign = || hosts.run(ARBITER, &format!("arbiter sign {}", request.display()));
    assert!(sign().unwrap().starts_with("-----BEGIN CERTIFICATE-----"));
    assert_fails(sign(), "already serves a cluster named classic");
    assert_eq!(status(&hosts)["clusters"][0], "classic");
    hosts.run(ARBITER, "arbiter forget classic").unwrap();
    assert!(hosts.run(ARBITER, "arbiter forget classic").unwrap().contains("is not enrolled"));
    assert_eq!(status(&hosts)["clusters"], serde_json::json!([]));
}

#[test]
#[ignore = "waits for real nodes to join"]
fn an_arbiter_joins_before_the_second_node_and_keeps_its_cluster() {
    let (hosts, namesake) = (Hosts::new(6), Hosts::new(7));
    let tokens = hosts.init("");
    let before = hosts.read(1, "etc/corosync.conf");
    assert_fails(join(&hosts, &hosts, &tokens[0], ARBITER), "the server is not running");
    assert!(!hosts.path(ARBITER, "state").exists());
    let server = start_server(&hosts);
    assert_fails(join(&hosts, &hosts, &tokens[0], 8), "node n1 cannot reach");
    assert_eq!(hosts.read(1, "etc/corosync.conf"), before);

    join(&hosts, &hosts, &tokens[0], ARBITER).unwrap();
    hosts.expect_votes(1, (1, 1, false));
    assert_fails(join(&hosts, &hosts, &tokens[1], ARBITER), "already has a quorum device");
    hosts.join(2, 1, &tokens[1]).unwrap();
    hosts.expect_votes(2, (3, 3, false));

    let token = &namesake.init("")[0];
    assert_fails(join(&hosts, &namesake, token, ARBITER), "already serves a cluster named lab");
    server.signal(Signal::KILL);
    server.wait(TIMEOUT).unwrap();
    hosts.expect_votes(2, (3, 2, false));
    start_server(&hosts);
    hosts.expect_votes(2, (3, 3, false));

    assert_fails(hosts.run(ARBITER, "arbiter forget lab"), "are connected");
    hosts.run(ARBITER, "arbiter forget lab --force").unwrap();
    hosts.expect_votes(2, (3, 2, false));
    join(&hosts, &namesake, token, ARBITER).unwrap();
    // The first cluster keeps trying with its revoked certificate.
    assert_eq!(status(&hosts)["nodes"].as_array().unwrap().len(), 1);
    hosts.assert_never_lost_quorum();

    hosts.run(1, "ring remove-device").unwrap();
    assert!(hosts.path(2, "etc/arbiter.pem").exists());
    hosts.run(1, "ring remove-node n2").unwrap();
    assert!(!hosts.path(2, "etc/arbiter.pem").exists());
}
