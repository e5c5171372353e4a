//! Resources that the cluster does not manage: leaving them running, and taking them over again. No I/O.

use std::collections::BTreeSet;

use cib_model::Document;
use policy_engine::status::{Instance, Status};

use crate::ledger::Ledger;
use crate::location::online;
use crate::{attributes, now};

/// The node attribute that begins a node's maintenance.
pub(crate) const ATTRIBUTE: &str = "maintenance";
/// The node attribute with which a daemon exits and leaves unmanaged resources running.
///
/// The ledger has no command for that, so the node stays up in it, with its claims. The leader sends it no orders, and
/// does not record it as lost while it [may be detached](may_detach).
pub(crate) const DETACHED: &str = "failover-detached";

/// Whether a node in standby has resources, and the cluster would stop none of them.
pub(crate) fn may_detach(ledger: &Ledger, node: u32) -> bool {
    if ledger.claims_of(node).next().is_none() || ledger.orders_of(node).next().is_some() {
        return false;
    }
    let status = Status::of_current(&ledger.cib, now());
    let Some(own) = online(&status, node).filter(|own| own.standby) else { return false };
    let is_unmanaged = |id: &str| {
        let mut active = status.instances().filter(|it| it.nodes.contains(&own.name));
        active.any(|it| (it.id == id || it.primitive == id) && !it.managed && !it.failed)
    };
    own.maintenance || status.in_maintenance() || ledger.claims_of(node).all(is_unmanaged)
}

pub(crate) fn is_detached(ledger: &Ledger, node: u32) -> bool {
    attributes::get(&ledger.cib, node, DETACHED).is_some() && may_detach(ledger, node)
}

/// The primitives that an administrator may have started or stopped by hand, and that the cluster manages again in
/// `after`.
pub(crate) fn resumed(before: &Document, after: impl FnOnce() -> Document) -> BTreeSet<String> {
    let before = Status::of_current(before, now());
    let paused_nodes = || before.nodes().iter().filter(|node| node.maintenance);
    if before.instances().all(|it| it.managed) && paused_nodes().next().is_none() {
        return BTreeSet::new();
    }
    let after = Status::of_current(&after(), now());
    let is_node_resumed =
        paused_nodes().any(|old| after.node(&old.name).is_some_and(|new| !new.maintenance));
    let is_resumed = |old: &&Instance| {
        let is_managed = |new: &Instance| new.id == old.id && new.managed && !new.removed;
        (!old.managed || is_node_resumed && old.nodes.is_empty())
            && after.instances().any(is_managed)
    };
    before.instances().filter(is_resumed).map(|it| it.primitive.clone()).collect()
}
