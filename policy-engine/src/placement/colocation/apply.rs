//! Applies colocations to the dependent, which is placed relative to its primary.

use super::{attribute, bundle_primary, clone_primary};
use crate::cluster::resource::Variant;
use crate::cluster::situation::Situation;
use crate::model::ids::{ColocationId, NodeId, ResourceId};
use crate::model::notes::Level;
use crate::model::role::Role;
use crate::model::score_trace::Cause;
use crate::model::table::NodeTable;
use crate::placement::{Placement, Wish, any_available, place};
use cib_model::Score;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Effect {
    None,
    /// The colocation affects the node on which the dependent runs.
    Location,
    /// The colocation affects whether the dependent is promoted.
    Role,
}

/// Applies a colocation to its dependent. If the primary is not placed yet, that happens first.
pub(in crate::placement) fn follow_primary(
    placement: &mut Placement<'_, '_>,
    r: ResourceId,
    c: ColocationId,
) {
    let colocation = placement.colocation(c);
    let primary = colocation.primary;
    let finite_negative =
        colocation.score < Score::ZERO && colocation.score > Score::MINUS_INFINITY;
    let backup = (colocation.dependent_role == Role::Promoted || finite_negative)
        .then(|| placement.table(r).clone());
    if placement.of(primary).unassigned {
        place(placement, primary, Wish::ANYWHERE);
    }
    apply(placement, r, primary, c);
    if let Some(backup) = backup
        && !any_available(placement, placement.table(r))
    {
        replace_table(placement, r, backup, c);
    }
}

/// Applies a colocation to a dependent, with the primary itself or a part of it. While roles are
/// being chosen, the result is the change of the dependent's priority.
pub(in crate::placement) fn apply(
    placement: &mut Placement<'_, '_>,
    d: ResourceId,
    m: ResourceId,
    c: ColocationId,
) -> Score {
    if placement.resource(d).is_group() {
        return apply_to_group(placement, d, m, c);
    }
    match placement.resource(m).variant {
        Variant::Primitive => apply_primitive(placement, d, m, c),
        Variant::Group(_) => apply_group(placement, d, m, c),
        Variant::Clone(_) => clone_primary::apply(placement, d, m, c),
        Variant::Bundle(_) => bundle_primary::apply(placement, d, m, c),
    }
}

/// The members of a group to which a colocation applies; none if the combination is invalid.
fn members_meant(
    placement: &mut Placement<'_, '_>,
    group: ResourceId,
    c: ColocationId,
    first: bool,
) -> Vec<ResourceId> {
    let resource = placement.resource(group);
    let members = placement.children(group);
    if resource.as_group().is_some_and(|g| g.colocated) {
        let one = if first { members.first() } else { members.last() };
        return one.copied().into_iter().collect();
    }
    if placement.colocation(c).score < Score::INFINITY {
        return members.to_vec();
    }
    let text = format!(
        "Cannot mandatorily colocate with or by group {} because its members are not colocated",
        resource.id
    );
    placement.notes.message(Level::Error, text);
    Vec::new()
}

fn apply_to_group(
    placement: &mut Placement<'_, '_>,
    d: ResourceId,
    m: ResourceId,
    c: ColocationId,
) -> Score {
    let members = members_meant(placement, d, c, true);
    if placement.resource(d).as_group().is_none_or(|group| !group.colocated) {
        // Its members may be on several nodes: its role follows nobody.
        return Score::ZERO;
    }
    let change = members.into_iter().map(|member| apply(placement, member, m, c)).sum();
    placement.of_mut(d).priority += change;
    change
}

fn apply_group(
    placement: &mut Placement<'_, '_>,
    d: ResourceId,
    m: ResourceId,
    c: ColocationId,
) -> Score {
    if placement.of(m).unassigned {
        return Score::ZERO;
    }
    let first = placement.colocation(c).score < Score::INFINITY;
    let members = members_meant(placement, m, c, first);
    members.into_iter().map(|member| apply(placement, d, member, c)).sum()
}

fn apply_primitive(
    placement: &mut Placement<'_, '_>,
    d: ResourceId,
    m: ResourceId,
    c: ColocationId,
) -> Score {
    match effect_of_roles(placement, d, m, c, false) {
        Effect::None => Score::ZERO,
        Effect::Role => change_priority(placement, d, m, c),
        Effect::Location => {
            change_table(placement, d, m, c);
            Score::ZERO
        }
    }
}

