//! The agents that are installed on this host, and their metadata.

use std::collections::HashMap;
use std::io;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use cib_model::Document;
use cib_model::configuration::Secrets;
use cluster_policy::Context;
use cluster_policy::catalog::{self, Catalog};
use fencing::agent::normalised_xml;
use fencing::name::AgentName;
use fencing::outcome::ExecutionStatus;
use fencing::process::{ask_agent, installed_plugins};
use fencing::secret::Parameters;
use lrm::agent::{AgentSpec, Standard};
use lrm::driver::{AgentPaths, Driver, DriverConfig};
use lrm::executor::EventKind;
use lrm::metadata::systemd_metadata;
use lrm::operation::ClientId;
use policy_engine::lint::{AgentLookup, Agents};

use crate::bus;

/// Names the directory of fence agents, if it is not the usual one.
const AGENTS_VARIABLE: &str = "UNDERSTUDY_FENCE_AGENTS";

/// Why an agent has no metadata. The first three have Pacemaker's texts.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("No such device")]
    NoFenceAgent,
    #[error("Timer expired")]
    Timeout,
    #[error("No data available")]
    Empty,
    #[error("systemd unit {0} not found")]
    NoUnit(String),
    /// The agent or systemd failed, or the metadata is malformed.
    #[error(transparent)]
    Query(Box<dyn std::error::Error + Send + Sync>),
}

/// The agent search paths, from the environment.
pub fn paths() -> AgentPaths {
    let mut paths = AgentPaths::default();
    if let Some(directory) = std::env::var_os(AGENTS_VARIABLE) {
        paths.fence = directory.into();
    }
    paths
}

/// Names of units; none without systemd.
pub fn units() -> Vec<String> {
    bus::units()
}

/// The installed agents of a standard; for `stonith`, the Linux-HA plugins first.
pub fn names(standard: &Standard, provider: Option<&str>, units: &[String]) -> Vec<String> {
    let mut names = paths().agents(Some(standard), provider, units).unwrap_or_default();
    if *standard == Standard::Stonith {
        names.splice(0..0, plugins());
    }
    names
}

/// The installed agents of a standard, such as `ocf:heartbeat:IPaddr2`.
pub fn full_names(standard: &Standard) -> Vec<String> {
    let units = if *standard == Standard::Systemd { units() } else { Vec::new() };
    let prefixed = |prefix: String, provider: Option<&str>| {
        names(standard, provider, &units).into_iter().map(move |kind| format!("{prefix}:{kind}"))
    };
    match standard {
        Standard::Ocf => {
            paths().providers().iter().flat_map(|p| prefixed(format!("ocf:{p}"), Some(p))).collect()
        }
        _ => prefixed(standard.name().to_owned(), None).collect(),
    }
}

/// An agent's metadata.
///
/// # Errors
/// When the agent does not exist or returns no metadata.
pub fn metadata(agent: AgentSpec) -> Result<String, Error> {
    match agent.standard() {
        Standard::Stonith => fence_metadata(agent.kind()),
        Standard::Systemd => of_unit(agent.kind()),
        _ => ask(agent),
    }
}

/// A unit's description, in the form of an agent's metadata.
fn of_unit(unit: &str) -> Result<String, Error> {
    let found = bus::describe(unit).map_err(Error::Query)?;
    let description = found.ok_or_else(|| Error::NoUnit(unit.to_owned()))?;
    Ok(systemd_metadata(unit, Some(&description)))
}

fn ask(agent: AgentSpec) -> Result<String, Error> {
    let config = DriverConfig { paths: paths(), ..DriverConfig::default() };
    let mut driver = Driver::new(config).map_err(|error| Error::Query(error.into()))?;
    driver.metadata(ClientId(1), Arc::new(agent)).map_err(|error| Error::Query(error.into()))?;
    loop {
        driver.turn(None).map_err(|error| Error::Query(error.into()))?;
        while let Some(event) = driver.poll_event() {
            if let EventKind::Metadata { result, .. } = event.kind {
                return result.map_err(|reason| Error::Query(reason.into()));
            }
        }
    }
}

/// The names of the installed Linux-HA plugins.
pub fn plugins() -> Vec<String> {
    installed_plugins(&paths().fence).iter().map(ToString::to_string).collect()
}

/// A fence agent's metadata.
///
/// # Errors
/// When the agent does not exist or its metadata is invalid.
pub fn fence_metadata(agent: &str) -> Result<String, Error> {
    // `stonith` invents metadata for a plugin that does not exist.
    let may_exist = |name: &AgentName| !name.is_plugin() || plugins().iter().any(|p| p == agent);
    let agent = AgentName::new(agent).ok().filter(may_exist).ok_or(Error::NoFenceAgent)?;
    let mut parameters = Parameters::new();
    parameters.set("action".to_owned(), "metadata".to_owned());
    let outcome = ask_agent(&paths().fence, &agent, &parameters, Duration::from_secs(10)).outcome;
    match outcome.status {
        ExecutionStatus::NotInstalled => Err(Error::NoFenceAgent),
        ExecutionStatus::Timeout => Err(Error::Timeout),
        _ if outcome.output.trim().is_empty() => Err(Error::Empty),
        _ if agent.is_plugin() => Ok(outcome.output),
        _ => normalised_xml(&outcome.output).map_err(|error| Error::Query(error.into())),
    }
}

/// The agents that are installed on this node. Each is asked for its metadata once.
#[derive(Debug, Default)]
pub struct InstalledAgents(Mutex<HashMap<String, AgentLookup>>);

impl Agents for InstalledAgents {
    fn lookup(&self, agent: &str) -> AgentLookup {
        let mut known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let ask = || self.find(agent).unwrap_or(AgentLookup::Unknown);
        known.entry(agent.to_owned()).or_insert_with(ask).clone()
    }
}

impl Catalog for InstalledAgents {
    fn names(&self, standard: &str) -> io::Result<Vec<String>> {
        Ok(full_names(&Standard::from_name(standard)))
    }

    fn metadata(&self, agent: &str) -> io::Result<Document> {
        let text = metadata(agent.parse().map_err(io::Error::other)?).map_err(io::Error::other)?;
        catalog::document(text.as_bytes())
    }
}

/// A function of agent and operation that gives the advised timeout in milliseconds.
pub fn advised_timeouts() -> impl Fn(&str, &str) -> Option<u64> + Send + Sync {
    let agents = InstalledAgents::default();
    move |agent, operation| match agents.lookup(agent) {
        AgentLookup::Found(agent) => agent.timeout_ms(operation),
        _ => None,
    }
}

/// Recognises the secrets of a CIB with the metadata of the installed agents.
pub fn secrets_in(cib: &Document) -> Secrets {
    Context::at(cluster_client::now()).agents(&InstalledAgents::default()).secrets_in(cib)
}
