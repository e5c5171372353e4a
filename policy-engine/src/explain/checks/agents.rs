//! Resource agent metadata for lint checks.

use crate::cluster::Cluster;
use crate::cluster::resource::Resource;
use cib_model::scalar::{is_true, parse_boolean, parse_interval_ms};
use cib_model::{Document, Element};
use std::collections::BTreeMap;

/// Agents take these for parameters that they declare as boolean, such as `force_unmount` of `Filesystem`.
const THIRD_STATES: [&str; 2] = ["safe", "auto"];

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

impl Agents for BTreeMap<String, AgentLookup> {
    fn lookup(&self, agent: &str) -> AgentLookup {
        self.get(agent).cloned().unwrap_or(AgentLookup::Unknown)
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
    /// The deprecated name that this one replaces.
    pub obsoletes: Option<String>,
    pub deprecated: bool,
    private: bool,
    /// The declared type, such as `integer`.
    kind: String,
    default: String,
    options: Vec<String>,
}

impl Parameter {
    /// What the value should be, if it does not fit the declared type. Types are often declared loosely, so this
    /// ignores one that the default does not fit.
    pub fn expected(&self, value: &str) -> Option<String> {
        let misfit = |text: &str| match &*self.kind {
            "integer" if text.trim().parse::<i64>().is_err() => Some("a whole number".to_owned()),
            "second" if text.trim().parse::<i64>().is_err() => {
                Some("a whole number of seconds, without a unit".to_owned())
            }
            "boolean" if parse_boolean(text).is_none() && !THIRD_STATES.contains(&text) => {
                Some("true or false".to_owned())
            }
            "select"
                if !self.options.is_empty()
                    && !self.options.iter().any(|it| it.eq_ignore_ascii_case(text)) =>
            {
                Some(format!("one of {}", self.options.join(", ")))
            }
            _ => None,
        };
        let is_reliable = self.default.is_empty() || misfit(&self.default).is_none();
        misfit(value).filter(|_| is_reliable)
    }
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
            let content = element.child("content");
            let options = content.into_iter().flat_map(|it| it.children_named("option"));
            Parameter {
                name,
                obsoletes: element.attribute("obsoletes").map(str::to_owned),
                deprecated: is_true(element.attribute("deprecated"))
                    || element.child("deprecated").is_some(),
                private: is_true(element.attribute("private")),
                kind: content.and_then(|it| it.attribute("type")).unwrap_or_default().to_owned(),
                default: default.unwrap_or_default().to_owned(),
                options: options
                    .filter_map(|it| it.attribute("value"))
                    .map(str::to_owned)
                    .collect(),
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

    pub(super) fn has_action(&self, action: &str) -> bool {
        self.actions.iter().any(|(name, _)| name == action)
    }

    pub(super) fn parameter(&self, name: &str) -> Option<&Parameter> {
        self.parameters.iter().find(|it| it.name == name)
    }

    /// The parameters that the agent marks as private.
    pub fn private_parameters(&self) -> impl Iterator<Item = &str> {
        self.parameters.iter().filter(|it| it.private).map(|it| it.name.as_str())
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
            // These are in the program of an embedded node, which an apply asks for them.
            if cluster.resource(r).provider.is_some_and(cib_text::rust::is_provider) {
                continue;
            }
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
