//! The fencer subsystem (Pacemaker's fenced), built on the `fencing` crate.

mod agents;
mod boot_mark;
pub mod configuration;
mod events;
mod lease;
mod lock_manager;
mod own_watchdog;
mod peer_watchdogs;
mod request;
#[cfg(test)]
mod tests;
mod tickets;

pub use agents::{FenceAgents, RealAgents};
pub use boot_mark::BootMark;
pub use configuration::{WatchdogCheck, concerns_watchdog};

use std::collections::BTreeMap;
use std::time::Duration;

use cib_model::Document;
use cib_model::configuration::watchdog::Setting;
use cluster_infrastructure::fence_config::RaceDelay;
use cluster_messages::tenure::TenureRequest;
use cluster_messages::{
    Address, Body, CibOperation, CibRequest, ControllerPeer, Ending, Envelope, FenceAnswer,
    FenceDevice, FenceRequest, FencerEvent, FencerNotice, FencingTask, Interest, NodeId, Now,
    Outputs, RemoteState, Scope, Subsystem, SubsystemId, ToController, ToFencer,
};
use cluster_types::log;
use fencing::agent::Action;
use fencing::executor::CallId;
use fencing::fencer::{Fencer, Input, Notification, Output, Request, Response};
use fencing::history::Record;
use fencing::name::{DeviceId, NodeName, OperationId};
use fencing::outcome::Outcome;
use fencing::process::Finished;

use self::lease::Lease;
use self::lock_manager::LockManager;
use self::own_watchdog::{OwnWatchdog, Quorum};
use self::peer_watchdogs::PeerWatchdogs;
use self::request::{monitor, record, result_of, translate};
use self::tickets::Tickets;

/// Most requests that may wait for an answer.
const MAX_CALLS: usize = 10_000;
/// Token of this subsystem's own questions to the CIB manager.
const CONFIGURATION: u64 = 1;

/// What an answer is for.
#[derive(Debug, Clone)]
struct Call {
    from: Address,
    token: u64,
    /// To be done when the device is registered.
    then_monitor: Option<(DeviceId, u32)>,
}

/// The fencer subsystem of one node. See the [module](self).
#[doc(alias = "fenced")]
#[doc(alias = "stonith")]
pub struct FencerSubsystem<A> {
    me: NodeId,
    name: String,
    fencer: Fencer,
    agents: A,
    names: BTreeMap<NodeId, String>,
    members: Vec<NodeId>,
    tickets: Tickets,
    recorder: events::Recorder,
    calls: BTreeMap<u32, Call>,
    next_call: u32,
    reading: Reading,
    /// When the next reading would be due if they were made at an even pace.
    paced: Duration,
    /// When rules may give another answer to what was read.
    rules_change: Option<Duration>,
    /// The machine's time zone, in seconds east of UTC, for rules.
    zone: cib_model::date::Zone,
    watchdog: OwnWatchdog,
    peers: PeerWatchdogs,
    lock_manager: LockManager,
    quorum: Quorum,
    lease: Lease,
    /// Whether other nodes may rely on this node's reset, also because of an earlier process.
    mark: Option<BootMark>,
    /// Quorum here does not mean that nodes out of reach have lost it.
    quorum_is_shared: bool,
    /// See [`ToFencer::QuorumIsMajority`].
    quorum_is_majority: bool,
    /// Whether `quorum` is the verdict on the current ring.
    is_settled: bool,
    /// Whether the others may have lost this node since it booted or shut down cleanly.
    may_have_been_lost: bool,
    race_delay: RaceDelay,
    /// The configuration has been read.
    is_configured: bool,
    /// The controller has been notified that this fencer can fence.
    is_announced: bool,
}

impl<A> std::fmt::Debug for FencerSubsystem<A> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("FencerRoom")
            .field("name", &self.name)
            .field("members", &self.members)
            .finish_non_exhaustive()
    }
}

/// How the configuration here stands to that of the CIB.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Reading {
    /// What the fencer works with is what the CIB says.
    Current,
    /// It was asked for, and the answer has not come.
    Asked,
    /// It was asked for, and has changed since.
    Again,
    /// It has changed, as it does all the time; it will be asked for.
    Later,
}

/// Least time between readings in the long run, of a configuration that changes all the time.
const PACE: Duration = Duration::from_millis(20);
/// The same among more than [`FEW`] nodes, where a reading costs more than the change.
const PACE_OF_MANY: Duration = Duration::from_millis(500);
const FEW: usize = cluster_messages::SMALL_CLUSTER;
/// So many readings may be without a pause.
const BURST: u32 = 6;

