//! The votes of a cluster, for forecasts.

use std::path::Path;

use cluster_client::control::{Control, RingReport};
use cluster_configuration::{SettingsError, settings};
use cluster_infrastructure::{Voter, Votes};
use cpg::configuration::WrittenAddress;
use quorum::NodeId;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Read(#[from] SettingsError),
    #[error("{file}: {reason}")]
    Invalid { file: String, reason: String },
}

pub fn of_node(state: &Path) -> Option<Votes> {
    of_report(&Control::at(state).status().ok()?)
}

pub fn of_report(report: &RingReport) -> Option<Votes> {
    let status = report.quorum.as_ref()?;
    let keys: Vec<_> = report.map.iter().map(|(key, _, value)| (&**key, &**value)).collect();
    let listed = node_list(&keys);
    let voters = report.nodes.iter().filter_map(|node| {
        let id = NodeId::new(node.node)?;
        let entry = listed.iter().find(|voter| voter.id == id);
        let current = status.nodes.iter().find(|it| it.id == id).map(|it| it.votes);
        let name = entry.map_or_else(|| Some(node.name.clone()), |it| it.name.clone());
        Some(Voter { id, name, votes: current.or(entry.map(|it| it.votes)).unwrap_or(1) })
    });
    let votes = Votes::new("the running node", keys, voters.collect()).ok()?;
    Some(
        votes
            .with_state(status.expected, status.device.as_ref().is_some_and(|device| device.casts)),
    )
}

/// No address is resolved, because the file may be of a cluster elsewhere.
pub fn of_file(path: &Path) -> Result<Votes, Error> {
    let map = settings::parse(path)?;
    let texts: Vec<_> = map.iter().map(|(key, value)| (key, value.to_string())).collect();
    let keys: Vec<_> = texts.iter().map(|(key, value)| (*key, &**value)).collect();
    let (source, voters) = (path.display().to_string(), node_list(&keys));
    Votes::new(&source, keys, voters).map_err(|reason| Error::Invalid { file: source, reason })
}

fn node_list(keys: &[(&str, &str)]) -> Vec<Voter> {
    let keys = std::collections::BTreeMap::from_iter(keys.iter().copied());
    let entries = (0..).map_while(|position: u32| {
        let get = |key| keys.get(&*format!("nodelist.node.{position}.{key}")).copied();
        ["nodeid", "name", "ring0_addr"].into_iter().find_map(get)?;
        let number = |key| get(key)?.parse().ok();
        let name = get("name").or_else(|| WrittenAddress::parse(get("ring0_addr")?).name());
        Some(Voter {
            id: number("nodeid").and_then(NodeId::new).or(NodeId::new(position + 1))?,
            name: name.map(str::to_owned),
            votes: number("quorum_votes").unwrap_or(1),
        })
    });
    entries.collect()
}
