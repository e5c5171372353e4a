//! Failure scenarios.

use super::faults::{domains, nodes_up, resource_faults};
use crate::cluster::Cluster;
use crate::model::ids::NodeId;
use crate::model::infrastructure::{Model, Partition};
use crate::model::nearest::did_you_mean;
use crate::simulate::membership::members;
use crate::simulate::{Bounds, Event};
use serde::Serialize;
use std::fmt;

/// More would take hours.
pub(crate) const MOST_SCENARIOS: usize = 100_000;

/// A survey selects more pairs of failures than can be simulated.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "{0} pairs of failures exceed the limit of {MOST_SCENARIOS} scenarios; survey single failures"
)]
pub struct TooManyPairs(usize);

/// How many simultaneous failures of one kind to simulate.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub enum Depth {
    /// No failures of this kind.
    None,
    /// Every single failure.
    Single,
    /// Every single failure, and every pair of simultaneous failures.
    Pairs,
}

/// How quorum is determined after simulated node failures.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub enum QuorumRule {
    /// Quorum is retained while more than half of the configured cluster nodes are online, or one of two (as with
    /// `two_node`).
    Majority,
    /// The quorum state does not change.
    Keep,
}

/// Selects the failures that a survey simulates.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Survey {
    /// How many simultaneous cluster node failures to simulate. Remote nodes fail only singly.
    pub nodes: Depth,
    /// How many simultaneous resource failures (a monitor returns "not running") to simulate.
    pub resources: Depth,
    /// Node attributes whose values are fault domains: all nodes with the same value are lost together.
    pub domains: Vec<String>,
    /// How many fault domains of one attribute fail at the same time.
    pub domain_depth: Depth,
    /// How quorum is determined after node failures.
    pub quorum: QuorumRule,
    /// The limits that stop a scenario that does not become stable.
    pub bounds: Bounds,
}

impl Default for Survey {
    /// All nodes and pairs of nodes; quorum by majority.
    fn default() -> Survey {
        Survey {
            nodes: Depth::Pairs,
            resources: Depth::None,
            domains: Vec::new(),
            domain_depth: Depth::Pairs,
            quorum: QuorumRule::Majority,
            bounds: Bounds::default(),
        }
    }
}

/// One simulated failure: of a node, a resource or a fault domain.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub enum Fault {
    /// A node is lost.
    Node(String),
    /// A resource is found not running.
    Resource {
        /// The resource's id in the operation history.
        resource: String,
        /// The resource's id for display.
        shown: String,
        /// The name of the node on which the resource runs.
        node: String,
        /// The interval in milliseconds of the monitor that detects the failure; 0 if the resource has no recurring
        /// monitor.
        interval_ms: u64,
    },
    /// All nodes of a fault domain are lost.
    Domain {
        /// The node attribute that defines the fault domains.
        attribute: String,
        /// The value that the attribute has on these nodes.
        value: String,
        /// The names of the nodes.
        nodes: Vec<String>,
    },
}

impl Fault {
    pub(crate) fn nodes(&self) -> &[String] {
        match self {
            Fault::Node(node) => std::slice::from_ref(node),
            Fault::Domain { nodes, .. } => nodes,
            Fault::Resource { .. } => &[],
        }
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Fault::Node(node) => f.write_str(node),
            Fault::Resource { shown, node, .. } => write!(f, "{shown}@{node}"),
            Fault::Domain { attribute, value, .. } => write!(f, "{attribute}={value}"),
        }
    }
}

/// A set of simultaneous failures.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Scenario {
    /// The failures, which occur at the same time.
    pub faults: Vec<Fault>,
    /// Whether the failures also cause loss of quorum.
    pub quorum_lost: bool,
}

impl fmt::Display for Scenario {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (i, fault) in self.faults.iter().enumerate() {
            if i > 0 {
                f.write_str(" + ")?;
            }
            write!(f, "{fault}")?;
        }
        Ok(())
    }
}

