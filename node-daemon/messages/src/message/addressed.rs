//! Messages whose type names their receiver, which matches them without a wildcard. [`crate::tenure`] defines *claim*
//! and *tenure*.

#![allow(missing_docs, reason = "items are documented where the name does not suffice")]

use std::collections::BTreeMap;
use std::time::Duration;

use cib_model::configuration::watchdog::Setting;
use cluster_incident::event::Event;
use cluster_incident::exchange;
use cluster_tenure::{Refusal, Stamp, Summary};
use lrm::systemd::ManagedUnits;
use serde::{Deserialize, Serialize};

use super::tenure::{TenureRequest, Terms};
use super::{
    ActionRequest, AgentName, Body, ExecutorPlace, HiddenValues, NodeName, Operation, ReviewAnswer,
    ReviewRequest,
};
use crate::{NodeId, Outputs, SharedDocument, SubsystemId};

/// A message whose type names its receiver, so that it cannot be misaddressed.
pub trait Addressed: Into<Body> {
    const RECEIVER: SubsystemId;
}

macro_rules! receivers {
    ($($message:ident => $receiver:ident,)*) => {
        $(impl Addressed for $message {
            const RECEIVER: SubsystemId = SubsystemId::$receiver;
        })*
        impl Body {
            pub(crate) fn receiver(&self) -> Option<SubsystemId> {
                match self {
                    $(Body::$message(_) => Some(SubsystemId::$receiver),)*
                    _ => None,
                }
            }
        }
    };
}

receivers! {
    ToAttributes => Attributes,
    ToClients => Clients,
    ToController => Controller,
    ToExecutor => Executor,
    ToFencer => Fencer,
    ToMessaging => Messaging,
    ToObserver => Observer,
    ToScheduler => Scheduler,
    ToWatchdog => Watchdog,
}

#[derive(Debug, Clone)]
pub enum ToAttributes {
    /// The peers on these nodes have exited, but the nodes are still members. Precedes the group view without them.
    PeersExited(Vec<NodeId>),
}

#[derive(Debug, Clone)]
pub enum ToScheduler {
    Review(Box<ReviewRequest>),
}

#[derive(Debug, Clone)]
pub enum ToClients {
    /// This local subsystem is not running, and will not answer its pending requests.
    SubsystemDown(SubsystemId),
    /// This local subsystem receives messages from now on.
    SubsystemUp(SubsystemId),
}

