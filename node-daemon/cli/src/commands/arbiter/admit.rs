//! The member's side of `arbiter --join`: adds the quorum device on all nodes, or on none.

use std::path::{Path, PathBuf};
use std::time::Duration;

use cluster_admin::calls;
use cluster_admin::calls::arbiter::{CREDENTIALS, Probe};
use cluster_admin::calls::ring_files::Change;
use cluster_admin::calls::{CallError, Here};
use cluster_client::control::Control;
use cluster_configuration::edit::{Device, Edit};
use quorum::status::Status;
use quorum::votes::NodeState;

use super::messages::{Enrollment, Introduction, Outcome};
use crate::commands::ring;
use crate::join_channel::Session;
use crate::setup::wait_for;

/// For the arbiter's enrollment, a probe, and the votes.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Its text is sent to the arbiter.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error(
        "the cluster already has a quorum device on {0}; to replace it, first run `understudy ring remove-device` on a node"
    )]
    HasDevice(String),
    #[error("totem.cluster_name is not set, and an arbiter needs it")]
    NoClusterName,
    #[error(
        "node {node} cannot reach {server}: {source}. Open the port, or choose another address with --address"
    )]
    Unreachable { node: String, server: String, source: CallError },
    #[error("{NO_VOTES}, so the quorum device was removed again")]
    NoVotes,
    #[error("on the member: {0}")]
    Settings(#[from] cluster_configuration::SettingsError),
    #[error(transparent)]
    Ring(#[from] ring::Error),
    #[error(transparent)]
    Channel(#[from] crate::join_channel::Error),
}

const NO_VOTES: &str = "not all nodes had the arbiter's vote in time (see their logs)";

/// Returns a line for the log.
pub(crate) fn admit(session: &mut Session<'_>, here: &Here) -> Result<String, Error> {
    let introduction = introduce(here)?;
    session.channel.send(&introduction)?;
    let Enrollment { host, port, credentials } = session.channel.receive(TIMEOUT)?;
    let host = host.unwrap_or_else(|| session.channel.peer_address().to_canonical().to_string());
    let tls_file = Some(PathBuf::from(CREDENTIALS));
    let device = Device { host: host.clone(), port: Some(port), algorithm: None, tls_file };
    let mut change = Change::from(Edit::SetDevice(device));
    change.files.push((CREDENTIALS.into(), credentials.0));
    let staged = ring::stage(&here.state, &change)?;
    staged.check()?;
    let probe = Probe { host, port };
    let server = format!("{} on TCP port {port}", probe.host);
    for (node, _) in &introduction.nodes {
        calls::ask(&here.state, node, &probe, TIMEOUT).map_err(|source| Error::Unreachable {
            node: node.clone(),
            server: server.clone(),
            source,
        })?;
    }
    session.spend()?;
    let outcome = match staged.commit() {
        Ok(applied) => await_votes(&here.state, introduction.nodes.len(), applied.warnings)?,
        Err(error) if error.is_in_doubt() => Outcome::InDoubt(error.to_string()),
        Err(error) => return Err(error.into()),
    };
    // If this fails, the arbiter keeps the cluster enrolled.
    session.channel.send(&outcome)?;
    match outcome {
        Outcome::Added { .. } => Ok(format!("added the arbiter {server}")),
        Outcome::InDoubt(reason) => Ok(format!("may have added the arbiter {server}: {reason}")),
    }
}

fn introduce(here: &Here) -> Result<Introduction, Error> {
    let settings = cluster_admin::calls::ring_files::settings(here)?;
    if let Some(host) = settings.map().text("quorum.device.net.host") {
        return Err(Error::HasDevice(host.to_owned()));
    }
    let cluster = settings.map().text("totem.cluster_name");
    let cluster = cluster.ok_or(Error::NoClusterName)?;
    let names = settings.node_names();
    let nodes = settings.cluster().nodes.iter().filter_map(|node| {
        let name = names.iter().find(|named| named.id.get() == node.id.get())?.name.to_string();
        Some((name, node.addresses.values().copied().collect()))
    });
    Ok(Introduction { cluster: cluster.to_owned(), nodes: nodes.collect() })
}

/// Waits until this many nodes have the device's vote, or else removes the device again.
fn await_votes(state: &Path, nodes: usize, warnings: Vec<String>) -> Result<Outcome, Error> {
    let is_complete = |status: &Status| {
        let members = status.nodes.iter().filter(|node| node.state == NodeState::Member);
        members.filter(|node| node.device.casts).count() >= nodes
    };
    if let Some(status) =
        wait_for(TIMEOUT, || Control::at(state).status().ok()?.quorum.filter(is_complete))
    {
        let device_votes = status.device.map_or(0, |device| device.votes);
        return Ok(Outcome::Added { device_votes, expected_votes: status.expected, warnings });
    }
    match ring::apply(state, &Edit::RemoveDevice.into()) {
        Ok(_) => Err(Error::NoVotes),
        Err(error) => Ok(Outcome::InDoubt(format!("{NO_VOTES}, and removing it failed: {error}"))),
    }
}
