//! Runs the installed corosync and Pacemaker on the benchmark's nodes.

use std::fs;
use std::time::Duration;

use crate::live::cluster::Setup;
use crate::live::{Cluster, Failure, wait_for};
use crate::scale::corosync;

pub(super) fn launch(cluster: &Cluster, setup: &Setup) -> Result<(), Failure> {
    // Without our CLI tools in front of it, the nodes' search path finds Pacemaker's.
    fs::remove_dir_all(cluster.folder().join("bin"))?;
    let agents = cluster.folder().join("resource.d");
    for node in cluster.alive() {
        node.run(&["cp", "-R", &agents.to_string_lossy(), "/usr/lib/ocf"])?;
        corosync::launch(node, setup)?;
    }
    for node in cluster.alive() {
        wait_for(
            "corosync has quorum",
            Duration::from_secs(60),
            Duration::from_millis(200),
            || Ok(node.run(&["corosync-quorumtool", "-s"]).ok()),
        )?;
        node.run(&["sh", "-c", "setsid -f pacemakerd >/dev/null 2>&1"])?;
    }
    Ok(())
}
