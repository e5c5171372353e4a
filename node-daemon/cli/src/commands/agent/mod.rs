//! `agent`: lists and describes the agents that are installed on this host.

pub mod cli;

use cib_model::scalar::is_true;
use cib_model::{Document, Element};
use cluster_admin::installed;
use lrm::agent::Standard;
use lrm::metadata::AgentMetadata;
use serde::Serialize;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("no agent on this host matches {name}{}", nearest.iter().map(|it| format!("; did you mean {it}?")).collect::<String>())]
    NotInstalled { name: String, nearest: Option<String> },
    #[error("several agents have that name; choose one of {}", .0.join(", "))]
    Ambiguous(Vec<String>),
    #[error("cannot read the metadata of {agent}: {source}")]
    Metadata { agent: String, source: Box<dyn std::error::Error + Send + Sync> },
}

/// An agent's metadata. Its JSON form is the output of `agent describe --json`.
#[derive(Debug, Serialize)]
pub struct Description {
    pub agent: String,
    pub summary: String,
    pub description: String,
    /// The required ones first, and the deprecated ones last.
    pub parameters: Vec<Parameter>,
    pub actions: Vec<Action>,
}

#[derive(Debug, Serialize)]
pub struct Parameter {
    pub name: String,
    #[serde(rename = "type")]
    pub kind: Option<String>,
    /// The configuration has to set it.
    pub required: bool,
    pub deprecated: bool,
    pub default: Option<String>,
    /// The allowed values, if the agent lists them.
    pub values: Vec<String>,
    pub description: String,
}

/// An action, with the settings that the agent advises.
#[derive(Debug, Serialize)]
pub struct Action {
    pub name: String,
    pub role: Option<String>,
    pub timeout_ms: Option<u128>,
    pub interval_ms: Option<u128>,
}

/// The agents whose full name, such as `ocf:heartbeat:IPaddr2`, contains `text` in any case.
pub fn list(text: &str) -> Result<Vec<String>, Error> {
    let (all, part) = (all(), text.to_lowercase());
    let found = Vec::from_iter(all.iter().filter(|it| it.to_lowercase().contains(&part)).cloned());
    if found.is_empty() && !text.is_empty() { Err(not_installed(text, &all)) } else { Ok(found) }
}

/// Describes an agent. The last part of its name is enough if no other agent has it.
pub fn describe(name: &str) -> Result<Description, Error> {
    let all = all();
    let is_named =
        |agent: &&String| [agent, kind(agent)].iter().any(|it| it.eq_ignore_ascii_case(name));
    let agent = match Vec::from_iter(all.iter().filter(is_named).cloned()) {
        // Instances of template units are not listed.
        found if found.iter().any(|it| it == name) || name.starts_with("systemd:") => {
            name.to_owned()
        }
        found if found.len() > 1 => return Err(Error::Ambiguous(found)),
        mut found => found.pop().ok_or_else(|| not_installed(name, &all))?,
    };
    read(&agent).map_err(|source| Error::Metadata { agent, source })
}

fn all() -> Vec<String> {
    let standards = [Standard::Ocf, Standard::Stonith, Standard::Systemd, Standard::Lsb];
    standards.iter().flat_map(installed::full_names).collect()
}

fn kind(agent: &str) -> &str {
    agent.rsplit(':').next().unwrap_or(agent)
}

fn not_installed(name: &str, all: &[String]) -> Error {
    let close = policy_engine::nearest(kind(name), all.iter().map(|it| kind(it)));
    let nearest = all.iter().find(|it| Some(kind(it)) == close).cloned();
    Error::NotInstalled { name: name.to_owned(), nearest }
}

fn read(agent: &str) -> Result<Description, Box<dyn std::error::Error + Send + Sync>> {
    let xml = installed::metadata(agent.parse()?)?;
    let (metadata, document) = (AgentMetadata::from_xml(&xml)?, Document::parse(&xml)?);
    let parameter = |it: lrm::metadata::Parameter| {
        let mut elements = document.root().child("parameters")?.children_named("parameter");
        let element = elements.find(|element| element.attribute("name") == Some(&it.name))?;
        let deprecated =
            is_true(element.attribute("deprecated")) || element.child("deprecated").is_some();
        let is_set_by_fencer =
            agent.starts_with("stonith:") && matches!(&*it.name, "action" | "plug" | "port");
        let default = it.default.filter(|value| !value.is_empty());
        let options = element.child("content").into_iter().flat_map(Element::children);
        Some(Parameter {
            name: it.name,
            kind: it.content,
            required: it.required && default.is_none() && !deprecated && !is_set_by_fencer,
            deprecated,
            default,
            values: options.filter_map(|it| it.attribute("value")).map(str::to_owned).collect(),
            description: if it.long.is_empty() { it.short } else { it.long },
        })
    };
    let mut parameters: Vec<_> = metadata.parameters.into_iter().filter_map(parameter).collect();
    parameters.sort_by_key(|it| (it.deprecated, !it.required));
    let actions = metadata.actions.into_iter().map(|it| Action {
        name: it.name,
        role: it.role,
        timeout_ms: it.timeout.map(|time| time.as_millis()),
        interval_ms: it.interval.map(|time| time.as_millis()),
    });
    // Fence agents have it as an attribute.
    let summary = document.root().attribute("shortdesc").map_or(metadata.short, str::to_owned);
    let (agent, description) = (agent.to_owned(), metadata.long);
    Ok(Description { agent, summary, description, parameters, actions: actions.collect() })
}
