//! `arbiter --join` and the arbiter's other commands.

use std::io::{BufRead, BufReader};
use std::process::{Child, Command, Stdio};

use serde_json::Value;

use super::{Hosts, assert_fails};

const ARBITER: u32 = 9;

/// The server, on the arbiter's address of these hosts.
struct Server(Child);

impl Server {
    fn start(hosts: &Hosts) -> Server {
        let mut child = Command::new(env!("CARGO_BIN_EXE_node-daemon"))
            .args(["arbiter", "--port", "25403", "--listen", &hosts.address(ARBITER), "--state"])
            .arg(hosts.path(ARBITER, "state"))
            .env_remove("NOTIFY_SOCKET")
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        let line = BufReader::new(child.stderr.take().unwrap()).lines().next().unwrap().unwrap();
        assert!(line.starts_with("listening on"), "{line}");
        Server(child)
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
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
    let _server = Server::start(&hosts);
    assert_fails(hosts.run(ARBITER, "arbiter"), "already running");

    let request = hosts.path(ARBITER, "request.pem");
    std::fs::write(&request, include_str!("arbiter-request.pem")).unwrap();
    let sign = || hosts.run(ARBITER, &format!("arbiter sign {}", request.display()));
    assert!(sign().unwrap().starts_with("-----BEGIN CERTIFICATE-----"));
    assert_fails(sign(), "already serves a cluster named classic");
    assert_eq!(status(&hosts)["clusters"][0], "classic");
    hosts.run(ARBITER, "arbiter forget classic").unwrap();
    assert_fails(hosts.run(ARBITER, "arbiter forget classic"), "is not enrolled");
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
    let server = Server::start(&hosts);
    assert_fails(join(&hosts, &hosts, &tokens[0], 8), "node n1 cannot reach");
    assert_eq!(hosts.read(1, "etc/corosync.conf"), before);

    join(&hosts, &hosts, &tokens[0], ARBITER).unwrap();
    hosts.expect_votes(1, (1, 1, false));
    assert_fails(join(&hosts, &hosts, &tokens[1], ARBITER), "already has a quorum device");
    hosts.join(2, 1, &tokens[1]).unwrap();
    hosts.expect_votes(2, (3, 3, false));

    let token = &namesake.init("")[0];
    assert_fails(join(&hosts, &namesake, token, ARBITER), "already serves a cluster named lab");
    drop(server);
    hosts.expect_votes(2, (3, 2, false));
    let _server = Server::start(&hosts);
    hosts.expect_votes(2, (3, 3, false));

    assert_fails(hosts.run(ARBITER, "arbiter forget lab"), "are connected");
    hosts.run(ARBITER, "arbiter forget lab --force").unwrap();
    hosts.expect_votes(2, (3, 2, false));
    join(&hosts, &namesake, token, ARBITER).unwrap();
    // The first cluster keeps trying with its revoked certificate.
    assert_eq!(status(&hosts)["nodes"].as_array().unwrap().len(), 1);
    hosts.assert_never_lost_quorum();
}
