//! Determines which claim (permission to run a resource on a node) an action needs, and which claims an operation's
//! result confirms or releases.

use std::collections::BTreeMap;

use cluster_tenure::{Claim, Holder, NodeId, Request, Requires, Role, Stamp, Table};
use lrm::executor::OperationResult;
use lrm::history::for_controller;
use lrm::outcome::{ExecStatus, OcfExit};
use policy_engine::StartRules;

use crate::order::{Order, Work};
use crate::report::is_ignored;

pub(crate) fn node_id(node: u32) -> NodeId {
    NodeId::new(node).expect("a cluster has no node 0")
}

pub(crate) fn holder(node: u32) -> Holder {
    Holder::Node(node_id(node))
}

/// The request for an order that may activate a resource.
pub(crate) fn needed(order: &Order, names: &BTreeMap<u32, String>) -> Option<Request> {
    let Work::Run { resource, request: operation, .. } = &order.work else { return None };
    let request = |role| Request::new(holder(order.node), Claim::new(resource.id.as_str(), role));
    let peer = |parameter| {
        let name = operation.parameters.get(parameter)?;
        names.iter().find(|(_, known)| *known == name).map(|(node, _)| holder(*node))
    };
    let active = || request(Role::Active);
    // A migration without a known peer counts as a start.
    Some(match operation.action.as_str() {
        "start" => active(),
        "promote" => request(Role::Promoted),
        "migrate_to" => {
            peer("CRM_meta_migrate_target").map_or_else(active, |to| active().migrating_to(to))
        }
        "migrate_from" => peer("CRM_meta_migrate_source")
            .map_or_else(active, |from| active().migrating_from(from)),
        _ => return None,
    })
}

/// Applies the configured limit and requirements. Only a quorate partition has a leader.
pub(crate) fn limited(mut request: Request, rules: &StartRules) -> Request {
    let rule = rules.of(&request.claim.resource, true);
    let is_promotion = request.claim.role == Role::Promoted;
    request.limit = if is_promotion { Some(rule.max_promoted) } else { rule.max_active };
    request.requires = match (rule.needs_fencing, rules.startup_fencing()) {
        (true, true) => Requires::Fencing,
        (true, false) => Requires::FencingOfKnownNodes,
        (false, _) => Requires::Nothing,
    };
    request
}

/// Observes and releases claims by the result of an order that entered the ledger at `began`.
pub(crate) fn record(table: &mut Table, node: u32, began: Stamp, result: &OperationResult) {
    use Role::{Active, Migrating, Promoted};

    let outcome = for_controller(result.outcome.clone());
    let exit = match outcome.status {
        ExecStatus::Done => outcome.exit.healthy(),
        ExecStatus::NotInstalled => OcfExit::NotInstalled,
        _ => OcfExit::Unknown,
    };
    let has_succeeded = exit == OcfExit::Ok || is_ignored(result);
    let (found, gone): (&[Role], &[Role]) = match (result.action.as_str(), exit) {
        _ if result.interval.recurs() => return,
        ("stop", _) if has_succeeded => (&[], &[Active, Promoted, Migrating]),
        ("demote", _) if has_succeeded => (&[], &[Promoted]),
        ("migrate_to", _) => (&[], &[Migrating]),
        ("monitor", OcfExit::Ok) => (&[Active], &[Promoted, Migrating]),
        ("monitor", OcfExit::Promoted | OcfExit::FailedPromoted) => {
            (&[Active, Promoted], &[Migrating])
        }
        // The scheduler takes all of these for stopped, so no stop would follow.
        ("monitor", OcfExit::NotRunning | OcfExit::NotInstalled | OcfExit::InvalidParameter) => {
            (&[], &[Active, Promoted, Migrating])
        }
        _ => return,
    };
    let claim = |role: &Role| Claim::new(result.resource.as_str(), *role);
    found.iter().for_each(|role| table.observe(&holder(node), claim(role)));
    gone.iter().for_each(|role| table.release(&holder(node), &claim(role), began));
}
