//! `adopt` and `release`: replace corosync and Pacemaker with this stack, or the reverse, while the resources keep running.
//!
//! The cluster is in maintenance mode meanwhile, so neither stack starts, stops or moves a resource.

mod carried;
pub mod cli;
mod forecast;
mod holds;
pub(crate) mod hosts;
mod migration;
mod obstacles;
mod pacemaker;
mod snapshot;
mod stacks;

use std::collections::BTreeSet;
use std::time::{Duration, Instant};
use std::{io, thread};

use cib_model::Document;
use cib_model::settings::ClusterOption;
use cluster_configuration::settings::{LogSettings, Places, default_state};
use cluster_configuration::{NodeSettings, SettingsError};

use self::hosts::{Host, for_all};
use self::migration::Migration;
use self::pacemaker::Conversion;
use self::snapshot::Snapshot;
use self::stacks::{PACEMAKER, Stack, UNDERSTUDY};
use crate::shell;

/// The timeout of each step that waits for the cluster.
const TIMEOUT: Duration = Duration::from_secs(120);
const POLL_INTERVAL: Duration = Duration::from_millis(500);
const VERSION: &str = concat!("node-daemon ", env!("CARGO_PKG_VERSION"));
const MAINTENANCE: &str = ClusterOption::MaintenanceMode.name();

#[derive(Debug, Clone, Copy)]
pub struct Options {
    /// Only check whether all nodes are ready.
    pub dry_run: bool,
}

