//! The examples as processes that are killed.

use std::io::{BufRead, BufReader, Write};
use std::os::fd::AsRawFd;
use std::path::Path;
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::thread;
use std::time::{Duration, Instant};

use cluster_member::{Cluster, Event, Member};

/// Longest time for anything that is waited for, on a busy machine.
const WAIT_LIMIT: Duration = Duration::from_secs(60);

struct Process {
    child: Child,
    input: ChildStdin,
    lines: Receiver<String>,
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

fn start(name: &str, node: u16, port: u16) -> Process {
    start_in(name, node, port, &std::env::temp_dir())
}

fn start_in(name: &str, node: u16, port: u16, directory: &Path) -> Process {
    let mut command = Command::new(cluster_lab::example(name));
    command
        .env("TMPDIR", directory)
        .args([node, port].map(|number| number.to_string()))
        .stdin(Stdio::piped())
        .stdout(Stdio::piped());
    let mut child = command.spawn().unwrap();
    let (told, lines) = channel();
    let output = BufReader::new(child.stdout.take().unwrap());
    thread::spawn(move || output.lines().map_while(Result::ok).try_for_each(|l| told.send(l)));
    Process { input: child.stdin.take().unwrap(), child, lines }
}

impl Process {
    fn hears(&mut self, line: &str) {
        writeln!(self.input, "{line}").unwrap();
    }

    fn says(&self) -> String {
        self.lines.recv_timeout(WAIT_LIMIT).expect("a line")
    }
}

#[test]
#[ignore = "slow"]
fn the_lease_goes_to_another_when_its_holder_is_killed() {
    let port = cluster_lab::reserve_ports(4);
    let mut processes: Vec<Process> = (1..=3).map(|node| start("lease", node, port)).collect();
    let holder = |processes: &mut Vec<Process>| {
        let end = Instant::now() + WAIT_LIMIT;
        loop {
            let held =
                processes.iter().position(|one| one.lines.try_recv().is_ok_and(|l| l == "held"));
            if let Some(at) = held {
                return processes.remove(at);
            }
            assert!(Instant::now() < end, "nobody holds the lease");
            thread::sleep(Duration::from_millis(5));
        }
    };
    let first = holder(&mut processes);
    assert_eq!(processes.len(), 2);
    drop(first);
    let second = holder(&mut processes);
    // One of three may not hold it.
    drop(second);
    thread::sleep(Duration::from_secs(2));
    assert!(processes[0].lines.try_recv().is_err());
}

#[test]
fn a_node_with_another_key_is_named() {
    let directory = tempfile::tempdir().unwrap();
    let port = cluster_lab::reserve_ports(4);
    let member = |me: u32, key: u8| {
        let at = |node| ([127, 0, 0, 1], port + node).into();
        let cluster = Cluster::new(&[key; 128]).node(1, at(1)).node(2, at(2));
        Member::start(&cluster, me, directory.path().join(me.to_string())).unwrap()
    };
    let (mut one, mut other) = (member(1, 1), member(2, 2));
    let end = Instant::now() + WAIT_LIMIT;
    loop {
        one.turn(Some(Duration::from_millis(5))).unwrap();
        other.turn(Some(Duration::from_millis(5))).unwrap();
        match one.next_event() {
            Some(Event::Trouble(text)) => {
                assert!(text.contains(&format!("127.0.0.1:{}", port + 2)), "{text}");
                return assert!(text.contains("key"), "{text}");
            }
            _ => assert!(Instant::now() < end, "nobody says so"),
        }
    }
}

#[test]
fn a_key_that_is_missing_on_one_side_is_named_on_both() {
    use cpg::driver::{Driver, DriverConfiguration};
    use cpg::endpoint::EndpointConfiguration;
    use cpg::link::{LinkAddress, Peer};

    let directory = tempfile::tempdir().unwrap();
    let [first, second] = [(); 2].map(|()| ([127, 0, 0, 1], cluster_lab::reserve_port()).into());
    let cluster = Cluster::new(&[1; 128]).node(1, first).node(2, second);
    let mut member = Member::start(&cluster, 1, directory.path()).unwrap();
    let peers = [("1", first), ("2", second)].map(|(id, address)| Peer {
        node: id.parse().unwrap(),
        addresses: vec![LinkAddress { link: 0, address }],
    });
    let endpoint =
        EndpointConfiguration::new(peers[1].node, peers.to_vec(), Duration::from_secs(1), None);
    let mut keyless = Driver::start(DriverConfiguration::new(endpoint, directory.path())).unwrap();
    let (end, mut told) = (Instant::now() + WAIT_LIMIT, false);
    while !told || keyless.endpoint().refused().is_none_or(|refused| refused.from != first) {
        assert!(Instant::now() < end, "one side is silent");
        member.turn(Some(Duration::from_millis(5))).unwrap();
        keyless.turn(Some(Duration::from_millis(5))).unwrap();
        if let Some(Event::Trouble(text)) = member.next_event() {
            told |= text.contains(&second.to_string()) && text.contains("encryption");
        }
    }
}

#[test]
fn a_member_runs_in_an_event_loop_that_is_not_its_own() {
    let directory = tempfile::tempdir().unwrap();
    let port = cluster_lab::reserve_ports(4);
    let cluster = Cluster::new(&[1; 128]).node(1, ([127, 0, 0, 1], port).into());
    let mut member = Member::start(&cluster, 1, directory.path()).unwrap();
    let (mut poll, mut ready) = (mio::Poll::new().unwrap(), mio::Events::with_capacity(8));
    let descriptor = member.as_raw_fd();
    let mut source = mio::unix::SourceFd(&descriptor);
    poll.registry().register(&mut source, mio::Token(0), mio::Interest::READABLE).unwrap();
    let end = Instant::now() + WAIT_LIMIT;
    while !member.leads() {
        assert!(Instant::now() < end, "it does not lead");
        poll.poll(&mut ready, member.timeout()).unwrap();
        member.turn(Some(Duration::ZERO)).unwrap();
    }
}

#[test]
fn the_durable_store_restarts_with_a_majority() {
    let port = cluster_lab::reserve_ports(4);
    let directory = tempfile::tempdir().unwrap();
    let start = |node| start_in("kv", node, port, directory.path());
    let mut processes = [1, 2, 3].map(start);
    processes[0].hears("colour=green");
    assert_eq!(processes[0].says(), "None");
    drop(processes);
    let mut processes = [2, 3].map(start);
    processes[1].hears("colour");
    assert_eq!(processes[1].says(), r#"Some("green")"#);
}

#[test]
#[ignore = "slow"]
fn the_bank_keeps_its_money_under_faults() {
    assert!(Command::new(cluster_lab::example("faults")).status().unwrap().success());
}