impl<A: FenceAgents> FencerSubsystem<A> {
    /// Creates the fencer of a node. `seed` must differ between nodes and between starts.
    ///
    /// # Errors
    /// When `name` is not a valid node name.
    pub fn new(me: NodeId, name: &str, agents: A, seed: u64) -> Result<FencerSubsystem<A>, String> {
        let local = NodeName::new(name).map_err(|error| error.to_string())?;
        Ok(FencerSubsystem {
            me,
            name: name.to_owned(),
            fencer: Fencer::new(local, format!("fencer.{name}"), seed),
            agents,
            names: BTreeMap::from([(me, name.to_owned())]),
            members: Vec::new(),
            tickets: Tickets::default(),
            recorder: events::Recorder::default(),
            calls: BTreeMap::new(),
            next_call: 1,
            reading: Reading::Current,
            paced: Duration::ZERO,
            rules_change: None,
            zone: cib_model::date::Zone::Fixed(0),
            watchdog: OwnWatchdog::default(),
            peers: PeerWatchdogs::default(),
            lock_manager: LockManager::default(),
            quorum: Quorum::Lost,
            mark: None,
            quorum_is_shared: false,
            quorum_is_majority: true,
            is_settled: false,
            may_have_been_lost: false,
            race_delay: RaceDelay::default(),
            is_configured: false,
            is_announced: false,
            lease: Lease::default(),
        })
    }

    /// Sets the timeout of this node's watchdog; `None` if it has no watchdog.
    #[must_use]
    pub fn with_watchdog(mut self, timeout: Option<Duration>) -> Self {
        self.watchdog.fixed = timeout;
        self
    }

    /// Sets the marker file that records whether resources were started on this node since it booted. If they were, the
    /// fencer treats quorum as unknown until it sees quorum again, because it cannot know what happened while it was down.
    #[must_use]
    pub fn with_boot_mark(mut self, mark: BootMark) -> Self {
        if mark.is_set() {
            (self.quorum, self.may_have_been_lost) = (Quorum::Unknown, true);
        }
        self.mark = Some(mark);
        self
    }

    /// Sets whether both nodes keep quorum in a split brain (`two_node`). Both then keep feeding their watchdogs, so
    /// neither may assume that the other has self-fenced.
    #[must_use]
    pub fn with_shared_quorum(self, is_shared: bool) -> Self {
        Self { quorum_is_shared: is_shared, ..self }
    }

    /// Sets a time zone whose offset may change.
    #[must_use]
    pub fn with_zone(mut self, zone: cib_model::date::Zone) -> Self {
        self.zone = zone;
        self
    }

    fn configure(&mut self, now: Now, document: &Document, out: &mut Outputs) {
        self.tickets.read_nodes(document, out);
        let wanted = Setting::read(document);
        let own = self.watchdog.fixed.or(wanted.as_ref().map(|setting| setting.timeout));
        let date = self.zone.at(now.epoch());
        let read = configuration::read(document, &self.name, own, date);
        self.race_delay = RaceDelay::read(document, date);
        let wait = read.recheck_by.and_then(|epoch| {
            Duration::from_secs(u64::try_from(epoch).ok()?).checked_sub(now.wall)
        });
        self.rules_change = wait.and_then(|wait| now.elapsed.checked_add(wait));
        self.fencer.handle(now.into(), Input::Configure(read.configuration));
        self.is_configured = true;
        self.configure_watchdog(wanted, document, date, out);
    }

    /// The backend that runs fence agents.
    pub fn agents_mut(&mut self) -> &mut A {
        &mut self.agents
    }

    /// The underlying fencer state machine, for inspection.
    pub fn fencer(&self) -> &Fencer {
        &self.fencer
    }

    fn request(&mut self, now: Now, from: Address, request: FenceRequest, out: &mut Outputs) {
        let FenceRequest { token, client, mut task } = request;
        // A client of this subsystem may bypass the IPC server.
        if let FencingTask::Fence { target, by_id: by_id @ true, .. } = &mut task
            && let Some(name) = target.parse().ok().and_then(|id| self.names.get(&id))
        {
            (*target, *by_id) = (name.clone(), false);
        }
        events::requested(&client, &task, out);
        if self.calls.len() >= MAX_CALLS {
            let result = result_of(&Outcome::invalid(1, "too many pending fencing requests"));
            return out.reply(from, FenceAnswer::Ended { token, result });
        }
        let (mut request, then_monitor) = match translate(task) {
            Ok(translated) => translated,
            Err(reason) => {
                let result = result_of(&Outcome::invalid(2, reason));
                return out.reply(from, FenceAnswer::Ended { token, result });
            }
        };
        if let Request::Fence(order) = &mut request
            && order.delay == 0
            && order.action != Action::On
            && self.quorum_is_shared
            && self.members.len() <= 1
            && self.names.values().any(|name| name == order.target.as_str())
        {
            order.delay = self.race_delay.before(&self.name, order.target.as_str()).into();
        }
        self.call(now, &client, Call { from, token, then_monitor }, request);
    }

