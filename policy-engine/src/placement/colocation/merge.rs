//! Adds the node preferences of colocated dependents, and recursively of their dependents, to the primary's node
//! scores.

use super::influence::has_influence;
use super::{attribute, lists};
use crate::cluster::constraint::Direction;
use crate::cluster::situation::Situation;
use crate::model::ids::{ColocationId, NodeId, ResourceId};
use crate::model::notes::Level;
use crate::model::role::Role;
use crate::model::score_trace::Cause;
use crate::model::table::{Entry, NodeTable};
use crate::placement::{Placement, with_stack};
use cib_model::Score;
use std::collections::BTreeSet;

#[derive(Debug, Clone, Copy)]
pub(crate) struct Mode {
    /// Whether to ignore a dependent, and its own dependents, if their preferences would leave the primary with no
    /// usable node.
    pub rollback: bool,
    /// Whether dependents' preferences may lower a node's score but never make it negative. Used for clones, whose
    /// instances need several nodes.
    pub positive_only: bool,
    /// Which of a dependent's own colocations to follow recursively: those in which it is the primary, or the
    /// dependent.
    pub direction: Direction,
}

/// Scores that are being merged, by node id. [`ABSENT`]: the table has no entry; [`UNUSABLE`]: the
/// score must not change any more.
#[derive(Debug, Clone)]
struct Work(Vec<i32>);

/// Limit for the resources visited in one merge. Every path through the colocations is followed,
/// and their number can grow exponentially with that of the colocations.
const MOST_SOURCES: u32 = 200_000;

/// Marks a score that dependents would have made negative.
const UNUSABLE: i32 = -100_000_000;
/// Marks a node that is not in the table.
const ABSENT: i32 = i32::MIN;

impl Work {
    fn of(table: &NodeTable) -> Work {
        Work(table.by_id().map(|entry| entry.map_or(ABSENT, |e| e.score.value())).collect())
    }

    fn any_available(&self, placement: &Placement<'_, '_>) -> bool {
        self.0.iter().zip(&placement.presence).any(|(score, node)| *score >= 0 && node.available())
    }

    /// Writes the scores back to the table and reports each change.
    fn write_to(&self, table: &mut NodeTable, mut changed: impl FnMut(NodeId, Score, Score)) {
        for (i, (entry, score)) in table.by_id_mut().zip(&self.0).enumerate() {
            if let Some(entry) = entry
                && entry.score.value() != *score
            {
                let before = std::mem::replace(&mut entry.score, Score::from(*score));
                changed(NodeId::from(i), before, entry.score);
            }
        }
    }
}

/// The score of a colocation as a factor; INFINITY is 1.
pub fn factor(score: Score) -> f32 {
    score.value() as f32 / Score::INFINITY.value() as f32
}

/// Merges the preferences of `source` into the target's own table.
pub(in crate::placement) fn into_own_table(
    placement: &mut Placement<'_, '_>,
    source: ResourceId,
    target: ResourceId,
    c: ColocationId,
    factor: f32,
    mode: Mode,
) {
    let mut work = Work::of(placement.table(target));
    Merge::new(target, mode).merge(placement, source, &mut work, c, factor);
    let Placement { positions, trace, .. } = placement;
    work.write_to(&mut positions[target.index()].table, |node, before, after| {
        trace.scores.note(target, node, Some(before), after, Cause::DependentPreference(c));
    });
}

/// Merges preferences into a table with a single node. Returns the score of that node.
pub(in crate::placement) fn into_single_node(
    placement: &mut Placement<'_, '_>,
    source: ResourceId,
    target: ResourceId,
    (node, score): (NodeId, Score),
    c: ColocationId,
    mode: Mode,
) -> Score {
    let factor = factor(placement.colocation(c).score);
    let mut work = Work(vec![ABSENT; node.index()]);
    work.0.push(score.value());
    Merge::new(target, mode).merge(placement, source, &mut work, c, factor);
    Score::from(work.0[node.index()])
}

/// A resource's table with the preferences of the resources to which it is colocated. It decides
/// which resource is placed first.
pub(in crate::placement) fn extended_table(
    placement: &mut Placement<'_, '_>,
    r: ResourceId,
) -> NodeTable {
    let mut source = r;
    let mut marked = Vec::new();
    while placement.resource(source).is_group() {
        marked.push(source);
        match placement.children(source).last() {
            Some(last) => source = *last,
            None => return NodeTable::default(),
        }
    }
    for group in &marked {
        placement.of_mut(*group).merging = true;
    }
    let mut table = placement.table(source).clone();
    let mut work = Work::of(&table);
    let mode = Mode { rollback: false, positive_only: false, direction: Direction::ThisWith };
    Merge::new(source, mode).merge_first(placement, source, &mut work);
    for group in marked {
        placement.of_mut(group).merging = false;
    }
    work.write_to(&mut table, |_, _, _| {});
    table
}

