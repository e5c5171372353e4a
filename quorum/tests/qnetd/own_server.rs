//! Our own server on real connections, compared with `corosync-qnetd`.

use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::mpsc::{self, Receiver};

use mio::{Events, Poll, Token};
use quorum::device::net::NetAlgorithm::{FiftyFifty, LastManStanding};
use quorum::device::net::server::{Identity, Listener, Notice, Reason, SERVER_NAME};
use quorum::device::net::{HEADER, Message, NetAlgorithm, TlsMode};
use quorum::options::TieBreaker;
use quorum::{NodeId, RingId};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;

use super::arbiter::Arbiter;
use super::node::Cluster;
use super::{SOON, authority};

/// A server for the cluster `lab`. Its thread ends with the test's process.
struct Server {
    port: u16,
    notices: Receiver<Notice>,
}

/// Returns the nodes' PEM file.
fn create_certificates(directory: &Path) -> PathBuf {
    authority::create(directory, SERVER_NAME);
    authority::certify(directory, "lab", true)
}

impl Server {
    fn start(directory: &Path) -> Server {
        let enrolled = CertificateDer::from_pem_file(directory.join("lab.crt")).unwrap().to_vec();
        let parts = ["arbiter.key", "arbiter.crt", "arbiter-ca.crt"];
        let text = parts.map(|name| std::fs::read(directory.join(name)).unwrap()).concat();
        let socket = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = socket.local_addr().unwrap().port();
        let (log, notices) = mpsc::channel();
        let mut poll = Poll::new().unwrap();
        let identity = Identity::from_pem(&text).unwrap();
        let log = move |notice| drop(log.send(notice));
        let mut listener = Listener::new(socket, identity, poll.registry(), Token(0), log).unwrap();
        listener.enroll([("lab".to_owned(), enrolled)].into());
        std::thread::spawn(move || {
            let mut events = Events::with_capacity(16);
            loop {
                let _ = poll.poll(&mut events, listener.timeout());
                listener.turn(&events.iter().map(|event| event.token()).collect::<Vec<_>>());
            }
        });
        Server { port, notices }
    }
}

/// A rule, and the partitions of each step with the nodes that then have the vote. All nodes start in one ring.
type Scenario = (NetAlgorithm, TieBreaker, &'static [(&'static [&'static [u32]], &'static [u32])]);

#[rustfmt::skip]
const SCENARIOS: [Scenario; 5] = [
    (FiftyFifty, TieBreaker::Lowest, &[(&[&[1], &[2]], &[1])]),
    (FiftyFifty, TieBreaker::Highest, &[(&[&[1], &[2]], &[2])]),
    (FiftyFifty, TieBreaker::Lowest, &[(&[&[1], &[2, 3, 4]], &[2, 3, 4]), (&[&[1, 2], &[3, 4]], &[1, 2])]),
    (FiftyFifty, TieBreaker::Lowest, &[(&[&[1], &[2], &[3], &[4]], &[])]),
    (LastManStanding, TieBreaker::Lowest, &[(&[&[1], &[2, 3]], &[2, 3])]),
];

#[test]
#[ignore = "needs corosync-qnetd"]
fn our_server_decides_as_corosync_qnetd_does() {
    let directory = tempfile::tempdir().unwrap();
    let certificate = create_certificates(directory.path());
    for (algorithm, tie_breaker, steps) in SCENARIOS {
        let (ours, theirs) = (Server::start(directory.path()), Arbiter::start());
        let all = steps[0].0.concat();
        for (name, port) in [("ours", ours.port), ("corosync-qnetd", theirs.port)] {
            let mut cluster = Cluster::new(&vec![port; all.len()], algorithm);
            for n in &all {
                cluster.configure(*n, |settings| {
                    (settings.tls, settings.tie_breaker) = (TlsMode::On, tie_breaker.clone());
                    (settings.timeout, settings.connect_timeout) = (SOON / 2, SOON / 2);
                    settings.tls_file.clone_from(&certificate);
                });
            }
            cluster.ring(4, &all);
            cluster.until(SOON, name, |c| c.casts() == all);
            for (sequence, (partitions, granted)) in (2..).zip(steps) {
                partitions.iter().for_each(|members| cluster.ring(4 * sequence, members));
                let what = format!("{name}, {algorithm:?}, {partitions:?}");
                cluster.until(SOON, &what, |c| c.settled() && c.casts() == *granted);
            }
        }
    }
}

