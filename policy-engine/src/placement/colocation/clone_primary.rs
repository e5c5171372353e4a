//! Colocations whose primary is a clone.

use super::apply::apply as apply_part;
use super::attribute;
use crate::cluster::resource::Variant;
use crate::cluster::situation::Situation;
use crate::model::ids::{ColocationId, NodeId, ResourceId};
use crate::model::notes::Level;
use crate::model::role::Role;
use crate::model::score_trace::Cause;
use crate::placement::compatible::{Match, compatible_instance};
use crate::placement::trace::Choice;
use crate::placement::{Placement, primitive};
use cib_model::Score;
use cib_model::settings::MetaAttribute;

pub(super) fn apply(
    placement: &mut Placement<'_, '_>,
    d: ResourceId,
    m: ResourceId,
    c: ColocationId,
) -> Score {
    let clone = placement.resource(m);
    if placement.of(m).unassigned {
        return Score::ZERO;
    }
    let colocation = placement.colocation(c);
    let (score, dependent_role, primary_role) =
        (colocation.score, colocation.dependent_role, colocation.primary_role);
    if clone.flags.promotable && primary_role != Role::Unknown {
        if placement.of(d).unassigned {
            follow_role(placement, d, m, c);
            return Score::ZERO;
        }
        if dependent_role == Role::Promoted {
            return promote_with(placement, d, m, c);
        }
    }
    if is_interleaved(placement, c) {
        return pair(placement, d, m, c);
    }
    if score >= Score::INFINITY {
        let nodes: Vec<NodeId> = placement
            .children(m)
            .iter()
            .filter(|i| !placement.cluster.is_blocked(**i))
            .filter_map(|i| placement.assigned_node(*i))
            .collect();
        ban_others(placement, d, &nodes, c);
        return Score::ZERO;
    }
    let instances = placement.children(m).to_vec();
    instances.into_iter().map(|instance| apply_part(placement, d, instance, c)).sum()
}

/// Bans all nodes of the table that are not in the list.
pub(super) fn ban_others(
    placement: &mut Placement<'_, '_>,
    d: ResourceId,
    nodes: &[NodeId],
    c: ColocationId,
) {
    let trace = &mut placement.trace;
    for (node, entry) in placement.positions[d.index()].table.iter_mut() {
        if !nodes.contains(&node) {
            let before = entry.score;
            entry.score = Score::MINUS_INFINITY;
            trace.scores.note(d, node, Some(before), entry.score, Cause::ColocationWith(c));
        }
    }
}

/// Places the dependent where instances of the clone have the role for which the colocation asks.
fn follow_role(placement: &mut Placement<'_, '_>, d: ResourceId, m: ResourceId, c: ColocationId) {
    let colocation = placement.colocation(c);
    let (score, role) = (colocation.score, colocation.primary_role);
    let both_promoted = role == Role::Promoted && colocation.dependent_role == Role::Promoted;
    let attribute = colocation.node_attribute.to_string();
    let mut places: Vec<(NodeId, Score)> = Vec::new();
    for instance in placement.children(m) {
        if placement.next_role_of(*instance) == role
            && let Some(node) = placement.assigned_node(*instance)
        {
            places.push((node, assignment_score(placement, *instance)));
        }
    }
    if score < Score::INFINITY {
        let classes = attribute::classes(placement, &attribute);
        for (place, _) in places {
            let wanted = attribute::class_of(placement, &classes, Some(place), m);
            let nodes: Vec<NodeId> = placement.table(d).iter().map(|(n, _)| n).collect();
            for node in nodes {
                if attribute::class_of(placement, &classes, Some(node), d) == wanted {
                    placement.rescore(d, node, Cause::ColocationWith(c), |before| before + score);
                }
            }
        }
    } else if !both_promoted {
        let nodes: Vec<NodeId> = places.iter().map(|(n, _)| *n).collect();
        ban_others(placement, d, &nodes, c);
        let last: std::collections::BTreeMap<NodeId, Score> = places.into_iter().collect();
        for (node, score) in last {
            placement.rescore(d, node, Cause::ColocationWith(c), |before| before + score);
        }
    }
}

/// The score that the instance's node had when it was chosen.
fn assignment_score(placement: &Placement<'_, '_>, instance: ResourceId) -> Score {
    let part = placement.children(instance).first().copied().unwrap_or(instance);
    placement.of(part).assigned.map_or(Score::ZERO, |a| a.score)
}

/// Lets the dependent be promoted only where an instance of the clone has the role for which the
/// colocation asks.
fn promote_with(
    placement: &mut Placement<'_, '_>,
    d: ResourceId,
    m: ResourceId,
    c: ColocationId,
) -> Score {
    let colocation = placement.colocation(c);
    let (score, role) = (colocation.score, colocation.primary_role);
    let attribute = colocation.node_attribute.to_string();
    let classes = attribute::classes(placement, &attribute);
    let wanted = Match { role, attribute: Some(&classes) };
    let found = placement.assigned_node(d).is_some()
        && compatible_instance(placement, d, m, wanted).is_some();
    if found {
        placement.of_mut(d).priority += score;
        score
    } else if score >= Score::INFINITY {
        placement.of_mut(d).priority = Score::MINUS_INFINITY;
        Score::MINUS_INFINITY
    } else {
        Score::ZERO
    }
}

/// Instances of a clone, or replicas of a bundle, allowed on one node.
fn most_per_node(placement: &Placement<'_, '_>, r: ResourceId) -> u32 {
    match &placement.resource(r).variant {
        Variant::Clone(clone) => clone.clone_node_max,
        Variant::Bundle(bundle) => bundle.replicas_per_host,
        _ => 0,
    }
}

/// Returns true if each instance of the dependent goes with one instance of the primary
/// (`interleave=true`).
fn is_interleaved(placement: &mut Placement<'_, '_>, c: ColocationId) -> bool {
    let colocation = placement.colocation(c);
    let (dependent, primary) = (colocation.dependent, colocation.primary);
    let resource = placement.resource(dependent);
    let wanted = (resource.is_clone() || resource.is_bundle())
        && resource.meta(MetaAttribute::Interleave).and_then(cib_model::scalar::parse_boolean)
            == Some(true);
    if !wanted {
        return false;
    }
    if most_per_node(placement, dependent) == most_per_node(placement, primary) {
        return true;
    }
    let text = format!(
        "Cannot interleave {} with {} because they do not support the same number of instances per \
         node",
        resource.id,
        placement.resource(primary).id
    );
    placement.notes.message(Level::Error, text);
    false
}

/// Applies the colocation with the one instance of the primary that belongs to the dependent.
fn pair(placement: &mut Placement<'_, '_>, d: ResourceId, m: ResourceId, c: ColocationId) -> Score {
    let wanted = Match { role: Role::Unknown, attribute: None };
    match compatible_instance(placement, d, m, wanted) {
        Some(instance) => apply_part(placement, d, instance, c),
        None => {
            give_up_if_mandatory(placement, d, c);
            Score::ZERO
        }
    }
}

/// Leaves a dependent without partner stopped if the colocation is mandatory.
pub(super) fn give_up_if_mandatory(
    placement: &mut Placement<'_, '_>,
    d: ResourceId,
    c: ColocationId,
) {
    if placement.colocation(c).score >= Score::INFINITY {
        placement.trace.chose(d, || Choice::NoPartner(c));
        primitive::commit(placement, d, None, true);
    }
}
