//! Converts between [`Message`] and [`Body`], which the released interfaces and the wire carry.
//!
//! A message that `Body` lacks is wrapped in its only opaque variant, [`Body::FencerPeer`], as a marker, a format
//! version and the encoded value. No real fencer message has that marker.

use std::collections::BTreeMap;
use std::time::Duration;

use cluster_incident::exchange;
use cluster_tenure::{Refusal, Stamp, Summary};
use serde::{Deserialize, Serialize};

use super::internal::{
    DcState, Definition, Delivery, LeaseState, Message, ToAttributes, ToClients, ToController,
    ToExecutor, ToFencer, ToMessaging, ToObserver, ToWatchdog, WatchdogReport, WatchdogState,
};
use super::tenure::{Listing, TenureRequest, Terms};
use super::{
    ActionRequest, Body, ControllerPeer, ExecutorPlace, ExecutorRequest, NodeName, Operation,
    RemoteOrder, RemoteRequest,
};
use crate::{FrameError, NodeId, Room, decode, encode};

const MARKER: &[u8] = b"\0EXT";
/// Changes only if an existing variant changes.
const VERSION: u8 = 1;

/// Encoded by position. A new variant goes to the end, and older nodes drop it.
#[derive(Serialize, Deserialize)]
enum Wire {
    Reserved,
    SubsystemDown(Room),
    SubsystemUp(Room),
    PeersExited(Vec<NodeId>),
    Tenure(TenureRequest),
    Gate(Gate),
    Invoke { action: ActionRequest, terms: Terms },
    Execute { place: ExecutorPlace, operation: Operation, terms: Terms },
    OperationRefused { place: ExecutorPlace, operation: Operation, refusal: Refusal },
    ActionRefused { key: String, refusal: Refusal },
    Reprobe { probe: ActionRequest, may_run: bool },
    ClaimsRevoked(NodeId),
    Events(Vec<u8>),
    RemoteDefinition { node: String, resource: String, definition: Option<Definition> },
    ProbeDeleted(String),
    Cleanup { session: u64, is_complete: bool },
    ListedNodes(Vec<NodeName>),
    SharedQuorum(bool),
    DcState(DcState),
    Tolerance(Duration),
    SchedulerStarted,
    FencerReady,
    Lease(LeaseState),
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
    LastKnown(BTreeMap<NodeId, WatchdogReport>),
    ForgotWatchdogs,
    QuorumNeedsHalf(bool),
    StuckAgents(BTreeMap<String, String>),
    DiskFailing(bool),
    SelfHealing(bool),
}

#[derive(Serialize, Deserialize)]
enum Gate {
    Tenures(Summary),
    Progress(Stamp),
    Decided { key: String, refusal: Option<Refusal> },
    Synced(u64),
    Listing(Listing),
}

