//! The encoding of envelopes, which is that of the last release. Its nodes must understand it, and so must its `messaging`
//! process, which outlives an upgrade of the other subsystems.
//!
//! [`Positions`] numbers the kinds of message. The `To...` messages have no number: each travels inside that of
//! `FencerPeer`, as a marker, a format version and a [`Wire`]. No message of a fencer begins with that marker.
//!
//! A CIB manager's `Persist` travels as a `Ping` with a flag in its number, and the reply as a `Pong`.

use std::collections::BTreeMap;
use std::time::Duration;

use cluster_incident::exchange;
use cluster_tenure::{Refusal, Stamp, Summary};
use lrm::systemd::ManagedUnits;
use serde::ser::Error;
use serde::{Deserialize, Serialize, Serializer};

use crate::message::*;
use crate::tenure::{TenureRequest, Terms};
use crate::{Address, Envelope, FrameError, NodeId, SubsystemId, Target, decode, encode};

const MARKER: &[u8] = b"\0EXT";
/// Changes only if an existing variant changes.
const VERSION: u8 = 1;
const PERSIST: u64 = 1 << 63;

#[derive(Serialize, Deserialize)]
#[serde(remote = "Body")]
enum Positions {
    Membership(Membership),
    GroupView(GroupView),
    CibRequest(CibRequest),
    CibAnswer(CibAnswer),
    CibChanged(CibChanged),
    CibOutdated(CibOutdated),
    CibKept(CibKept),
    CibPeer(CibPeer),
    AttributesRequest(AttributesRequest),
    AttributesAnswer(AttributesAnswer),
    AttributesPeer(AttributesPeer),
    ExecutorRequest(ExecutorRequest),
    ExecutorEvent(ExecutorEvent),
    RelayedClient(RelayedClient),
    RelayAnswer(RelayAnswer),
    RemoteRequest(RemoteRequest),
    RemoteEvent(RemoteEvent),
    FenceRequest(FenceRequest),
    FenceAnswer(FenceAnswer),
    FencerNotice(FencerNotice),
    FencerEvent(FencerEvent),
    FencerPeer(Vec<u8>),
    ScheduleRequest(ScheduleRequest),
    ScheduleAnswer(ScheduleAnswer),
    ControllerPeer(Box<ControllerPeer>),
    ControllerRequest(ControllerRequest),
    ControllerAnswer(ControllerAnswer),
    HealthQuestion(HealthQuestion),
    HealthAnswer(HealthAnswer),
    Stable(Stable),
    Stop,
    #[serde(skip)]
    ToAttributes(ToAttributes),
    #[serde(skip)]
    ToClients(ToClients),
    #[serde(skip)]
    ToController(ToController),
    #[serde(skip)]
    ToExecutor(ToExecutor),
    #[serde(skip)]
    ToFencer(ToFencer),
    #[serde(skip)]
    ToMessaging(ToMessaging),
    #[serde(skip)]
    ToObserver(ToObserver),
    #[serde(skip)]
    ToScheduler(ToScheduler),
    #[serde(skip)]
    ToWatchdog(ToWatchdog),
}

#[derive(Deserialize)]
struct Decoded(#[serde(with = "Positions")] Body);

struct Encoded<'b>(&'b Body);

