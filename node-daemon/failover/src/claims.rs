//! Applies the rules of `cluster-tenure` to orders and their results.

use std::collections::BTreeMap;

use cluster_tenure::evidence::{Operation, Outcome};
use cluster_tenure::terms::{GatedAction, Policy};
use cluster_tenure::{Claim, Holder, NodeId, Request, Role, Stamp, Table};
use lrm::executor::OperationResult;
use policy_engine::StartRules;

use crate::order::{Order, Work};

pub(crate) fn node_id(node: u32) -> NodeId {
    NodeId::new(node).expect("a cluster has no node 0")
}

pub(crate) fn holder(node: u32) -> Holder {
    Holder::Node(node_id(node))
}

/// The request for an order that may activate a resource.
pub(crate) fn needed<'r>(
    order: &Order,
    names: &BTreeMap<u32, String>,
    rules: impl FnOnce() -> &'r StartRules,
) -> Option<Request> {
    let Work::Run { resource, request: operation, .. } = &order.work else { return None };
    let action = GatedAction::of(operation.action.as_str(), |name| operation.parameters.get(name))?;
    let (rules, mut policy) = (rules(), Policy::DEFAULT);
    // Only a quorate partition has a leader.
    let rule = rules.of(resource.id.as_str(), true);
    (policy.max_active, policy.max_promoted) = (rule.max_active, rule.max_promoted);
    (policy.needs_fencing, policy.startup_fencing) = (rule.needs_fencing, rules.startup_fencing());
    let named =
        |name: &str| names.iter().find(|(_, known)| *known == name).map(|(node, _)| holder(*node));
    Some(action.request(
        holder(order.node),
        resource.id.as_str(),
        policy.terms(action.role(), true),
        named,
    ))
}

/// Observes and releases claims by the result of an order that entered the ledger at `began`.
pub(crate) fn record(table: &mut Table, node: u32, began: Stamp, result: &OperationResult) {
    if result.interval.recurs() {
        return;
    }
    let (action, outcome) = (result.action.as_str(), &result.outcome);
    let evidence = Operation::new(action, |name| result.parameters.get(name), began)
        .evidence(action, Outcome::from_codes(outcome.exit.code(), outcome.status.code()));
    let claim = |role: &Role| Claim::new(result.resource.as_str(), *role);
    evidence.observed.iter().for_each(|role| table.observe(&holder(node), claim(role)));
    evidence.released.iter().for_each(|role| table.release(&holder(node), &claim(role), began));
}
