//! Promotion scores, which agents set as node attributes.

use crate::cluster::situation::{HostKind, Situation};
use crate::model::ids::{NodeId, ResourceId};
use crate::model::score_trace::Cause;
use crate::placement::Placement;
use cib_model::Score;

/// `None` if the agent has not set one.
pub(super) type PromotionScore = Option<i32>;

/// Adds the scores to the tables and priorities of all instances. This happens once for each clone.
pub(super) fn add_to_tables(placement: &mut Placement<'_, '_>, c: ResourceId) {
    if std::mem::replace(&mut placement.of_mut(c).promotion_scores_added, true) {
        return;
    }
    for instance in placement.children(c).to_vec() {
        let nodes: Vec<NodeId> = placement
            .table(instance)
            .iter()
            .map(|(n, _)| n)
            .filter(|n| placement.presence(*n).available())
            .collect();
        for node in nodes {
            let score = Score::from(of_instance(placement, c, instance, node).unwrap_or(0));
            if score <= Score::ZERO {
                continue;
            }
            placement.of_mut(instance).priority = placement.priority(instance).max(score);
            placement.rescore(instance, node, Cause::Promotion, |before| before + score);
        }
    }
}

/// The promotion score of an instance on a node. For a cloned group, the sum over its members.
pub(super) fn of_instance(
    placement: &Placement<'_, '_>,
    c: ResourceId,
    instance: ResourceId,
    node: NodeId,
) -> PromotionScore {
    let members = placement.children(instance);
    if members.is_empty() {
        return of_primitive(placement, c, instance, node);
    }
    members
        .iter()
        .filter_map(|m| of_instance(placement, c, *m, node))
        .reduce(|a, b| a.saturating_add(b))
}

fn of_primitive(
    placement: &Placement<'_, '_>,
    c: ResourceId,
    r: ResourceId,
    node: NodeId,
) -> PromotionScore {
    let resource = placement.resource(r);
    let allowed = placement.table(r).get(node).is_some_and(|e| e.score >= Score::ZERO);
    if !allowed || !applies(placement, c, r, node) {
        return None;
    }
    let assigned = !placement.of(r).unassigned;
    let host = if assigned { HostKind::Assigned } else { HostKind::Current };
    let lookup = |name: &str| {
        let attribute = format!("master-{name}");
        placement.node_attribute(node, &attribute, Some((r, host)))
    };
    let text = lookup(resource.history_name()).or_else(|| {
        let plain = !resource.flags.unique && *resource.base_id != *resource.history_name();
        plain.then(|| lookup(&resource.base_id)).flatten()
    })?;
    let health = placement.cluster.health_scores();
    Some(Score::parse_with(text, &health).map_or(0, Score::value))
}

/// Returns true if the score set on a node belongs to this instance and not to another one.
fn applies(placement: &Placement<'_, '_>, c: ResourceId, r: ResourceId, node: NodeId) -> bool {
    let resource = placement.resource(r);
    if !placement.resource(c).flags.unique {
        let base = &*resource.base_id;
        let (active, probed) = twins(placement, c, base, node);
        match active {
            Some(active) if active == r => return true,
            None if probed => return true,
            _ => {}
        }
    }
    if resource.active_on.is_empty() && resource.known_on.is_empty() {
        return true;
    }
    resource.known_on.contains(node) || resource.active_on.contains(&node)
}

/// Looks through all instances for primitives with this id: the one that is active on the node, and
/// whether any has been probed there.
fn twins(
    placement: &Placement<'_, '_>,
    r: ResourceId,
    base: &str,
    node: NodeId,
) -> (Option<ResourceId>, bool) {
    let resource = placement.resource(r);
    if resource.is_primitive() {
        if resource.base_id != base {
            return (None, false);
        }
        let active = resource.active_on.contains(&node).then_some(r);
        return (active, resource.known_on.contains(node));
    }
    let mut out = (None, false);
    for child in placement.children(r) {
        let (active, probed) = twins(placement, *child, base, node);
        out = (out.0.or(active), out.1 || probed);
    }
    out
}
