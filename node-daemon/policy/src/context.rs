use std::io::{ErrorKind, Read};
use std::net::IpAddr;
use std::path::{Path, PathBuf};

use cib_model::configuration::{OnConflict, Secrets, ValueSource};
use cib_model::{DateTime, Document};
use cluster_infrastructure::Votes;
use policy_engine::lint::{AgentLookup, Agents, NoAgents};

use crate::{Ring, Store};

/// Longest secret that is read from a file, in bytes.
const MAX_SECRET: u64 = 64 * 1024;

/// The inputs that checks need besides the policy: the time, agent metadata and secrets.
pub struct Context<'c> {
    pub(crate) now: DateTime,
    pub(crate) agents: &'c dyn Agents,
    pub(crate) progress: &'c dyn Fn(usize, usize),
    /// Where secret files are; `None` if secrets are not read.
    directory: Option<PathBuf>,
    /// Those that an earlier plan has read.
    pub(crate) known_secrets: &'c [(ValueSource, String)],
    pub(crate) votes: Option<Votes>,
    pub(crate) ring: Vec<IpAddr>,
    pub(crate) on_conflict: OnConflict,
    pub(crate) cluster: Option<&'c dyn Store>,
    pub(crate) checks_installed: bool,
}

impl std::fmt::Debug for Context<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Context")
            .field("now", &self.now)
            .field("directory", &self.directory)
            .finish_non_exhaustive()
    }
}

impl<'c> Context<'c> {
    /// Creates a context that evaluates date-based rules at `now`, has no agent metadata, and reads no secrets.
    pub fn at(now: DateTime) -> Context<'c> {
        Context {
            now,
            agents: &NoAgents,
            progress: &|_, _| {},
            directory: None,
            known_secrets: &[],
            votes: None,
            ring: Vec::new(),
            on_conflict: OnConflict::Refuse,
            cluster: None,
            checks_installed: true,
        }
    }

    /// Uses a cluster's real votes instead of those that the policy assumes.
    #[must_use]
    pub fn votes(self, votes: Option<Votes>) -> Context<'c> {
        Context { votes, ..self }
    }

    /// Plans for the running cluster behind `store`: with its real votes and addresses, and with a check that its nodes
    /// have the new agents. [`Applied::wait`](crate::Applied::wait) then clears the failures of redefined resources.
    #[must_use]
    pub fn cluster(self, store: &'c dyn Store) -> Context<'c> {
        let Ring { votes, addresses } = store.ring().unwrap_or_default();
        let cluster = Some(store).filter(|store| store.is_live());
        Context { votes: self.votes.or(votes), ring: addresses, cluster, ..self }
    }

    /// Sets whether the nodes of a [cluster](Context::cluster) are asked for their agents, as they are by default.
    #[must_use]
    pub fn check_installed(self, checks_installed: bool) -> Context<'c> {
        Context { checks_installed, ..self }
    }

    /// Sets what a plan does if the policy contradicts an agent. By default it cannot be applied.
    #[must_use]
    pub fn on_conflict(self, on_conflict: OnConflict) -> Context<'c> {
        Context { on_conflict, ..self }
    }

    /// Lints parameters and operations against the metadata of these agents.
    #[must_use]
    pub fn agents(self, agents: &'c dyn Agents) -> Context<'c> {
        Context { agents, ..self }
    }

    /// Sets a callback that receives the number of failure scenarios simulated so far, and their total.
    #[must_use]
    pub fn progress(self, progress: &'c dyn Fn(usize, usize)) -> Context<'c> {
        Context { progress, ..self }
    }

    /// Reads secrets from the environment and from files. A relative path starts at `directory`.
    #[must_use]
    pub fn secrets(self, directory: impl Into<PathBuf>) -> Context<'c> {
        Context { directory: Some(directory.into()), ..self }
    }

    /// Recognises the secrets of a CIB, with the parameters that its agents mark as private.
    pub fn secrets_in(&self, cib: &Document) -> Secrets {
        let mut secrets = Secrets::of(cib);
        for name in crate::catalog::used_by(cib) {
            if let AgentLookup::Found(agent) = self.agents.lookup(&name) {
                secrets.names.extend(agent.private_parameters().map(str::to_owned));
            }
        }
        secrets
    }

    /// CI systems pass a secret that is not configured as an empty variable, so that counts as unset.
    pub(crate) fn secret(&self, source: &ValueSource) -> Result<Option<String>, String> {
        let Some(directory) = &self.directory else { return Ok(None) };
        match source {
            ValueSource::Env(name) => {
                match std::env::var_os(name).filter(|value| !value.is_empty()) {
                    Some(value) => {
                        value.into_string().map(Some).map_err(|_| format!("${name} is not UTF-8"))
                    }
                    None => Ok(None),
                }
            }
            ValueSource::File(name) => {
                let path = directory.join(name);
                match read_secret(&path) {
                    Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
                    result => {
                        result.map(Some).map_err(|error| format!("{}: {error}", path.display()))
                    }
                }
            }
            _ => Ok(None),
        }
    }
}

fn read_secret(path: &Path) -> std::io::Result<String> {
    let mut text = String::new();
    std::fs::File::open(path)?.take(MAX_SECRET + 1).read_to_string(&mut text)?;
    let secret = text.trim_start_matches('\u{feff}').trim_end_matches(['\r', '\n']);
    if secret.is_empty() || text.len() as u64 > MAX_SECRET {
        return Err(std::io::Error::other("a secret must have between 1 byte and 64 KiB"));
    }
    Ok(secret.to_owned())
}
