//! Where resources are active, by the scheduler's reading of the status and by the claims.

use cib_model::Document;
use policy_engine::report::monitor::monitor;
use policy_engine::report::snapshot::{PrimitiveStatus, ResourceStatus};
use policy_engine::report::status::Display;
use policy_engine::{Options, plan};

use crate::ledger::Ledger;
use crate::{OrderKind, now};

/// Where a resource is active, by ascending node id; see [`DurableCib::locate`](crate::DurableCib::locate).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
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

/// Strips the instance number of a clone.
fn base(id: &str) -> &str {
    id.split(':').next().unwrap_or(id)
}

/// The primitives that are `wanted` or part of it; all of them for `None`.
fn primitives<'s>(all: &'s [ResourceStatus], wanted: Option<&str>) -> Vec<&'s PrimitiveStatus> {
    let below = |id: &str| wanted.filter(|wanted| *wanted != base(id));
    let of = |status: &'s ResourceStatus| match status {
        ResourceStatus::Primitive(one) if below(&one.facts.id).is_none() => vec![one],
        ResourceStatus::Group { facts, members: parts }
        | ResourceStatus::Clone { facts, instances: parts, .. } => {
            primitives(parts, below(&facts.id))
        }
        _ => Vec::new(),
    };
    all.iter().flat_map(of).collect()
}

/// The nodes and resources that the scheduler still wants to probe.
fn unprobed(cib: &Document) -> Vec<(u32, String)> {
    let transition = plan(cib, now(), &Options::default()).transition;
    let actions = transition.synapses().iter().map(|synapse| &synapse.action);
    actions
        .filter(|action| action.head.operation == "monitor" && action.interval().is_zero())
        .filter_map(|probe| {
            Some((probe.head.node.as_ref()?.1.parse().ok()?, probe.resource.as_ref()?.id.clone()))
        })
        .collect()
}

/// Whether the scheduler still wants to start or promote a resource.
pub(crate) fn awaits_start(cib: &Document) -> bool {
    let transition = plan(cib, now(), &Options::default()).transition;
    let mut actions = transition.synapses().iter().map(|synapse| &synapse.action);
    actions.any(|it| it.resource.is_some() && matches!(&*it.head.operation, "start" | "promote"))
}

/// `reachable` is `None` if the ledger may be out of date.
pub(crate) fn locate(ledger: &Ledger, id: &str, reachable: Option<&[u32]>) -> Option<Location> {
    let snapshot = monitor(&ledger.cib, now(), &Display::monitor()).snapshot;
    let parts = Some(primitives(&snapshot.resources, Some(id))).filter(|all| !all.is_empty())?;
    let nodes = ledger.names.keys().copied();
    let Some(reachable) = reachable else {
        return Some(Location { unknown: nodes.collect(), ..Location::default() });
    };
    let is_part = |id: &str| parts.iter().any(|part| base(&part.facts.id) == base(id));
    let (unprobed, mut location) = (unprobed(&ledger.cib), Location::default());
    for node in nodes.filter(|node| !ledger.is_down(*node)) {
        let id = node.to_string();
        let active: Vec<_> =
            parts.iter().filter(|part| part.nodes.iter().any(|(_, on, _)| *on == id)).collect();
        let is_online = snapshot.nodes.iter().any(|it| it.id == id && it.online && !it.unclean);
        let is_changing = ledger.orders_of(node).any(|order| {
            !matches!(order.kind(), OrderKind::Monitor(_)) && order.resource().is_some_and(is_part)
        });
        if !(is_online && reachable.contains(&node))
            || is_changing
            || unprobed.iter().any(|(on, resource)| *on == node && is_part(resource))
            || active.iter().any(|part| part.facts.failed)
            || active.is_empty() && ledger.claims_of(node).any(is_part)
        {
            location.unknown.push(node);
        } else if !active.is_empty() {
            location.running.push(node);
            location.promoted.extend(active.iter().any(|it| it.role == "Promoted").then_some(node));
        }
    }
    Some(location)
}

/// Whether a node is up and in standby, is known to run nothing, and has nothing left to do.
pub(crate) fn is_drained(ledger: &Ledger, node: u32) -> bool {
    if ledger.claims_of(node).next().is_some() || ledger.orders_of(node).next().is_some() {
        return false;
    }
    let nodes = monitor(&ledger.cib, now(), &Display::monitor()).snapshot.nodes;
    let status = nodes.iter().find(|status| status.id == node.to_string());
    status.is_some_and(|it| it.online && it.standby && !it.unclean && it.resources_running == 0)
        && unprobed(&ledger.cib).iter().all(|(on, _)| *on != node)
}
