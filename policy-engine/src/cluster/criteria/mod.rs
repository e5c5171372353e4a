//! Computes the node scores that are known before any resource is placed. Reordering the steps in this module changes
//! the result.

mod discovery;
pub(super) mod locations;
mod locks;
pub(super) mod nesting;
mod stickiness;

use crate::cluster::Cluster;
use crate::cluster::situation::Situation;
use crate::model::ids::{NodeId, ResourceId};
use crate::model::notes::Level;
use crate::model::score_trace::Cause;
use cib_model::Score;
use cib_model::self_healing::has_default_threshold;
use cib_model::settings::Settings;
use std::cell::LazyCell;
use std::ops::Bound;

pub(super) fn apply(cluster: &mut Cluster<'_>) {
    if cluster.options.shutdown_lock {
        locks::apply(cluster);
    }
    locations::apply_all(cluster);
    stickiness::apply(cluster);
    let is_exclusive = |top: &ResourceId| cluster.resource(*top).flags.exclusive_discovery;
    let exclusive: Vec<ResourceId> = cluster.order.iter().copied().filter(is_exclusive).collect();
    let (document, now) = (cluster.document, cluster.now);
    let settings = LazyCell::new(|| Settings::at(document, now));
    let has_default = |id: &str| has_default_threshold(&settings, id);
    for i in 0..cluster.node_order.len() {
        let node = cluster.node_order[i];
        if has_fail_counts(cluster, node) {
            for j in 0..cluster.order.len() {
                ban_failed(cluster, cluster.order[j], node, has_default);
            }
        }
        for top in &exclusive {
            discovery::ban_outside(cluster, *top, node);
        }
    }
}

pub fn has_fail_counts(cluster: &Cluster<'_>, node: NodeId) -> bool {
    let prefix = "fail-count-";
    let attributes = &cluster.node(node).attributes;
    let from = (Bound::Included(prefix), Bound::Unbounded);
    attributes.range::<str, _>(from).next().is_some_and(|(name, _)| name.starts_with(prefix))
}

/// Bans resources from a node on which their fail count has reached `migration-threshold`.
fn ban_failed(
    cluster: &mut Cluster<'_>,
    top: ResourceId,
    node: NodeId,
    has_default_threshold: impl Fn(&str) -> bool,
) {
    for leaf in cluster.leaves(top) {
        let cleared = cluster.history.cleared.contains(&(leaf, node));
        if cleared || !cluster.has_migration_threshold(leaf) {
            continue;
        }
        cluster.check_failure_timeout(leaf, node, None);
        let mut is_banned = cluster.reached_migration_threshold(leaf, node);
        if is_banned && cluster.options.self_healing {
            if cluster.counted_failures(leaf, node).is_infinity() {
                // Someone has repaired and started it since.
                is_banned = cluster.running_on(leaf, node).is_none();
            } else if has_default_threshold(&cluster.resource(leaf).base_id) {
                cluster.crashing.insert(leaf);
                is_banned = false;
            }
        }
        note_fail_count(cluster, leaf, node, is_banned);
        if is_banned {
            let unique = cluster.resource(leaf).flags.unique;
            let banned = if unique { leaf } else { cluster.top(leaf) };
            cluster.add_score(banned, node, Score::MINUS_INFINITY, Cause::FailLimit);
        }
    }
}

fn note_fail_count(cluster: &mut Cluster<'_>, leaf: ResourceId, node: NodeId, is_banned: bool) {
    let count = cluster.counted_failures(leaf, node);
    if count == Score::ZERO {
        return;
    }
    let (resource, name) = (cluster.resource(leaf), &cluster.node(node).name);
    // The instances of an anonymous clone share one fail count.
    let id = if resource.flags.unique {
        &resource.id
    } else {
        resource.id.split(':').next().unwrap_or_default()
    };
    let threshold = resource.migration_threshold;
    let text = if is_banned {
        format!(
            "{id} cannot run on {name}: its fail count {count} has reached migration-threshold {threshold}; \
             `crm_resource --cleanup` allows it again"
        )
    } else {
        format!("{id} has fail count {count} on {name} (migration-threshold {threshold})")
    };
    cluster.message(Level::Notice, text);
}
