//! A task that runs on one of three nodes: `singleton NODE`, for nodes 1 to 3.

use std::time::Duration;

use cluster_member::Cluster;
use cluster_member::durable::Node;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let me: u32 = std::env::args().nth(1).ok_or("usage: singleton 1|2|3")?.parse()?;
    let cluster = Cluster::new(&[7; 128]) // not secret: an example
        .host(1, "127.0.0.1:7421")
        .host(2, "127.0.0.1:7422")
        .host(3, "127.0.0.1:7423");
    let directory = std::env::temp_dir().join(format!("singleton-{me}"));
    let node = Node::open(&cluster, me, directory, ())?.spawn()?;
    node.singleton_blocking(|lease| {
        while lease.sleep(Duration::from_millis(500)) {
            println!("working with token {}", lease.token());
        }
    })?;
    Ok(())
}
