//! The ring of the installed corosync, without Pacemaker, on the same nodes.

use std::fs;
use std::process::Stdio;
use std::time::Duration;

use super::router::Router;
use super::trials::{at_rest, rings};
use crate::live::cluster::{Setup, configuration};
use crate::live::node::Node;
use crate::live::{Cluster, Failure, footprint, millis, wait_for, wall};

/// MiB that must be free for each corosync, which locks its memory.
const MEMORY: f64 = 280.0;

/// Prints how long a ring of all takes, what it costs at rest, and how long the next takes after a kill.
///
/// # Errors
/// When there is too little memory, or no ring within half a minute.
pub fn measure(setup: &Setup, delay: Duration) -> Result<(), Failure> {
    let needed = MEMORY * setup.nodes as f64;
    if footprint::mebibytes(&fs::read_to_string("/proc/meminfo")?, "MemAvailable:") < needed {
        return Err(format!("so many of corosync need {needed} MiB").into());
    }
    let mut cluster = Cluster::build(setup.clone())?;
    let _router = Router::start(&cluster, delay)?;
    let began = wall();
    cluster.alive().try_for_each(|node| launch(node, setup))?;
    let took = millis(began, ring_of_all(&cluster)?);
    let rings = cluster.alive().map(rings).max().unwrap_or(0).saturating_sub(1);
    println!("  a ring of all: {took:.0} ms, {rings} rings");
    at_rest(&cluster)?;
    let killed = cluster.kill(&format!("n{}", setup.nodes))?;
    println!("  a node killed: new ring after {:.0} ms", millis(killed, ring_of_all(&cluster)?));
    Ok(())
}

pub(crate) fn launch(node: &Node, setup: &Setup) -> Result<(), Failure> {
    // With real-time priority a ring that does not form would keep this program from ending it.
    let file = configuration(setup.token, setup.nodes)
        .set("system.state_dir", "/run")
        .set("system.sched_rr", "no")
        .set("system.priority", -10)
        .set("resources.watchdog_device", "off")
        .set("logging.to_syslog", "no")
        .set("logging.to_stderr", "no")
        .set("logging.to_logfile", "yes")
        .set("logging.logfile", node.log().display());
    fs::write(node.root().join("run/corosync.conf"), file.to_string())?;
    let mut command = node.command("setsid");
    command.args(["-f", "corosync", "-f", "-c", "/run/corosync.conf"]);
    command.stdin(Stdio::null()).stdout(Stdio::null()).status()?;
    Ok(())
}

/// When the last ring in every log has all nodes that are on.
fn ring_of_all(cluster: &Cluster) -> Result<u128, Failure> {
    let count = format!("{}]", cluster.alive().count());
    let has_it = |node: &Node| {
        let log = fs::read_to_string(node.log()).unwrap_or_default();
        log.rsplit_once("] Members[").is_some_and(|(_, rest)| rest.starts_with(&count))
    };
    wait_for("a ring of all", Duration::from_secs(30), Duration::from_millis(20), || {
        Ok(cluster.alive().all(has_it).then(wall))
    })
}