    fn call(&mut self, now: Now, client: &str, call: Call, request: Request) {
        let number = self.next_call;
        self.next_call = self.next_call.wrapping_add(1);
        self.calls.insert(number, call);
        let input = Input::Request {
            call: CallId { client: 1, call: number },
            client: client.to_owned(),
            privileged: true,
            request,
        };
        self.fencer.handle(now.into(), input);
    }

    fn answered(&mut self, now: Now, number: u32, response: Response, out: &mut Outputs) {
        let Some(call) = self.calls.get(&number).cloned() else { return };
        let token = call.token;
        if let Response::Timeout(seconds) = response {
            return out.reply(call.from, FenceAnswer::MayTake { token, seconds: seconds.0 });
        }
        self.calls.remove(&number);
        let answer = match response {
            Response::Ended(outcome) => match call.then_monitor {
                Some((device, seconds)) if outcome.is_ok() => {
                    let request = monitor(device, seconds);
                    return self.call(
                        now,
                        "executor",
                        Call { then_monitor: None, ..call },
                        request,
                    );
                }
                _ => FenceAnswer::Ended { token, result: result_of(&outcome) },
            },
            Response::Agent(report) => {
                FenceAnswer::Ended { token, result: result_of(&report.outcome) }
            }
            Response::Devices(devices) => FenceAnswer::Devices {
                token,
                devices: devices.iter().map(|device| self.device(device)).collect(),
            },
            Response::History(entries) => {
                FenceAnswer::History { token, records: entries.iter().map(record).collect() }
            }
            Response::Timeout(_) => return,
        };
        out.reply(call.from, answer);
    }

    /// What is told of a device.
    fn device(&self, id: &DeviceId) -> FenceDevice {
        let known = self.fencer.executor().registry.get(id);
        let agent = known.map(|device| device.definition.agent.as_str());
        FenceDevice {
            id: id.as_str().to_owned(),
            agent: agent.unwrap_or("fence_watchdog").to_owned(),
            verified: known.is_some_and(|device| device.verified),
        }
    }

    fn notify(&mut self, notification: Notification, out: &mut Outputs) {
        let event = match notification {
            Notification::Fenced { result, .. } => {
                let was_before_boot = result.target == *self.fencer.local()
                    && !self.tickets.has(result.operation)
                    && self.is_fresh();
                if result.outcome.is_ok() && result.action != Action::On {
                    self.end_tenure(result.operation, out);
                }
                let mut notice = FencerNotice {
                    operation: result.operation.to_string(),
                    target: result.target.as_str().to_owned(),
                    action: result.action.as_str().to_owned(),
                    delegate: result.delegate.as_ref().map(|name| name.as_str().to_owned()),
                    client: result.client,
                    origin: result.originator.as_str().to_owned(),
                    result: result_of(&result.outcome),
                };
                out.here(SubsystemId::Clients, notice.clone());
                if was_before_boot {
                    return log::info!(
                        "fencer: a fencing of this node that began before it booted has ended"
                    );
                }
                if self.fencer.history().get(result.operation).is_none_or(Record::is_outdated) {
                    notice.outdate();
                } else if let Some(node) = self.id_of(&notice.target).filter(|_| notice.result.ok) {
                    self.lock_manager.set_fenced(node, result.action != Action::On);
                }
                return out.here(SubsystemId::Controller, notice);
            }
            Notification::DeviceRegistered(id) => {
                FencerEvent::DeviceRegistered(id.as_str().to_owned())
            }
            Notification::DeviceRemoved(id) => FencerEvent::DeviceRemoved(id.as_str().to_owned()),
            Notification::HistoryChanged => FencerEvent::HistoryChanged,
            Notification::HistorySynchronised => FencerEvent::HistorySynchronised,
        };
        out.here(SubsystemId::Clients, event);
    }

    /// Whether a fencing that this node did not see begin has ended an earlier boot. One that takes disks away may have hit
    /// this boot.
    fn is_fresh(&self) -> bool {
        let mut devices = self.fencer.executor().registry.iter();
        !self.may_have_been_lost && !devices.any(|device| device.is_automatic_unfencing())
    }

