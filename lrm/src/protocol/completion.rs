//! The result of an operation, as sent in the executor protocol.

use std::sync::Arc;
use std::time::Duration;

use roxmltree::Node;

use super::ProtocolError;
use super::command::{milliseconds, needed_id, read_action};
use super::element::{Writer, number, parameters};
use crate::agent::AgentSpec;
use crate::executor::OperationResult;
use crate::operation::{Action, CallId, Interval, Parameters, ResourceId};
use crate::outcome::{ExecStatus, OcfExit, Outcome};

/// An [`OperationResult`] without the agent, which the protocol leaves out.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Completion {
    /// The resource that the operation acted on.
    pub resource: ResourceId,
    /// The action that was requested, such as `start` or `monitor`.
    pub action: Action,
    /// The operation's recurrence interval; zero for a non-recurring operation.
    pub interval: Interval,
    /// The timeout requested for each run.
    pub timeout: Duration,
    /// The start delay requested.
    pub start_delay: Duration,
    /// The operation's call id, which was the return code in the reply to its request.
    pub call: CallId,
    /// The opaque user data from the request.
    pub user_data: Arc<str>,
    /// The parameters as they were requested.
    pub parameters: Arc<Parameters>,
    /// Exit code, execution status and reason.
    pub outcome: Outcome,
    /// The agent's output.
    pub output: Option<String>,
    /// Whether the resource was unregistered while the operation ran.
    pub deleted: bool,
    /// When the latest queued run started, in seconds since the Unix epoch; 0 for a repeat of a recurring operation.
    pub last_run: i64,
    /// When the exit status last changed, seconds since 1970; 0 if it never did.
    pub last_change: i64,
    /// The execution time; zero for a repeat of a recurring operation.
    pub exec_time: Duration,
    /// The time spent in the queue; zero for a repeat of a recurring operation.
    pub queue_time: Duration,
}

impl From<&OperationResult> for Completion {
    fn from(result: &OperationResult) -> Self {
        Self {
            resource: result.resource.clone(),
            action: result.action.clone(),
            interval: result.interval,
            timeout: result.timeout,
            start_delay: result.start_delay,
            call: result.call,
            user_data: result.user_data.clone(),
            parameters: result.parameters.clone(),
            outcome: result.outcome.clone(),
            output: result.output.clone(),
            deleted: result.deleted,
            last_run: result.last_run,
            last_change: result.last_change,
            exec_time: result.exec_time,
            queue_time: result.queue_time,
        }
    }
}

impl Completion {
    /// Converts this message into an [`OperationResult`] by adding the resource's agent, which the protocol omits.
    #[must_use]
    pub fn of_agent(self, agent: Arc<AgentSpec>) -> OperationResult {
        OperationResult {
            resource: self.resource,
            agent,
            action: self.action,
            interval: self.interval,
            timeout: self.timeout,
            start_delay: self.start_delay,
            call: self.call,
            user_data: self.user_data,
            parameters: self.parameters,
            outcome: self.outcome,
            output: self.output,
            deleted: self.deleted,
            last_run: self.last_run,
            last_change: self.last_change,
            exec_time: self.exec_time,
            queue_time: self.queue_time,
        }
    }

    /// Writes the attributes and children of an event whose element is open.
    pub(super) fn write(&self, text: &mut Writer) {
        text.attribute("lrmd_timeout", self.timeout.as_millis());
        text.attribute("lrmd_rsc_interval", self.interval.as_millis());
        text.attribute("lrmd_rsc_start_delay", self.start_delay.as_millis());
        text.attribute("lrmd_exec_rc", self.outcome.exit.code());
        text.attribute("lrmd_exec_op_status", self.outcome.status.code());
        text.attribute("lrmd_callid", self.call.0);
        text.attribute("lrmd_rsc_deleted", u8::from(self.deleted));
        text.attribute("lrmd_run_time", self.last_run);
        text.attribute("lrmd_rcchange_time", self.last_change);
        text.attribute("lrmd_exec_time", self.exec_time.as_millis());
        text.attribute("lrmd_queue_time", self.queue_time.as_millis());
        text.attribute("lrmd_op", "lrmd_rsc_exec");
        text.attribute("lrmd_rsc_id", &self.resource);
        text.attribute("lrmd_rsc_action", &self.action);
        text.attribute("lrmd_rsc_userdata_str", &self.user_data);
        text.optional("lrmd_rsc_exit_reason", self.outcome.reason.as_ref());
        text.optional("lrmd_rsc_output", self.output.as_ref());
        text.parameters(self.parameters.iter().map(|(name, value)| (name, Some(value))));
    }

    pub(super) fn read(node: Node<'_, '_>) -> Result<Self, ProtocolError> {
        let filled =
            |name| node.attribute(name).filter(|text: &&str| !text.is_empty()).map(str::to_owned);
        let exit = number(node, "lrmd_exec_rc")?;
        let status = number(node, "lrmd_exec_op_status")?;
        Ok(Self {
            resource: needed_id(node)?,
            action: read_action(node)?,
            interval: Interval::from_millis(number(node, "lrmd_rsc_interval")?),
            timeout: milliseconds(node, "lrmd_timeout")?,
            start_delay: milliseconds(node, "lrmd_rsc_start_delay")?,
            call: CallId(number(node, "lrmd_callid")?),
            user_data: node.attribute("lrmd_rsc_userdata_str").unwrap_or_default().into(),
            parameters: Arc::new(parameters(node)?),
            outcome: Outcome {
                // A code of a later version is a failure of a kind that is not known here.
                exit: OcfExit::from_code(exit).unwrap_or(OcfExit::Error),
                status: ExecStatus::from_code(status).unwrap_or(ExecStatus::Error),
                reason: filled("lrmd_rsc_exit_reason"),
            },
            output: filled("lrmd_rsc_output"),
            deleted: number::<i32>(node, "lrmd_rsc_deleted")? != 0,
            last_run: number(node, "lrmd_run_time")?,
            last_change: number(node, "lrmd_rcchange_time")?,
            exec_time: milliseconds(node, "lrmd_exec_time")?,
            queue_time: milliseconds(node, "lrmd_queue_time")?,
        })
    }
}
