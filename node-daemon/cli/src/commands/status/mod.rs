//! Collects the facts from a file, or from the daemons of this node.

pub(crate) mod boot;
pub mod cli;
pub(crate) mod findings;
pub(crate) mod host;

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::sync::LazyLock;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, Instant};
use std::{io, thread};

use cib_model::{Document, schema};
use cluster_admin::watchdog::inspect::Inspect;
use cluster_admin::{calls, processes, watchdog};
use cluster_client::cib::{Cib, CibError, with_schema};
use cluster_client::control::{self, Control, Failure, RingReport};
use cluster_client::fencer::Fencer;
use cluster_client::store::ring_addresses;
use cluster_client::{ClientError, Place, now};
use cluster_configuration::directories::local_state;
use cluster_configuration::{drift, program};
use cluster_incident::report::NearMiss;
use cluster_incident::{analysis, files, format};
use cluster_policy::health::{
    Drift, Facts, FenceOperation, FenceState, Link, Membership, Probe, QuorumDevice, Voter,
};
use policy_engine::lint::Agents;

pub use self::boot::disabled_nodes;
use cluster_admin::installed::InstalledAgents;

use crate::fencing_events::{self, FencingEvent, State};

/// The client name in the daemons' logs.
const CLIENT: &str = "status";
/// The longest wait for the metadata of all agents.
const METADATA_TIMEOUT: Duration = Duration::from_secs(2);

/// Which facts are collected from the local node.
#[derive(Debug, Clone, Copy)]
pub struct Options<'o> {
    pub state: &'o Path,
    /// `corosync.conf` or its directory.
    pub config: &'o Path,
    /// For the answers of the daemons.
    pub timeout: Duration,
    /// The node is meant to run without a resource manager.
    pub messaging_only: bool,
}

impl<'o> Options<'o> {
    pub fn new(state: &'o Path, config: &'o Path) -> Options<'o> {
        Options { state, config, timeout: Duration::from_secs(8), messaging_only: false }
    }

    /// An embedded node with settings from code has its `corosync.conf` in the state directory.
    fn configuration(&self) -> std::path::PathBuf {
        let own = self.state.join("corosync.conf");
        let is_default = self.config == Path::new(crate::setup::host::DEFAULT_DIRECTORY);
        if is_default && own.exists() { own } else { self.config.to_owned() }
    }
}

/// The facts of the running node, without the agents' metadata.
pub fn live_facts(state: &Path, config: &Path) -> Facts {
    of_node(&Options::new(state, config), None)
}

/// All facts of the running node. The CIB is queried unless the caller has a current one.
pub fn collect(options: &Options, cib: Option<Document>) -> Facts {
    static INSTALLED: LazyLock<InstalledAgents> = LazyLock::new(InstalledAgents::default);
    let began = Instant::now();
    let facts = of_node(options, cib);
    let timeout = options.timeout.saturating_sub(began.elapsed());
    let section =
        facts.cib.known().and_then(|cib| cib.root().child("configuration")?.child("resources"));
    let Some(section) = section else { return facts };
    let resources =
        section.descendants().filter(|it| matches!(it.name(), "primitive" | "template"));
    let names = BTreeSet::from_iter(resources.map(|resource| {
        let parts =
            ["class", "provider", "type"].iter().filter_map(|name| resource.attribute(name));
        Vec::from_iter(parts).join(":")
    }));
    let agents = in_background(timeout.min(METADATA_TIMEOUT), move || {
        Probe::Known(names.iter().map(|name| (name.clone(), INSTALLED.lookup(name))).collect())
    });
    Facts { agents: agents(), ..facts }
}

/// The addresses of all nodes of the cluster that runs on this host.
pub fn local_ring_addresses() -> Vec<IpAddr> {
    Control::at(&local_state()).status().iter().flat_map(ring_addresses).collect()
}

