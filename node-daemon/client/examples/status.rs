//! Prints the status of the cluster that this node belongs to.
//!
//!     cargo run -p cluster-client --example status

use cluster_client::{Cluster, Result};

fn main() -> Result<()> {
    let status = Cluster::local().status()?;
    println!("DC: {}, quorum: {}", status.dc().unwrap_or("none"), status.has_quorum());
    for node in status.nodes() {
        println!("{}: {} {:?}", node.name, node.state, node.attributes);
    }
    for resource in status.resources() {
        println!("{}: {} {}", resource.id, resource.role, resource.nodes.join(" "));
    }
    for failure in status.failures() {
        println!("{failure}");
    }
    Ok(())
}
