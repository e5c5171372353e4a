//! Keeps a replica that is retried from taking the role of a healthy primary. A fail count cannot do that, because it
//! would keep the replica down.

use std::collections::{BTreeMap, BTreeSet};

use cib_model::records::{NoFailback, Record};

use super::view::View;
use crate::cluster::situation::Situation;
use crate::model::role::Role;

/// The holds whose resource has not moved.
pub(super) fn current(view: &View<'_>) -> BTreeSet<NoFailback> {
    NoFailback::read(view.cib).filter_map(|hold| with_lead(view, hold)).collect()
}

/// Holds the primaries that a retry of a primitive may move against their replicas on these nodes.
pub(super) fn for_retry<'c>(view: &View<'c>, id: &'c str, nodes: &[&str]) -> Vec<NoFailback> {
    let instances = view.dependencies.moved_with(id).into_iter().flat_map(|id| view.instances(id));
    let homes = BTreeMap::from_iter(instances.filter_map(|instance| {
        let home =
            instance.active_on.first().filter(|_| instance.current_role == Role::Promoted)?;
        let top = view.cluster.resource(view.cluster.top(instance.parent?));
        Some((&*top.id, &*view.cluster.node(*home).name))
    }));
    let mut holds = Vec::new();
    for (top, home) in &homes {
        // A primary that only has the broken resource as a dependent is not concerned.
        for node in nodes.iter().filter(|node| lacks_replica(view, top, node)) {
            let [resource, node, home] = [top, node, home].map(|text| (*text).to_owned());
            holds.extend(with_lead(view, NoFailback { resource, node, home, lead: None }));
        }
    }
    holds
}

fn lacks_replica(view: &View<'_>, top: &str, node: &str) -> bool {
    let leaves =
        view.cluster.find_resource(top).into_iter().flat_map(|top| view.cluster.leaves(top));
    leaves
        .map(|leaf| &view.cluster.resource(leaf).base_id)
        .any(|id| view.instances_on(id, node).next().is_none())
}

fn with_lead(view: &View<'_>, mut hold: NoFailback) -> Option<NoFailback> {
    let (top, home) = view.cluster.held_resource(&hold)?;
    let node = view.cluster.find_node(None, Some(&hold.node))?;
    if hold.lead.is_none() && view.cluster.resource(top).flags.promotable {
        // The fault may have lowered an attribute of the replica's node, such as its connectivity, for a while.
        let fixed =
            view.cluster.lead(top, [node, home], |location| view.cluster.is_fixed(location));
        hold.lead = Some(fixed.max(view.cluster.lead(top, [node, home], |_| true)));
    }
    Some(hold)
}
