//! The executor's messages, within a node.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::{AgentName, ExecutorPlace, HiddenValues};

/// A resource operation, such as a start or monitor, for the executor to run.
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
    /// The resource parameters and meta-attributes to pass to the agent.
    pub parameters: HiddenValues,
    /// The transition key, echoed in the result.
    pub key: String,
}

/// A request to run an alert agent for one cluster event.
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
    /// An ordering barrier: the executor echoes this value after it has reported the acceptance of all earlier
    /// requests.
    Echo(u32),
}

/// The executor's report that it has accepted a resource operation, which is now queued or running.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Acceptance {
    /// The id of the operation's resource.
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
    /// The id of the operation's resource.
    pub resource: String,
    /// The agent that implements the resource.
    pub agent: AgentName,
    /// The action that was run.
    pub action: String,
    /// The interval of the operation, in milliseconds.
    pub interval_ms: u32,
    /// The transition key with which the operation was requested.
    pub key: String,
    /// The executor's call id.
    pub call: u32,
    /// OCF exit code.
    pub exit: i32,
    /// The operation's execution status, as the numeric `op-status` of the CIB.
    pub status: i32,
    /// The agent's exit reason.
    pub reason: Option<String>,
    /// Whether the resource has been unregistered.
    pub deleted: bool,
    /// The execution time in milliseconds.
    pub exec_ms: u64,
    /// The operation's timeout in milliseconds.
    pub timeout_ms: u64,
    /// The history entries to record in the CIB, each as the XML attributes of one `lrm_rsc_op` element.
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
    /// The executor's completed and pending operations, in answer to [`ExecutorRequest::Recall`].
    Recalled {
        /// The results of completed operations that later results have not superseded, in order of completion.
        ended: Vec<OperationEnd>,
        /// The pending operations, each with the node on which it runs. Operations on Pacemaker Remote nodes will get
        /// no result, because the executor drops those connections when it answers.
        in_flight: Vec<(ExecutorPlace, Acceptance)>,
    },
    /// The echo of an [`ExecutorRequest::Echo`] barrier: all earlier requests have been acknowledged.
    Echo(u32),
    /// A resource was unregistered.
    Unregistered {
        /// Id of the resource.
        resource: String,
    },
}
