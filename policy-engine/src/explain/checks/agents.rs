//! Resource agent metadata for lint checks.

use crate::cluster::Cluster;
use crate::cluster::resource::Resource;
use cib_model::scalar::{is_true, parse_interval_ms};
use cib_model::{Document, Element};
use std::collections::BTreeMap;

/// A source of agent metadata. This crate runs no agent itself.
pub trait Agents {
    /// Looks an agent up by its full name, such as `ocf:heartbeat:IPaddr2` or `stonith:fence_ipmilan`.
    fn lookup(&self, agent: &str) -> AgentLookup;
}

/// An [`Agents`] source without any metadata. Checks that need metadata are skipped.
#[derive(Debug, Clone, Copy, Default)]
pub struct NoAgents;

impl Agents for NoAgents {
    fn lookup(&self, _: &str) -> AgentLookup {
        AgentLookup::Unknown
    }
}

/// The result of looking up a resource agent's metadata.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum AgentLookup {
    /// The agent is installed, and this is its metadata.
    Found(Agent),
    /// The agent is not installed on this host.
    Missing {
        /// The full names of the installed agents of the same standard.
        installed: Vec<String>,
    },
    /// No information is available, so checks for this agent are skipped.
    Unknown,
}

/// The parameters and actions of an agent.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Agent {
    pub(super) parameters: Vec<Parameter>,
    /// Names, with the advised timeouts in milliseconds.
    pub(super) actions: Vec<(String, Option<u64>)>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Parameter {
    pub name: String,
    /// Whether the agent parameter is required and has no default.
    pub required: bool,
    pub unique: bool,
}

impl Agent {
    /// Reads the `resource-agent` document that an agent prints for `meta-data`.
    pub fn from_metadata(metadata: &Document) -> Agent {
        let listed = |list, item: &'static str| {
            let list = metadata.root().child(list).into_iter();
            let items = list.flat_map(move |list| list.children_named(item));
            items.filter_map(|item| Some((item.attribute("name")?.to_owned(), item)))
        };
        let parameter = |(name, element): (String, Element<'_>)| {
            let default = element.child("content").and_then(|content| content.attribute("default"));
            Parameter {
                name,
                required: is_true(element.attribute("required"))
                    && default.is_none_or(str::is_empty),
                unique: is_true(element.attribute("unique"))
                    || element.attribute("unique-group").is_some(),
            }
        };
        let action = |(name, element): (String, Element<'_>)| {
            (name, element.attribute("timeout").and_then(|text| parse_interval_ms(text).ok()))
        };
        Agent {
            parameters: listed("parameters", "parameter").map(parameter).collect(),
            actions: listed("actions", "action").map(action).collect(),
        }
    }

    /// The shortest timeout that the agent advises for an action, in milliseconds.
    pub fn timeout_ms(&self, action: &str) -> Option<u64> {
        self.actions.iter().filter(|(name, _)| name == action).filter_map(|(_, ms)| *ms).min()
    }
}

/// Such as `ocf:heartbeat:IPaddr2`.
pub(super) fn full_name(resource: &Resource<'_>) -> String {
    let parts = [Some(resource.class), resource.provider, Some(resource.agent)];
    Vec::from_iter(parts.into_iter().flatten()).join(":")
}

/// The agents of a cluster, each looked up once.
pub(super) struct Cache(BTreeMap<String, AgentLookup>);

impl Cache {
    pub fn new(cluster: &Cluster<'_>, agents: &dyn Agents) -> Cache {
        let mut known = BTreeMap::new();
        for r in super::primitives::configured(cluster) {
            known
                .entry(full_name(cluster.resource(r)))
                .or_insert_with_key(|name| agents.lookup(name));
        }
        Cache(known)
    }

    pub fn get(&self, agent: &str) -> &AgentLookup {
        self.0.get(agent).unwrap_or(&AgentLookup::Unknown)
    }

    pub fn timeout_ms(&self, agent: &str, action: &str) -> Option<u64> {
        let AgentLookup::Found(agent) = self.get(agent) else { return None };
        agent.timeout_ms(action)
    }
}
