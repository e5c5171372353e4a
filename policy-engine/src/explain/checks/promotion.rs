//! Finds resources that follow any instance of a promotable clone instead of the promoted one.

use super::constraints::named;
use super::{Code, Finding, Urgency};
use crate::cluster::Cluster;
use crate::cluster::situation::Situation;
use crate::model::ids::ResourceId;
use crate::model::role::Role;
use cib_model::{Element, Score};
use std::collections::BTreeSet;

/// Whether a resource is a promotable clone or bundle, or part of one.
pub(super) fn is_promotable(cluster: &Cluster<'_>, r: ResourceId) -> bool {
    let leaves = cluster.leaves(cluster.outermost(r));
    leaves.iter().any(|leaf| cluster.resource(cluster.top(*leaf)).flags.promotable)
}

/// Dependent clones are left out: they are meant to run beside every instance.
pub(super) fn check(cluster: &Cluster<'_>, configuration: Element<'_>) -> Vec<Finding> {
    let top = |r| cluster.outermost(r);
    let is_single = |r| cluster.resource(r).variant_rank() <= 2;
    let colocations = Vec::from_iter(cluster.colocations.iter().filter(|it| it.explicit));
    let orders = Vec::from_iter(named(configuration, "rsc_order").filter_map(|order| {
        let end = |name| cluster.resource_named(order.attribute(name)?).map(top);
        Some((order, end("first")?, end("then")?))
    }));
    let primaries = BTreeSet::from_iter(colocations.iter().map(|it| top(it.primary)));
    let mut out = Vec::new();
    for clone in primaries.into_iter().filter(|r| is_promotable(cluster, *r)) {
        let own = || colocations.iter().filter(|it| top(it.primary) == clone);
        let by_role =
            own().filter(|it| matches!(it.primary_role, Role::Promoted | Role::Unpromoted));
        let mandatory = colocations.iter().filter(|it| it.score == Score::INFINITY);
        let bound = reachable(
            by_role.map(|it| top(it.dependent)),
            mandatory.map(|it| (top(it.primary), top(it.dependent))),
        );
        let after = |action| {
            orders.iter().filter(move |(order, first, _)| {
                *first == clone && order.attribute("first-action").unwrap_or("start") == action
            })
        };
        let waiting = reachable(
            after("promote").map(|(.., then)| *then),
            orders.iter().map(|(_, first, then)| (*first, *then)),
        );
        for colocation in own().filter(|it| it.score > Score::ZERO && is_single(top(it.dependent)))
        {
            let (id, dependent) = (&colocation.id, top(colocation.dependent));
            let [name, primary] =
                [colocation.dependent, clone].map(|r| &cluster.resource(r).base_id);
            let order_after =
                |action| after(action).find(|(.., then)| *then == dependent)?.0.xml_id();
            if !bound.contains(&dependent) {
                // Policy files already suppress the ordered case by this code.
                let code = order_after("promote")
                    .map_or(Code::AnyInstance, |_| Code::OrderWithoutColocation);
                let text = format!(
                    "{id} names no role of {primary}: {name} may run beside an unpromoted instance"
                );
                out.push(Finding { urgency: Urgency::Warning, ..Finding::on(code, id, text) });
            } else if colocation.primary_role == Role::Promoted
                && !waiting.contains(&dependent)
                && let Some(order) = order_after("start")
            {
                let text = format!(
                    "{order} waits only for the start of {primary}: {name} may start before the promotion"
                );
                out.push(Finding::on(Code::AnyInstance, order, text));
            }
        }
    }
    out
}

fn reachable(
    from: impl Iterator<Item = ResourceId>,
    edges: impl Iterator<Item = (ResourceId, ResourceId)> + Clone,
) -> BTreeSet<ResourceId> {
    let (mut seen, mut pending) = (BTreeSet::new(), Vec::from_iter(from));
    while let Some(next) = pending.pop() {
        if seen.insert(next) {
            pending.extend(edges.clone().filter(|edge| edge.0 == next).map(|edge| edge.1));
        }
    }
    seen
}
