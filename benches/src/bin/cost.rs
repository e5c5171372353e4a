//! The CPU time and memory of a live cluster with many resources, under Understudy and under Pacemaker.

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;
use std::thread::sleep;
use std::time::Duration;

use benches::live::footprint::{cpu_of, mebibytes};
use clap::Parser;
use cluster_lab::{Cluster, Machine, Setup, Stack, cib, poll};

const TIMEOUT: Duration = Duration::from_secs(900);

/// Measures the daemons of three nodes, without their agents and CLI tools. Needs root
#[derive(Parser)]
#[command(name = "cost")]
struct Arguments {
    /// Understudy's binary
    #[arg(long, value_name = "FILE", default_value = "target/release/node-daemon")]
    binary: PathBuf,
    /// Resources, each with a monitor every 30 s
    #[arg(long, default_value_t = 300)]
    resources: usize,
}

fn main() -> std::io::Result<()> {
    let Arguments { binary, resources } = Arguments::parse();
    let [ours, theirs] = [Stack::Understudy(binary.canonicalize()?), Stack::Pacemaker]
        .map(|stack| measure(&stack, resources));
    println!("| three nodes together | Understudy | Pacemaker | ratio |\n|---|--:|--:|--:|");
    for ((what, ours), (_, theirs)) in ours.into_iter().zip(theirs) {
        println!("| {what} | {ours:.2} | {theirs:.2} | {:.2} |", ours / theirs);
    }
    Ok(())
}

fn measure(stack: &Stack, count: usize) -> [(&'static str, f64); 5] {
    // Pacemaker needs this much time for its token while it keeps both cores busy.
    let mut setup = Setup::new(stack.clone(), 3).corosync("totem.token", 10_000);
    setup.resources = cib::fence_device("power", "node1 node2 node3", &[]);
    let cluster = setup.corosync("quorum.wait_for_all", 1).option("dc-deadtime", "5s").build();
    let nodes = cluster.nodes();
    nodes.iter().for_each(|node| drop(stack.start(node, "")));
    let dc = cluster.machine(&cluster.settle());
    dc.run("crm_attribute --type rsc_defaults --name resource-stickiness --update 100");
    let primitives = (1..=count).map(|number| {
        format!(
            r#"<primitive id="r{number}" class="ocf" provider="lab" type="App"><operations>
               <op id="r{number}-monitor" name="monitor" interval="30s" timeout="120s"/></operations></primitive>"#
        )
    });
    dc.write("/root/all.xml", format!("<resources>{}</resources>", String::from_iter(primitives)));

    let start = cpu_seconds(&nodes, || {
        dc.run("cibadmin --modify --allow-create --scope resources --xml-file /root/all.xml");
        wait_for_all(&cluster, &dc, count);
    });
    let idle = cpu_seconds(&nodes, || sleep(Duration::from_secs(60)));
    let rollups = daemons(&nodes).map(|it| fs::read_to_string(it.join("smaps_rollup")));
    let memory = rollups.flatten().map(|rollup| mebibytes(&rollup, "Pss:")).sum();
    let edits = cpu_seconds(&nodes, || {
        for number in 1..=3 {
            dc.run(&format!("crm_resource -r r{number} --set-parameter port --parameter-value 1"));
            wait_for_all(&cluster, &dc, count);
        }
    });
    let failover = cpu_seconds(&nodes, || {
        nodes[dc.number() % 3].cut_power();
        poll(TIMEOUT, || cluster.fence_device().history().pop()).expect("the node is fenced");
        wait_for_all(&cluster, &dc, count);
    });
    assert_eq!(cluster.fence_device().history().len(), 1, "only the lost node is fenced");
    [
        ("CPU s to probe and start all", start),
        ("CPU s in an idle minute", idle),
        ("CPU s for an edit that restarts one resource", edits / 3.0),
        ("CPU s for the loss of a node", failover),
        ("MiB when idle (PSS)", memory),
    ]
}

/// Reads no CIB, which would cost the daemons CPU time.
fn wait_for_all(cluster: &Cluster, dc: &Machine, count: usize) {
    let is_done = || {
        sleep(Duration::from_secs(2));
        let running = fs::read_dir(cluster.folder().join("active")).map_or(0, Iterator::count);
        running == count && dc.controller_state().as_deref() == Some("S_IDLE")
    };
    poll(TIMEOUT, || (is_done() && is_done()).then_some(())).expect("all resources run");
}

/// Their directories in `/proc`. A child that has not executed its agent yet has the daemon's name, and no CPU time.
fn daemons(nodes: &[Machine]) -> impl Iterator<Item = PathBuf> {
    let processes = nodes.iter().flat_map(Machine::processes).filter(|process| {
        let name = process.arguments[0].rsplit('/').next().unwrap_or_default();
        name.starts_with("pacemaker") || matches!(name, "corosync" | "node-daemon")
    });
    processes.map(|process| PathBuf::from(format!("/proc/{}", process.pid)))
}

/// Of the daemons that outlive the work.
fn cpu_seconds(nodes: &[Machine], work: impl FnOnce()) -> f64 {
    let read = || daemons(nodes).map(|it| (it.clone(), cpu_of(std::iter::once(it))));
    let before = BTreeMap::from_iter(read());
    work();
    read().map(|(daemon, after)| after - before.get(&daemon).unwrap_or(&0.0)).sum::<f64>() / 1e3
}