impl Scenario {
    /// The names of the nodes that fail in this scenario.
    pub fn nodes(&self) -> Vec<&str> {
        let mut out: Vec<&str> =
            self.faults.iter().flat_map(Fault::nodes).map(String::as_str).collect();
        out.sort_unstable();
        out.dedup();
        out
    }

    /// The display ids of the resources that fail directly, rather than through the loss of their node.
    pub fn resources(&self) -> impl Iterator<Item = &str> {
        self.faults.iter().filter_map(|fault| match fault {
            Fault::Resource { shown, .. } => Some(shown.as_str()),
            _ => None,
        })
    }

    /// Converts the scenario to simulation events.
    pub fn events(&self) -> Vec<Event> {
        let mut out = Vec::new();
        if self.quorum_lost {
            out.push(Event::Quorum(false));
        }
        out.extend(self.nodes().into_iter().map(|node| Event::NodeFails(node.to_owned())));
        for fault in &self.faults {
            if let Fault::Resource { resource, node, interval_ms, .. } = fault {
                out.push(Event::Result(format!("{resource}_monitor_{interval_ms}@{node}=7")));
            }
        }
        out
    }
}

/// All scenarios of a survey: singles before pairs, nodes before domains before resources.
pub(super) fn all(
    cluster: &Cluster<'_>,
    survey: &Survey,
    model: &dyn Model,
) -> (Vec<Scenario>, Option<TooManyPairs>) {
    let up: Vec<NodeId> = nodes_up(cluster).collect();
    let name = |n: &NodeId| cluster.node(*n).name.to_string();
    let mut kinds: Vec<(Depth, Vec<Fault>)> = Vec::new();
    // Remote nodes have no votes, and there may be hundreds, so they fail only singly.
    for (depth, is_remote) in [(survey.nodes, false), (survey.nodes.min(Depth::Single), true)] {
        let nodes = up.iter().filter(|n| cluster.node(**n).is_pacemaker_remote() == is_remote);
        kinds.push((depth, nodes.map(|n| Fault::Node(name(n))).collect()));
    }
    for attribute in &survey.domains {
        kinds.push((survey.domain_depth, domains(cluster, &up, attribute).unwrap_or_default()));
    }
    if survey.resources > Depth::None {
        kinds.push((survey.resources, resource_faults(cluster)));
    }
    let quorate = cluster.quorate && survey.quorum == QuorumRule::Majority;
    let before = &members(cluster.document);
    let finish = |faults: Vec<Fault>| {
        let mut scenario = Scenario { faults, quorum_lost: false };
        let lost = scenario.nodes();
        let members =
            &Vec::from_iter(before.iter().filter(|node| !lost.contains(&node.as_str())).cloned());
        let partition = Partition { before, had_quorum: true, members, rivals: &[] };
        scenario.quorum_lost =
            quorate && members != before && !model.quorum(&partition).decision.is_possible();
        scenario
    };
    let mut out = Vec::new();
    for (depth, faults) in &kinds {
        if *depth >= Depth::Single {
            out.extend(faults.iter().map(|f| finish(vec![f.clone()])));
        }
    }
    kinds.retain(|(depth, _)| *depth == Depth::Pairs);
    let pairs =
        kinds.iter().map(|(_, faults)| faults.len() * faults.len().saturating_sub(1) / 2).sum();
    if pairs > MOST_SCENARIOS {
        return (out, Some(TooManyPairs(pairs)));
    }
    for (_, faults) in &kinds {
        for (i, first) in faults.iter().enumerate() {
            for second in &faults[i + 1..] {
                out.push(finish(vec![first.clone(), second.clone()]));
            }
        }
    }
    (out, None)
}

/// A requested fault domain attribute that no online node has.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("no node that is up has the attribute {attribute}{}", did_you_mean(nearest.as_deref()))]
#[non_exhaustive]
pub struct UnknownDomain {
    /// The name as it was given.
    pub attribute: String,
    /// An existing attribute with a similar name, as a suggestion.
    pub nearest: Option<String>,
}
