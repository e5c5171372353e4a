//! The messages between subsystems, with one module per recipient.

mod addressed;
mod attributes;
mod cib;
mod controller;
mod executor;
mod fencer;
mod hidden;
mod membership;
pub mod recent;
mod relay;
mod remote;
mod scheduler;
pub mod tenure;
mod watchdog;

pub use addressed::*;
pub use attributes::{
    AttributeValue, AttributesAnswer, AttributesPeer, AttributesRequest, WrittenValue,
};
pub use cib::{CibKept, CibOutdated};
pub use cib_model::manager::{
    CibAnswer, CibChanged, CibError, CibOperation, CibPeer, CibRequest, CibUpdate, Interest, Scope,
    UpdateOrigin,
};
pub use controller::{
    ActionRequest, AgentName, ControllerAnswer, ControllerPeer, ControllerRequest, ElectionBallot,
    HistoryRecord, JoinGeneration, PeerListing, RemoteState, Strain, candidate, is_connection,
};
pub use executor::{Acceptance, AlertRun, ExecutorEvent, ExecutorRequest, Operation, OperationEnd};
pub use fencer::{
    DeviceQuestion, FenceAnswer, FenceDevice, FenceRequest, FenceVerb, FencerEvent, FencerNotice,
    FencingRecord, FencingResult, FencingTask, LevelTarget,
};
pub use hidden::{HiddenText, HiddenValues};
pub use membership::{GroupView, Membership, NodeName, Stable};
pub use relay::{RelayAnswer, RelayedClient};
pub use remote::{ExecutorPlace, RemoteEvent, RemoteNews, RemoteOrder, RemoteRequest};
pub use scheduler::{ReviewAnswer, ReviewRequest, ScheduleAnswer, ScheduleRequest};
pub use watchdog::{HealthAnswer, HealthQuestion};

macro_rules! bodies {
    ($($(#[$doc:meta])* $name:ident($content:ty),)*) => {
        /// A message between subsystems, without its sender and recipient.
        #[derive(Debug, Clone)]
        pub enum Body {
            $($(#[$doc])* $name($content),)*
            /// To a subsystem: shut down gracefully. From a subsystem: it is about to exit.
            Stop,
        }
        $(impl From<$content> for Body {
            fn from(content: $content) -> Body {
                Body::$name(content)
            }
        })*
    };
}

bodies! {
    /// From messaging: the cluster membership and quorum state.
    Membership(Membership),
    /// From messaging: the membership of the subsystem's process group.
    GroupView(GroupView),
    /// A request to the CIB manager.
    CibRequest(CibRequest),
    /// An answer from the CIB manager.
    CibAnswer(CibAnswer),
    /// From the CIB manager to its subscribers: the CIB has changed.
    CibChanged(CibChanged),
    /// From the CIB manager to subscribers that want no diff: the configuration has changed.
    CibOutdated(CibOutdated),
    /// From the CIB's disk store to the CIB manager: further CIB changes are durable.
    CibKept(CibKept),
    /// A replication message between the CIB managers of different nodes.
    CibPeer(CibPeer),
    /// A request to the attribute manager.
    AttributesRequest(AttributesRequest),
    /// An answer or notification from the attribute manager.
    AttributesAnswer(AttributesAnswer),
    /// A message between the attribute managers of different nodes.
    AttributesPeer(AttributesPeer),
    /// To the executor, from the controller.
    ExecutorRequest(ExecutorRequest),
    /// An event from the executor, such as the result of a resource operation.
    ExecutorEvent(ExecutorEvent),
    /// To the executor: a connection, message or disconnection of a local IPC client that the executor serves.
    RelayedClient(RelayedClient),
    /// From the executor: a response or event for a local IPC client that it serves.
    RelayAnswer(RelayAnswer),
    /// To the local executor, for forwarding to a Pacemaker Remote node.
    RemoteRequest(RemoteRequest),
    /// From the executor, about a connection to a Pacemaker Remote node.
    RemoteEvent(RemoteEvent),
    /// A request to the fencer.
    FenceRequest(FenceRequest),
    /// The fencer's answer to a request.
    FenceAnswer(FenceAnswer),
    /// From the fencer to the controller and to clients: a fencing operation has completed.
    FencerNotice(FencerNotice),
    /// A notification from the fencer: to clients about device and history changes, and to the executor about a fencer
    /// restart.
    FencerEvent(FencerEvent),
    /// Between fencers, in the fencer's own encoding.
    FencerPeer(Vec<u8>),
    /// A request to the scheduler to calculate a transition.
    ScheduleRequest(ScheduleRequest),
    /// The scheduler's answer, with the calculated transition.
    ScheduleAnswer(ScheduleAnswer),
    /// A message between the controllers of different nodes.
    ControllerPeer(Box<ControllerPeer>),
    /// A client request to the controller.
    ControllerRequest(ControllerRequest),
    /// The controller's answer to a client request.
    ControllerAnswer(ControllerAnswer),
    /// A health check from the watchdog subsystem.
    HealthQuestion(HealthQuestion),
    /// The answer to a health check, for the watchdog subsystem.
    HealthAnswer(HealthAnswer),
    /// From messaging: all nodes have received this node's messages to the CIB managers.
    Stable(Stable),
    /// To the attribute manager.
    ToAttributes(ToAttributes),
    /// To the server of local clients.
    ToClients(ToClients),
    /// To the controller.
    ToController(ToController),
    /// To the executor.
    ToExecutor(ToExecutor),
    /// To the fencer.
    ToFencer(ToFencer),
    /// To messaging.
    ToMessaging(ToMessaging),
    /// To an observer.
    ToObserver(ToObserver),
    /// To the scheduler.
    ToScheduler(ToScheduler),
    /// To the supervisor's watchdog thread.
    ToWatchdog(ToWatchdog),
}