/// Encoded by position. A new variant goes to the end, and older nodes drop it.
#[derive(Serialize, Deserialize)]
enum Wire {
    Reserved,
    SubsystemDown(SubsystemId),
    SubsystemUp(SubsystemId),
    PeersExited(Vec<NodeId>),
    Tenure(TenureRequest),
    Gate(Gate),
    Invoke {
        action: Box<ActionRequest>,
        terms: Terms,
    },
    Execute {
        place: ExecutorPlace,
        operation: Box<Operation>,
        terms: Terms,
    },
    OperationRefused {
        place: ExecutorPlace,
        operation: Box<Operation>,
        refusal: Refusal,
    },
    ActionRefused {
        key: String,
        refusal: Refusal,
    },
    Reprobe {
        probe: Box<ActionRequest>,
        may_run: bool,
    },
    ClaimsRevoked(NodeId),
    Events(Vec<u8>),
    RemoteDefinition {
        node: String,
        resource: String,
        definition: Option<Definition>,
    },
    ProbeDeleted(String),
    Cleanup {
        session: u64,
        is_complete: bool,
    },
    ListedNodes(Vec<NodeName>),
    SharedQuorum(bool),
    DcState(DcState),
    Tolerance(Duration),
    SchedulerStarted,
    FencerReady,
    /// The second value is always `None`.
    Lease(LeaseState, Option<Duration>),
    FeederStarted,
    Feeding(Option<Duration>),
    Watchdogs(BTreeMap<NodeId, WatchdogState>),
    Watchdog(ToWatchdog),
    RemoteWatchdogs(BTreeMap<String, String>),
    DeadLinks(BTreeMap<String, String>),
    Alerted(Delivery),
    TestAlerts(String),
    DcTerminates,
    CancelWait(String),
    CancelLocalWait(String),
    Retired,
    Leaving,
    QuorumIsMajority(bool),
    StuckAgents(BTreeMap<String, String>),
    DiskFailing(bool),
    SelfHealing(bool),
    Units(ManagedUnits, BTreeMap<String, ManagedUnits>),
    NodeTolerance(Duration),
    Review(Box<ReviewRequest>),
    Reviewed(Box<ReviewAnswer>),
    TaskEnded(String, crate::AgentName, Option<String>),
    TaskOverdue,
    Assessed(Result<Vec<Finding>, String>),
}

#[derive(Serialize, Deserialize)]
enum Gate {
    Tenures(Summary),
    Progress(Stamp),
    Decided { key: String, refusal: Option<Refusal> },
    Synced(u64),
}

impl Serialize for Encoded<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Some(wire) = Wire::of(self.0) else {
            let message = match *self.0 {
                Body::CibPeer(CibPeer::Persist { number }) => {
                    CibPeer::Ping { number: number | PERSIST }
                }
                Body::CibPeer(CibPeer::Persisted { number, is_durable }) => CibPeer::Pong {
                    number: number | PERSIST,
                    digest: if is_durable { "durable" } else { "" }.into(),
                },
                _ => return Positions::serialize(self.0, serializer),
            };
            return Positions::serialize(&message.into(), serializer);
        };
        let value = encode(&wire).map_err(S::Error::custom)?;
        Positions::serialize(&Body::FencerPeer([MARKER, &[VERSION], &value].concat()), serializer)
    }
}

impl Serialize for Envelope {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (self.from, self.to, Encoded(&self.body)).serialize(serializer)
    }
}

impl Envelope {
    /// Decodes an envelope.
    ///
    /// # Errors
    /// When the bytes are malformed, or the message is not one that its sender may send to its receiver.
    pub fn decode(bytes: &[u8]) -> Result<Envelope, FrameError> {
        let (from, to, Decoded(body)) = decode(bytes)?;
        unwrap(from, to, body)
    }

    pub(crate) fn decode_body(from: Address, to: Target, body: &[u8]) -> Result<Self, FrameError> {
        unwrap(from, to, decode::<Decoded>(body)?.0)
    }
}

fn unwrap(from: Address, to: Target, body: Body) -> Result<Envelope, FrameError> {
    let (sender, receiver) = (from.subsystem, to.subsystem());
    let body = match &body {
        Body::FencerPeer(bytes) => match bytes.strip_prefix(MARKER) {
            Some([VERSION, value @ ..]) => decode::<Wire>(value)?.into_body(receiver)?,
            Some(_) => return Err(FrameError::UnknownFormat),
            None => body,
        },
        Body::CibPeer(CibPeer::Ping { number }) if number & PERSIST != 0 => {
            CibPeer::Persist { number: number ^ PERSIST }.into()
        }
        Body::CibPeer(CibPeer::Pong { number, digest }) if number & PERSIST != 0 => {
            CibPeer::Persisted { number: number ^ PERSIST, is_durable: !digest.is_empty() }.into()
        }
        _ => body,
    };
    let is_allowed = match &body {
        Body::ToController(message) => message.may_come_from(sender),
        Body::ToExecutor(message) => message.may_come_from(sender),
        Body::ToWatchdog(_) => sender == SubsystemId::Fencer,
        _ => true,
    };
    if !is_allowed || body.receiver().is_some_and(|only| only != receiver) {
        return Err(FrameError::Misaddressed { sender, receiver });
    }
    Ok(Envelope { from, to, body })
}

