//! Runs the installed corosync and Pacemaker on the benchmark's nodes.

use std::fs;
use std::time::Duration;

use crate::live::cluster::Setup;
use crate::live::{Cluster, Failure, wait_for};
use crate::scale::corosync;

/// Gives a node private directories for Pacemaker, and adds the agents in `$0`.
const PREPARE: &str = r#"chmod 1777 /dev/shm
for place in /var/lib/pacemaker /var/log; do mount -t tmpfs -o mode=0755 tmpfs $place; done
mount -t overlay -o "ro,lowerdir=$0:/usr/lib/ocf/resource.d" overlay /usr/lib/ocf/resource.d
cd /var/lib/pacemaker
install -d -m 750 -o hacluster -g haclient blackbox cib cores pengine /run/crm /var/log/pacemaker"#;

pub(super) fn launch(cluster: &Cluster, setup: &Setup) -> Result<(), Failure> {
    // Without our CLI tools in front of it, the nodes' search path finds Pacemaker's.
    fs::remove_dir_all(cluster.folder().join("bin"))?;
    let agents = cluster.folder().join("resource.d");
    for node in cluster.alive() {
        node.run(&["sh", "-ec", PREPARE, &agents.to_string_lossy()])?;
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