/// One merge into the table of a resource.
#[derive(Debug)]
struct Merge {
    target: ResourceId,
    mode: Mode,
    /// Number of resources that may still be visited.
    budget: u32,
    /// Only those that are marked, or were visited in the second half of the budget.
    visited: BTreeSet<ResourceId>,
    /// Buffers for copies of the scores.
    spare: Vec<Work>,
    /// Buffer for the best score of each class of nodes.
    best: Vec<Score>,
}

impl Merge {
    fn new(target: ResourceId, mode: Mode) -> Merge {
        Merge {
            target,
            mode,
            budget: MOST_SOURCES,
            visited: BTreeSet::new(),
            spare: Vec::new(),
            best: Vec::new(),
        }
    }

    fn copy(&mut self, of: &Work) -> Work {
        let mut copy = self.spare.pop().unwrap_or(Work(Vec::new()));
        copy.0.clone_from(&of.0);
        copy
    }

    /// Merges one resource and those that its colocations lead to.
    fn merge(
        &mut self,
        placement: &mut Placement<'_, '_>,
        source: ResourceId,
        table: &mut Work,
        c: ColocationId,
        factor: f32,
    ) {
        if placement.of(source).merging || !self.may_visit(placement, source) {
            return;
        }
        placement.of_mut(source).merging = true;
        if placement.resource(source).is_group() {
            if let Some(first) = placement.children(source).first().copied() {
                self.merge(placement, first, table, c, factor);
            }
        } else {
            let mut work = self.copy(table);
            self.contribute(placement, source, &mut work, c, factor);
            self.finish(placement, source, table, work, factor);
        }
        placement.of_mut(source).merging = false;
    }

    /// Later merges visit the resources that have exhausted the limit only once. Otherwise each colocation of a large
    /// set would exhaust it again.
    fn may_visit(&mut self, placement: &mut Placement<'_, '_>, source: ResourceId) -> bool {
        let (left, is_marked) = (self.budget, placement.of(source).has_too_many_chains);
        if (is_marked || left < MOST_SOURCES / 2) && !self.visited.insert(source) && is_marked {
            return false;
        }
        placement.of_mut(source).has_too_many_chains |= left == 0;
        if left == 1 {
            self.visited.iter().for_each(|it| placement.of_mut(*it).has_too_many_chains = true);
            let text = format!(
                "Colocations of {} are too complex: considering only {MOST_SOURCES} colocation chains",
                placement.resource(self.target).id
            );
            placement.notes.message(Level::Error, text);
        }
        self.budget = left.saturating_sub(1);
        left > 0
    }

    /// Starts with `source` itself, whose own table is `table`.
    fn merge_first(
        &mut self,
        placement: &mut Placement<'_, '_>,
        source: ResourceId,
        table: &mut Work,
    ) {
        placement.of_mut(source).merging = true;
        let work = self.copy(table);
        self.finish(placement, source, table, work, 1.0);
        placement.of_mut(source).merging = false;
    }

    /// Follows the colocations of the source, then takes over the merged scores.
    fn finish(
        &mut self,
        placement: &mut Placement<'_, '_>,
        source: ResourceId,
        table: &mut Work,
        mut work: Work,
        factor: f32,
    ) {
        if work.any_available(placement) {
            self.lead_on(placement, source, &mut work, factor);
        } else if self.mode.rollback {
            self.spare.push(work);
            return;
        }
        if self.mode.positive_only {
            for score in &mut work.0 {
                if *score == UNUSABLE {
                    *score = 1;
                }
            }
        }
        self.spare.push(std::mem::replace(table, work));
    }

    fn lead_on(
        &mut self,
        placement: &mut Placement<'_, '_>,
        source: ResourceId,
        work: &mut Work,
        factor: f32,
    ) {
        let direction = self.mode.direction;
        let rollback = std::mem::replace(&mut self.mode.rollback, true);
        for c in lists::effective(placement, source, direction) {
            if direction == Direction::WithThis && !has_influence(placement, c, None) {
                continue;
            }
            let other = lists::other(placement, c, direction);
            let score = placement.colocation(c).score.value() as f32;
            let factor = factor * score / Score::INFINITY.value() as f32;
            with_stack(|| self.merge(placement, other, work, c, factor));
        }
        self.mode.rollback = rollback;
    }