impl ToController {
    fn may_come_from(&self, sender: SubsystemId) -> bool {
        match self {
            Self::Tenures(_)
            | Self::Synced(_)
            | Self::ClaimsRevoked(_)
            | Self::Tolerance(_)
            | Self::SchedulerStarted => sender == SubsystemId::Messaging,
            Self::DiskFailing(_) => sender == SubsystemId::Cib,
            Self::Reviewed(_) => sender == SubsystemId::Scheduler,
            Self::FencerReady => sender == SubsystemId::Fencer,
            Self::OperationRefused { .. }
            | Self::DeadLinks(_)
            | Self::StuckAgents(_)
            | Self::TaskEnded { .. }
            | Self::TaskOverdue
            | Self::Alerted(_) => sender == SubsystemId::Executor,
            Self::Invoke { .. }
            | Self::ActionRefused { .. }
            | Self::Reprobe { .. }
            | Self::RemoteDefinition { .. }
            | Self::DcState(_)
            | Self::TestAlerts(_)
            | Self::DcTerminates
            | Self::Assessed(_)
            | Self::CancelWait(_)
            | Self::ProbeDeleted(_) => sender == SubsystemId::Controller,
            Self::Cleanup { .. } => {
                matches!(sender, SubsystemId::Clients | SubsystemId::Controller)
            }
        }
    }
}

impl ToExecutor {
    fn may_come_from(&self, sender: SubsystemId) -> bool {
        match self {
            Self::Execute { .. }
            | Self::RemoteWatchdogs(_)
            | Self::CancelWait(_)
            | Self::Units { .. }
            | Self::SelfHealing(_) => sender == SubsystemId::Controller,
            Self::Progress(_) | Self::Decided { .. } => sender == SubsystemId::Messaging,
        }
    }
}

