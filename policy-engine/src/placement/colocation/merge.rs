//! Adds the preferences of dependents to the node table of their primary, and in turn those of
//! their own dependents.

use super::attribute;
use super::influence::has_influence;
use super::lists::{self, Direction};
use crate::cluster::{Cluster, Level};
use crate::model::ids::{ColocationId, NodeId, ResourceId};
use crate::model::role::Role;
use crate::model::table::{Entry, NodeTable};
use crate::model::trace::Cause;
use crate::placement::with_stack;
use cib_model::Score;
use std::cell::{Cell, RefCell};

#[derive(Debug, Clone, Copy)]
pub struct Mode {
    /// Ignores a dependent whose preferences would leave no usable node, together with everything
    /// merged through it.
    pub rollback: bool,
    /// Preferences may lower the score of a node but not make it negative. Used for clones, whose
    /// instances need several nodes.
    pub positive_only: bool,
    /// Which colocations of a dependent are followed further.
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

    fn any_available(&self, cluster: &Cluster<'_>) -> bool {
        self.0.iter().zip(&cluster.nodes).any(|(score, node)| *score >= 0 && node.available())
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
pub fn into_own_table(
    cluster: &mut Cluster<'_>,
    source: ResourceId,
    target: ResourceId,
    c: ColocationId,
    factor: f32,
    mode: Mode,
) {
    let mut work = Work::of(&cluster.resource(target).table);
    Merge { target, mode, shared: &Shared::new() }.merge(cluster, source, &mut work, c, factor);
    let Cluster { resources, trace, .. } = cluster;
    work.write_to(&mut resources[target.index()].table, |node, before, after| {
        trace.note(target, node, Some(before), after, Cause::DependentPreference(c));
    });
}

/// Merges preferences into a table with a single node. Returns the score of that node.
pub fn into_single_node(
    cluster: &mut Cluster<'_>,
    source: ResourceId,
    target: ResourceId,
    (node, score): (NodeId, Score),
    c: ColocationId,
    mode: Mode,
) -> Score {
    let factor = factor(cluster.colocation(c).score);
    let mut work = Work(vec![ABSENT; node.index()]);
    work.0.push(score.value());
    Merge { target, mode, shared: &Shared::new() }.merge(cluster, source, &mut work, c, factor);
    Score::from(work.0[node.index()])
}

/// A resource's table with the preferences of the resources to which it is colocated. It decides
/// which resource is placed first.
pub fn extended_table(cluster: &mut Cluster<'_>, r: ResourceId) -> NodeTable {
    let mut source = r;
    let mut marked = Vec::new();
    while cluster.resource(source).is_group() {
        marked.push(source);
        match cluster.resource(source).children.last() {
            Some(last) => source = *last,
            None => return NodeTable::default(),
        }
    }
    for group in &marked {
        cluster.resource_mut(*group).flags.merging = true;
    }
    let mut table = cluster.resource(source).table.clone();
    let mut work = Work::of(&table);
    let mode = Mode { rollback: false, positive_only: false, direction: Direction::ThisWith };
    Merge { target: source, mode, shared: &Shared::new() }.merge_first(cluster, source, &mut work);
    for group in marked {
        cluster.resource_mut(group).flags.merging = false;
    }
    work.write_to(&mut table, |_, _, _| {});
    table
}

#[derive(Debug, Clone, Copy)]
struct Merge<'b> {
    target: ResourceId,
    mode: Mode,
    shared: &'b Shared,
}

/// State that all visits of one merge share.
#[derive(Debug)]
struct Shared {
    /// Number of resources that may still be visited.
    budget: Cell<u32>,
    /// Buffers for copies of the scores.
    spare: RefCell<Vec<Work>>,
    /// Buffer for the best score of each class of nodes.
    best: RefCell<Vec<Score>>,
}

impl Shared {
    fn new() -> Shared {
        Shared {
            budget: Cell::new(MOST_SOURCES),
            spare: RefCell::default(),
            best: RefCell::default(),
        }
    }

    fn copy(&self, of: &Work) -> Work {
        let mut copy = self.spare.borrow_mut().pop().unwrap_or_else(|| Work(Vec::new()));
        copy.0.clone_from(&of.0);
        copy
    }

    fn done(&self, with: Work) {
        self.spare.borrow_mut().push(with);
    }
}

impl Merge<'_> {
    /// Merges one resource and those that its colocations lead to.
    fn merge(
        self,
        cluster: &mut Cluster<'_>,
        source: ResourceId,
        table: &mut Work,
        c: ColocationId,
        factor: f32,
    ) {
        if cluster.resource(source).flags.merging || !self.may_visit(cluster) {
            return;
        }
        cluster.resource_mut(source).flags.merging = true;
        if cluster.resource(source).is_group() {
            if let Some(first) = cluster.resource(source).children.first().copied() {
                self.merge(cluster, first, table, c, factor);
            }
        } else {
            let mut work = self.shared.copy(table);
            self.contribute(cluster, source, &mut work, c, factor);
            self.finish(cluster, source, table, work, factor);
        }
        cluster.resource_mut(source).flags.merging = false;
    }

