//! Where forecasts get a cluster's votes from.

use std::path::{Path, PathBuf};

use cib_model::Document;
use clap::Args;
use cluster_configuration::directories::local_state;
use cluster_configuration::settings;
use cluster_infrastructure::{Environment, Voter, Votes};
use cluster_messaging::{RingReport, report_socket};
use cpg::configuration::WrittenAddress;
use quorum::NodeId;

#[derive(Debug, Clone, Default, Args)]
pub struct VotesArguments {
    /// Take the votes from this file, instead of from the running node or the policy's assumptions
    #[arg(long, value_name = "FILE")]
    corosync_conf: Option<PathBuf>,
}

impl VotesArguments {
    /// For the cluster that runs on this node.
    pub fn of_cluster(&self) -> Result<Option<Votes>, String> {
        Ok(self.given()?.or_else(|| of_node(&local_state())))
    }

    /// For a file, which may be of any cluster. This node's votes are the last resort, if it has the same nodes.
    pub fn complete(&self, assumed: Environment, cib: &Document) -> Result<Environment, String> {
        let local = || of_node(&local_state()).filter(|votes| votes.are_of(cib));
        Ok(Environment { votes: self.given()?.or(assumed.votes).or_else(local), ..assumed })
    }

    pub fn given(&self) -> Result<Option<Votes>, String> {
        self.corosync_conf.as_deref().map(of_file).transpose()
    }
}

pub fn of_node(state: &Path) -> Option<Votes> {
    of_report(&report_socket::look(state).ok()?)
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
fn of_file(path: &Path) -> Result<Votes, String> {
    let map = settings::parse(path).map_err(|error| error.to_string())?;
    let texts: Vec<_> = map.iter().map(|(key, value)| (key, value.to_string())).collect();
    let keys: Vec<_> = texts.iter().map(|(key, value)| (*key, &**value)).collect();
    let (source, voters) = (path.display().to_string(), node_list(&keys));
    Votes::new(&source, keys, voters).map_err(|reason| format!("{source}: {reason}"))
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
