//! The built-in agent `ocf:pacemaker:remote`, which manages connections to Pacemaker Remote nodes as resources. Start
//! connects, monitor checks that the remote executor responds, and stop disconnects. Resources on the remote node keep
//! running while the connection is lost, moves to another node, or is re-established.

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::sync::Arc;
use std::time::Duration;

use cluster_messages::{Now, RemoteNews};
use cluster_types::log;
use lrm::agent::{AgentSpec, Standard};
use lrm::executor::{
    CancelError, Config, EventKind, ExecuteError, Executor, Input, Invocation, OperationResult,
    Output, RunEnd, RunId, Started, Task, Termination,
};
use lrm::operation::{Action, Interval, Parameters, Request, Resource, ResourceId};
use lrm::outcome::{ExecStatus, OcfExit, Outcome};
use lrm::protocol::{ProxyMessage, REMOTE_PORT};
use lrm::systemd::ManagedUnits;
use mio::Registry;

use super::CONTROLLER;
use super::links::{LinkEvent, LinkOrder, Links};

/// Longest time for one attempt to connect.
const ATTEMPT: Duration = Duration::from_secs(10);
/// Pause between attempts.
const PAUSE: Duration = Duration::from_secs(1);
/// With less time left than this nothing more is tried.
const TOO_LATE: Duration = Duration::from_secs(3);
/// How long a connection may take if the start has no timeout.
const WAIT_LIMIT: Duration = Duration::from_secs(60);

const LOST: &str = "Lost connection to remote executor";

/// An attempt to connect.
#[derive(Debug)]
struct Opening {
    run: RunId,
    /// Another node hands the connection over.
    moved: bool,
    server: String,
    port: u16,
    /// The action must be over by then.
    until: Duration,
    /// When to try again, after an attempt that failed.
    again: Option<Duration>,
}

#[derive(Debug)]
enum Phase {
    Closed {
        /// It broke, and nobody has closed it.
        lost: bool,
    },
    Opening(Opening),
    Open {
        /// Monitors that wait for an answer.
        asked: Vec<RunId>,
        /// It is being handed over to another node.
        given_away: bool,
    },
}

#[derive(Debug)]
struct Connection {
    phase: Phase,
    /// Its monitors, to be made at once when it breaks.
    monitors: BTreeMap<u32, Request>,
}

/// What connections have to tell.
#[derive(Debug)]
pub(super) enum Told {
    /// An action of a connection has ended.
    Ended(Box<OperationResult>),
    /// An operation on a Pacemaker Remote node has ended.
    EndedThere(String, Box<OperationResult>),
    /// A program there has something to say.
    Program(String, ProxyMessage),
    /// An operation there was not known.
    NotCancelled(String, ResourceId, Action, Interval),
    /// Something has become of a connection.
    News(String, RemoteNews),
}

/// All connections of this node.
pub(super) struct Connections {
    links: Box<dyn Links + Send>,
    /// Queue, timeouts and repetitions of the connections' actions.
    core: Executor,
    table: BTreeMap<String, Connection>,
    told: VecDeque<Told>,
    /// The nodes that need a watchdog, each with `fencing-watchdog-timeout`.
    watchdogs: BTreeMap<String, String>,
    /// By remote node; empty for one that is not listed.
    units: BTreeMap<String, ManagedUnits>,
}

fn queue() -> Executor {
    // There is no process that would want time to clean up.
    Executor::new(Config { termination: Termination::Immediate, ..Config::default() })
}

/// Whether this agent is a connection.
pub(super) fn is_connection(agent: &AgentSpec) -> bool {
    let provider = agent.provider().is_some_and(|name| name.eq_ignore_ascii_case("pacemaker"));
    *agent.standard() == Standard::Ocf && provider && agent.kind().eq_ignore_ascii_case("remote")
}

impl Connections {
    pub fn new(links: Box<dyn Links + Send>) -> Connections {
        Connections {
            links,
            core: queue(),
            table: BTreeMap::new(),
            told: VecDeque::new(),
            watchdogs: BTreeMap::new(),
            units: BTreeMap::new(),
        }
    }

    pub fn require_watchdogs(&mut self, now: Now, nodes: BTreeMap<String, String>) {
        for (node, timeout) in &nodes {
            if self.is_open(node) && self.watchdogs.get(node) != Some(timeout) {
                self.links.check_watchdog(now, node, timeout);
            }
        }
        self.watchdogs = nodes;
    }

