//! Converts the controller's operations to [`lrm`] requests and to history entries.

use std::sync::Arc;
use std::time::Duration;

use cib_model::scalar::parse_interval_ms;
use lrm::agent::{AgentSpec, AgentSpecError};
use lrm::history::{self, HistoryContext, HistoryEntry};
use lrm::metadata::AgentMetadata;
use lrm::operation::{Action, Interval, Parameters, Request, RequestError, ResourceId};

use crate::{Acceptance, AgentName, Now, Operation};

/// Builds the history entry that represents an operation while it is pending on a node; `None` for actions that are not
/// recorded in the operation history.
pub fn acceptance(
    now: Now,
    node: &str,
    operation: &Operation,
    metadata: Option<&AgentMetadata>,
) -> Option<Acceptance> {
    let request = lrm_request(operation).ok()?;
    let entry = history::pending_entry(&request, now.epoch(), &context(node, metadata))?;
    Some(Acceptance {
        resource: operation.resource.clone(),
        agent: operation.agent.clone(),
        entry: attributes(&entry),
        is_recorded: history::is_pending_recorded(&request),
    })
}

/// The resource agent that an operation runs.
///
/// # Errors
/// When the agent name is invalid.
pub fn agent_of(operation: &Operation) -> Result<AgentSpec, AgentSpecError> {
    let AgentName { class, provider, kind } = &operation.agent;
    AgentSpec::new(class, provider.as_deref(), kind)
}

/// The node-specific data that a history entry records along with an operation's result.
pub fn context<'c>(node: &'c str, metadata: Option<&'c AgentMetadata>) -> HistoryContext<'c> {
    HistoryContext {
        node,
        origin: "controller",
        feature_set: policy_engine::transition::FEATURE_SET,
        metadata,
    }
}

/// The XML attributes of an operation history entry, as ordered name-value pairs.
pub fn attributes(entry: &HistoryEntry) -> Vec<(String, String)> {
    entry.attributes().map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}

/// Converts an operation to an [`lrm`] request.
///
/// # Errors
/// When a name or a parameter is invalid.
pub fn lrm_request(operation: &Operation) -> Result<Request, RequestError> {
    let pairs = operation.parameters.iter().map(|(name, value)| (name.as_str(), value.as_str()));
    let parameters = Parameters::from_pairs(pairs)?;
    Ok(Request {
        resource: ResourceId::new(&operation.resource)?,
        action: Action::new(&operation.action)?,
        interval: Interval::from_millis(operation.interval_ms),
        timeout: Duration::from_millis(timeout_ms(operation)),
        start_delay: Duration::from_millis(operation.start_delay_ms),
        parameters: Arc::new(parameters),
        user_data: operation.key.as_str().into(),
        changes_only: operation.interval_ms > 0,
        originator_only: false,
    })
}

/// Time limit of an operation. The parameters of a fence device may set one for its recurring
/// monitors.
fn timeout_ms(operation: &Operation) -> u64 {
    let monitors = operation.action == "monitor" && operation.interval_ms > 0;
    if !monitors || !operation.agent.class.eq_ignore_ascii_case("stonith") {
        return operation.timeout_ms;
    }
    let own = operation.parameters.get("pcmk_monitor_timeout");
    let own = own.and_then(|text| parse_interval_ms(text).ok()).filter(|millis| *millis > 0);
    own.unwrap_or(operation.timeout_ms)
}