    fn may_visit(self, cluster: &mut Cluster<'_>) -> bool {
        let left = self.shared.budget.get();
        if left == 1 {
            let text = format!(
                "Colocations of {} are too entangled: only {MOST_SOURCES} paths through them are \
                 considered",
                cluster.resource(self.target).id
            );
            cluster.message(Level::Error, text);
        }
        self.shared.budget.set(left.saturating_sub(1));
        left > 0
    }

    /// Starts with `source` itself, whose own table is `table`.
    fn merge_first(self, cluster: &mut Cluster<'_>, source: ResourceId, table: &mut Work) {
        cluster.resource_mut(source).flags.merging = true;
        let work = self.shared.copy(table);
        self.finish(cluster, source, table, work, 1.0);
        cluster.resource_mut(source).flags.merging = false;
    }

    /// Follows the colocations of the source, then takes over the merged scores.
    fn finish(
        self,
        cluster: &mut Cluster<'_>,
        source: ResourceId,
        table: &mut Work,
        mut work: Work,
        factor: f32,
    ) {
        if work.any_available(cluster) {
            self.lead_on(cluster, source, &mut work, factor);
        } else if self.mode.rollback {
            self.shared.done(work);
            return;
        }
        if self.mode.positive_only {
            for score in &mut work.0 {
                if *score == UNUSABLE {
                    *score = 1;
                }
            }
        }
        self.shared.done(std::mem::replace(table, work));
    }

    fn lead_on(self, cluster: &mut Cluster<'_>, source: ResourceId, work: &mut Work, factor: f32) {
        let direction = self.mode.direction;
        let next = Merge { mode: Mode { rollback: true, ..self.mode }, ..self };
        for c in lists::effective(cluster, source, direction) {
            if direction == Direction::WithThis && !has_influence(cluster, c, None) {
                continue;
            }
            let other = lists::other(cluster, c, direction);
            let score = cluster.colocation(c).score.value() as f32;
            let factor = factor * score / Score::INFINITY.value() as f32;
            with_stack(|| next.merge(cluster, other, work, c, factor));
        }
    }

    /// Adds, for each node, the best score that the source has on nodes with the same attribute
    /// value.
    fn contribute(
        self,
        cluster: &mut Cluster<'_>,
        source: ResourceId,
        work: &mut Work,
        c: ColocationId,
        factor: f32,
    ) {
        let attribute = cluster.colocation(c).node_attribute.clone();
        let classes = attribute::classes(cluster, &attribute);
        let mut best = self.shared.best.borrow_mut();
        best_by_class(cluster, source, c, &classes, &mut best);
        let mut only_choice = None;
        let classes = attribute::seen_from(cluster, &classes, self.target);
        for (score, class) in work.0.iter_mut().zip(&*classes) {
            let wish = best[*class as usize];
            if wish == Score::ZERO || *score == ABSENT || *score == UNUSABLE {
                continue;
            }
            if factor < 0.0
                && wish < Score::ZERO
                && !(*only_choice.get_or_insert_with(|| has_only_choice(cluster, c))
                    && cluster.resource(cluster.colocation(c).primary).stickiness < -wish)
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
    cluster: &Cluster<'_>,
    source: ResourceId,
    c: ColocationId,
    classes: &[u32],
    best: &mut Vec<Score>,
) {
    let with_group = with_group_locations(cluster, source, c);
    let table = with_group.as_ref().unwrap_or(&cluster.resource(source).table);
    best.clear();
    best.resize(classes.len() + 1, Score::MINUS_INFINITY);
    let classes = attribute::seen_from(cluster, classes, source);
    for ((entry, node), class) in table.by_id().zip(&cluster.nodes).zip(&*classes) {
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
    cluster: &Cluster<'_>,
    source: ResourceId,
    c: ColocationId,
) -> Option<NodeTable> {
    let colocation = cluster.colocation(c);
    let resource = cluster.resource(source);
    let group = resource.parent.map(|p| cluster.resource(p)).filter(|p| p.is_group())?;
    let later = group.children.first() != Some(&source);
    if source != colocation.dependent || !colocation.explicit || !later {
        return None;
    }
    let mut table = resource.table.clone();
    for location in &group.locations {
        let location = cluster.location(*location);
        if location.role != Role::Unknown && location.role != resource.next_role {
            continue;
        }
        for (node, score) in &location.nodes {
            match table.get_mut(*node) {
                Some(entry) => entry.score += *score,
                None => {
                    let base = cluster.base_entry(*node);
                    table.insert(*node, Entry { score: *score, ..base });
                }
            }
        }
    }
    Some(table)
}

/// A ban of the dependent counts in favour of a node for an anti-colocated primary only if the
/// dependent is allowed on exactly one node.
fn has_only_choice(cluster: &Cluster<'_>, c: ColocationId) -> bool {
    let dependent = cluster.resource(cluster.colocation(c).dependent);
    let allowed = dependent.table.iter().filter(|(_, e)| e.score >= Score::ZERO).count();
    has_influence(cluster, c, None) && allowed == 1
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
