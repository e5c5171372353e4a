//! The agents of a node, whether it is asked directly or through a file.

use std::collections::BTreeSet;
use std::io;

use cib_model::Document;
use policy_engine::lint::{Agent, AgentLookup};

/// Units and init scripts have no parameters, and come with their services, which the host that checks a
/// configuration need not have.
pub const STANDARDS: [&str; 2] = ["ocf", "stonith"];

/// Agents have their full names here, such as `ocf:heartbeat:IPaddr2`.
pub trait Catalog {
    /// The installed agents of one of [`STANDARDS`].
    fn names(&self, standard: &str) -> io::Result<Vec<String>>;

    /// The `resource-agent` document of an agent that [`names`](Catalog::names) lists.
    fn metadata(&self, agent: &str) -> io::Result<Document>;

    /// An error is the reason why the agent cannot be checked.
    fn find(&self, agent: &str) -> io::Result<AgentLookup> {
        let Some(standard) = standard_of(agent) else { return Ok(AgentLookup::Unknown) };
        let installed = self.names(standard)?;
        if !installed.iter().any(|name| name == agent) {
            return Ok(AgentLookup::Missing { installed });
        }
        Ok(AgentLookup::Found(Agent::from_metadata(&self.metadata(agent)?)))
    }
}

/// An agent's standard, if it is one of [`STANDARDS`].
pub fn standard_of(agent: &str) -> Option<&str> {
    Some(agent.split_once(':')?.0).filter(|standard| STANDARDS.contains(standard))
}

/// Parses an agent's output.
pub fn document(output: &[u8]) -> io::Result<Document> {
    let parsed = Document::parse(&String::from_utf8_lossy(output)).ok();
    let metadata = parsed.filter(|it| it.root().name() == "resource-agent");
    metadata.ok_or_else(|| io::Error::other("the metadata is malformed"))
}

/// The agents that a CIB's primitives and templates name.
pub fn used_by(cib: &Document) -> BTreeSet<String> {
    let resources = cib.elements().filter(|it| matches!(it.name(), "primitive" | "template"));
    let names = resources.map(|resource| {
        let parts = ["class", "provider", "type"].iter().filter_map(|it| resource.attribute(it));
        Vec::from_iter(parts).join(":")
    });
    names.collect()
}