impl Wire {
    /// `None` for a message that has a number of its own.
    fn of(body: &Body) -> Option<Wire> {
        Some(match body {
            Body::ToAttributes(message) => match message.clone() {
                ToAttributes::PeersExited(nodes) => Wire::PeersExited(nodes),
            },
            Body::ToClients(message) => match message.clone() {
                ToClients::SubsystemDown(subsystem) => Wire::SubsystemDown(subsystem),
                ToClients::SubsystemUp(subsystem) => Wire::SubsystemUp(subsystem),
            },
            Body::ToController(message) => match message.clone() {
                ToController::Invoke { action, terms } => Wire::Invoke { action, terms },
                ToController::OperationRefused { place, operation, refusal } => {
                    Wire::OperationRefused { place, operation, refusal }
                }
                ToController::ActionRefused { key, refusal } => {
                    Wire::ActionRefused { key, refusal }
                }
                ToController::Reprobe { probe, may_run } => Wire::Reprobe { probe, may_run },
                ToController::ClaimsRevoked(node) => Wire::ClaimsRevoked(node),
                ToController::RemoteDefinition { node, resource, definition } => {
                    Wire::RemoteDefinition { node, resource, definition }
                }
                ToController::ProbeDeleted(resource) => Wire::ProbeDeleted(resource),
                ToController::Cleanup { session, is_complete } => {
                    Wire::Cleanup { session, is_complete }
                }
                ToController::DcState(state) => Wire::DcState(state),
                ToController::Tolerance(time) => Wire::Tolerance(time),
                ToController::SchedulerStarted => Wire::SchedulerStarted,
                ToController::Reviewed(answer) => Wire::Reviewed(answer),
                ToController::FencerReady => Wire::FencerReady,
                ToController::DeadLinks(links) => Wire::DeadLinks(links),
                ToController::Alerted(delivery) => Wire::Alerted(delivery),
                ToController::TestAlerts(id) => Wire::TestAlerts(id),
                ToController::DcTerminates => Wire::DcTerminates,
                ToController::Assessed(report) => Wire::Assessed(report),
                ToController::TaskOverdue => Wire::TaskOverdue,
                ToController::CancelWait(resource) => Wire::CancelWait(resource),
                ToController::TaskEnded { resource, agent, failure } => {
                    Wire::TaskEnded(resource, agent, failure)
                }
                ToController::StuckAgents(agents) => Wire::StuckAgents(agents),
                ToController::DiskFailing(is_failing) => Wire::DiskFailing(is_failing),
                ToController::Tenures(summary) => Wire::Gate(Gate::Tenures(summary)),
                ToController::Synced(token) => Wire::Gate(Gate::Synced(token)),
            },
            Body::ToExecutor(message) => match message.clone() {
                ToExecutor::Execute { place, operation, terms } => {
                    Wire::Execute { place, operation, terms }
                }
                ToExecutor::CancelWait(resource) => Wire::CancelLocalWait(resource),
                ToExecutor::SelfHealing(is_on) => Wire::SelfHealing(is_on),
                ToExecutor::Units { here, remote } => Wire::Units(here, remote),
                ToExecutor::RemoteWatchdogs(nodes) => Wire::RemoteWatchdogs(nodes),
                ToExecutor::Progress(stamp) => Wire::Gate(Gate::Progress(stamp)),
                ToExecutor::Decided { key, refusal } => Wire::Gate(Gate::Decided { key, refusal }),
            },
            Body::ToFencer(message) => match message.clone() {
                ToFencer::Lease(state) => Wire::Lease(state, None),
                ToFencer::FeederStarted => Wire::FeederStarted,
                ToFencer::Feeding(timeout) => Wire::Feeding(timeout),
                ToFencer::Watchdogs(states) => Wire::Watchdogs(states),
                ToFencer::Leaving => Wire::Leaving,
                ToFencer::Tolerance(tolerance) => Wire::NodeTolerance(tolerance),
                ToFencer::QuorumIsMajority(is_so) => Wire::QuorumIsMajority(is_so),
                ToFencer::SharedQuorum(is_shared) => Wire::SharedQuorum(is_shared),
                ToFencer::Tenures(summary) => Wire::Gate(Gate::Tenures(summary)),
            },
            Body::ToMessaging(message) => match message.clone() {
                ToMessaging::ListedNodes(nodes) => Wire::ListedNodes(nodes),
                ToMessaging::Tenure(request) => Wire::Tenure(request),
                ToMessaging::Events(message) => Wire::Events(message.encode()),
            },
            Body::ToObserver(message) => match message.clone() {
                ToObserver::Events(message) => Wire::Events(message.encode()),
            },
            Body::ToScheduler(message) => match message.clone() {
                ToScheduler::Review(request) => Wire::Review(request),
            },
            Body::ToWatchdog(message) => Wire::Watchdog(message.clone()),
            _ => return None,
        })
    }