    /// Adds, for each node, the best score that the source has on nodes with the same attribute
    /// value.
    fn contribute(
        &mut self,
        placement: &mut Placement<'_, '_>,
        source: ResourceId,
        work: &mut Work,
        c: ColocationId,
        factor: f32,
    ) {
        let attribute = placement.colocation(c).node_attribute.clone();
        let classes = attribute::classes(placement, &attribute);
        let best = &mut self.best;
        best_by_class(placement, source, c, &classes, best);
        let mut only_choice = None;
        let classes = attribute::seen_from(placement, &classes, self.target);
        for (score, class) in work.0.iter_mut().zip(&*classes) {
            let wish = best[*class as usize];
            if wish == Score::ZERO || *score == ABSENT || *score == UNUSABLE {
                continue;
            }
            if factor < 0.0
                && wish < Score::ZERO
                && !(*only_choice.get_or_insert_with(|| has_only_choice(placement, c))
                    && placement.resource(placement.colocation(c).primary).stickiness < -wish)
            {
                continue;
            }
            let merged = Score::from(scaled(factor, wish)) + Score::from(*score);
            if self.mode.positive_only && merged < Score::ZERO {
                if *score > 0 {
                    *score = UNUSABLE;
                    continue;
                }
                if *score == 0 {
                    continue;
                }
            }
            *score = merged.value();
        }
    }
}

/// Scales a score in single precision and rounds half away from zero. A score other than 0 never
/// becomes 0.
fn scaled(factor: f32, wish: Score) -> i32 {
    let exact = f64::from(factor * wish.value() as f32);
    let rounded = (if exact < 0.0 { exact - 0.5 } else { exact + 0.5 }) as i32;
    match () {
        _ if rounded != 0 || wish == Score::ZERO => rounded,
        _ if factor > 0.0 => 1,
        _ if factor < 0.0 => -1,
        _ => 0,
    }
}

/// The best score of the source among available nodes, by class of their attribute value.
fn best_by_class(
    placement: &Placement<'_, '_>,
    source: ResourceId,
    c: ColocationId,
    classes: &[u32],
    best: &mut Vec<Score>,
) {
    let with_group = with_group_locations(placement, source, c);
    let table = with_group.as_ref().unwrap_or(placement.table(source));
    best.clear();
    best.resize(classes.len() + 1, Score::MINUS_INFINITY);
    let classes = attribute::seen_from(placement, classes, source);
    for ((entry, node), class) in table.by_id().zip(&placement.presence).zip(&*classes) {
        if let Some(entry) = entry
            && node.available()
        {
            let best = &mut best[*class as usize];
            *best = entry.score.max(*best);
        }
    }
}

/// The table of a group member with the scores of the group's location constraints, which only the
/// first member has in its own table.
fn with_group_locations(
    placement: &Placement<'_, '_>,
    source: ResourceId,
    c: ColocationId,
) -> Option<NodeTable> {
    let colocation = placement.colocation(c);
    let resource = placement.resource(source);
    let group = resource.parent.map(|p| placement.resource(p)).filter(|p| p.is_group())?;
    let later = group.children.first() != Some(&source);
    if source != colocation.dependent || !colocation.explicit || !later {
        return None;
    }
    let mut table = placement.table(source).clone();
    for location in &group.locations {
        let location = placement.cluster.location(*location);
        if location.role != Role::Unknown && location.role != placement.next_role(source) {
            continue;
        }
        for (node, score) in &location.nodes {
            match table.get_mut(*node) {
                Some(entry) => entry.score += *score,
                None => {
                    let base = placement.cluster.base_entry(*node);
                    table.insert(*node, Entry { score: *score, ..base });
                }
            }
        }
    }
    Some(table)
}

/// A ban of the dependent counts in favour of a node for an anti-colocated primary only if the
/// dependent is allowed on exactly one node.
fn has_only_choice(placement: &Placement<'_, '_>, c: ColocationId) -> bool {
    let allowed = placement
        .of(placement.colocation(c).dependent)
        .table
        .iter()
        .filter(|(_, e)| e.score >= Score::ZERO)
        .count();
    has_influence(placement, c, None) && allowed == 1
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scaling_rounds_away_from_zero_and_keeps_a_trace() {
        let cases = [
            (0.001, 200, 1),
            (0.001, 0, 0),
            (-0.0005, 100, -1),
            (0.001, 1500, 2),
            (0.5, 3, 2),
            (-0.5, 3, -2),
            (1.0, 1_000_000, 1_000_000),
            (0.00003, 10, 1),
        ];
        for (factor, wish, expected) in cases {
            assert_eq!(scaled(factor, Score::from(wish)), expected, "{factor} × {wish}");
        }
    }
}
