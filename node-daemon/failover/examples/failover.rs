//! A failover daemon that schedules from a CIB, runs agents, and fences lost nodes.
//!
//! Run `cargo run -p cluster-failover --example failover -- 1`, and 2 and 3 in other terminals. Each process stands for
//! a node; the fence agent kills the processes that are listed in its directory.
#![allow(deprecated)]

use std::path::Path;
use std::{env, fs, process};

use cluster_failover::cib_model::Document;
use cluster_failover::cluster_member::Cluster;
use cluster_failover::lrm::driver::{AgentPaths, DriverConfig};
use cluster_failover::policy_engine::{Options, plan};
use cluster_failover::{Agents, SharedCib, now, wait};

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let mut arguments = env::args().skip(1);
    let me: u32 = arguments.next().ok_or("usage: failover NODE [PORT [CIB]]")?.parse()?;
    let port: u16 = arguments.next().map_or(Ok(7420), |port| port.parse())?;
    let text =
        arguments.next().map_or(Ok(include_str!("failover.xml").into()), fs::read_to_string)?;
    let mut cluster = Cluster::new(&[7; 128]); // not secret: an example
    for node in 1..=3 {
        cluster = cluster.node(node, ([127, 0, 0, 1], port + node as u16).into());
    }

    let machines = env::temp_dir().join(format!("failover-{port}"));
    let machine = machines.join(format!("node{me}"));
    let document = Document::parse(&text.replace("MACHINES", &machines.to_string_lossy()))?;
    let mut cib = SharedCib::start(&cluster, me, &machine, document)?;
    fs::write(machine.join("daemon.pid"), process::id().to_string())?;

    let checkout = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let fence = checkout.join("fencing/agents");
    // The journal finds left-over agents by their path, so nodes on one host need paths of their own.
    let ocf = machine.join("ocf");
    let _ = fs::remove_file(&ocf);
    std::os::unix::fs::symlink(checkout.join("lrm/agents"), &ocf)?;
    let config = DriverConfig {
        paths: AgentPaths { fence, ..AgentPaths::below(ocf) },
        journal: Some(machine.join("agents")),
        environment: vec![("HA_RSCTMP".to_owned(), Some(machine.into()))],
        ..DriverConfig::default()
    };
    let mut agents = Agents::new(&cib, config)?;

    loop {
        wait(&cib, &agents)?;
        cib.turn()?;
        agents.turn()?;
        if let Some(trouble) = cib.take_trouble() {
            eprintln!("{trouble}");
        }
        while let Some(order) = cib.next_order() {
            println!("{order}");
            agents.begin(order)?;
        }
        while let Some(report) = agents.next_report() {
            if let Some(failure) = report.failure() {
                println!("{failure}");
            }
            cib.report(report)?;
        }
        if cib.wants_plan() {
            let plan = plan(cib.document(), now(), &Options::default());
            cib.carry_out(plan.transition)?;
        }
    }
}
