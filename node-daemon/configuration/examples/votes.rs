//! Prints the nodes and their votes as a node would read them from a `corosync.conf`.
//!
//! ```text
//! cargo run -p cluster-configuration --example votes -- node-daemon/examples/corosync.conf anna
//! ```

use std::error::Error;
use std::path::PathBuf;

use cluster_configuration::NodeSettings;
use cluster_configuration::settings::{LogSettings, Places, default_state};

fn main() -> Result<(), Box<dyn Error>> {
    let mut words = std::env::args().skip(1);
    let config = words.next().ok_or("which corosync.conf?")?;
    let node = NodeSettings::read(&Places {
        config: config.into(),
        name: words.next(),
        state: default_state().to_owned(),
        ocf_root: PathBuf::new(),
        fence_agents: PathBuf::new(),
        ipc_directory: None,
        schema: String::new(),
        watchdog: None,
        log: LogSettings::default(),
    })?;
    let (_, votes) = node.quorum_section()?;
    for (name, votes) in node.node_names().iter().zip(votes) {
        println!("{} (node {}): {} votes", name.name, name.id, votes.votes);
    }
    Ok(())
}
