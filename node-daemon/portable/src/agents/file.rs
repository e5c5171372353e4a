//! The file of `save-agents`: an `agent` element for each installed agent, sorted by name. It contains the agent's
//! `resource-agent` element if that was saved.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use cib_model::{Document, Element, ElementId};
use cluster_policy::catalog::{Catalog, standard_of};
use policy_engine::lint::{AgentLookup, Agents};

const ROOT: &str = "agent-metadata";
const FORMAT: &str = "1";
// The lint gets a copy of all names for each agent that is missing.
const MAX_AGENTS: usize = 4096;
const MAX_NAME: usize = 255;
/// Descriptions are most of the metadata, and no check reads them.
const OMITTED: [&str; 8] =
    ["longdesc", "shortdesc", "desc", "getopt", "vendor-url", "symlink", "special", "version"];

pub(crate) struct Saved {
    pub path: PathBuf,
    document: Document,
    agents: BTreeMap<String, ElementId>,
}

impl Saved {
    pub fn read(path: &Path) -> io::Result<Saved> {
        let invalid = |text: String| Err(io::Error::other(text));
        let document = match Document::parse_bytes(&cluster_policy::input::read(path)?) {
            Ok(document) if document.root().name() == ROOT => document,
            Ok(_) => return invalid(format!("not a file of `save-agents`: expected <{ROOT}>")),
            Err(error) => return invalid(format!("not a file of `save-agents`: {error}")),
        };
        let format = document.root().attribute("format").unwrap_or_default();
        if format != FORMAT {
            return invalid(format!(
                "it has format '{format:.20}', but this version reads format {FORMAT}; upgrade, or run this version's `save-agents`"
            ));
        }
        let mut agents = BTreeMap::new();
        for entry in document.root().children() {
            let name = entry.attribute("name").unwrap_or_default();
            let fault = if entry.name() != "agent" || standard_of(name).is_none() {
                "expected an <agent> whose name starts with ocf: or stonith:".to_owned()
            } else if name.len() > MAX_NAME || agents.len() == MAX_AGENTS {
                format!("the limit is {MAX_AGENTS} agents, with names of {MAX_NAME} bytes")
            } else if agents.insert(name.to_owned(), entry.id()).is_some() {
                format!("{name} is listed twice")
            } else {
                continue;
            };
            return invalid(format!("line {}: {fault}", entry.line()));
        }
        Ok(Saved { path: path.to_owned(), document, agents })
    }
}

impl Catalog for Saved {
    fn names(&self, standard: &str) -> io::Result<Vec<String>> {
        Ok(self.agents.keys().filter(|it| standard_of(it) == Some(standard)).cloned().collect())
    }

    fn metadata(&self, agent: &str) -> io::Result<Document> {
        let entry = self.agents.get(agent).map(|id| self.document.element(*id));
        entry.and_then(|it| it.child("resource-agent")).map(Document::from_subtree).ok_or_else(
            || {
                let path = self.path.display();
                io::Error::other(format!(
                    "{path} lacks the metadata; run `save-agents` on a node again"
                ))
            },
        )
    }
}

impl Agents for Saved {
    fn lookup(&self, agent: &str) -> AgentLookup {
        self.find(agent).unwrap_or(AgentLookup::Unknown)
    }
}

pub(super) fn to_xml(agents: &BTreeMap<String, Option<Document>>) -> String {
    let mut file = Document::new(ROOT);
    file.set_attribute(file.root_id(), "format", FORMAT);
    for (name, metadata) in agents {
        let entry = file.append_element(file.root_id(), "agent");
        file.set_attribute(entry, "name", name);
        if let Some(metadata) = metadata {
            copy(&mut file, entry, metadata.root());
        }
    }
    file.to_xml()
}

/// Copies no text or comments. Attributes are sorted, so that their order never shows in a diff.
fn copy(file: &mut Document, parent: ElementId, source: Element<'_>) {
    let element = file.append_element(parent, source.name());
    let mut attributes = Vec::from_iter(source.attributes().filter(|it| !OMITTED.contains(&it.0)));
    attributes.sort_by_key(|&(name, _)| (name != "name", name));
    attributes.into_iter().for_each(|(name, value)| file.set_attribute(element, name, value));
    for child in source.children().filter(|it| !OMITTED.contains(&it.name())) {
        copy(file, element, child);
    }
}