#[derive(Debug, Clone)]
pub enum ToController {
    /// Sent when the controller starts, and on each change.
    Tenures(Summary),
    /// The answer to [`TenureRequest::Sync`].
    Synced(u64),
    /// Claims of this node were forcibly released.
    ClaimsRevoked(NodeId),
    /// From the DC: execute an action. The terms apply if it needs a claim.
    Invoke { action: Box<ActionRequest>, terms: Terms },
    /// From the executor: an operation did not run, because its claim was refused.
    OperationRefused { place: ExecutorPlace, operation: Box<Operation>, refusal: Refusal },
    /// To the DC: the action with this transition key did not run, because its claim was refused.
    ActionRefused { key: String, refusal: Refusal },
    /// From the DC: check whether a claim is stale. `may_run` lets the controller execute `probe` itself, on a node
    /// where the scheduler would not schedule one.
    Reprobe { probe: Box<ActionRequest>, may_run: bool },
    /// From the host of a remote node's connection: how a resource was started there, or `None` once it has stopped.
    RemoteDefinition { node: String, resource: String, definition: Option<Definition> },
    /// From the DC: probe this resource, which the scheduler does not probe, if the node has started it.
    ProbeDeleted(String),
    /// From a client to its controller, and from there to the DC: a cleanup begins, or the CIB shows all its effects.
    /// The DC does not run the scheduler in between. `session` identifies the client on its node.
    Cleanup { session: u64, is_complete: bool },
    /// From the DC to all: sent on each change, and after a join.
    DcState(DcState),
    /// How long a node may be silent. Sent when the controller starts, and on each change.
    Tolerance(Duration),
    /// The local scheduler has started, and knows of no earlier request.
    SchedulerStarted,
    /// From the scheduler.
    Reviewed(Box<ReviewAnswer>),
    /// The local fencer has started and has its devices. It knows of no earlier request.
    FencerReady,
    /// From the executor: the node's links that are down, each with its networks. Sent on each change.
    DeadLinks(BTreeMap<String, String>),
    /// From the executor: the result of an alert agent.
    Alerted(Delivery),
    /// To all controllers: send a test, which has this id, to each alert.
    TestAlerts(String),
    /// From the DC to all, for their records: it is about to be fenced because of its node attribute `terminate`.
    DcTerminates,
    /// From the DC: pass on [`ToExecutor::CancelWait`].
    CancelWait(String),
    /// From the executor: the resources with an agent that cannot be killed, each with its description. Sent on each
    /// change.
    StuckAgents(BTreeMap<String, String>),
    /// From the CIB manager: whether it refuses changes because of its disk.
    DiskFailing(bool),
    /// From the executor: the stop of a task has timed out, and the process is about to end.
    TaskOverdue,
    /// From the executor: a task has failed, or lost its lease.
    TaskEnded {
        /// The id of the task.
        resource: String,
        /// Its agent.
        agent: AgentName,
        /// Why it has failed; `None` if its lease has ended.
        failure: Option<String>,
    },
    /// From the controller's host: the findings of `status` that are more than notes, or why it has failed.
    Assessed(Result<Vec<Finding>, String>),
}

/// A finding of `status`, with its secrets masked. The fields are those of its JSON.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Finding {
    pub severity: Severity,
    pub code: String,
    pub subject: String,
    pub title: String,
    pub reason: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Severity {
    Warning,
    Unknown,
    Critical,
}

/// The result of an alert agent.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Delivery {
    pub alert: String,
    /// The agent's environment.
    pub variables: HiddenValues,
    pub error: Option<String>,
}

impl Delivery {
    pub fn of(alert: &lrm::executor::Alert, error: Option<String>) -> Delivery {
        let variables = alert
            .environment
            .iter()
            .filter_map(|(name, value)| Some((name.clone(), value.clone()?)));
        Delivery { alert: alert.id.clone(), variables: variables.collect(), error }
    }
}

#[derive(Debug, Clone)]
pub enum ToExecutor {
    /// Run an operation. The terms apply if it needs a claim.
    Execute { place: ExecutorPlace, operation: Box<Operation>, terms: Terms },
    /// The current position in the history of claims. Sent when the executor starts, and whenever a claim changes
    /// that it may release.
    Progress(Stamp),
    /// The answer to the [`TenureRequest::Claim`] with this transition key.
    Decided { key: String, refusal: Option<Refusal> },
    /// The remote nodes that need a watchdog, each with the value of `fencing-watchdog-timeout`.
    RemoteWatchdogs(BTreeMap<String, String>),
    /// Cancel the start of this resource, if it only waits for a health check or a unit.
    CancelWait(String),
    /// The value of the option. Sent when the controller starts, and on each change.
    SelfHealing(bool),
    /// The systemd units of the configured resources, for this node and by remote node. Sent when the controller
    /// starts, and on each change.
    Units { here: ManagedUnits, remote: BTreeMap<String, ManagedUnits> },
}

