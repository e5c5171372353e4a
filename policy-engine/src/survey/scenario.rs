//! Failure scenarios.

use crate::cluster::Cluster;
use crate::cluster::node::NodeKind;
use crate::cluster::situation::Situation;
use crate::model::ids::{NodeId, ResourceId};
use crate::model::nearest::{did_you_mean, nearest};
use crate::model::role::Role;
use crate::simulate::quorum::Votes;
use crate::simulate::{Bounds, Event};
use serde::Serialize;
use std::collections::BTreeMap;
use std::fmt;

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
    /// How many simultaneous cluster node failures to simulate.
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
        let mut out: Vec<&str> = Vec::new();
        for fault in &self.faults {
            match fault {
                Fault::Node(node) => out.push(node),
                Fault::Domain { nodes, .. } => out.extend(nodes.iter().map(String::as_str)),
                Fault::Resource { .. } => {}
            }
        }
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
pub(super) fn all(cluster: &Cluster<'_>, survey: &Survey) -> Vec<Scenario> {
    let up = members_up(cluster);
    let name = |n: &NodeId| cluster.node(*n).name.to_string();
    let mut kinds: Vec<(Depth, Vec<Fault>)> = Vec::new();
    kinds.push((survey.nodes, up.iter().map(|n| Fault::Node(name(n))).collect()));
    for attribute in &survey.domains {
        kinds.push((survey.domain_depth, domains(cluster, &up, attribute).unwrap_or_default()));
    }
    if survey.resources > Depth::None {
        kinds.push((survey.resources, resource_faults(cluster)));
    }
    let quorate = cluster.quorate && survey.quorum == QuorumRule::Majority;
    let votes = Votes::of(cluster.document);
    let finish = |faults: Vec<Fault>| {
        let mut scenario = Scenario { faults, quorum_lost: false };
        let lost = scenario.nodes();
        scenario.quorum_lost = quorate && !lost.is_empty() && !votes.suffice_without(&lost);
        scenario
    };
    let mut out = Vec::new();
    for (depth, faults) in &kinds {
        if *depth >= Depth::Single {
            out.extend(faults.iter().map(|f| finish(vec![f.clone()])));
        }
    }
    for (depth, faults) in &kinds {
        if *depth < Depth::Pairs {
            continue;
        }
        for (i, first) in faults.iter().enumerate() {
            for second in &faults[i + 1..] {
                out.push(finish(vec![first.clone(), second.clone()]));
            }
        }
    }
    out
}

/// Cluster nodes and remote nodes that can fail. Guest nodes are resources, and fail with their hosts.
pub(crate) fn nodes_up<'c>(cluster: &'c Cluster<'_>) -> impl Iterator<Item = NodeId> + 'c {
    let is_up = |n: &NodeId| cluster.presence(*n).is_sound() && !cluster.is_guest(*n);
    cluster.node_order.iter().copied().filter(is_up)
}

/// The cluster nodes among them.
pub(super) fn members_up(cluster: &Cluster<'_>) -> Vec<NodeId> {
    nodes_up(cluster).filter(|n| cluster.node(*n).kind == NodeKind::Cluster).collect()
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

/// One fault for each value that an attribute has on these nodes.
pub(crate) fn domains(
    cluster: &Cluster<'_>,
    nodes: &[NodeId],
    attribute: &str,
) -> Result<Vec<Fault>, UnknownDomain> {
    let nodes = || nodes.iter().map(|node| cluster.node(*node));
    let mut domains: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for node in nodes() {
        if let Some(value) = node.attributes.get(attribute) {
            domains.entry(value.to_string()).or_default().push(node.name.to_string());
        }
    }
    if domains.is_empty() {
        let known = nodes().flat_map(|node| node.attributes.keys()).map(|name| &**name);
        let nearest = nearest(attribute, known).map(str::to_owned);
        return Err(UnknownDomain { attribute: attribute.to_owned(), nearest });
    }
    let domain = |(value, nodes)| Fault::Domain { attribute: attribute.to_owned(), value, nodes };
    Ok(domains.into_iter().map(domain).collect())
}

/// One fault per active instance.
fn resource_faults(cluster: &Cluster<'_>) -> Vec<Fault> {
    let mut out = Vec::new();
    for top in &cluster.order {
        for leaf in cluster.leaves(*top) {
            let r = cluster.resource(leaf);
            if r.flags.removed || !r.flags.managed {
                continue;
            }
            for node in &r.active_on {
                let n = cluster.node(*node);
                if n.online && !n.unclean {
                    out.push(Fault::Resource {
                        resource: r.history_name().to_owned(),
                        shown: r.printable_id().to_owned(),
                        node: n.name.to_string(),
                        interval_ms: monitor_interval(cluster, leaf),
                    });
                }
            }
        }
    }
    out
}

/// The interval of the monitor that watches a resource in its role.
pub(crate) fn monitor_interval(cluster: &Cluster<'_>, r: ResourceId) -> u64 {
    let res = cluster.resource(r);
    let promoted = res.current_role == Role::Promoted;
    let operations = &cluster.definitions[res.definition.index()].operations;
    let watches = |op: &&crate::cluster::resource::OperationDefinition<'_>| {
        let role = op.element.attribute("role").and_then(Role::parse);
        op.name == "monitor"
            && op.interval_ms > 0
            && op.enabled
            && role != Some(Role::Stopped)
            && promoted == (role == Some(Role::Promoted))
    };
    operations.iter().find(watches).map_or(0, |op| op.interval_ms)
}