fn of_node(options: &Options, cib: Option<Document>) -> Facts {
    let mut facts = Facts::of_cib(Probe::Skipped, now(), program::name());
    let (state, timeout) = (options.state.to_owned(), options.timeout);
    let messaging = in_background(timeout, move || messaging(&state));
    if !options.messaging_only {
        let cib = in_background(timeout, || cib.map_or_else(live_cib, Probe::Known));
        let fencing = in_background(timeout, fencing);
        (facts.cib, facts.fencing) = (cib(), fencing());
    }
    let (report, pid) = match messaging() {
        Probe::Known(answer) => answer,
        Probe::Failed(reason) => return Facts { membership: Probe::Failed(reason), ..facts },
        _ => {
            if matches!(facts.cib, Probe::NotRunning | Probe::Skipped) {
                facts.host = host::without_daemons(&options.configuration(), timeout);
            }
            return Facts { membership: Probe::NotRunning, ..facts };
        }
    };
    facts.host = host::of_report(&report);
    facts.membership = membership(&report)
        .map_or_else(|| Probe::Failed("Messaging reports no votes.".to_owned()), Probe::Known);
    facts.environment.votes = cluster_client::store::votes_of_report(&report);
    facts.environment.watchdog = processes::is_always_fed().then_some(false);
    facts.ring_addresses = ring_addresses(&report);
    facts.drift = drift(&options.configuration(), &report);
    facts.dlm_problem = cluster_admin::preflight::dlm::running_without_library();
    facts.tolerance = report.tolerance();
    facts.late_tokens = late_tokens(options.state, &report);
    // With ACLs, only the owner may read the result.
    let drill = cluster_policy::drill::load(&crate::commands::drill::last_result(options.state))
        .ok()
        .flatten();
    facts.drill_alarm = drill.filter(|drill| drill.verdict.is_alarm()).map(|drill| drill.time);
    let supervisor = facts.cib.known().map(|_| processes::supervisor(options.state));
    let running = supervisor.iter().flatten().copied().chain(pid);
    facts.replaced_binary = probe(processes::replaced_binary(running));
    if let Some(supervisor) = supervisor {
        let pid = supervisor.as_ref().ok().copied();
        facts.watchdog = probe(supervisor.and_then(processes::watchdog));
        let armed = pid.zip(facts.watchdog.known());
        let timeout = armed
            .and_then(|(pid, watchdog)| processes::watchdog_timeout(options.state, pid, watchdog));
        facts.least_watchdog_wait = timeout.map(fencing::watchdog::least_wait);
        facts.needed_watchdog_timeout = needed_watchdog_timeout(options.state, &report);
    }
    facts
}

/// An arbiter that is added later needs a longer timeout than `watchdog on` has chosen. Only root can ask.
fn needed_watchdog_timeout(state: &Path, report: &RingReport) -> Option<Duration> {
    let armed = watchdog::Host::new(state, &Place::from_environment()).record().settings()?;
    let (node, request) = (report.node.to_string(), Inspect { wanted: None });
    let found = calls::ask(state, &node, &request, Duration::from_secs(1)).ok()?;
    (found.fixed.is_none() && armed.timeout < found.least_timeout).then_some(found.least_timeout)
}

fn probe<T>(result: io::Result<T>) -> Probe<T> {
    result.map_or_else(|error| Probe::Failed(error.to_string()), Probe::Known)
}

/// Starts a probe, and returns a function that waits for it. A daemon that hangs then delays no other probe.
fn in_background<T: Send + 'static>(
    timeout: Duration,
    probe: impl FnOnce() -> Probe<T> + Send + 'static,
) -> impl FnOnce() -> Probe<T> {
    let deadline = Instant::now() + timeout;
    let (sender, receiver) = mpsc::channel();
    let spawned = thread::Builder::new().spawn(move || drop(sender.send(probe())));
    move || match (
        spawned,
        receiver.recv_timeout(deadline.saturating_duration_since(Instant::now())),
    ) {
        (_, Ok(result)) => result,
        (Err(error), _) => Probe::Failed(format!("Failed to start a thread: {error}")),
        (_, Err(RecvTimeoutError::Timeout)) => {
            Probe::Failed(format!("The daemon did not answer within {timeout:?}."))
        }
        (_, Err(RecvTimeoutError::Disconnected)) => Probe::Failed("The check crashed.".to_owned()),
    }
}

pub fn upgraded(cib: Document) -> io::Result<Document> {
    if cib.root().name() != "cib" {
        return Err(io::Error::other(format!(
            "the root element is <{}>, not <cib>",
            cib.root().name()
        )));
    }
    let mut cib = with_schema(cib);
    schema::upgrade(&mut cib).map_err(io::Error::other)?;
    Ok(cib)
}

fn live_cib() -> Probe<Document> {
    match Cib::connect(&Place::from_environment(), CLIENT).and_then(|mut cib| cib.query()) {
        Ok(cib) => probe(upgraded(cib)),
        Err(CibError::Connection(error)) => unavailable(&error),
        Err(error) => Probe::Failed(error.to_string()),
    }
}

fn is_absent(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::ConnectionRefused)
}

