//! The votes of a cluster, for forecasts.

use std::path::Path;

use cluster_client::control::{Control, RingReport};
use cluster_infrastructure::{Voter, Votes};
use cluster_input::votes::node_list;
use quorum::NodeId;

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
