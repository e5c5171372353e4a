//! A node's reports: the results of actions and monitors, and its attributes.

use std::time::Duration;

use lrm::executor::OperationResult;
use lrm::in_process::failure;
use lrm::operation::{CallId, OpKey};
use lrm::outcome::{ExecStatus, OcfExit, Outcome};
use serde::{Deserialize, Serialize};

use crate::order::Work;
use crate::{Activity, Order, now};

/// The call id of a result that no executor has numbered. It gets one when it is recorded.
pub(crate) const UNNUMBERED: CallId = CallId(0);

/// The result of an action or a changed result of a monitor, for [`DurableCib::report`](crate::DurableCib::report).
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
    /// A transient attribute of the sender is set or deleted.
    Attribute {
        name: String,
        value: Option<String>,
    },
}

impl Report {
    /// Reports that an action succeeded. For a probe or monitor, that means [`Activity::Running`].
    pub fn succeeded(order: &Order) -> Report {
        Report::ended(order, Outcome::new(OcfExit::Ok, ExecStatus::Done, ""))
    }

    /// Reports the resource state that a probe or monitor has found.
    pub fn monitored(order: &Order, activity: Activity) -> Report {
        Report::ended(order, Outcome::new(activity.exit(), ExecStatus::Done, ""))
    }

    /// Reports that an action failed. Actions that neither run an agent nor fence cannot fail, and count as complete.
    pub fn failed(order: &Order, reason: &str) -> Report {
        Report::ended(order, failure(reason))
    }

    /// Sets a transient attribute of this node, or deletes it with `None`. It lasts until the daemon restarts.
    ///
    /// Rules can test it. `standby` and the promotion score `master-RESOURCE` have their usual meaning.
    pub fn attribute(name: &str, value: Option<&str>) -> Report {
        Report(Ending::Attribute { name: name.to_owned(), value: value.map(str::to_owned) })
    }

    fn ended(order: &Order, outcome: Outcome) -> Report {
        let key = order.key.clone();
        let Work::Run { resource, request, .. } = &order.work else {
            let has_failed = matches!(order.work, Work::Fence { .. }) && !outcome.is_ok();
            let reason = outcome.reason.unwrap_or_default();
            return Report(if has_failed {
                Ending::NotFenced { key, reason }
            } else {
                Ending::Done { key }
            });
        };
        let at = now().epoch();
        Report(Ending::Ran(Box::new(OperationResult {
            resource: resource.id.clone(),
            agent: resource.agent.clone(),
            action: request.action.clone(),
            interval: request.interval,
            timeout: request.timeout,
            start_delay: request.start_delay,
            call: UNNUMBERED,
            user_data: request.user_data.clone(),
            parameters: request.parameters.clone(),
            outcome,
            output: None,
            deleted: false,
            last_run: at,
            last_change: at,
            exec_time: Duration::ZERO,
            queue_time: Duration::ZERO,
        })))
    }

    /// The result of a resource operation, with its resource, action and outcome; `None` for other reports.
    pub fn result(&self) -> Option<&OperationResult> {
        let Ending::Ran(result) = &self.0 else { return None };
        Some(result)
    }

    /// The id of the resource that the report is about.
    pub fn resource(&self) -> Option<&str> {
        match &self.0 {
            Ending::Ran(result) => Some(result.resource.as_str()),
            Ending::Cancelled(operation) => Some(operation.resource.as_str()),
            _ => None,
        }
    }

    /// The resource state that a probe or monitor has found; `None` if it failed, and for other reports.
    pub fn activity(&self) -> Option<Activity> {
        let outcome = &self.result().filter(|result| result.action.is("monitor"))?.outcome;
        let all = [Activity::Stopped, Activity::Running, Activity::Promoted];
        all.into_iter().find(|one| outcome.status == ExecStatus::Done && one.exit() == outcome.exit)
    }

    /// A description of the failure, if the result is not the expected one.
    pub fn failure(&self) -> Option<String> {
        match &self.0 {
            Ending::Ran(result) if is_failure(result) => {
                let Outcome { exit, reason, .. } = &result.outcome;
                let expected = lrm::history::expected_exit(&result.user_data);
                let reason = reason.as_deref().map(|text| format!(": {text}")).unwrap_or_default();
                let (key, code, text) = (result.key(), exit.code(), exit.text());
                Some(format!("{key} returned {code} ({text}) instead of {expected}{reason}"))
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
