//! Clusters of programs on `cluster-member` and `cluster-failover`, which are this program with `--node`.

use std::time::{Duration, Instant};

use benches::live::Failure;
use cib_model::configuration::{self, Configuration};
use cluster_failover::{Activity, Context, Daemon, OrderKind, Report, Resource};
use cluster_lab::{Kind, Lab, Machine, node_name, poll, wait_until};
use cluster_member::durable::{Node, Status};

use crate::Column;
use crate::fault::{Fault, add_disk};
use crate::trial::{NODES, RECOVERY_TIMEOUT, Target, disturb};

const DIRECTORY: &str = "/var/lib/understudy/library";
/// An idle cluster writes nothing, and would not notice a stalled disk.
const WRITE_INTERVAL: Duration = Duration::from_millis(500);
/// The lines that a node prints: once it has all nodes and its resource, at each harm, and whenever its leader changes.
const READY: &str = "ready";
const HARM: &str = "harm: ";
const LEADER: &str = "leader: ";

pub fn start(column: Column, token: Duration, fault: Fault) -> Lab {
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
        let options = format!(
            "--stacks {} --token {} --node {} --peers {peers}",
            column.name(),
            token.as_millis(),
            node.number()
        );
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
    // Longer than the time that `cluster-failover` gives nodes to reconnect.
    poll(6 * token, recorded)
        .or_else(|| poll(RECOVERY_TIMEOUT, || leader(lab)).is_none().then(|| "no leader".into()))
}

/// Runs one node until it is killed.
pub fn run(column: Column, me: u32, peers: &[String], token: Duration) -> Result<(), Failure> {
    let mut cluster = cluster_member::Cluster::new(&[7; 128]).token(token);
    for (id, address) in (1..).zip(peers) {
        cluster = cluster.node(id, format!("{address}:7400").parse()?);
    }
    std::fs::create_dir_all(DIRECTORY)?;
    match column {
        Column::ClusterMember => run_member(&cluster, me),
        Column::ClusterFailover => run_failover(&cluster, me),
        _ => Err("--node needs a library".into()),
    }
}

#[derive(Default)]
struct Printer {
    is_ready: bool,
    leader: Option<u32>,
    written: Option<Instant>,
}

impl Printer {
    fn update(&mut self, status: &Status, is_ready: bool) {
        if is_ready && !std::mem::replace(&mut self.is_ready, true) {
            println!("{READY}");
        }
        if std::mem::replace(&mut self.leader, status.leader) != status.leader {
            println!("{LEADER}{}", status.leader.map(|id| id.to_string()).unwrap_or_default());
        }
    }

    fn is_write_due(&mut self) -> bool {
        self.written.take_if(|at| at.elapsed() >= WRITE_INTERVAL);
        let is_due = self.written.is_none();
        self.written.get_or_insert_with(Instant::now);
        is_due
    }
}

fn run_member(cluster: &cluster_member::Cluster, me: u32) -> Result<(), Failure> {
    let (mut node, mut printer) = (Node::open(cluster, me, DIRECTORY, ())?, Printer::default());
    loop {
        node.turn(None)?;
        let status = node.status();
        let lost = status.nodes.iter().find(|node| !node.reachable);
        printer.update(status, status.stall.is_none() && lost.is_none());
        if let Some(lost) = lost.filter(|_| printer.is_ready) {
            println!("{HARM}node {} is unreachable", lost.id);
        }
        if printer.is_write_due() {
            drop(node.propose(&()));
        }
    }
}

struct Service(Activity);

impl Resource for Service {
    fn start(&mut self, _: &mut Context) -> Result<(), cluster_failover::Failure> {
        self.0 = Activity::Running;
        Ok(())
    }

    fn stop(&mut self, _: &mut Context) -> Result<(), cluster_failover::Failure> {
        self.0 = Activity::Stopped;
        Ok(())
    }

    fn monitor(&mut self, _: &mut Context) -> Result<Activity, cluster_failover::Failure> {
        Ok(self.0)
    }
}

/// Has fencing, and a monitored resource on each node.
fn run_failover(cluster: &cluster_member::Cluster, me: u32) -> Result<(), Failure> {
    let names = Vec::from_iter((1..=NODES).map(node_name));
    let power = configuration::Resource::primitive("stonith:fence_lab")
        .params("pcmk_host_list", names.join(" "));
    let service = configuration::Resource::primitive("ocf:rust:Service").monitor("2s");
    let mut cib = Configuration::default()
        .resource("power", power)
        .resource("service", service)
        .resource("all", configuration::Resource::default().clone_of("service"));
    for (id, name) in (1..).zip(&names) {
        cib = cib.node(name, configuration::Node::default().id(format!("{id}")));
    }
    let mut daemon = Daemon::open(cluster, me, DIRECTORY, cib.to_cib()?, Default::default())?;
    daemon.register("Service", || Service(Activity::Stopped));
    let mut printer = Printer::default();
    loop {
        for event in daemon.turn(None)? {
            let cluster_failover::Event::Order(order) = event else { continue };
            let is_harmless = matches!(order.kind(), OrderKind::Probe | OrderKind::Monitor(_));
            if printer.is_ready && !is_harmless && order.resource() != Some("power") {
                println!("{HARM}{order}");
            }
        }
        let cib = daemon.cib();
        let runs_everywhere = |at: cluster_failover::Location| at.running.len() == NODES;
        let is_ready = printer.is_ready || cib.locate("all").is_some_and(runs_everywhere);
        printer.update(cib.status(), is_ready);
        if is_ready && printer.is_write_due() {
            cib.report(Report::attribute("change", Some(&fastrand::u32(..).to_string())))?;
        }
    }
}
