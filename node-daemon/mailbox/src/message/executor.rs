//! The executor's messages, within a node.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::{AgentName, ExecutorPlace, HiddenValues};

/// An operation to run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Operation {
    /// Id of the resource.
    pub resource: String,
    /// The agent that implements the resource.
    pub agent: AgentName,
    /// The agent action, such as `start` or `monitor`.
    pub action: String,
    /// The interval in milliseconds; 0 for a non-recurring operation.
    pub interval_ms: u32,
    /// The timeout in milliseconds.
    pub timeout_ms: u64,
    /// The delay before the operation starts, in milliseconds.
    pub start_delay_ms: u64,
    /// Parameters and meta-attributes.
    pub parameters: HiddenValues,
    /// The transition key, echoed in the result.
    pub key: String,
}

/// An alert to send.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AlertRun {
    /// Id of the alert, for logs.
    pub id: String,
    /// Path of the alert agent.
    pub path: String,
    /// The timeout in milliseconds.
    pub timeout_ms: u64,
    /// Environment variables that describe the event to the alert agent.
    pub environment: Vec<(String, String)>,
}

impl fmt::Debug for AlertRun {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names: Vec<&String> = self.environment.iter().map(|(name, _)| name).collect();
        f.debug_struct("AlertRun").field("id", &self.id).field("environment", &names).finish()
    }
}

/// What the executor can be asked to do, for this node or a Pacemaker Remote node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ExecutorRequest {
    /// Run an operation, registering the resource if need be.
    Execute(Operation),
    /// Cancel a recurring or waiting operation.
    Cancel {
        /// The resource of the operation.
        resource: String,
        /// The action of the operation.
        action: String,
        /// The interval of the operation, in milliseconds.
        interval_ms: u32,
    },
    /// Unregister a resource and cancel its pending operations.
    Unregister {
        /// Id of the resource.
        resource: String,
    },
    /// Run an alert agent.
    Alert(AlertRun),
    /// Report completed and pending operations, so that a restarted controller can recover the state of running
    /// resources.
    Recall,
    /// A barrier: the value is echoed back after the acceptances of all earlier requests.
    Echo(u32),
}

/// An operation that was accepted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Acceptance {
    /// The resource that it acts on.
    pub resource: String,
    /// The agent that implements the resource.
    pub agent: AgentName,
    /// Attributes of the `lrm_rsc_op` element that represents the operation while it is pending.
    pub entry: Vec<(String, String)>,
    /// Whether the pending operation is to be recorded in the CIB.
    pub is_recorded: bool,
}

/// The result of an operation, with the history entries to record.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OperationEnd {
    /// The resource that it acted on.
    pub resource: String,
    /// The agent that implements the resource.
    pub agent: AgentName,
    /// The action that was run.
    pub action: String,
    /// The interval of the operation, in milliseconds.
    pub interval_ms: u32,
    /// The transition key of the request.
    pub key: String,
    /// The executor's call id.
    pub call: u32,
    /// OCF exit code.
    pub exit: i32,
    /// Execution status, by its number in the CIB.
    pub status: i32,
    /// The agent's exit reason.
    pub reason: Option<String>,
    /// Whether the resource has been unregistered.
    pub deleted: bool,
    /// The execution time in milliseconds.
    pub exec_ms: u64,
    /// The operation's timeout in milliseconds.
    pub timeout_ms: u64,
    /// What to record: attributes of `lrm_rsc_op` elements.
    pub entries: Vec<Vec<(String, String)>>,
}

/// An event that the executor reports to the controller.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ExecutorEvent {
    /// An operation was accepted, and is running or queued.
    Accepted(Acceptance),
    /// An operation has completed, or failed to start.
    Ended(Box<OperationEnd>),
    /// The operation to cancel was not found.
    NotCancelled {
        /// The resource of the operation.
        resource: String,
        /// The action of the operation.
        action: String,
        /// The interval of the operation, in milliseconds.
        interval_ms: u32,
    },
    /// Answer to [`ExecutorRequest::Recall`].
    Recalled {
        /// The results that are still relevant, in order of completion.
        ended: Vec<OperationEnd>,
        /// The pending operations and their nodes. Those on Pacemaker Remote nodes will get no result, because the
        /// connections are dropped.
        under_way: Vec<(ExecutorPlace, Acceptance)>,
    },
    /// Answer to [`ExecutorRequest::Echo`].
    Echo(u32),
    /// A resource was unregistered.
    Unregistered {
        /// Id of the resource.
        resource: String,
    },
}