#[derive(Debug, thiserror::Error)]
enum Invalid {
    #[error("unknown format; it may come from a newer release")]
    Format,
    #[error("{0}; it may come from a newer release")]
    Value(#[from] FrameError),
    #[error("that subsystem may not send it")]
    Sender,
    #[error("it is meant for another subsystem")]
    Receiver,
}

impl Message {
    /// Logs an error and returns `None` if the message is too large.
    pub fn into_body(self) -> Option<Body> {
        let wire = match self {
            Message::Plain(body) => return Some(body),
            Message::Controller(ToController::Invoke { action, terms }) => match terms {
                Some(terms) => Wire::Invoke { action, terms },
                None => return Some(Box::new(ControllerPeer::Invoke(action)).into()),
            },
            Message::Executor(ToExecutor::Execute { place, operation, terms }) => match terms {
                Some(terms) => Wire::Execute { place, operation, terms },
                None => return Some(ExecutorRequest::Execute(operation).at(place)),
            },
            Message::Clients(ToClients::SubsystemDown(room)) => Wire::SubsystemDown(room),
            Message::Clients(ToClients::SubsystemUp(room)) => Wire::SubsystemUp(room),
            Message::Attributes(ToAttributes::PeersExited(nodes)) => Wire::PeersExited(nodes),
            Message::Controller(ToController::OperationRefused { place, operation, refusal }) => {
                Wire::OperationRefused { place, operation, refusal }
            }
            Message::Controller(ToController::ActionRefused { key, refusal }) => {
                Wire::ActionRefused { key, refusal }
            }
            Message::Controller(ToController::Reprobe { probe, may_run }) => {
                Wire::Reprobe { probe, may_run }
            }
            Message::Controller(ToController::ClaimsRevoked(node)) => Wire::ClaimsRevoked(node),
            Message::Controller(ToController::RemoteDefinition { node, resource, definition }) => {
                Wire::RemoteDefinition { node, resource, definition }
            }
            Message::Controller(ToController::ProbeDeleted(resource)) => {
                Wire::ProbeDeleted(resource)
            }
            Message::Controller(ToController::Cleanup { session, is_complete }) => {
                Wire::Cleanup { session, is_complete }
            }
            Message::Controller(ToController::DcState(state)) => Wire::DcState(state),
            Message::Controller(ToController::Tolerance(time)) => Wire::Tolerance(time),
            Message::Controller(ToController::SchedulerStarted) => Wire::SchedulerStarted,
            Message::Controller(ToController::FencerReady) => Wire::FencerReady,
            Message::Controller(ToController::DeadLinks(links)) => Wire::DeadLinks(links),
            Message::Controller(ToController::Alerted(delivery)) => Wire::Alerted(delivery),
            Message::Controller(ToController::TestAlerts(id)) => Wire::TestAlerts(id),
            Message::Controller(ToController::DcTerminates) => Wire::DcTerminates,
            Message::Controller(ToController::CancelWait(resource)) => Wire::CancelWait(resource),
            Message::Executor(ToExecutor::CancelWait(resource)) => Wire::CancelLocalWait(resource),
            Message::Controller(ToController::StuckAgents(agents)) => Wire::StuckAgents(agents),
            Message::Controller(ToController::DiskFailing(is_failing)) => {
                Wire::DiskFailing(is_failing)
            }
            Message::Executor(ToExecutor::SelfHealing(is_on)) => Wire::SelfHealing(is_on),
            Message::Fencer(ToFencer::Lease(state)) => Wire::Lease(state),
            Message::Fencer(ToFencer::FeederStarted) => Wire::FeederStarted,
            Message::Fencer(ToFencer::Feeding(timeout)) => Wire::Feeding(timeout),
            Message::Fencer(ToFencer::Watchdogs(states)) => Wire::Watchdogs(states),
            Message::Fencer(ToFencer::LastKnown(reports)) => Wire::LastKnown(reports),
            Message::Fencer(ToFencer::ForgotWatchdogs) => Wire::ForgotWatchdogs,
            Message::Fencer(ToFencer::QuorumNeedsHalf(is_so)) => Wire::QuorumNeedsHalf(is_so),
            Message::Watchdog(message) => Wire::Watchdog(message),
            Message::Executor(ToExecutor::RemoteWatchdogs(nodes)) => Wire::RemoteWatchdogs(nodes),
            Message::Fencer(ToFencer::SharedQuorum(is_shared)) => Wire::SharedQuorum(is_shared),
            Message::Messaging(ToMessaging::ListedNodes(nodes)) => Wire::ListedNodes(nodes),
            Message::Executor(ToExecutor::Progress(stamp)) => Wire::Gate(Gate::Progress(stamp)),
            Message::Executor(ToExecutor::Decided { key, refusal }) => {
                Wire::Gate(Gate::Decided { key, refusal })
            }
            Message::Observer(ToObserver::Listing(listing)) => Wire::Gate(Gate::Listing(listing)),
            Message::Controller(ToController::Tenures(summary))
            | Message::Fencer(ToFencer::Tenures(summary)) => Wire::Gate(Gate::Tenures(summary)),
            Message::Controller(ToController::Synced(token))
            | Message::Observer(ToObserver::Synced(token)) => Wire::Gate(Gate::Synced(token)),
            Message::Messaging(ToMessaging::Tenure(request)) => Wire::Tenure(request),
            Message::Messaging(ToMessaging::Events(message))
            | Message::Observer(ToObserver::Events(message)) => Wire::Events(message.encode()),
        };
        let value = encode(&wire).inspect_err(|error| {
            log::error!("subsystem messages: dropping an outgoing message: {error}");
        });
        Some(Body::FencerPeer([MARKER, &[VERSION], &value.ok()?].concat()))
    }

