//! `apply` without an operator: beside real databases, for random edits, and when it is interrupted.

mod attributes;
mod databases;
mod edits;
mod generate;
mod interruption;

use cluster_lab::{Cluster, Machine, Outcome, Setup, Stack, cib};

const BINARY: &str = env!("CARGO_BIN_EXE_node-daemon");
const FILE: &str = "/run/policy.toml";

/// The start of every policy.
const BASE: &str = "nodes = ['node1', 'node2', 'node3']
options.load-threshold = '9000%'
resource.power = { agent = 'stonith:fence_lab', params.pcmk_host_list = 'node1 node2 node3' }
";

/// Three idle nodes with the configuration of [`BASE`].
fn cluster() -> Cluster {
    cluster_of(Stack::Understudy(BINARY.into()))
}

fn cluster_of(stack: Stack) -> Cluster {
    let mut setup = Setup::new(stack, 3);
    if setup.stack == Stack::Pacemaker {
        // The first election waits this long, and corosync spends less CPU time.
        setup = setup.option("dc-deadtime", "2s").corosync("totem.seqno_unchanged_const", 3);
        setup = setup.corosync("totem.token", 10000);
    } else {
        setup.edit_cib = crate::init_defaults::add_to;
    }
    setup.resources = cib::fence_device("power", "node1 node2 node3", &[]);
    let cluster = setup.build();
    for node in cluster.nodes() {
        cluster.stack().start_messaging(&node);
    }
    // A node that is not in the ring yet would be fenced.
    let formed = || cluster.nodes()[0].sh("corosync-quorumtool -s | grep -qx 'Nodes: *3'").ok();
    cluster_lab::wait_for("the ring has formed", formed);
    cluster.nodes().iter().for_each(|node| drop(cluster.start(node.name())));
    cluster.settle();
    cluster
}

/// Runs `node-daemon` with the policy as its file.
fn run(node: &Machine, arguments: &str, policy: &str) -> Outcome {
    node.write(FILE, policy);
    node.sh(&format!("{BINARY} {arguments} {FILE}"))
}

#[track_caller]
fn assert_unchanged(outcome: Outcome) {
    let text = outcome.unwrap();
    assert!(text.starts_with("No changes\n"), "{text}");
}