    pub fn set_managed_units(&mut self, now: Now, units: BTreeMap<String, ManagedUnits>) {
        let former = std::mem::replace(&mut self.units, units);
        let changed = self.table.keys().filter(|node| former.get(*node) != self.units.get(*node));
        for node in Vec::from_iter(changed.filter(|node| self.is_open(node)).cloned()) {
            self.send_units(now, &node);
        }
    }

    fn send_units(&mut self, now: Now, node: &str) {
        let units = self.units.get(node).cloned().unwrap_or_default();
        self.links.order(now, node, LinkOrder::Units(units));
    }

    /// Closes all connections to Pacemaker Remote nodes and drops their state.
    pub fn forget_all(&mut self, now: Now) {
        for node in std::mem::take(&mut self.table).into_keys() {
            self.links.order(now, &node, LinkOrder::Close);
        }
        self.core = queue();
        self.told.clear();
    }

    /// Queues an action, such as start or monitor, of a Pacemaker Remote connection resource.
    pub fn execute(
        &mut self,
        now: Now,
        agent: Arc<AgentSpec>,
        request: Request,
    ) -> Result<(), ExecuteError> {
        let id = request.resource.clone();
        self.core.register(now.into(), Resource { id, agent, drop_recurring: false });
        if request.interval.recurs() {
            let connection = self.connection(request.resource.as_str());
            connection.monitors.insert(request.interval.as_millis(), request.clone());
        }
        let queued = self.core.execute(now.into(), CONTROLLER, request).map(drop);
        self.work(now);
        queued
    }

    /// Cancels an action of a Pacemaker Remote connection resource.
    pub fn cancel(
        &mut self,
        now: Now,
        resource: &ResourceId,
        action: &Action,
        interval: Interval,
    ) -> Result<(), CancelError> {
        if let Some(connection) = self.table.get_mut(resource.as_str()) {
            connection.monitors.remove(&interval.as_millis());
        }
        let cancelled = self.core.cancel(now.into(), resource, action, interval).map(drop);
        self.work(now);
        cancelled
    }

    /// Whether a resource is a known connection to a Pacemaker Remote node.
    pub fn has(&self, resource: &ResourceId) -> bool {
        self.core.resource(resource).is_some()
    }

    /// Drops the operations of a connection resource without closing the connection.
    pub fn unregister(&mut self, now: Now, resource: &ResourceId) {
        if let Some(connection) = self.table.get_mut(resource.as_str()) {
            connection.monitors.clear();
        }
        self.core.unregister(now.into(), resource);
        self.work(now);
    }

    /// Sends a command over an open connection. Returns false if there is none; the connection then counts as lost.
    pub fn send(&mut self, now: Now, node: &str, order: LinkOrder) -> bool {
        if self.is_open(node) {
            self.links.order(now, node, order);
            return true;
        }
        self.told.push_back(Told::News(node.to_owned(), RemoteNews::Lost));
        false
    }

    /// Sends a message to a client process on a Pacemaker Remote node, if that node is connected.
    pub fn tell_program(&mut self, now: Now, node: &str, message: ProxyMessage) {
        if self.is_open(node) {
            self.links.order(now, node, LinkOrder::Program(message));
        }
    }

    /// Whether the connection to the named Pacemaker Remote node is open.
    pub fn is_open(&self, node: &str) -> bool {
        let phase = self.table.get(node).map(|connection| &connection.phase);
        matches!(phase, Some(Phase::Open { .. }))
    }

    /// Registers the connections to Pacemaker Remote nodes with `mio`; see [`Links::settle`].
    pub fn register(&mut self, registry: &Registry, first: usize) -> io::Result<()> {
        self.links.register(registry, first)
    }

    /// Declares the connection to the named Pacemaker Remote node lost.
    pub fn give_up(&mut self, now: Now, node: &str) {
        if self.is_open(node) {
            self.links.order(now, node, LinkOrder::Close);
            self.broken(now, node);
        }
    }

    pub fn turn(&mut self, now: Now) {
        self.links.turn(now);
        self.core.handle_timeout(now.into());
        let due: Vec<String> = self
            .table
            .iter()
            .filter(|(_, connection)| {
                let Phase::Opening(opening) = &connection.phase else { return false };
                opening.again.is_some_and(|again| again <= now.elapsed)
            })
            .map(|(node, _)| node.clone())
            .collect();
        for node in due {
            self.attempt(now, &node);
        }
        self.work(now);
    }