    /// Returns the variant of `receiver`, or `Plain`. Logs a warning and returns `None` if the body is undecodable or
    /// misaddressed, or if `sender` may not send it.
    pub fn from_body(sender: Room, receiver: Room, body: Body) -> Option<Message> {
        let error = match convert(receiver, body) {
            Ok(message) if !message.is_for(receiver) => Invalid::Receiver,
            Ok(Message::Controller(message)) if !message.may_come_from(sender) => Invalid::Sender,
            Ok(Message::Executor(message)) if !message.may_come_from(sender) => Invalid::Sender,
            Ok(Message::Watchdog(_)) if sender != Room::Fencer => Invalid::Sender,
            Ok(message) => return Some(message),
            Err(error) => error,
        };
        log::warn!("{receiver}: dropping a message from {sender}: {error}");
        None
    }
}

fn convert(receiver: Room, body: Body) -> Result<Message, Invalid> {
    let execute = |place, operation| ToExecutor::Execute { place, operation, terms: None }.into();
    Ok(match body {
        Body::FencerPeer(bytes) => match bytes.strip_prefix(MARKER) {
            Some([VERSION, value @ ..]) => decode::<Wire>(value)?.into_message(receiver)?,
            Some(_) => return Err(Invalid::Format),
            None => Message::Plain(Body::FencerPeer(bytes)),
        },
        Body::ControllerPeer(message) => match *message {
            ControllerPeer::Invoke(action) => ToController::Invoke { action, terms: None }.into(),
            _ => Message::Plain(Body::ControllerPeer(message)),
        },
        Body::ExecutorRequest(ExecutorRequest::Execute(operation)) => {
            execute(ExecutorPlace::Here, operation)
        }
        Body::RemoteRequest(RemoteRequest {
            node,
            order: RemoteOrder::Executor(ExecutorRequest::Execute(operation)),
        }) => execute(ExecutorPlace::Remote(node), operation),
        body => Message::Plain(body),
    })
}

impl Wire {
    fn into_message(self, receiver: Room) -> Result<Message, Invalid> {
        Ok(match self {
            Wire::Reserved => return Err(Invalid::Format),
            Wire::Invoke { action, terms } => {
                ToController::Invoke { action, terms: Some(terms) }.into()
            }
            Wire::Execute { place, operation, terms } => {
                ToExecutor::Execute { place, operation, terms: Some(terms) }.into()
            }
            Wire::SharedQuorum(is_shared) => ToFencer::SharedQuorum(is_shared).into(),
            Wire::SubsystemDown(room) => ToClients::SubsystemDown(room).into(),
            Wire::SubsystemUp(room) => ToClients::SubsystemUp(room).into(),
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
            Wire::FencerReady => ToController::FencerReady.into(),
            Wire::DeadLinks(links) => ToController::DeadLinks(links).into(),
            Wire::Alerted(delivery) => ToController::Alerted(delivery).into(),
            Wire::TestAlerts(id) => ToController::TestAlerts(id).into(),
            Wire::DcTerminates => ToController::DcTerminates.into(),
            Wire::CancelWait(resource) => ToController::CancelWait(resource).into(),
            Wire::CancelLocalWait(resource) => ToExecutor::CancelWait(resource).into(),
            Wire::StuckAgents(agents) => ToController::StuckAgents(agents).into(),
            Wire::DiskFailing(is_failing) => ToController::DiskFailing(is_failing).into(),
            Wire::SelfHealing(is_on) => ToExecutor::SelfHealing(is_on).into(),
            Wire::Lease(state) => ToFencer::Lease(state).into(),
            Wire::FeederStarted => ToFencer::FeederStarted.into(),
            Wire::Feeding(timeout) => ToFencer::Feeding(timeout).into(),
            Wire::Watchdogs(states) => ToFencer::Watchdogs(states).into(),
            Wire::LastKnown(reports) => ToFencer::LastKnown(reports).into(),
            Wire::ForgotWatchdogs => ToFencer::ForgotWatchdogs.into(),
            Wire::QuorumNeedsHalf(is_so) => ToFencer::QuorumNeedsHalf(is_so).into(),
            Wire::RemoteWatchdogs(nodes) => ToExecutor::RemoteWatchdogs(nodes).into(),
            Wire::Watchdog(message) => message.into(),
            Wire::ListedNodes(nodes) => ToMessaging::ListedNodes(nodes).into(),
            Wire::Gate(Gate::Progress(stamp)) => ToExecutor::Progress(stamp).into(),
            Wire::Gate(Gate::Decided { key, refusal }) => {
                ToExecutor::Decided { key, refusal }.into()
            }
            Wire::Gate(Gate::Listing(listing)) => ToObserver::Listing(listing).into(),
            Wire::Gate(Gate::Tenures(summary)) => match receiver {
                Room::Fencer => ToFencer::Tenures(summary).into(),
                _ => ToController::Tenures(summary).into(),
            },
            Wire::Gate(Gate::Synced(token)) => match receiver {
                Room::Controller => ToController::Synced(token).into(),
                _ => ToObserver::Synced(token).into(),
            },
            Wire::Tenure(request) => ToMessaging::Tenure(request).into(),
            Wire::Events(json) => {
                let message = Box::new(exchange::Message::decode(&json).ok_or(Invalid::Format)?);
                match receiver {
                    Room::Messaging => ToMessaging::Events(message).into(),
                    _ => ToObserver::Events(message).into(),
                }
            }
        })
    }
}

#[cfg(test)]
mod tests;
