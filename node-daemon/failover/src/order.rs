//! What a node is told to do, and what it answers.

use std::fmt;
use std::time::Duration;

use lrm::executor::OperationResult;
use lrm::operation::{OpKey, Request, Resource, ResourceId};
use policy_engine::transition::FenceTask;
use serde::{Deserialize, Serialize};

/// One step of a transition, for [`Agents::begin`](crate::Agents::begin). It is displayed without parameters.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Order {
    /// The transition key, by which a report names its order.
    pub(crate) key: String,
    /// The node that carries it out.
    pub(crate) node: u32,
    pub(crate) work: Work,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) enum Work {
    Run { resource: Resource, request: Request, failure_bans: bool },
    Cancel(OpKey),
    ClearFailures(ResourceId),
    DeleteHistory(ResourceId),
    Fence { target: u32, name: String, task: FenceTask, timeout: Duration },
}

impl fmt::Display for Order {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.work {
            Work::Run { request, .. } => {
                write!(f, "{} {}", request.action.as_str(), request.resource)
            }
            Work::Cancel(operation) => write!(f, "cancel {operation}"),
            Work::ClearFailures(resource) => write!(f, "clear the failures of {resource}"),
            Work::DeleteHistory(resource) => write!(f, "forget {resource}"),
            Work::Fence { name, .. } => write!(f, "fence {name}"),
        }
    }
}

/// The end of an order or a new result of a monitor, for [`SharedCib::report`](crate::SharedCib::report).
#[derive(Debug, Clone)]
pub struct Report(pub(crate) Ending);

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) enum Ending {
    /// A resource agent has answered.
    Ran(Box<OperationResult>),
    /// A recurring operation runs no more.
    Cancelled(OpKey),
    /// Any other work has succeeded.
    Done {
        key: String,
    },
    NotFenced {
        key: String,
        reason: String,
    },
}

impl Report {
    /// What went wrong, if the result is not the planned one.
    pub fn failure(&self) -> Option<String> {
        match &self.0 {
            Ending::Ran(result) if is_failure(result) => {
                let exit = result.outcome.exit.code();
                let reason = result.outcome.reason.as_deref().unwrap_or("no reason given");
                Some(format!("{} ended with {exit}: {reason}", result.key()))
            }
            Ending::NotFenced { reason, .. } => Some(format!("fencing failed: {reason}")),
            _ => None,
        }
    }
}

pub(crate) fn is_failure(result: &OperationResult) -> bool {
    use lrm::history::{expected_exit, for_controller, is_failure, is_recordable};
    let outcome = for_controller(result.outcome.clone());
    is_recordable(result.action.as_str())
        && is_failure(outcome.exit, outcome.status, expected_exit(&result.user_data))
}

/// Whether a failure of the operation counts as a success (`on-fail=ignore`).
pub(crate) fn is_ignored(result: &OperationResult) -> bool {
    result.parameters.get("CRM_meta_on_fail") == Some("ignore")
}
