//! Applies the rules of `cluster-tenure` to orders and their results.

use std::collections::BTreeMap;

use cluster_tenure::evidence::{Operation, Outcome};
use cluster_tenure::terms::{GatedAction, Policy};
use cluster_tenure::{Claim, Holder, NodeId, Request, Role, Stamp, Table};
use lrm::executor::OperationResult;
use lrm::history::for_controller;
use lrm::outcome::{ExecStatus, OcfExit};
use policy_engine::{StartRules, start_rules};

use crate::ledger::Ledger;
use crate::now;
use crate::order::{Order, Work};
use crate::report::is_ignored;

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

/// Whether [`record`] would release a claim on too little evidence: a package upgrade makes a probe answer "not
/// installed" while the resource runs. Without fencing nothing else would release the claim, so the probe counts.
pub(crate) fn is_inconclusive(ledger: &Ledger, node: u32, result: &OperationResult) -> bool {
    let (id, outcome) = (result.resource.as_str(), &result.outcome);
    result.action.is("monitor")
        && !result.interval.recurs()
        && (outcome.status == ExecStatus::NotInstalled
            || matches!(outcome.exit, OcfExit::NotInstalled | OcfExit::InvalidParameter))
        && ledger.holds(node, id)
        && start_rules(&ledger.cib, now()).of(id, true).needs_fencing
}

/// How every replica reads a result. This is part of the log's format, so it cannot follow `Outcome::from_codes`.
fn stored_outcome(result: &OperationResult) -> Outcome {
    use OcfExit::{FailedPromoted, InvalidParameter, NotInstalled, NotRunning, Promoted};

    let outcome = for_controller(result.outcome.clone());
    let exit = match outcome.status {
        ExecStatus::Done => outcome.exit.healthy(),
        ExecStatus::NotInstalled => NotInstalled,
        _ => OcfExit::Unknown,
    };
    match (result.action.is("monitor"), exit) {
        (_, OcfExit::Ok) => Outcome::Succeeded,
        (false, _) if is_ignored(result) => Outcome::Succeeded,
        (true, Promoted | FailedPromoted) => Outcome::Promoted,
        (true, NotRunning | NotInstalled | InvalidParameter) => Outcome::NotRunning,
        // A failure proves nothing here, not even the end of a migration.
        _ => Outcome::Cancelled,
    }
}

/// Observes and releases claims by the result of an order that entered the ledger at `began`.
pub(crate) fn record(table: &mut Table, node: u32, began: Stamp, result: &OperationResult) {
    if result.interval.recurs() {
        return;
    }
    let action = result.action.as_str();
    let evidence = Operation::new(action, |name| result.parameters.get(name), began)
        .evidence(action, stored_outcome(result));
    let claim = |role: &Role| Claim::new(result.resource.as_str(), *role);
    evidence.observed.iter().for_each(|role| table.observe(&holder(node), claim(role)));
    evidence.released.iter().for_each(|role| table.release(&holder(node), &claim(role), began));
}