fn unavailable<T>(error: &ClientError) -> Probe<T> {
    match error {
        ClientError::Unreachable { error, .. } if is_absent(error) => Probe::NotRunning,
        _ => Probe::Failed(error.to_string()),
    }
}

/// The entries of this node's fencing history that `select` keeps.
pub(crate) fn fencing_history<T>(select: fn(FencingEvent) -> Option<T>) -> Probe<Vec<T>> {
    let fencer = Fencer::connect(&Place::from_environment(), CLIENT, 20);
    match fencer.and_then(|mut fencer| fencing_events::ask(&mut fencer, None, 0)) {
        Ok((answer, events)) if answer.is_ok() => {
            Probe::Known(events.into_iter().filter_map(select).collect())
        }
        Ok((answer, _)) => Probe::Failed(answer.why().to_owned()),
        Err(error) => unavailable(&error),
    }
}

fn fencing() -> Probe<Vec<FenceOperation>> {
    fencing_history(|event| {
        let state = match event.state {
            State::Pending => FenceState::Pending,
            State::Success => FenceState::Succeeded,
            State::Failed => FenceState::Failed(event.reason),
        };
        Some(FenceOperation { target: event.target, action: event.action, state })
    })
}

/// The report of messaging, and its process id.
fn messaging(state: &Path) -> Probe<(RingReport, Option<u32>)> {
    let control = Control::at(state);
    match control.status().and_then(|report| Ok((report, control.process_id()?))) {
        Ok(answer) => Probe::Known(answer),
        Err(control::Error::NotRunning { .. }) => Probe::NotRunning,
        Err(control::Error::Failed(Failure::Timeout)) => {
            Probe::Failed(format!("{}: messaging does not answer", state.display()))
        }
        Err(error) => Probe::Failed(format!("{}: {error}", state.display())),
    }
}

pub(crate) fn membership(report: &RingReport) -> Option<Membership> {
    let status = report.quorum.as_ref()?;
    let name = |id: u32| {
        let node = report.nodes.iter().find(|node| node.node == id);
        node.map_or_else(|| id.to_string(), |node| node.name.clone())
    };
    let votes = |id: u32| {
        let node = status.nodes.iter().find(|node| node.id.get() == id)?;
        (node.state == quorum::votes::NodeState::Member).then_some(node.votes)
    };
    let setting =
        |key: &str| report.map.iter().find(|(name, ..)| name == key).map(|(.., value)| value);
    let links = report.links.iter().filter(|link| link.node != report.node).map(|link| Link {
        node: name(link.node),
        number: link.link,
        address: link
            .address
            .parse::<SocketAddr>()
            .map_or_else(|_| link.address.clone(), |at| at.ip().to_string()),
        connected: link.connected,
    });
    let device = status
        .device
        .as_ref()
        .map(|device| QuorumDevice { votes: device.votes, casts: device.casts });
    let unregistered =
        setting("quorum.device.model").map(|_| QuorumDevice { votes: 0, casts: false });
    Some(Membership {
        local: name(report.node),
        cluster: setting("totem.cluster_name").cloned(),
        forming: report.ring.is_none(),
        nodes: report
            .nodes
            .iter()
            .map(|n| Voter { name: n.name.clone(), votes: votes(n.node) })
            .collect(),
        links: links.collect(),
        quorate: status.quorate,
        votes: status.total,
        needed: status.quorum,
        expected: status.expected,
        wait_for_all: status.flags.wait_for_all,
        tie_breaker: status.flags.auto_tie_breaker,
        device: device.or(unregistered),
    })
}

fn late_tokens(state: &Path, report: &RingReport) -> Option<NearMiss> {
    let (.., timeout) = report.map.iter().find(|(key, ..)| key == "runtime.config.totem.token")?;
    let ([incidents, _], _) = files::read(&state.join(files::DIRECTORY));
    let record = Vec::from_iter(format::decode(&incidents));
    analysis::late_tokens(&record, u64::try_from(now().epoch()).ok()? * 1000, timeout.parse().ok()?)
}

fn drift(config: &Path, report: &RingReport) -> Probe<Drift> {
    let file = if config.is_dir() { config.join("corosync.conf") } else { config.to_owned() };
    let in_effect = report.map.iter().map(|(key, _, value)| (&**key, &**value)).collect();
    match drift::differences(&file, &in_effect) {
        Ok((reload, restart)) => Probe::Known(Drift { reload, restart }),
        Err(error) => {
            Probe::Failed(format!("{error}. With this file, the node would not start again."))
        }
    }
}