    fn end_tenure(&mut self, operation: OperationId, out: &mut Outputs) {
        let Some(record) = self.fencer.history().get(operation) else { return };
        let Some(ticket) = self.tickets.take(record) else { return };
        let is_manual = record.delegate.as_ref().is_some_and(|name| name.as_str() == "a human");
        let confirmed = is_manual.then(|| TenureRequest::Confirmed(ticket.clone()));
        for request in confirmed.into_iter().chain([TenureRequest::Fenced(ticket)]) {
            request.send(out);
            // Ahead of the answer to the client, which may start resources at once.
            out.envelopes.rotate_right(1);
        }
    }

    fn drain(&mut self, now: Now, out: &mut Outputs) {
        self.update_evidence(now);
        self.report_watchdog(out);
        self.resume_lock_manager(now, out);
        if !self.is_announced && self.is_configured && !self.members.is_empty() {
            self.is_announced = true;
            out.send(ToController::FencerReady);
        }
        loop {
            while let Some(output) = self.fencer.poll_output() {
                let delays = self.fencer.take_delays().into_iter().map(events::delayed);
                let events = delays.chain(self.recorder.output(&output));
                self.carry_out(now, output, out);
                for event in events {
                    out.record(event);
                }
            }
            let finished = self.agents.take_finished();
            if finished.is_empty() {
                return self.tickets.follow(self.fencer.history());
            }
            for end in finished {
                let input = match end {
                    Finished::Run(run, report) => {
                        self.recorder.agent_exited(run, &report, out);
                        Input::AgentEnded { run, report }
                    }
                    Finished::Metadata(agent, answer) => Input::MetadataRead { agent, answer },
                };
                self.fencer.handle(now.into(), input);
            }
        }
    }

    fn carry_out(&mut self, now: Now, output: Output, out: &mut Outputs) {
        match output {
            Output::Send { to: None, message } => out.all(SubsystemId::Fencer, message.encode()),
            Output::Send { to: Some(name), message } => {
                if let Some(node) = self.id_of(name.as_str()) {
                    out.node(node, SubsystemId::Fencer, message.encode());
                }
            }
            Output::Run(run) => self.agents.run(now, run),
            Output::ReadMetadata(agent) => self.agents.read_metadata(now, agent),
            Output::Reply { call, response } => self.answered(now, call.call, response, out),
            Output::Notify(notification) => self.notify(notification, out),
            Output::SelfFence { action } => {
                log::error!("fencer: self-fencing this node ({action})");
                out.end(Ending::Panic);
            }
            Output::Log(line) => log::log!(line.level, "fencer: {}", line.text),
        }
    }

    /// Asks for the configuration, now or at the pace for one that changes all the time.
    fn read(&mut self, now: Now, out: &mut Outputs) {
        if self.paced > now.elapsed + self.pace() * BURST {
            self.reading = Reading::Later;
            return;
        }
        self.paced = self.paced.max(now.elapsed) + self.pace();
        self.reading = Reading::Asked;
        ask(out);
    }

    fn pace(&self) -> Duration {
        if self.names.len() > FEW { PACE_OF_MANY } else { PACE }
    }

    fn next_reading(&self) -> Option<Duration> {
        match self.reading {
            Reading::Later => Some(self.paced.saturating_sub(self.pace() * BURST)),
            Reading::Current => self.rules_change,
            Reading::Asked | Reading::Again => None,
        }
    }

    fn id_of(&self, name: &str) -> Option<NodeId> {
        self.names.iter().find(|(_, known)| known.eq_ignore_ascii_case(name)).map(|(node, _)| *node)
    }

    fn membership(&mut self, now: Now, members: Vec<NodeId>) {
        for node in members.iter().filter(|node| !self.members.contains(node)) {
            self.watchdog.witnesses.insert(*node);
            self.watchdog.is_report_due = true;
        }
        self.members = members;
        let names = self.members.iter().filter_map(|node| self.names.get(node));
        let active = names.filter_map(|name| NodeName::new(name).ok()).collect();
        self.fencer.handle(now.into(), Input::Membership(active));
    }
}

impl<A: FenceAgents> Subsystem for FencerSubsystem<A> {
    fn id(&self) -> SubsystemId {
        SubsystemId::Fencer
    }

    fn start(&mut self, _: Now, out: &mut Outputs) {
        cib(out, 0, CibOperation::Subscribe(Interest::Configuration));
        self.reading = Reading::Asked;
        ask(out);
        out.here(SubsystemId::Executor, FencerEvent::Began);
    }

