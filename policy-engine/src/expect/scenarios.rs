//! The scenarios of an expectation.

use super::Failures;
use crate::cluster::Cluster;
use crate::forecast::{Error, Event, Forecast, split};
use crate::model::ids::NodeId;
use crate::simulate::faults::GENERIC_ERROR;
use crate::survey::Fault;
use crate::survey::faults::{domains, nodes_up, resource_faults};
use std::fmt;

use crate::survey::scenario::MOST_SCENARIOS as MOST;

#[derive(Debug, Clone)]
pub(crate) enum Scenario {
    /// Nodes lose power.
    Loss(Vec<Fault>),
    /// Nodes are cut off from the others.
    Split(Vec<Fault>),
    /// A resource fails, and then this action of its recovery fails on the same node.
    Recovery(Fault, &'static str),
    /// A resource fails that has no monitor for its role.
    Unnoticed(Fault),
}

impl Scenario {
    pub fn faults(&self) -> &[Fault] {
        match self {
            Scenario::Loss(faults) | Scenario::Split(faults) => faults,
            Scenario::Recovery(fault, _) | Scenario::Unnoticed(fault) => {
                std::slice::from_ref(fault)
            }
        }
    }

    /// `cluster` is the final state of `start`.
    pub fn play(&self, start: &Forecast, cluster: &Cluster<'_>) -> Result<Forecast, Error> {
        let nodes = self.faults().iter().flat_map(Fault::nodes);
        let mut state = match self {
            Scenario::Split(_) => {
                split::forecast(start, cluster, &Vec::from_iter(nodes.map(String::as_str)), false)
            }
            Scenario::Recovery(Fault::Resource { shown, node, .. }, action) => start
                .then_unexplained(&[
                    Event::ResourceFails { resource: shown.clone(), node: node.clone() },
                    Event::OperationFails {
                        resource: shown.clone(),
                        action: (*action).to_owned(),
                        node: node.clone(),
                        exit_code: GENERIC_ERROR,
                    },
                ])
                .and_then(without_fenced_nodes),
            _ => start.then_unexplained(&Vec::from_iter(nodes.cloned().map(Event::NodeFails))),
        }?;
        // The status shows a failed resource as active until it is stopped.
        if let [Fault::Resource { shown, node, .. }] = self.faults() {
            let places = state.after.running.entry(shown.clone()).or_default();
            if places.extract_if(.., |it| it.node == *node).count() > 0 {
                let mut before = start.after.running.get(shown).into_iter().flatten();
                if before.any(|it| it.node == *node && it.is_promoted()) {
                    state.basis.unknown.get_or_insert(format!(
                        "when {self}, no other instance is promoted unless its demotion succeeds"
                    ));
                }
                state.basis.unrecovered = Some(format!(
                    "{shown} stays on {node}; fencing, on-fail, migration-threshold and start-failure-is-fatal decide whether it moves."
                ));
            }
        }
        Ok(state)
    }
}

/// The scheduler reconnects to a fenced remote node at once, but it may stay off like any other node.
fn without_fenced_nodes(state: Forecast) -> Result<Forecast, Error> {
    let back = state.after.up.iter().filter(|node| state.fenced.contains(node));
    let events = Vec::from_iter(back.cloned().map(Event::NodeFails));
    if events.is_empty() {
        return Ok(state);
    }
    let (next, basis) = (state.then_unexplained(&events)?, state.basis.clone());
    let mut whole = state.followed_by(next);
    whole.basis = basis;
    Ok(whole)
}

/// A clause that can follow "when".
impl fmt::Display for Scenario {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names = Vec::from_iter(self.faults().iter().map(Fault::to_string)).join(" and ");
        match (self, self.faults().len()) {
            (Scenario::Loss(_), 1) => write!(f, "{names} fails"),
            (Scenario::Loss(_), _) => write!(f, "{names} fail"),
            (Scenario::Split(_), 1) => write!(f, "{names} is cut off"),
            (Scenario::Split(_), _) => write!(f, "{names} are cut off"),
            (Scenario::Unnoticed(_), _) => write!(f, "{names} fails and no monitor detects it"),
            (Scenario::Recovery(_, action), _) => write!(f, "{names} fails and cannot {action}"),
        }
    }
}

/// All scenarios with at least one failure, the smallest first.
pub fn of(cluster: &Cluster<'_>, failures: &Failures) -> Result<Vec<Scenario>, String> {
    let mut up: Vec<NodeId> = nodes_up(cluster).collect();
    if up.is_empty() {
        return Err("no node is configured and up".to_owned());
    }
    // Closing the connection to a remote node runs no agent, and cannot fail.
    let is_connection = |fault: &Fault| {
        matches!(fault, Fault::Resource { shown, .. }
            if cluster.resource_named(shown).is_some_and(|r| cluster.resource(r).flags.remote_connection))
    };
    let recoveries = |action| {
        resource_faults(cluster)
            .into_iter()
            .filter(|fault| action != "stop" || !is_connection(fault))
            .map(|fault| match fault {
                Fault::Resource { interval_ms: 0, .. } => Scenario::Unnoticed(fault),
                _ => Scenario::Recovery(fault, action),
            })
            .collect()
    };
    let scenario = match failures {
        Failures::SplitNodes(_) | Failures::SplitDomain(_) => {
            up.retain(|node| !cluster.node(*node).is_pacemaker_remote());
            Scenario::Split
        }
        _ => Scenario::Loss,
    };
    match failures {
        Failures::Start => Ok(recoveries("start")),
        Failures::Stop => Ok(recoveries("stop")),
        Failures::Domain(attribute) | Failures::SplitDomain(attribute) => {
            let faults = domains(cluster, &up, attribute).map_err(|error| error.to_string())?;
            // A node outside all domains would never fail, which could make the expectation hold.
            let mut nodes = up.iter().map(|node| cluster.node(*node));
            if let Some(node) = nodes.find(|node| !node.attributes.contains_key(&**attribute)) {
                return Err(format!("node {} has no attribute {attribute}", node.name));
            }
            Ok(faults.into_iter().map(|fault| scenario(vec![fault])).collect())
        }
        Failures::Nodes(most) | Failures::SplitNodes(most) => {
            let subsets = subsets(up.len(), *most)
                .ok_or_else(|| format!("{failures} makes more than {MOST} scenarios"))?;
            let fault = |index: &usize| Fault::Node(cluster.node(up[*index]).name.to_string());
            Ok(subsets.iter().map(|subset| scenario(subset.iter().map(fault).collect())).collect())
        }
    }
}

/// The non-empty subsets of `0..count` with up to `most` elements, by size; none if there are too many.
fn subsets(count: usize, most: usize) -> Option<Vec<Vec<usize>>> {
    let mut all = vec![Vec::new()];
    let mut next = 0;
    while let Some(subset) = all.get(next).filter(|subset| subset.len() < most).cloned() {
        let from = subset.last().map_or(0, |last| last + 1);
        all.extend((from..count).map(|added| [subset.as_slice(), &[added]].concat()));
        if all.len() > MOST {
            return None;
        }
        next += 1;
    }
    Some(all.split_off(1))
}

#[cfg(test)]
mod tests {
    use super::subsets;

    #[test]
    fn subsets_come_by_size_and_are_bounded() {
        let expected = [&[0][..], &[1], &[2], &[0, 1], &[0, 2], &[1, 2]];
        assert_eq!(subsets(3, 2).unwrap(), expected);
        assert_eq!(subsets(3, usize::MAX).unwrap().len(), 7);
        assert!(subsets(3, 0).unwrap().is_empty());
        assert_eq!(subsets(32, 16), None);
    }
}
