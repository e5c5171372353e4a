//! Empties a node for maintenance, and undoes that if a resource has nowhere else to run.
//!
//!     cargo run -p cluster-client --example drain -- NODE

use std::error::Error;
use std::time::Duration;

use cluster_client::Cluster;

/// Puts a node in standby, and returns once its resources run elsewhere.
pub fn drain(cluster: &Cluster, node: &str) -> Result<(), Box<dyn Error>> {
    let before = cluster.status()?;
    cluster.set_standby(node, true)?;
    let after = cluster.wait_idle(Duration::from_secs(120))?;
    for change in after.changes_since(&before) {
        println!("{change}");
    }
    let mut ids = before.resources().iter().map(|resource| &resource.id);
    if let Some(lost) = ids.find(|id| before.is_running(id) && !after.is_running(id)) {
        cluster.set_standby(node, false)?;
        return Err(format!("{lost} cannot run without {node}").into());
    }
    Ok(())
}

fn main() -> Result<(), Box<dyn Error>> {
    let node = std::env::args().nth(1).ok_or("usage: drain NODE")?;
    drain(&Cluster::local().with_name("drain"), &node)
}
