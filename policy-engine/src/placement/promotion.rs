//! Chooses which instances of a promotable clone are promoted.

use super::colocation::influence::has_influence;
use super::colocation::{apply, lists, merge};
use super::instance_order::{self, SortKey};
use super::{promotion_score, report};
use crate::cluster::constraint::Direction;
use crate::cluster::options::NoQuorumPolicy;
use crate::cluster::situation::Situation;
use crate::model::ids::{LocationId, NodeId, ResourceId};
use crate::model::merge_sort::merge_sort;
use crate::model::role::Role;
use crate::model::score_trace::Cause;
use crate::placement::Placement;
use crate::placement::trace::{RankCause, Refusal};
use cib_model::Score;

pub(super) fn choose_roles(placement: &mut Placement<'_, '_>, c: ResourceId) {
    for (_, entry) in placement.of_mut(c).table.iter_mut() {
        entry.count = 0;
    }
    placement.of_mut(c).roles_begun = true;
    for instance in placement.children(c).to_vec() {
        set_priority(placement, c, instance);
    }
    sort(placement, c);
    let mut promoted = 0;
    for instance in placement.children(c).to_vec() {
        let node = placement.assigned_node(instance);
        let score = placement.of(instance).promotion_priority;
        report::promotion(placement, instance, node, score);
        let outcome = may_promote(placement, c, instance, promoted);
        placement.trace.role(instance, node, score, outcome.map(|_| ()));
        if let Ok(node) = outcome {
            promoted += 1;
            if let Some(entry) = placement.of_mut(c).table.get_mut(node) {
                entry.count = entry.count.saturating_add(1);
            }
            set_promoted(placement, instance);
        } else {
            set_not_promoted(placement, instance);
        }
    }
}

/// A cloned group counts as started unless one of its members has a higher role.
fn set_unpromoted_if_started(placement: &mut Placement<'_, '_>, r: ResourceId) {
    if placement.current_role_of(r) != Role::Started {
        return;
    }
    placement.of_mut(r).current_role = Role::Unpromoted;
    for i in 0..placement.children(r).len() {
        let child = placement.children(r)[i];
        set_unpromoted_if_started(placement, child);
    }
}

/// Sets the priority of an instance from its promotion score, location constraints and colocations.
fn set_priority(placement: &mut Placement<'_, '_>, c: ResourceId, instance: ResourceId) {
    set_unpromoted_if_started(placement, instance);
    let Some(node) = placement.assigned_node(instance) else { return };
    let next = placement.next_role_of(instance);
    match next {
        Role::Started | Role::Unknown => {
            let score = promotion_score::of_instance(placement, c, instance, node).unwrap_or(-1);
            placement.of_mut(instance).priority = Score::from(score);
            placement.trace.ranked(instance, Score::from(score), RankCause::Attribute);
        }
        Role::Unpromoted | Role::Stopped => {
            placement.of_mut(instance).priority = Score::MINUS_INFINITY;
            placement.trace.ranked(instance, Score::MINUS_INFINITY, RankCause::TargetRole);
        }
        Role::Promoted => {}
    }
    let locations: Vec<LocationId> =
        [instance, c].iter().flat_map(|r| placement.resource(*r).locations.clone()).collect();
    for id in locations {
        let location = placement.cluster.location(id);
        let named = location.nodes.iter().find(|(n, _)| *n == node);
        if let (Role::Promoted, Some((_, score))) = (location.role, named) {
            let score = *score;
            placement.of_mut(instance).priority += score;
            let after = placement.of_mut(instance).priority;
            placement.trace.ranked(instance, after, RankCause::Location(id));
        }
    }
    if let Some(ban) = placement.role_bans.iter().find(|ban| (ban.resource, ban.node) == (c, node))
    {
        placement.trace.ranked(
            instance,
            Score::MINUS_INFINITY,
            RankCause::DefaultThreshold(ban.cause),
        );
        placement.of_mut(instance).priority = Score::MINUS_INFINITY;
    }
    for colocation in lists::this_with(placement, instance) {
        let primary = placement.colocation(colocation).primary;
        let before = placement.priority(instance);
        apply::apply(placement, instance, primary, colocation);
        let after = placement.priority(instance);
        if after != before {
            placement.trace.ranked(instance, after, RankCause::Colocation(colocation));
        }
    }
    if next == Role::Promoted {
        placement.trace.ranked(instance, Score::INFINITY, RankCause::MustPromote);
    }
    let position = placement.of_mut(instance);
    position.promotion_priority =
        if next == Role::Promoted { Score::INFINITY } else { position.priority };
}