#[test]
#[ignore = "needs openssl and certutil"]
fn a_node_that_stops_releases_the_vote() {
    let directory = tempfile::tempdir().unwrap();
    let certificate = create_certificates(directory.path());
    let server = Server::start(directory.path());
    let mut cluster = Cluster::new(&[server.port; 2], FiftyFifty);
    for n in [1, 2] {
        cluster.configure(n, |settings| {
            // The lease outlasts the wait below.
            (settings.timeout, settings.connect_timeout) = (SOON * 2, SOON);
            (settings.tls, settings.tls_file) = (TlsMode::On, certificate.clone());
        });
    }
    cluster.ring(4, &[1, 2]);
    cluster.until(SOON, "both have the vote", |c| c.casts() == [1, 2]);
    cluster.stop(1);
    cluster.ring(8, &[2]);
    cluster.until(SOON, "the survivor has the vote", |c| c.settled() && c.casts() == [2]);
    let is_clean = |notice| matches!(notice, Notice::Disconnected { reason: Reason::Closed, .. });
    assert!(server.notices.try_iter().any(is_clean));
}

/// OpenSSL stands in for `corosync-qdevice`, whose SNI name is no DNS name. P-521 as the first group forces a second
/// ClientHello.
#[test]
#[ignore = "needs openssl and certutil"]
fn a_client_that_sends_the_server_name_of_corosync_qdevice_is_accepted() {
    let directory = tempfile::tempdir().unwrap();
    create_certificates(directory.path());
    let server = Server::start(directory.path());
    for (node, groups) in [(1, "X25519"), (2, "P-521:P-256")] {
        let relay = TcpListener::bind("127.0.0.1:0").unwrap();
        let mut client = Command::new("openssl")
            .args(["s_client", "-servername", SERVER_NAME, "-groups", groups, "-nocommands"])
            .args(["-cert", "lab.crt", "-key", "lab.key", "-connect"])
            .arg(relay.local_addr().unwrap().to_string())
            .current_dir(directory.path())
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        let (near, far) = (relay.accept().unwrap().0, start_tls(server.port));
        let back = (far.try_clone().unwrap(), near.try_clone().unwrap());
        for (mut from, mut to) in [(near, far), back] {
            std::thread::spawn(move || std::io::copy(&mut from, &mut to));
        }
        let node = NodeId::new(node).unwrap();
        let init = Message::Init {
            sequence: 3,
            node,
            algorithm: FiftyFifty,
            heartbeat: 120_000,
            tie_breaker: TieBreaker::Lowest,
            ring: RingId { sequence: 4, representative: node },
        };
        client.stdin.as_mut().unwrap().write_all(&init.encode()).unwrap();
        let notice = server.notices.recv_timeout(SOON).unwrap();
        assert!(matches!(notice, Notice::Connected { .. }), "{notice}");
        client.wait().unwrap();
        let notice = server.notices.recv_timeout(SOON).unwrap();
        assert!(matches!(notice, Notice::Disconnected { .. }), "{notice}");
    }
}

/// A connection on which the TLS handshake is next.
fn start_tls(port: u16) -> TcpStream {
    let mut stream = TcpStream::connect(("127.0.0.1", port)).unwrap();
    stream
        .write_all(&Message::Preinit { sequence: 1, cluster: "lab".to_owned() }.encode())
        .unwrap();
    let mut header = [0; HEADER];
    stream.read_exact(&mut header).unwrap();
    stream.read_exact(&mut vec![0; header[HEADER - 1].into()]).unwrap();
    stream.write_all(&Message::StartTls { sequence: 2 }.encode()).unwrap();
    stream
}
