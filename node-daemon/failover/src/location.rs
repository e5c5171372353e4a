//! Where resources are active, by the scheduler's reading of the status and by the claims.

use cib_model::Document;
use policy_engine::status::{Instance, Node, NodeState, Role, Status};
use policy_engine::{Options, plan};
use serde::Serialize;

use crate::ledger::Ledger;
use crate::{OrderKind, now};

/// Where a resource is active, by ascending node id; see [`DurableCib::locate`](crate::DurableCib::locate).
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Location {
    /// The nodes on which any part of the resource runs, promoted or not.
    pub running: Vec<u32>,
    /// The nodes on which any part of it is promoted.
    pub promoted: Vec<u32>,
    /// The nodes on which it may be active: it has failed, is changing its role or awaits a probe, or the node is
    /// absent and not yet fenced. Without quorum, all nodes.
    pub unknown: Vec<u32>,
}

impl Location {
    /// Whether the resource is known to be stopped on all nodes.
    pub fn is_stopped(&self) -> bool {
        self.running.is_empty() && self.unknown.is_empty()
    }
}

pub(crate) fn online(status: &Status, node: u32) -> Option<&Node> {
    let id = node.to_string();
    status.nodes().iter().find(|it| it.id == id && it.state == NodeState::Online)
}

/// Whether the scheduler still wants to start or promote a resource.
pub(crate) fn awaits_start(cib: &Document) -> bool {
    let transition = plan(cib, now(), &Options::default()).transition;
    let mut actions = transition.synapses().iter().map(|synapse| &synapse.action);
    actions.any(|it| it.resource.is_some() && matches!(&*it.head.operation, "start" | "promote"))
}

/// `reachable` is `None` if the ledger may be out of date.
pub(crate) fn locate(ledger: &Ledger, id: &str, reachable: Option<&[u32]>) -> Option<Location> {
    let status = Status::of_current(&ledger.cib, now());
    let parts = status.resource(id)?.instances();
    let nodes = ledger.names.keys().copied();
    let Some(reachable) = reachable else {
        return Some(Location { unknown: nodes.collect(), ..Location::default() });
    };
    let is_part = |id: &str| parts.clone().any(|part| part.id == id || part.primitive == id);
    let mut location = Location::default();
    for node in nodes.filter(|node| !ledger.is_down(*node)) {
        let Some(Node { name, .. }) = online(&status, node).filter(|_| reachable.contains(&node))
        else {
            location.unknown.push(node);
            continue;
        };
        let active: Vec<_> = parts.clone().filter(|part| part.nodes.contains(name)).collect();
        let is_changing = ledger.orders_of(node).any(|order| {
            !matches!(order.kind(), OrderKind::Monitor(_)) && order.resource().is_some_and(is_part)
        });
        if is_changing
            || parts.clone().any(|part| part.unprobed_on.contains(name))
            || active.iter().any(|part| !part.is_running())
            || active.is_empty() && ledger.claims_of(node).any(is_part)
        {
            location.unknown.push(node);
        } else if !active.is_empty() {
            location.running.push(node);
            location
                .promoted
                .extend(active.iter().any(|it| it.runs_as(Role::Promoted)).then_some(node));
        }
    }
    Some(location)
}

/// Whether a node is up and in standby, is known to run nothing, and has nothing left to do.
pub(crate) fn is_drained(ledger: &Ledger, node: u32) -> bool {
    if ledger.claims_of(node).next().is_some() || ledger.orders_of(node).next().is_some() {
        return false;
    }
    let status = Status::of_current(&ledger.cib, now());
    online(&status, node).is_some_and(|Node { name, standby, .. }| {
        let may_run = |it: &Instance| it.nodes.contains(name) || it.unprobed_on.contains(name);
        *standby && !status.instances().any(may_run)
    })
}