/// Adds the clone's own scores and the preferences of its dependents, then sorts the instances.
fn sort(placement: &mut Placement<'_, '_>, c: ResourceId) {
    placement.of_mut(c).merging = true;
    for instance in placement.children(c).to_vec() {
        let priority = placement.of(instance).promotion_priority;
        if priority < Score::ZERO {
            continue;
        }
        if let Some(node) = placement.assigned_node(instance) {
            placement.rescore(c, node, Cause::Promotion, |before| priority + before);
        }
    }
    consider_dependents(placement, c);
    placement.of_mut(c).merging = false;
    ban_without_ticket(placement, c);
    let instances = placement.children(c).to_vec();
    for instance in &instances {
        let (priority, cause) = final_priority(placement, c, *instance);
        if let Some(cause) = cause {
            placement.trace.ranked(*instance, priority, cause);
        }
        placement.of_mut(*instance).promotion_priority = priority;
    }
    let mut keys: Vec<SortKey> = instances.iter().map(|i| SortKey::of(placement, c, *i)).collect();
    let mut positions: Vec<usize> = (0..instances.len()).collect();
    merge_sort(&mut positions, &mut |a, b| {
        let (x, y) = (instances[*a], instances[*b]);
        let priority = |r: ResourceId| placement.of(r).promotion_priority;
        let by_rank = priority(y)
            .cmp(&priority(x))
            .then_with(|| placement.current_role_of(y).cmp(&placement.current_role_of(x)));
        if by_rank.is_ne() {
            by_rank
        } else {
            instance_order::compare(placement, &mut keys, *a, *b)
        }
    });
    placement.of_mut(c).children = positions.into_iter().map(|i| instances[i]).collect();
    prevent_failback(placement, c);
}

/// Ranks the replicas that self-healing has brought back after the healthy primaries, unless one must be promoted.
fn prevent_failback(placement: &mut Placement<'_, '_>, c: ResourceId) {
    if !placement.cluster.options.self_healing {
        return;
    }
    let mut instances = placement.children(c).to_vec();
    let is_primary = |instance: &ResourceId| placement.current_role_of(*instance) == Role::Promoted;
    let last_primary = instances.iter().rposition(|instance| {
        is_primary(instance)
            && placement.of(*instance).promotion_priority >= Score::ZERO
            && placement.leaves(*instance).into_iter().all(|leaf| {
                !placement.has_failed(leaf)
                    && placement.assigned_node(leaf) == placement.current_node(leaf)
            })
    });
    instances[..last_primary.map_or(0, |index| index + 1)].sort_by_cached_key(|instance| {
        !is_primary(instance)
            && placement.of(*instance).promotion_priority < Score::INFINITY
            && placement
                .assigned_node(*instance)
                .is_some_and(|node| placement.cluster.is_held_back(*instance, node))
    });
    placement.of_mut(c).children = instances.into();
}

fn consider_dependents(placement: &mut Placement<'_, '_>, c: ResourceId) {
    let mode = merge::Mode { rollback: true, positive_only: true, direction: Direction::WithThis };
    for id in lists::with_this(placement, c) {
        let colocation = placement.colocation(id);
        if colocation.primary_role == Role::Promoted && has_influence(placement, id, None) {
            let dependent = colocation.dependent;
            let factor = merge::factor(colocation.score);
            merge::into_own_table(placement, dependent, c, id, factor, mode);
        }
    }
}

fn ban_without_ticket(placement: &mut Placement<'_, '_>, c: ResourceId) {
    for i in 0..placement.resource(c).tickets.len() {
        let dependency = placement.resource(c).tickets[i];
        let ticket = &placement.cluster.tickets[dependency.ticket.index()];
        if dependency.role == Role::Promoted && (!ticket.granted || ticket.standby) {
            placement.ban_everywhere(c, Cause::Ticket);
        }
    }
}

