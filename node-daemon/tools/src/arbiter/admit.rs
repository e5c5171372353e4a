//! The member's side of `arbiter --join`: adds the quorum device on all nodes, or on none.

use std::net::{TcpStream, ToSocketAddrs};
use std::path::{Path, PathBuf};
use std::time::Duration;

use cluster_configuration::edit::{Device, Edit};
use cluster_join::Session;
use cluster_messaging::report_socket::look;
use quorum::status::Status;
use quorum::votes::NodeState;
use serde::{Deserialize, Serialize};

use super::messages::{Enrollment, Introduction, Outcome};
use crate::calls::{self, Call, Here};
use crate::ring::change::{self, Change};
use crate::setup::{self, wait_for};

/// The cluster's credentials, beside `corosync.conf`.
const CREDENTIALS: &str = "arbiter.pem";
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// For the arbiter's enrollment, a probe, and the votes.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Checks that a node reaches the arbiter's port.
#[derive(Serialize, Deserialize)]
pub(crate) struct Probe {
    host: String,
    port: u16,
}

impl Call for Probe {
    const NAME: &'static str = "probe-arbiter";
    type Answer = ();
    type Error = String;

    fn answer(self, _: &Here) -> Result<(), String> {
        let mut failure = "the name has no address".to_owned();
        let addresses = (self.host.as_str(), self.port).to_socket_addrs();
        for address in addresses.map_err(|error| error.to_string())?.take(4) {
            match TcpStream::connect_timeout(&address, CONNECT_TIMEOUT) {
                Ok(_) => return Ok(()),
                Err(error) => failure = error.to_string(),
            }
        }
        Err(failure)
    }
}

pub(crate) fn admit(session: &mut Session<'_>, here: &Here) -> Result<String, String> {
    let introduction = introduce(here)?;
    session.channel.send(&introduction)?;
    let Enrollment { host, port, credentials } = session.channel.receive(TIMEOUT)?;
    let host = host.unwrap_or_else(|| session.channel.peer_address().to_canonical().to_string());
    let tls_file = Some(PathBuf::from(CREDENTIALS));
    let device = Device { host: host.clone(), port: Some(port), algorithm: None, tls_file };
    let mut change = Change::from(Edit::SetDevice(device));
    change.files.push((CREDENTIALS.into(), credentials.0));
    let staged = change::stage(&here.state, &change).map_err(|error| error.to_string())?;
    staged.check().map_err(|error| error.to_string())?;
    let probe = Probe { host, port };
    let server = format!("{} on TCP port {port}", probe.host);
    for (node, _) in &introduction.nodes {
        calls::ask(&here.state, node, &probe, TIMEOUT).map_err(|error| {
            format!("node {node} cannot reach {server}: {error}. Open the port, or choose another address with --address")
        })?;
    }
    session.spend()?;
    let outcome = match staged.commit() {
        Ok(applied) => await_votes(&here.state, introduction.nodes.len(), applied.warnings)?,
        Err(error) if error.is_in_doubt() => Outcome::InDoubt(error.to_string()),
        Err(error) => return Err(error.to_string()),
    };
    // If this fails, the arbiter keeps the cluster enrolled.
    session.channel.send(&outcome)?;
    match outcome {
        Outcome::Added { .. } => Ok(format!("added the arbiter {server}")),
        Outcome::InDoubt(reason) => Err(reason),
    }
}

fn introduce(here: &Here) -> Result<Introduction, String> {
    let settings = setup::settings(here)?;
    if let Some(host) = settings.map().text("quorum.device.net.host") {
        return Err(format!(
            "the cluster already has a quorum device on {host}; to replace it, first run \
             `understudy ring remove-device` on a node"
        ));
    }
    let cluster = settings.map().text("totem.cluster_name");
    let cluster = cluster.ok_or("totem.cluster_name is not set, and an arbiter needs it")?;
    let names = settings.node_names();
    let nodes = settings.cluster().nodes.iter().filter_map(|node| {
        let name = names.iter().find(|named| named.id.get() == node.id.get())?.name.to_string();
        Some((name, node.addresses.values().copied().collect()))
    });
    Ok(Introduction { cluster: cluster.to_owned(), nodes: nodes.collect() })
}

/// Waits until this many nodes have the device's vote, or else removes the device again.
fn await_votes(state: &Path, nodes: usize, warnings: Vec<String>) -> Result<Outcome, String> {
    let is_complete = |status: &Status| {
        let members = status.nodes.iter().filter(|node| node.state == NodeState::Member);
        members.filter(|node| node.device.casts).count() >= nodes
    };
    if let Some(status) = wait_for(TIMEOUT, || look(state).ok()?.quorum.filter(is_complete)) {
        let device_votes = status.device.map_or(0, |device| device.votes);
        return Ok(Outcome::Added { device_votes, expected_votes: status.expected, warnings });
    }
    let seconds = TIMEOUT.as_secs();
    let reason = format!("not all nodes had the arbiter's vote after {seconds} s (see their logs)");
    match change::apply(state, &Edit::RemoveDevice.into()) {
        Ok(_) => Err(format!("{reason}, so the quorum device was removed again")),
        Err(error) => Ok(Outcome::InDoubt(format!("{reason}, and removing it failed: {error}"))),
    }
}