    fn into_body(self, receiver: SubsystemId) -> Result<Body, FrameError> {
        Ok(match self {
            Wire::Reserved | Wire::Retired => return Err(FrameError::UnknownFormat),
            Wire::Invoke { action, terms } => ToController::Invoke { action, terms }.into(),
            Wire::Execute { place, operation, terms } => {
                ToExecutor::Execute { place, operation, terms }.into()
            }
            Wire::Tenure(request) => ToMessaging::Tenure(request).into(),
            Wire::SharedQuorum(is_shared) => ToFencer::SharedQuorum(is_shared).into(),
            Wire::SubsystemDown(subsystem) => ToClients::SubsystemDown(subsystem).into(),
            Wire::SubsystemUp(subsystem) => ToClients::SubsystemUp(subsystem).into(),
            Wire::PeersExited(nodes) => ToAttributes::PeersExited(nodes).into(),
            Wire::OperationRefused { place, operation, refusal } => {
                ToController::OperationRefused { place, operation, refusal }.into()
            }
            Wire::ActionRefused { key, refusal } => {
                ToController::ActionRefused { key, refusal }.into()
            }
            Wire::Reprobe { probe, may_run } => ToController::Reprobe { probe, may_run }.into(),
            Wire::ClaimsRevoked(node) => ToController::ClaimsRevoked(node).into(),
            Wire::RemoteDefinition { node, resource, definition } => {
                ToController::RemoteDefinition { node, resource, definition }.into()
            }
            Wire::ProbeDeleted(resource) => ToController::ProbeDeleted(resource).into(),
            Wire::Cleanup { session, is_complete } => {
                ToController::Cleanup { session, is_complete }.into()
            }
            Wire::DcState(state) => ToController::DcState(state).into(),
            Wire::Tolerance(time) => ToController::Tolerance(time).into(),
            Wire::SchedulerStarted => ToController::SchedulerStarted.into(),
            Wire::Review(request) => ToScheduler::Review(request).into(),
            Wire::Reviewed(answer) => ToController::Reviewed(answer).into(),
            Wire::FencerReady => ToController::FencerReady.into(),
            Wire::DeadLinks(links) => ToController::DeadLinks(links).into(),
            Wire::Alerted(delivery) => ToController::Alerted(delivery).into(),
            Wire::TestAlerts(id) => ToController::TestAlerts(id).into(),
            Wire::DcTerminates => ToController::DcTerminates.into(),
            Wire::Assessed(report) => ToController::Assessed(report).into(),
            Wire::TaskOverdue => ToController::TaskOverdue.into(),
            Wire::CancelWait(resource) => ToController::CancelWait(resource).into(),
            Wire::CancelLocalWait(resource) => ToExecutor::CancelWait(resource).into(),
            Wire::TaskEnded(resource, agent, failure) => {
                ToController::TaskEnded { resource, agent, failure }.into()
            }
            Wire::StuckAgents(agents) => ToController::StuckAgents(agents).into(),
            Wire::DiskFailing(is_failing) => ToController::DiskFailing(is_failing).into(),
            Wire::Units(here, remote) => ToExecutor::Units { here, remote }.into(),
            Wire::SelfHealing(is_on) => ToExecutor::SelfHealing(is_on).into(),
            Wire::Lease(state, _) => ToFencer::Lease(state).into(),
            Wire::FeederStarted => ToFencer::FeederStarted.into(),
            Wire::Feeding(timeout) => ToFencer::Feeding(timeout).into(),
            Wire::Watchdogs(states) => ToFencer::Watchdogs(states).into(),
            Wire::Leaving => ToFencer::Leaving.into(),
            Wire::NodeTolerance(tolerance) => ToFencer::Tolerance(tolerance).into(),
            Wire::QuorumIsMajority(is_so) => ToFencer::QuorumIsMajority(is_so).into(),
            Wire::RemoteWatchdogs(nodes) => ToExecutor::RemoteWatchdogs(nodes).into(),
            Wire::Watchdog(message) => message.into(),
            Wire::ListedNodes(nodes) => ToMessaging::ListedNodes(nodes).into(),
            Wire::Gate(Gate::Progress(stamp)) => ToExecutor::Progress(stamp).into(),
            Wire::Gate(Gate::Decided { key, refusal }) => {
                ToExecutor::Decided { key, refusal }.into()
            }
            Wire::Gate(Gate::Tenures(summary)) => match receiver {
                SubsystemId::Fencer => ToFencer::Tenures(summary).into(),
                _ => ToController::Tenures(summary).into(),
            },
            Wire::Gate(Gate::Synced(token)) => ToController::Synced(token).into(),
            Wire::Events(json) => {
                let message =
                    Box::new(exchange::Message::decode(&json).ok_or(FrameError::UnknownFormat)?);
                match receiver {
                    SubsystemId::Messaging => ToMessaging::Events(message).into(),
                    _ => ToObserver::Events(message).into(),
                }
            }
        })
    }
}

#[cfg(test)]
mod tests;
