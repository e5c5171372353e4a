//! The difference between two states of the cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use cib_model::settings::Settings;
use policy_engine::status::State;

use crate::{Failure, Node, NodeState, Role, Status};

/// One difference between two [`Status`] values.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
#[serde(tag = "change", content = "detail", rename_all = "snake_case")]
#[non_exhaustive]
#[allow(missing_docs, reason = "the variants document their fields")]
pub enum Change {
    /// The configuration has a new version.
    Configuration,
    /// Quorum was gained (true) or lost.
    Quorum(bool),
    /// The designated controller (DC) has changed to this node; `None` if there is no DC now.
    Dc(Option<String>),
    /// A node's membership state has changed. A node that the CIB does not list counts as offline.
    #[non_exhaustive]
    Node { node: String, from: NodeState, to: NodeState },
    /// A node entered or left standby.
    #[non_exhaustive]
    Standby { node: String, standby: bool },
    /// A node attribute (see [`Node::attributes`]) has a new value, or was deleted if `value` is `None`.
    #[non_exhaustive]
    Attribute { node: String, name: String, value: Option<String> },
    /// The role of a primitive on one node has changed. A move appears as a stop on one node and a start on another.
    #[non_exhaustive]
    Role { resource: String, node: String, from: Role, to: Role },
    /// An operation failed.
    Failure(Failure),
    /// A failure was cleaned up, expired or was replaced by a later one, or its node left.
    FailureCleared(Failure),
}

impl Status {
    /// The changes since an earlier status. Without a DC, only those of the configuration and the DC are known.
    pub fn changes_since(&self, earlier: &Status) -> Vec<Change> {
        self.changes_across(earlier, earlier)
    }

    /// `earlier` is `previous`, or the last status that had a DC.
    pub(crate) fn changes_across(&self, previous: &Status, earlier: &Status) -> Vec<Change> {
        let mut changes = Vec::new();
        if self.version().fields()[..2] != previous.version().fields()[..2] {
            changes.push(Change::Configuration);
        }
        if self.typed().is_known() && self.has_quorum() != earlier.has_quorum() {
            changes.push(Change::Quorum(self.has_quorum()));
        }
        if self.dc() != previous.dc() {
            changes.push(Change::Dc(self.dc().map(str::to_owned)));
        }
        if !self.typed().is_known() {
            return changes;
        }
        for (name, before, after) in differing(nodes(earlier), nodes(self)) {
            node_changes(name, before, after, &mut changes);
        }
        // A node that is not online lists no attributes, but keeps its permanent ones.
        changes.retain(|change| match change {
            Change::Attribute { node, name, value: None } => !is_only_hidden(self, node, name),
            _ => true,
        });
        let unlisted = if earlier.typed().is_known() { Role::Stopped } else { Role::Unknown };
        changes.extend(missing_in(self, earlier).map(Change::FailureCleared));
        changes.extend(missing_in(earlier, self).map(Change::Failure));
        for ((resource, node), from, to) in differing(roles(earlier), roles(self)) {
            let (from, to) = (from.unwrap_or(unlisted), to.unwrap_or(Role::Stopped));
            if from != to {
                changes.push(Change::Role {
                    resource: resource.into(),
                    node: node.into(),
                    from,
                    to,
                });
            }
        }
        changes
    }
}

fn nodes(status: &Status) -> BTreeMap<&str, &Node> {
    status.nodes().iter().map(|node| (node.name.as_str(), node)).collect()
}

/// By resource and node, because the numbers of anonymous clone instances are not stable.
fn roles(status: &Status) -> BTreeMap<(&str, &str), Role> {
    let typed = status.typed();
    let unknown = typed.instances().filter(|it| typed.is_known() && it.state == State::Unknown);
    let unknown = unknown
        .flat_map(|it| it.unprobed_on.iter().map(|node| ((it.name(), &**node), Role::Unknown)));
    let all = status.resources().iter();
    let active =
        all.flat_map(|part| part.nodes.iter().map(move |node| ((&*part.id, &**node), part.role)));
    unknown.chain(active).collect()
}

fn is_only_hidden(status: &Status, node: &str, attribute: &str) -> bool {
    let Some(node) = status.node(node).filter(|node| !node.is_online()) else { return false };
    Settings::at(status.cib(), crate::now()).permanent(&node.name).get(attribute).is_some()
}

fn attributes(node: Option<&Node>) -> BTreeMap<&String, &String> {
    node.into_iter().flat_map(|node| &node.attributes).collect()
}

/// The failures of `other` that `status` lacks.
fn missing_in(status: &Status, other: &Status) -> impl Iterator<Item = Failure> {
    other.failures().iter().filter(|failure| !status.failures().contains(failure)).cloned()
}

/// The keys whose values differ, with both values.
fn differing<K: Ord + Copy, V: PartialEq + Copy>(
    before: BTreeMap<K, V>,
    after: BTreeMap<K, V>,
) -> impl Iterator<Item = (K, Option<V>, Option<V>)> {
    let keys: BTreeSet<K> = before.keys().chain(after.keys()).copied().collect();
    keys.into_iter()
        .map(move |key| (key, before.get(&key).copied(), after.get(&key).copied()))
        .filter(|(_, before, after)| before != after)
}

fn node_changes(node: &str, before: Option<&Node>, after: Option<&Node>, out: &mut Vec<Change>) {
    let [from, to] = [before, after].map(|node| node.map_or(NodeState::Offline, |node| node.state));
    if from != to {
        out.push(Change::Node { node: node.into(), from, to });
    }
    let [was_standby, standby] = [before, after].map(|node| node.is_some_and(|node| node.standby));
    if was_standby != standby {
        out.push(Change::Standby { node: node.into(), standby });
    }
    for (name, _, value) in differing(attributes(before), attributes(after)) {
        out.push(Change::Attribute {
            node: node.into(),
            name: name.clone(),
            value: value.cloned(),
        });
    }
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Change::Configuration => f.write_str("configuration changed"),
            Change::Quorum(true) => f.write_str("quorum gained"),
            Change::Quorum(false) => f.write_str("quorum lost"),
            Change::Dc(Some(node)) => write!(f, "{node} is the DC"),
            Change::Dc(None) => f.write_str("no DC"),
            Change::Node { node, from, to } => write!(f, "{node}: {from} -> {to}"),
            Change::Standby { node, standby: true } => write!(f, "{node} entered standby"),
            Change::Standby { node, standby: false } => write!(f, "{node} left standby"),
            Change::Attribute { node, name, value: Some(value) } => {
                write!(f, "{node}: {name}={value}")
            }
            Change::Attribute { node, name, value: None } => write!(f, "{node}: {name} unset"),
            Change::Role { resource, node, from, to } => {
                write!(f, "{resource} on {node}: {from} -> {to}")
            }
            Change::Failure(failure) => failure.fmt(f),
            Change::FailureCleared(failure) => write!(f, "cleared: {failure}"),
        }
    }
}