    pub fn poll_timeout(&self) -> Option<Duration> {
        let again = self.table.values().filter_map(|connection| match &connection.phase {
            Phase::Opening(opening) => opening.again,
            _ => None,
        });
        [self.links.poll_timeout(), self.core.poll_timeout(), again.min()]
            .into_iter()
            .flatten()
            .min()
    }

    /// The next event on a connection to a Pacemaker Remote node, if there is one.
    pub fn poll(&mut self, now: Now) -> Option<Told> {
        while let Some((node, event)) = self.links.poll_event() {
            self.link_event(now, node, event);
        }
        self.work(now);
        self.told.pop_front()
    }

    fn connection(&mut self, node: &str) -> &mut Connection {
        let new = || Connection { phase: Phase::Closed { lost: false }, monitors: BTreeMap::new() };
        self.table.entry(node.to_owned()).or_insert_with(new)
    }

    /// Carries out what the queue wants.
    fn work(&mut self, now: Now) {
        while let Some(output) = self.core.poll_output() {
            match output {
                Output::Event(event) => {
                    if let EventKind::Completed(result) = event.kind {
                        self.told.push_back(Told::Ended(result));
                    }
                }
                Output::Start(invocation) => self.act(now, invocation),
                Output::Signal { run, .. } | Output::Abandon(run) => self.too_late(now, run),
                Output::Fence(_) => {}
            }
        }
    }

    fn ended(&mut self, now: Now, run: RunId, outcome: Outcome) {
        self.core.handle(now.into(), Input::Ended { run, end: RunEnd::Answered(outcome) });
    }

    /// Does an action of a connection.
    fn act(&mut self, now: Now, invocation: Invocation) {
        let Invocation { run, task, timeout } = invocation;
        let Task::Resource { key, parameters, .. } = task else { return };
        let node = key.resource.as_str();
        self.core.handle(now.into(), Input::Started { run, what: Started::Process { pid: 0 } });
        let links = &mut self.links;
        let new = || Connection { phase: Phase::Closed { lost: false }, monitors: BTreeMap::new() };
        let connection = self.table.entry(node.to_owned()).or_insert_with(new);
        let outcome = match (key.action.as_str(), &mut connection.phase) {
            ("start" | "migrate_from", Phase::Open { given_away, .. }) => {
                *given_away = false;
                Outcome::OK
            }
            (action @ ("start" | "migrate_from"), phase) => {
                let moved = action == "migrate_from";
                let timeout = if timeout.is_zero() { WAIT_LIMIT } else { timeout };
                let (server, port) = destination(node, &parameters);
                let until = now.elapsed + timeout;
                let opening = Opening { run, moved, server, port, until, again: None };
                *phase = Phase::Opening(opening);
                return self.attempt(now, node);
            }
            ("stop", phase) => {
                links.order(now, node, LinkOrder::Close);
                *phase = Phase::Closed { lost: false };
                connection.monitors.clear();
                Outcome::OK
            }
            ("monitor", Phase::Open { asked, .. }) => {
                asked.push(run);
                return links.order(now, node, LinkOrder::Poke);
            }
            ("monitor", Phase::Closed { lost: true }) if key.interval.recurs() => {
                Outcome::new(OcfExit::Error, ExecStatus::Error, LOST)
            }
            ("migrate_to", Phase::Open { given_away, .. }) => {
                *given_away = true;
                Outcome::OK
            }
            ("monitor" | "migrate_to", _) => {
                let reason = "Remote connection inactive";
                Outcome::new(OcfExit::NotRunning, ExecStatus::Done, reason)
            }
            ("reload" | "reload-agent", _) => Outcome::OK,
            (action, _) => {
                let reason =
                    format!("a remote connection resource does not support action `{action}`");
                Outcome::new(OcfExit::Unimplemented, ExecStatus::Error, reason)
            }
        };
        self.ended(now, run, outcome);
    }

    fn attempt(&mut self, now: Now, node: &str) {
        let Some(Connection { phase: Phase::Opening(opening), .. }) = self.table.get_mut(node)
        else {
            return;
        };
        opening.again = None;
        let within = opening.until.saturating_sub(now.elapsed).min(ATTEMPT);
        let (server, port) = (opening.server.clone(), opening.port);
        self.links.order(now, node, LinkOrder::Open { server, port, within });
    }

