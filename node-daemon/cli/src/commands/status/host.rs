//! Finds out why no cluster is seen from this host.

use std::io::ErrorKind;
use std::net::{IpAddr, UdpSocket};
use std::path::Path;
use std::time::Duration;

use cluster_client::control::RingReport;
use cluster_policy::health::{Host, Probe};

/// For a host on which no daemon of a node runs. `config` is `corosync.conf` or its directory.
pub(super) fn without_daemons(config: &Path, timeout: Duration) -> Host {
    let file = if config.is_dir() { config.join("corosync.conf") } else { config.to_owned() };
    if file.try_exists().unwrap_or(true) {
        return Host::Node;
    }
    let arbiter = super::in_background(timeout, || match crate::commands::arbiter::is_running() {
        None => Probe::Skipped,
        Some(Ok(true)) => Probe::Known(()),
        Some(Ok(false)) => Probe::NotRunning,
        Some(Err(error)) => Probe::Failed(error.to_string()),
    });
    match arbiter() {
        Probe::Skipped => Host::Unconfigured,
        answer => Host::Arbiter(answer),
    }
}

/// The counters are never reset, so rejected packets count only until the first answer to a ping.
pub(crate) fn of_report(report: &RingReport) -> Host {
    let has = |key| report.counters.iter().any(|(name, count)| name == key && *count > 0);
    let own = report.nodes.iter().filter(|node| node.node == report.node);
    let own = Vec::from_iter(own.flat_map(|node| &node.addresses).map(|(_, it)| it.clone()));
    let is_missing = |text: &String| {
        text.parse().is_ok_and(|ip: IpAddr| {
            UdpSocket::bind((ip, 0)).is_err_and(|error| error.kind() == ErrorKind::AddrNotAvailable)
        })
    };
    if !own.is_empty() && own.iter().all(is_missing) {
        Host::LacksAddresses(own)
    } else if has("stats.link.rx_refused") && !has("stats.link.pongs_rx") {
        Host::RejectsPeers
    } else {
        Host::Node
    }
}