/// The resource whose role counts: for a container of a bundle, the instance inside.
pub(crate) fn role_bearer(placement: &Placement<'_, '_>, r: ResourceId) -> ResourceId {
    let bundle = placement.resource(r).parent.and_then(|p| placement.resource(p).as_bundle());
    bundle
        .and_then(|b| b.replicas.iter().find(|replica| replica.container == r))
        .and_then(|replica| replica.child)
        .unwrap_or(r)
}

/// What the colocation can change. `preview`: as if neither resource had been placed.
pub(crate) fn effect_of_roles(
    placement: &Placement<'_, '_>,
    d: ResourceId,
    m: ResourceId,
    c: ColocationId,
    preview: bool,
) -> Effect {
    let colocation = placement.colocation(c);
    if !preview && placement.of(m).unassigned {
        return Effect::None;
    }
    let (d_role, m_role) = (role_bearer(placement, d), role_bearer(placement, m));
    let bearer = placement.resource(d_role);
    let promotable = bearer.parent.is_some_and(|p| placement.resource(p).flags.promotable);
    if colocation.dependent_role >= Role::Unpromoted
        && promotable
        && !placement.of(d_role).unassigned
    {
        return Effect::Role;
    }
    if !preview && !placement.of(d).unassigned {
        return Effect::None;
    }
    let differs =
        |filter: Role, r: ResourceId| filter != Role::Unknown && filter != placement.next_role(r);
    if differs(colocation.dependent_role, d_role) || differs(colocation.primary_role, m_role) {
        return Effect::None;
    }
    Effect::Location
}

fn replace_table(
    placement: &mut Placement<'_, '_>,
    r: ResourceId,
    table: NodeTable,
    c: ColocationId,
) {
    let old = std::mem::replace(&mut placement.of_mut(r).table, table);
    if !placement.trace.enabled() {
        return;
    }
    for (node, entry) in placement.positions[r.index()].table.iter() {
        let before = old.get(node).map(|e| e.score);
        if before != Some(entry.score) {
            placement.trace.scores.note(r, node, before, entry.score, Cause::ColocationWith(c));
        }
    }
}

/// Changes the scores in the dependent's node table, for a primary that is a primitive.
fn change_table(placement: &mut Placement<'_, '_>, d: ResourceId, m: ResourceId, c: ColocationId) {
    let colocation = placement.colocation(c);
    let score = colocation.score;
    let mandatory = colocation.is_mandatory();
    let assigned: Option<NodeId> = placement.assigned(m);
    let mut table = placement.table(d).clone();
    match assigned {
        None if score < Score::ZERO => return,
        None => {
            for (_, entry) in table.iter_mut() {
                entry.score = -score + entry.score;
            }
        }
        Some(node) => {
            let attribute = colocation.node_attribute.clone();
            let classes = attribute::classes(placement, &attribute);
            let wanted = attribute::class_of(placement, &classes, Some(node), m);
            for (node, entry) in table.iter_mut() {
                let same = attribute::class_of(placement, &classes, Some(node), d) == wanted;
                if same && score < Score::INFINITY {
                    entry.score += score;
                } else if !same && score >= Score::INFINITY {
                    entry.score = Score::MINUS_INFINITY;
                }
            }
        }
    }
    if mandatory || any_available(placement, &table) {
        replace_table(placement, d, table, c);
    }
}

/// Changes the dependent's priority for promotion, for a primary that is a primitive.
fn change_priority(
    placement: &mut Placement<'_, '_>,
    d: ResourceId,
    m: ResourceId,
    c: ColocationId,
) -> Score {
    let Some(node) = placement.assigned(d) else { return Score::ZERO };
    let primary_node = placement.assigned(m);
    let colocation = placement.colocation(c);
    let (score, dependent_role, primary_role) =
        (colocation.score, colocation.dependent_role, colocation.primary_role);
    let next = placement.of(role_bearer(placement, m)).next_role;
    if primary_node.is_some() && primary_role != Role::Unknown && next != primary_role {
        return Score::ZERO;
    }
    let attribute = colocation.node_attribute.to_string();
    let classes = attribute::classes(placement, &attribute);
    let same = attribute::class_of(placement, &classes, Some(node), d)
        == attribute::class_of(placement, &classes, primary_node, m);
    let delta = match (same, dependent_role) {
        (true, Role::Unpromoted) => -score,
        (true, _) => score,
        (false, Role::Promoted) if score.is_infinity() => Score::MINUS_INFINITY,
        (false, _) => Score::ZERO,
    };
    placement.of_mut(d).priority = delta + placement.of_mut(d).priority;
    delta
}