    fn handle(&mut self, now: Now, envelope: Envelope, out: &mut Outputs) {
        let sender = envelope.from.node;
        match envelope.body {
            Body::ToFencer(message) => {
                match message {
                    ToFencer::SharedQuorum(is_shared) => self.quorum_is_shared = is_shared,
                    ToFencer::QuorumIsMajority(is_so) => self.quorum_is_majority = is_so,
                    ToFencer::Lease(state) => self.lease.update(now.elapsed, &state),
                    ToFencer::Tenures(summary) => {
                        self.note_shutdowns(&summary);
                        self.watchdog.is_report_due |=
                            self.tenure(self.me) != summary.state(self.me);
                        if self.tickets.tenures.replace(summary).is_none() {
                            self.tickets.send_nodes(out);
                        }
                    }
                    ToFencer::FeederStarted => self.watchdog.duty = None,
                    ToFencer::Feeding(timeout) => self.watchdog.feeding = Some(timeout),
                    ToFencer::Watchdogs(states) => {
                        states
                            .get(&sender)
                            .into_iter()
                            .for_each(|it| self.peers.observe(sender, *it));
                    }
                    ToFencer::Leaving => drop(self.watchdog.witnesses.remove(&sender)),
                    ToFencer::Tolerance(tolerance) => {
                        let last = self.lease.tolerances.insert(sender, tolerance);
                        self.watchdog.is_report_due |= sender == self.me && last != Some(tolerance);
                    }
                }
                self.update_evidence(now);
                return self.report_watchdog(out);
            }
            Body::FenceRequest(request) if request.client.starts_with(lock_manager::CLIENT) => {
                self.lock_manager_request(now, envelope.from, request, out);
            }
            Body::FenceRequest(request) => self.request(now, envelope.from, request, out),
            Body::FencerPeer(bytes) => {
                let name = self.names.get(&sender).map(|name| NodeName::new(name));
                if let Some(Ok(name)) = name {
                    self.fencer.handle_bytes(now.into(), name, &bytes);
                }
            }
            Body::ControllerPeer(news) => {
                if let ControllerPeer::RemoteState { node, state: RemoteState::Up { .. } } = *news
                    && let Ok(node) = NodeName::new(&node)
                {
                    self.fencer.target_arrived(&node);
                }
            }
            Body::GroupView(view) => self.membership(now, view.members),
            Body::Membership(membership) => {
                // Fencing may follow: a reading that was put off is due.
                self.paced = Duration::ZERO;
                self.take_quorum(now, &membership);
                self.lock_manager.ring_changed(&self.peers.ring, &membership);
                self.watchdog.is_report_due |= self.peers.sequence != membership.sequence;
                self.peers.enter_ring(&membership);
                if self.tickets.configured != membership.configured {
                    // A node may have returned under another id.
                    self.names.retain(|_, name| {
                        membership.configured.iter().all(|node| node.name != *name)
                    });
                    self.names.extend(
                        membership.configured.iter().map(|node| (node.id, node.name.clone())),
                    );
                    self.tickets.configured = membership.configured;
                }
                self.update_evidence(now);
                self.membership(now, self.members.clone());
            }
            Body::CibOutdated(_) => match self.reading {
                Reading::Current => self.read(now, out),
                Reading::Asked => self.reading = Reading::Again,
                Reading::Again | Reading::Later => {}
            },
            Body::CibAnswer(answer) if answer.token == CONFIGURATION => {
                if std::mem::replace(&mut self.reading, Reading::Current) == Reading::Again {
                    self.read(now, out);
                }
                if let Ok(Some(document)) = answer.result {
                    self.configure(now, &document, out);
                }
            }
            Body::Stop => {
                self.leave(out);
                return out.end(Ending::Done);
            }
            _ => {}
        }
        self.drain(now, out);
    }

    fn handle_timeout(&mut self, now: Now, out: &mut Outputs) {
        self.agents.turn(now);
        if self.next_reading().is_some_and(|at| at <= now.elapsed) {
            self.rules_change = None;
            self.read(now, out);
        }
        self.fencer.handle(now.into(), Input::Tick);
        self.drain(now, out);
    }

    fn poll_timeout(&self) -> Option<Duration> {
        let next = [self.fencer.poll_timeout(), self.agents.poll_timeout(), self.next_reading()];
        next.into_iter().flatten().chain(self.lock_manager.deadline()).min()
    }
}

fn ask(out: &mut Outputs) {
    let scope = Scope::Section("configuration".to_owned());
    cib(out, CONFIGURATION, CibOperation::Query { scope, children: true });
}

fn cib(out: &mut Outputs, token: u64, operation: CibOperation) {
    let client = "fencer".to_owned();
    out.here(SubsystemId::Cib, CibRequest { token, operation, client, user: None });
}
