//! Where the checks get the metadata of agents: from this host, or from a file that `save-agents` wrote on a node.

mod crm_resource;
mod file;
mod save;

pub(crate) use crm_resource::CrmResource;
pub(crate) use file::Saved;
pub use save::SaveArguments;
pub(crate) use save::save;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use cib_model::Document;
use cib_model::configuration::Secrets;
use clap::Args;
use cluster_policy::Context;
use cluster_policy::catalog::Catalog;
use cluster_types::files::FileError;
use policy_engine::lint::{AgentLookup, Agents};

use crate::host::Host;

const FILE_NAME: &str = "agent-metadata.xml";

fn beside(input: &Path) -> PathBuf {
    input.with_file_name(FILE_NAME)
}

#[derive(Debug, Clone, Args)]
pub struct AgentsArguments {
    /// Agents' metadata from `save-agents` [default: agent-metadata.xml beside the input, if it exists]
    #[arg(long, value_name = "FILE")]
    agents: Option<PathBuf>,
}

impl AgentsArguments {
    pub(crate) fn saved(&self, input: Option<&Path>) -> Result<Option<Saved>, FileError> {
        let path = self.agents.clone().or_else(|| input.map(beside).filter(|it| it.is_file()));
        path.map(|path| Saved::read(&path).map_err(FileError::at(&path))).transpose()
    }
}

pub(crate) fn secrets_in(cib: &Document, agents: &dyn Agents) -> Secrets {
    Context::at(cluster_policy::time::now()).agents(agents).secrets_in(cib)
}

/// Looks each agent up once, and records those that cannot be checked. The default knows no agent and has no notes.
#[derive(Default)]
pub(crate) struct Metadata {
    /// Takes precedence.
    installed: Option<Box<dyn Catalog>>,
    saved: Option<Saved>,
    results: RefCell<BTreeMap<String, io::Result<AgentLookup>>>,
}

impl Metadata {
    /// Offline, a file replaces the installed agents, so that the result is the same on every host.
    pub fn new(host: &dyn Host, saved: Option<Saved>, is_live: bool) -> Metadata {
        let installed = (is_live || saved.is_none()).then(|| host.agents());
        Metadata { installed, saved, ..Metadata::default() }
    }

    /// The installed agents always count, so that an outdated file reveals no secret.
    pub fn secrets_in(&self, host: &dyn Host, cib: &Document) -> Secrets {
        let mut secrets = secrets_in(cib, self);
        if self.installed.is_none() {
            secrets.names.extend(secrets_in(cib, &Metadata::new(host, None, true)).names);
        }
        secrets
    }

    /// Whether there is a file, and it lacks metadata that was looked up.
    pub fn is_incomplete(&self) -> bool {
        self.saved.is_some() && self.results.borrow().values().any(Result::is_err)
    }

    /// Names the file, and after `consequence` the agents without metadata.
    pub fn notes(&self, consequence: &str) -> Vec<String> {
        let source = self.saved.iter().map(|saved| match (saved.path.display(), &self.installed) {
            (path, None) => format!("using the agents in {path}"),
            (path, Some(_)) => format!("this node's agents take precedence over those in {path}"),
        });
        let results = self.results.borrow();
        let mut by_cause = BTreeMap::<_, Vec<&str>>::new();
        for (agent, result) in &*results {
            let cause = match result {
                Ok(_) => continue,
                Err(error) if error.kind() == io::ErrorKind::NotFound => format!(
                    "{error}; run `save-agents` on a node, and put its {FILE_NAME} beside the input"
                ),
                Err(error) => error.to_string(),
            };
            by_cause.entry(cause).or_default().push(agent);
        }
        let unchecked = by_cause
            .into_iter()
            .map(|(cause, agents)| format!("{consequence} for {}: {cause}", agents.join(", ")));
        source.chain(unchecked).collect()
    }

    fn find(&self, agent: &str) -> io::Result<AgentLookup> {
        match (self.installed.as_ref().map(|it| it.find(agent)), &self.saved) {
            (Some(Err(error)), Some(saved)) => match saved.find(agent) {
                found @ Ok(AgentLookup::Found(_)) => found,
                _ => Err(error),
            },
            (Some(result), _) => result,
            (None, Some(saved)) => saved.find(agent),
            (None, None) => Ok(AgentLookup::Unknown),
        }
    }
}

impl Agents for Metadata {
    fn lookup(&self, agent: &str) -> AgentLookup {
        let mut results = self.results.borrow_mut();
        let result = results.entry(agent.to_owned()).or_insert_with(|| self.find(agent));
        result.as_ref().map_or(AgentLookup::Unknown, Clone::clone)
    }
}
