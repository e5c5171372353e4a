//! Lets a node leave while the cluster does not manage its resources. No I/O.

use cib_model::scalar::parse_boolean;
use cib_model::settings::{ClusterOption, Settings};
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
    if ledger.claims_of(node).next().is_none()
        || ledger.orders_of(node).next().is_some()
        || is_overruled(ledger, node)
    {
        return false;
    }
    let status = Status::of_current(&ledger.cib, now());
    let Some(own) = online(&status, node).filter(|own| own.standby) else { return false };
    let is_here = |instance: &Instance| instance.nodes.contains(&own.name);
    // The next process could not probe a removed resource, so nothing would ever stop it.
    if status.instances().any(|instance| instance.removed && is_here(instance))
        && Settings::at(&ledger.cib, now()).options().flag(ClusterOption::StopRemovedResources)
    {
        return false;
    }
    let is_unmanaged = |id: &str| {
        let named = || status.instances().filter(|it| it.id == id || it.primitive == id);
        let instance = named().find(|instance| is_here(instance)).or_else(|| named().next());
        instance.is_some_and(|instance| !instance.managed && !instance.blocked)
    };
    own.maintenance || status.in_maintenance() || ledger.claims_of(node).all(is_unmanaged)
}

/// Nobody can remove the transient attribute of an absent node, so a configured `false` ends that maintenance.
fn is_overruled(ledger: &Ledger, node: u32) -> bool {
    attributes::get(&ledger.cib, node, ATTRIBUTE).is_some()
        && attributes::configured(&ledger.cib, node, ATTRIBUTE).and_then(parse_boolean)
            == Some(false)
}

pub(crate) fn is_detached(ledger: &Ledger, node: u32) -> bool {
    attributes::get(&ledger.cib, node, DETACHED).is_some() && may_detach(ledger, node)
}