/// The final priority of an instance, and the reason if it is not the sum of its scores.
fn final_priority(
    placement: &Placement<'_, '_>,
    c: ResourceId,
    instance: ResourceId,
) -> (Score, Option<RankCause>) {
    if !placement.of(instance).managed && placement.next_role_of(instance) == Role::Promoted {
        return (Score::INFINITY, Some(RankCause::MustPromote));
    }
    match placement.assigned_node(instance) {
        None => (Score::MINUS_INFINITY, Some(RankCause::NoNode)),
        Some(_) if placement.of(instance).promotion_priority < Score::ZERO => {
            (placement.of(instance).promotion_priority, None)
        }
        Some(node) => {
            let entry = placement.table(c).get(node);
            (entry.map_or(Score::ZERO, |entry| entry.score), Some(RankCause::CloneTable))
        }
    }
}

/// The node on which the instance may be promoted, or the reason why it may not.
fn may_promote(
    placement: &Placement<'_, '_>,
    c: ResourceId,
    instance: ResourceId,
    promoted: u32,
) -> Result<NodeId, Refusal> {
    let clone = placement.resource(c);
    let limits = clone.as_clone().ok_or(Refusal::Node)?;
    if placement.of(instance).promotion_priority < Score::ZERO {
        return Err(Refusal::Priority);
    }
    if placement.of(c).managed && promoted >= limits.promoted_max {
        return Err(Refusal::PromotedMax);
    }
    part_may_promote(placement, c, instance, limits.promoted_node_max)
}

fn part_may_promote(
    placement: &Placement<'_, '_>,
    c: ResourceId,
    r: ResourceId,
    node_max: u32,
) -> Result<NodeId, Refusal> {
    if !placement.children(r).is_empty() {
        let mut node = Err(Refusal::Node);
        for member in placement.children(r) {
            node = Ok(part_may_promote(placement, c, *member, node_max)?);
        }
        return node;
    }
    let node = placement.of(r).assigned.ok_or(Refusal::Node)?.node;
    let managed = placement.of(r).managed;
    if managed && placement.priority(r) < Score::ZERO {
        return Err(Refusal::Priority);
    }
    if managed && !is_usable(placement, node) {
        return Err(Refusal::Node);
    }
    if !managed && placement.current_role(r) != Role::Promoted {
        return Err(Refusal::Unmanaged);
    }
    let entry = placement.table(c).get(node).ok_or(Refusal::Node)?;
    if managed && u32::from(entry.count) >= node_max {
        return Err(Refusal::PromotedNodeMax);
    }
    let frozen = placement.current_role(r) < Role::Promoted
        && !placement.cluster.quorate
        && placement.cluster.options.no_quorum_policy == NoQuorumPolicy::Freeze;
    if frozen { Err(Refusal::Frozen) } else { Ok(node) }
}

fn set_promoted(placement: &mut Placement<'_, '_>, r: ResourceId) {
    if placement.of_mut(r).next_role == Role::Unknown {
        placement.of_mut(r).next_role = Role::Promoted;
    }
    for i in 0..placement.children(r).len() {
        let child = placement.children(r)[i];
        set_promoted(placement, child);
    }
}

fn set_not_promoted(placement: &mut Placement<'_, '_>, r: ResourceId) {
    let role = match placement.of(r).assigned {
        Some(_) => Role::Unpromoted,
        None => Role::Stopped,
    };
    if placement.children(r).is_empty() {
        placement.of_mut(r).next_role = role;
    }
    for i in 0..placement.children(r).len() {
        let child = placement.children(r)[i];
        set_not_promoted(placement, child);
    }
}

/// Is the node available and, for a guest node, its launcher assigned to exactly one node?
fn is_usable(placement: &Placement<'_, '_>, node: NodeId) -> bool {
    let placed = |launcher| placement.assigned_node(launcher).is_some();
    placement.presence(node).available()
        && (!placement.cluster.is_guest(node)
            || placement.cluster.launcher_of(node).is_some_and(placed))
}