    /// An action has no time left.
    fn too_late(&mut self, now: Now, run: RunId) {
        let mut reason = "Remote executor did not respond";
        for (node, connection) in &mut self.table {
            match &mut connection.phase {
                Phase::Opening(opening) if opening.run == run => {
                    self.links.order(now, node, LinkOrder::Close);
                    connection.phase = Phase::Closed { lost: false };
                    reason = "Unable to connect to remote executor in time";
                    break;
                }
                Phase::Open { asked, .. } => asked.retain(|other| *other != run),
                _ => {}
            }
        }
        self.ended(now, run, Outcome::new(OcfExit::Error, ExecStatus::Timeout, reason));
    }

    fn link_event(&mut self, now: Now, node: String, event: LinkEvent) {
        let Some(connection) = self.table.get_mut(&node) else { return };
        match (event, &mut connection.phase) {
            (LinkEvent::Opened { uptime, start_state }, Phase::Opening(opening)) => {
                let (run, moved) = (opening.run, opening.moved);
                connection.phase = Phase::Open { asked: Vec::new(), given_away: false };
                if let Some(timeout) = self.watchdogs.get(&node) {
                    self.links.check_watchdog(now, &node, timeout);
                }
                self.send_units(now, &node);
                let uptime_s = uptime.map(|uptime| uptime.as_secs());
                let news = RemoteNews::Connected { moved, uptime_s, start_state };
                self.told.push_back(Told::News(node, news));
                self.ended(now, run, Outcome::OK);
            }
            (LinkEvent::Failed { reason, is_final }, Phase::Opening(opening)) => {
                log::warn!("executor: failed to connect to remote node {node}: {reason}");
                let left = opening.until.saturating_sub(now.elapsed);
                if !is_final && left > TOO_LATE {
                    opening.again = Some(now.elapsed + PAUSE);
                    return;
                }
                let exit = if is_final { OcfExit::InvalidParameter } else { OcfExit::Error };
                let run = opening.run;
                connection.phase = Phase::Closed { lost: false };
                self.ended(now, run, Outcome::new(exit, ExecStatus::Error, reason));
            }
            (LinkEvent::Answered, Phase::Open { asked, .. }) => {
                for run in std::mem::take(asked) {
                    self.ended(now, run, Outcome::OK);
                }
            }
            (LinkEvent::TakenOver, Phase::Open { given_away, .. }) if !*given_away => {
                log::warn!(
                    "executor: another cluster node took over the connection to remote node {node}; closing ours"
                );
                self.links.order(now, &node, LinkOrder::Close);
                self.broken(now, &node);
            }
            (LinkEvent::Lost, Phase::Open { .. }) => self.broken(now, &node),
            (LinkEvent::Completed(result), Phase::Open { .. }) => {
                self.told.push_back(Told::EndedThere(node, result));
            }
            (LinkEvent::NotCancelled { resource, action, interval }, Phase::Open { .. }) => {
                self.told.push_back(Told::NotCancelled(node, resource, action, interval));
            }
            (LinkEvent::Leaving, Phase::Open { .. }) => {
                self.told.push_back(Told::News(node, RemoteNews::Leaving));
            }
            (LinkEvent::Program(message), Phase::Open { .. }) => {
                self.told.push_back(Told::Program(node, message));
            }
            _ => {}
        }
    }

    fn broken(&mut self, now: Now, node: &str) {
        let Some(connection) = self.table.get_mut(node) else { return };
        let phase = std::mem::replace(&mut connection.phase, Phase::Closed { lost: true });
        self.told.push_back(Told::News(node.to_owned(), RemoteNews::Lost));
        // A monitor in flight is told once, and so before it ends.
        self.hurry(now, node);
        if let Phase::Open { asked, .. } = phase {
            for run in asked {
                self.ended(now, run, Outcome::new(OcfExit::Error, ExecStatus::Error, LOST));
            }
        }
    }

    /// Makes the monitors of a connection at once.
    fn hurry(&mut self, now: Now, node: &str) {
        let Some(connection) = self.table.get(node) else { return };
        for request in connection.monitors.values().cloned().collect::<Vec<_>>() {
            if let Err(error) = self.core.execute(now.into(), CONTROLLER, request) {
                log::debug!(
                    "executor: failed to run the monitor of remote connection {node} early: {error}"
                );
            }
        }
    }
}

/// Where a connection goes.
fn destination(node: &str, parameters: &Parameters) -> (String, u16) {
    let server = parameters.get("addr").or_else(|| parameters.get("server")).unwrap_or(node);
    let port = parameters.get("port").and_then(|text| text.parse().ok()).unwrap_or(REMOTE_PORT);
    (server.to_owned(), port)
}
