//! The `migration-threshold` that comes with self-healing applies only where a move disturbs no more than a restart.

use std::cell::LazyCell;

use cib_model::Score;
use cib_model::self_healing::has_default_threshold;
use cib_model::settings::Settings;

use super::has_fail_counts;
use crate::cluster::Cluster;
use crate::cluster::dependencies::Dependencies;
use crate::cluster::situation::Situation;
use crate::model::ids::{NodeId, ResourceId};

/// The location scores must be known.
pub(super) fn apply(cluster: &mut Cluster<'_>) {
    if cluster.options.self_healing {
        for leaf in exempt(cluster) {
            cluster.resource_mut(leaf).migration_threshold = Score::INFINITY;
        }
    }
}

fn exempt(cluster: &Cluster<'_>) -> Vec<ResourceId> {
    let failed_on = Vec::from_iter(
        cluster.node_order.iter().copied().filter(|node| has_fail_counts(cluster, *node)),
    );
    let settings = LazyCell::new(|| Settings::at(cluster.document, cluster.now));
    let dependencies = LazyCell::new(|| Dependencies::of(cluster));
    let leaves = cluster.order.iter().flat_map(|top| cluster.leaves(*top));
    Vec::from_iter(leaves.filter(|leaf| {
        // The first failure comes nowhere near the threshold, and an infinite count bans in any case.
        let mut counts =
            failed_on.iter().map(|node| cluster.counted_failures(*leaf, *node).value());
        counts.any(|count| (2..Score::INFINITY.value()).contains(&count))
            && has_default_threshold(&settings, &cluster.resource(*leaf).base_id)
            && !moves_without_harm(cluster, &dependencies, *leaf)
    }))
}

fn moves_without_harm<'c>(
    cluster: &'c Cluster<'_>,
    dependencies: &Dependencies<'c>,
    leaf: ResourceId,
) -> bool {
    let id = &*cluster.resource(leaf).base_id;
    let (down, along) = (dependencies.restarted_with(id), dependencies.taken_along(id));
    if !along
        .difference(&down)
        .all(|other| dependencies.is_idle(other, |service| down.contains(service)))
    {
        return false;
    }
    let companions = Vec::from_iter(
        dependencies.companions(id).into_iter().filter_map(|other| cluster.resource_named(other)),
    );
    let allowed = Vec::from_iter(cluster.node_order.iter().copied().filter(|node| {
        companions.iter().all(|resource| {
            cluster.table(*resource).get(*node).is_some_and(|entry| entry.score >= Score::ZERO)
        })
    }));
    let avoided = &dependencies.moved_with(id) - &along;
    let is_free = |node: &NodeId| {
        cluster.presence(*node).available()
            && !cluster.reached_migration_threshold(leaf, *node)
            && cluster
                .node(*node)
                .active
                .iter()
                .all(|other| !avoided.contains(&*cluster.resource(*other).base_id))
    };
    (companions.len() == 1 || allowed.len() > 1)
        && (avoided.is_empty() || allowed.iter().any(is_free))
}
