//! Results that are sent directly to the DC and not recorded in the CIB: refusals, cancellations and notifications.

use cluster_messages::{
    ActionRequest, AgentName, ControllerPeer, ExecutorPlace, HistoryRecord, NodeId, OperationEnd,
};
use cluster_types::log;

use super::history::{CANCELLED, DONE, INVALID};
use crate::context::Context;

pub fn refuse(cx: &mut Context, from: NodeId, action: &ActionRequest, reason: &str) {
    let (Some((resource, _)), Some(agent)) = (&action.resource, &action.agent) else { return };
    log::info!("controller: refused {} of {resource}: {reason}", action.operation);
    let key = &action.transition_key;
    let agent = agent.clone();
    let record = acknowledgement(
        &action.on_node,
        resource,
        agent,
        &action.operation,
        key,
        1,
        INVALID,
        Some(reason),
    );
    cx.tell_node(from, ControllerPeer::Acknowledge(record));
}

/// Reports the expected result for an action directly to node `from`, so that the requester does not wait for it.
pub fn as_expected(cx: &mut Context, from: NodeId, action: &ActionRequest) {
    let (Some((resource, _)), Some(agent)) = (&action.resource, &action.agent) else { return };
    let (key, agent) = (&action.transition_key, agent.clone());
    let rc = lrm::history::expected_exit(key);
    let operation = &action.operation;
    let record = acknowledgement(&action.on_node, resource, agent, operation, key, rc, DONE, None);
    cx.tell_node(from, ControllerPeer::Acknowledge(record));
}

pub fn ok(cx: &mut Context, from: NodeId, action: &ActionRequest) {
    let (Some((resource, _)), Some(agent)) = (&action.resource, &action.agent) else { return };
    let (key, agent) = (&action.transition_key, agent.clone());
    let record =
        acknowledgement(&action.on_node, resource, agent, &action.operation, key, 0, 0, None);
    cx.tell_node(from, ControllerPeer::Acknowledge(record));
}

/// Notifies the DC that a recurring operation was cancelled before it produced a result.
pub fn cancelled(cx: &mut Context, place: &ExecutorPlace, end: &OperationEnd) {
    let Some(dc) = cx.dc.or(cx.ordered_by) else { return };
    let (node, agent, key) = (cx.name_at(place), end.agent.clone(), &end.key);
    let rc = lrm::history::expected_exit(key);
    let record = acknowledgement(node, &end.resource, agent, &end.action, key, rc, CANCELLED, None);
    cx.tell_node(dc, ControllerPeer::Acknowledge(record));
}

pub fn end(cx: &mut Context, place: &ExecutorPlace, end: &OperationEnd) {
    let Some(dc) = cx.dc.or(cx.ordered_by) else { return };
    let record = match end.entries.first() {
        Some(entry) => HistoryRecord {
            resource: end.resource.clone(),
            agent: end.agent.clone(),
            entry: entry.clone(),
        },
        None => acknowledgement(
            cx.name_at(place),
            &end.resource,
            end.agent.clone(),
            &end.action,
            &end.key,
            end.exit,
            end.status,
            end.reason.as_deref(),
        ),
    };
    cx.tell_node(dc, ControllerPeer::Acknowledge(record));
}

/// A result that is told to the DC and recorded nowhere.
#[expect(clippy::too_many_arguments, reason = "these are the facts of a result")]
pub(super) fn acknowledgement(
    node: &str,
    resource: &str,
    agent: AgentName,
    operation: &str,
    key: &str,
    rc: i32,
    status: i32,
    reason: Option<&str>,
) -> HistoryRecord {
    let entry = [
        ("operation", operation.to_owned()),
        ("operation_key", format!("{resource}_{operation}_0")),
        ("transition-key", key.to_owned()),
        ("transition-magic", format!("{status}:{rc};{key}")),
        ("on_node", node.to_owned()),
        ("rc-code", rc.to_string()),
        ("op-status", status.to_string()),
        ("interval", "0".to_owned()),
        ("exit-reason", reason.unwrap_or_default().to_owned()),
    ];
    let entry = entry.into_iter().map(|(name, value)| (name.to_owned(), value)).collect();
    HistoryRecord { resource: resource.to_owned(), agent, entry }
}
