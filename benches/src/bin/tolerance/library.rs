//! Clusters on `cluster-member`, whose nodes are this program with `--node`.

use std::time::{Duration, Instant};

use benches::live::Failure;
use cluster_lab::{Kind, Lab, Machine, node_name, poll, wait_until};
use cluster_member::durable::Node;

use crate::fault::{Fault, add_disk};
use crate::trial::{NODES, RECOVERY_TIMEOUT, Target, disturb};

const DIRECTORY: &str = "/var/lib/understudy/library";
/// An idle cluster writes nothing, and would not notice a stalled disk.
const WRITE_INTERVAL: Duration = Duration::from_millis(500);
/// The lines that a node prints: once it has all nodes, at each harm, and whenever its leader changes.
const READY: &str = "ready";
const HARM: &str = "harm: ";
const LEADER: &str = "leader: ";

pub fn start(token: Duration, fault: Fault) -> Lab {
    let lab = Lab::default();
    let program = lab.folder().join("tolerance");
    // A file that this process had open for writing could be busy in a child of another thread.
    let mut copy = std::process::Command::new("cp");
    cluster_lab::Outcome::of(copy.arg(std::env::current_exe().unwrap()).arg(program)).unwrap();
    let nodes = Vec::from_iter((1..=NODES).map(|number| lab.add(&node_name(number), Kind::Light)));
    let peers = Vec::from_iter(nodes.iter().map(Machine::address)).join(",");
    for node in &nodes {
        if fault == Fault::Disk {
            add_disk(node);
        }
        let options =
            format!("--token {} --node {} --peers {peers}", token.as_millis(), node.number());
        node.spawn("node", &format!(r#""${{LAB_HOME%/*}}/tolerance" {options}"#));
    }
    wait_until("all nodes are ready", || nodes.iter().all(|node| last(node, READY).is_some()));
    lab
}

/// The rest of the node's last line with this prefix.
fn last(node: &Machine, prefix: &str) -> Option<String> {
    node.daemon("node")
        .log()
        .lines()
        .rev()
        .find_map(|line| line.strip_prefix(prefix))
        .map(Into::into)
}

/// The leader, if all nodes know the same.
fn leader(lab: &Lab) -> Option<Machine> {
    let mut known = lab.machines().into_iter().map(|node| last(&node, LEADER)?.parse().ok());
    let first = known.next()??;
    known.all(|other| other == Some(first)).then(|| lab.machine(&node_name(first)))
}

/// Disturbs the cluster for `time`, and describes the first harm that follows.
pub fn harm(lab: &Lab, token: Duration, case: (Fault, Target), time: Duration) -> Option<String> {
    let first = poll(RECOVERY_TIMEOUT, || leader(lab)).expect("a leader");
    disturb(lab, (&first, lab.machines()), token, case, time, || {});
    let recorded = || lab.machines().iter().find_map(|node| last(node, HARM));
    poll(6 * token, recorded)
        .or_else(|| poll(RECOVERY_TIMEOUT, || leader(lab)).is_none().then(|| "no leader".into()))
}

/// Runs one node until it is killed.
pub fn run(me: u32, peers: &[String], token: Duration) -> Result<(), Failure> {
    let mut cluster = cluster_member::Cluster::new(&[7; 128]).token(token);
    for (id, address) in (1..).zip(peers) {
        cluster = cluster.node(id, format!("{address}:7400").parse()?);
    }
    std::fs::create_dir_all(DIRECTORY)?;
    let mut node = Node::open(&cluster, me, DIRECTORY, ())?;
    let (mut is_ready, mut leader, mut next_write) = (false, None, Instant::now());
    loop {
        node.turn(None)?;
        let status = node.status();
        let lost = status.nodes.iter().find(|node| !node.reachable);
        if !is_ready && status.stall.is_none() && lost.is_none() {
            is_ready = true;
            println!("{READY}");
        }
        if std::mem::replace(&mut leader, status.leader) != status.leader {
            println!("{LEADER}{}", status.leader.map(|id| id.to_string()).unwrap_or_default());
        }
        if let Some(lost) = lost.filter(|_| is_ready) {
            println!("{HARM}node {} is unreachable", lost.id);
        }
        if Instant::now() >= next_write {
            next_write = Instant::now() + WRITE_INTERVAL;
            drop(node.propose(&()));
        }
    }
}