/// A stack is given by its name.
#[derive(Debug)]
pub enum Event {
    /// From the preflight checks of the new stack. Without nodes: a setting that Pacemaker ignores, or that is converted.
    Warning {
        nodes: Vec<String>,
        text: String,
    },
    /// An earlier migration was interrupted.
    Resuming,
    Found {
        stack: &'static str,
        nodes: usize,
        resources: usize,
    },
    EnteringMaintenance,
    Stopping(&'static str),
    Starting(&'static str),
    WaitingUntil(&'static str),
    RollingBack {
        stack: &'static str,
        reason: String,
    },
    Managed {
        stack: &'static str,
        resources: usize,
    },
}

/// With the name of the new stack.
#[derive(Debug)]
pub enum Outcome {
    AlreadyRuns(&'static str),
    /// A dry run has found no obstacle.
    Ready(&'static str),
    /// A dry run has found an interrupted migration.
    Resumable(&'static str),
    Migrated,
}

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Settings(Box<SettingsError>),
    #[error("this host is not a cluster node")]
    NotANode,
    #[error("a node has neither a name nor an address")]
    UnnamedNode,
    #[error("{node}: cannot log in as root: {}", joined(errors, "; "))]
    Unreachable { node: String, errors: Vec<shell::Error> },
    #[error("{node}: has {found}, not {VERSION}")]
    OtherVersion { node: String, found: String },
    #[error("{stack} does not run on {node}; start it there first")]
    NotRunning { stack: &'static str, node: String },
    #[error("only these nodes are online: {0:?}")]
    OnlyOnline(BTreeSet<String>),
    #[error("refused, and nothing was changed:\n- {}", .0.join("\n- "))]
    Refused(Vec<String>),
    #[error("{MAINTENANCE} cannot be turned on: another setting overrides it")]
    MaintenanceOverridden,
    #[error("timeout after {} s waiting until {condition}: {reason}", TIMEOUT.as_secs())]
    Timeout { condition: &'static str, reason: String },
    #[error(
        "{error}\n{rollback}\nThe resources keep running, but no cluster manages them. Fix the cause, then run \
         `node-daemon adopt` or `node-daemon release` on this node"
    )]
    RollbackFailed { error: Box<Error>, rollback: Box<Error> },
    #[error(
        "{error}\nMaintenance mode stays on. To let {stack} act on this state:\n    \
         cibadmin --delete-all --force --xpath '//cluster_property_set[not(rule)]/*[@name=\"{MAINTENANCE}\"]' && rm {}",
        migration::file().display()
    )]
    LeftInMaintenance { error: Box<Error>, stack: &'static str },
    #[error("{node}: {}", hosts::describe_failure(.line, .error))]
    Command { node: String, line: Box<str>, error: shell::Error },
    /// One error for each node on which a step failed.
    #[error("{}", joined(.0, "\n"))]
    OnNodes(Vec<Error>),
    #[error("the CIB is not valid: {0}")]
    InvalidCib(Box<dyn std::error::Error + Send + Sync>),
    #[error(transparent)]
    Forecast(#[from] policy_engine::forecast::Error),
    #[error("{}: {error}", migration::file().display())]
    Record {
        #[from]
        error: io::Error,
    },
}

fn joined(errors: &[impl ToString], separator: &str) -> String {
    Vec::from_iter(errors.iter().map(ToString::to_string)).join(separator)
}

/// Replaces corosync and Pacemaker with Understudy.
pub fn adopt(options: &Options, on_event: &mut dyn FnMut(Event)) -> Result<Outcome, Error> {
    migrate(&PACEMAKER, &UNDERSTUDY, options, on_event)
}

/// Replaces Understudy with corosync and Pacemaker.
pub fn release(options: &Options, on_event: &mut dyn FnMut(Event)) -> Result<Outcome, Error> {
    migrate(&UNDERSTUDY, &PACEMAKER, options, on_event)
}

fn migrate(
    from: &Stack,
    to: &Stack,
    options: &Options,
    on_event: &mut dyn FnMut(Event),
) -> Result<Outcome, Error> {
    let node = settings()?;
    let hosts = hosts(&node)?;
    let here = hosts.iter().find(|host| host.is_local()).ok_or(Error::NotANode)?;
    let running = |stack: &Stack| hosts.iter().filter(|one| one.run(stack.runs).is_ok()).count();
    let interrupted = Migration::interrupted()?;
    if interrupted.is_none() && running(to) == hosts.len() {
        return Ok(Outcome::AlreadyRuns(to.name));
    }
    check_all(&hosts, to, on_event)?;
    if let Some(interrupted) = interrupted {
        on_event(Event::Resuming);
        if options.dry_run {
            return Ok(Outcome::Resumable(to.name));
        }
        return interrupted.execute(&hosts, here, from, to, on_event).map(|()| Outcome::Migrated);
    }
    if let Some(idle) = hosts.iter().find(|host| host.run(from.runs).is_err()) {
        return Err(Error::NotRunning { stack: from.name, node: idle.name.clone() });
    }
    let before = snapshot(here)?;
    if before.online.len() < hosts.len() {
        return Err(Error::OnlyOnline(before.online));
    }
    on_event(Event::Found {
        stack: from.name,
        nodes: hosts.len(),
        resources: before.running.len(),
    });
    if to.name == UNDERSTUDY.name {
        let text = cluster_policy::health::describe_tolerance(node.cluster().timing.tolerance());
        on_event(Event::Warning { nodes: vec![here.name.clone()], text });
    }
    let has_device = node.map().text("quorum.device.model").is_some();
    let units = for_all(&hosts, |one| Ok((one.name.clone(), from.units_on(one, has_device)?)))?;
    let cib = cib(here)?;
    let mut planned = Migration::plan(before, &cib, units.into_iter().collect());
    let conversion = (*to == PACEMAKER).then(|| Conversion::plan(&cib, &hosts)).transpose()?;
    let read = conversion.as_ref().map(Conversion::as_pacemaker_reads_it);
    let mut obstacles = obstacles::find(&planned, read.as_ref().unwrap_or(&cib), &hosts)?;
    if let Some(conversion) = &conversion {
        let notes = conversion.changes.iter().chain(&conversion.losses);
        notes.for_each(|text| on_event(Event::Warning { nodes: Vec::new(), text: text.clone() }));
        obstacles.extend(conversion.obstacles.iter().cloned());
    }
    if !obstacles.is_empty() {
        return Err(Error::Refused(obstacles));
    }
    if options.dry_run {
        return Ok(Outcome::Ready(to.name));
    }
    conversion.map_or(Ok(()), |conversion| conversion.apply(&cib, here))?;
    planned.begin(here, on_event)?;
    planned.execute(&hosts, here, from, to, on_event).map(|()| Outcome::Migrated)
}

fn settings() -> Result<NodeSettings, Error> {
    NodeSettings::read(&Places {
        config: "/etc/corosync".into(),
        name: None,
        state: default_state().to_owned(),
        ocf_root: "/usr/lib/ocf".into(),
        fence_agents: "/usr/sbin".into(),
        ipc_directory: None,
        schema: String::new(),
        watchdog: None,
        log: LogSettings::default(),
    })
    .map_err(|error| Error::Settings(error.into()))
}

/// The nodes of `corosync.conf`. Each is reached by its name, or else by one of its addresses.
fn hosts(node: &NodeSettings) -> Result<Vec<Host>, Error> {
    for_all(&node.cluster().nodes, |configured| {
        let names: Vec<String> =
            configured.name.iter().chain(configured.written.values()).cloned().collect();
        if configured.id == node.cluster().local_node().id {
            return Ok(Host::local(node.name.clone()));
        }
        Host::reach(&names)
    })
}

/// Runs the preflight checks of a stack on every node, and reports their warnings.
fn check_all(hosts: &[Host], stack: &Stack, on_event: &mut dyn FnMut(Event)) -> Result<(), Error> {
    let outputs = for_all(hosts, |host| {
        let found = host.run("node-daemon --version")?;
        if found.trim() != VERSION {
            return Err(Error::OtherVersion {
                node: host.name.clone(),
                found: found.trim().to_owned(),
            });
        }
        host.run(stack.check)
    })?;
    let lines =
        hosts.iter().zip(&outputs).flat_map(|(host, text)| text.lines().map(move |it| (host, it)));
    let replaced = lines.filter(|(_, line)| line.contains(cluster_admin::preflight::REPLACES));
    let replaced = Vec::from_iter(replaced.map(|(host, line)| format!("{}: {line}", host.name)));
    if !replaced.is_empty() {
        return Err(Error::Refused(replaced));
    }
    let mut warnings: Vec<(&str, Vec<String>)> = Vec::new();
    for (host, output) in hosts.iter().zip(&outputs) {
        for warning in output.lines() {
            match warnings.iter_mut().find(|(known, _)| *known == warning) {
                Some((_, nodes)) => nodes.push(host.name.clone()),
                None => warnings.push((warning, vec![host.name.clone()])),
            }
        }
    }
    for (warning, nodes) in warnings {
        on_event(Event::Warning { nodes, text: warning.to_owned() });
    }
    Ok(())
}

fn snapshot(here: &Host) -> Result<Snapshot, Error> {
    let status = cluster_client::Status::from_cib(cib(here)?)
        .map_err(|error| Error::InvalidCib(error.into()))?;
    Ok(Snapshot::of(status.typed()))
}

fn cib(here: &Host) -> Result<Document, Error> {
    Document::parse(&here.run("cibadmin --query")?).map_err(|error| Error::InvalidCib(error.into()))
}

/// Waits until `outstanding` returns nothing. It may fail meanwhile, as the tools do while a stack starts.
fn wait(
    condition: &'static str,
    on_event: &mut dyn FnMut(Event),
    mut outstanding: impl FnMut() -> Result<Vec<String>, Error>,
) -> Result<(), Error> {
    on_event(Event::WaitingUntil(condition));
    let end = Instant::now() + TIMEOUT;
    loop {
        let reason = match outstanding() {
            Ok(left) if left.is_empty() => return Ok(()),
            Ok(left) => left.join(", "),
            Err(error) => error.to_string(),
        };
        if Instant::now() > end {
            return Err(Error::Timeout { condition, reason });
        }
        thread::sleep(POLL_INTERVAL);
    }
}