#[derive(Debug, Clone)]
pub enum ToFencer {
    /// Whether both sides of a split keep quorum (`two_node`). Precedes the first membership to which it applies.
    SharedQuorum(bool),
    /// Whether quorum needs more than half of the configured votes. It does not after the expected votes were lowered.
    /// True until sent. Precedes a membership in the same way.
    QuorumIsMajority(bool),
    /// Sent when the fencer starts, and on each change.
    Tenures(Summary),
    /// Sent when the fencer starts, and on each change.
    Lease(LeaseState),
    /// From the supervisor, which knows of no earlier [`WatchdogDuty`].
    FeederStarted,
    /// The answer to a [`WatchdogDuty`]: the timeout of the armed watchdog, if there is one.
    Feeding(Option<Duration>),
    /// From a fencer to all: its own watchdog. Entries for other nodes are ignored.
    Watchdogs(BTreeMap<NodeId, WatchdogState>),
    /// How long the sender's node may be silent. From messaging, and from a fencer to all before its watchdog's state.
    Tolerance(Duration),
    /// From a fencer that shuts down, to all: it will count no node as reset.
    Leaving,
}

/// Whether a node's watchdog resets it when it loses quorum. Encoded by position.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum WatchdogState {
    /// It does, within twice this timeout.
    Armed(Duration),
    /// By the node's configuration, nobody relies on it.
    Unused,
    Disarmed,
    /// sbd may feed it while the node has failed.
    FedBySbd,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum ToWatchdog {
    /// From the fencer: sent when either starts, and on each change.
    Duty(WatchdogDuty),
    /// From the fencer: the node must shut down, because it has joined without the watchdog that the cluster requires.
    ShutDown,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WatchdogDuty {
    /// The watchdog that the CIB has this node arm.
    pub wanted: Option<Setting>,
    pub is_relied_on: bool,
    /// Other nodes may be waiting for the reset, and would not see a clean shutdown.
    pub is_awaited: bool,
}

/// The lease under which a node feeds its watchdog while its quorum state is unknown.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeaseState {
    pub is_held: bool,
    /// The unexpired leases of other nodes that have left the membership, with their remaining time. `None` stands for
    /// any node.
    pub others: BTreeMap<Option<NodeId>, Duration>,
}

#[derive(Debug, Clone)]
pub enum ToMessaging {
    Tenure(TenureRequest),
    /// An event for this node's record, or a query of the records.
    Events(Box<exchange::Message>),
    /// From the fencer: the cluster nodes in the CIB.
    ListedNodes(Vec<NodeName>),
}

#[derive(Debug, Clone)]
pub enum ToObserver {
    /// The answer to a query of the records.
    Events(Box<exchange::Message>),
}

/// The agent and parameters with which a resource was started or found running on a node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Definition {
    /// The resource agent.
    pub agent: AgentName,
    /// The instance attributes.
    pub parameters: HiddenValues,
    /// Whether an administrator has erased the resource's history since.
    pub is_cleaned_up: bool,
    /// Whether a stop has failed since.
    pub has_failed_stop: bool,
}

/// The state that the next DC needs besides the CIB.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct DcState {
    /// Covers the resources' definitions and the constraints between them.
    pub digest: String,
    /// The UUID of each DC that has scheduled with that digest, and the first transition in which it did.
    pub first_transitions: Vec<(String, i32)>,
    /// The last `node_state` of each fenced node whose resources still wait for their recovery, by name.
    pub unrecovered: BTreeMap<String, SharedDocument>,
}

impl Outputs {
    /// Sends a message to its receiver on this node.
    pub fn send<M: Addressed>(&mut self, message: M) {
        match M::RECEIVER {
            // Every wiring hands `Target::All` to its messaging layer, which keeps these on the node.
            SubsystemId::Messaging => self.broadcast(message),
            receiver => self.here(receiver, message),
        }
    }

    pub fn send_to<M: Addressed>(&mut self, node: NodeId, message: M) {
        self.node(node, M::RECEIVER, message);
    }

    /// Sends a message to its receiver on all nodes, including this one, in total order.
    pub fn broadcast<M: Addressed>(&mut self, message: M) {
        self.all(M::RECEIVER, message);
    }

    /// Sends an event to this node's record.
    pub fn record(&mut self, event: Event) {
        self.send(ToMessaging::Events(Box::new(exchange::Message::Record(event))));
    }
}
