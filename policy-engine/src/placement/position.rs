//! The placement state of each resource (node, role and priority), and accessors for later scheduler stages.

use crate::cluster::Cluster;
use crate::cluster::constraint::Colocation;
use crate::cluster::node::Presence;
use crate::cluster::resource::{Migration, Resource};
use crate::cluster::situation::Situation;
use crate::model::ids::{ColocationId, NodeId, ResourceId};
use crate::model::role::Role;
use crate::model::score_trace::Cause;
use crate::model::table::NodeTable;
use crate::placement::Placement;
use crate::placement::utilization::Load;
use cib_model::Score;
use std::borrow::Cow;

/// Where one resource stands in placement.
#[derive(Debug)]
pub(super) struct Position<'c> {
    pub table: NodeTable,
    pub assigned: Option<Assignment>,
    pub next_role: Role,
    /// The resource's current role from the history. A started instance of a promotable clone counts as `Unpromoted`,
    /// and a group has the role of its first member.
    pub current_role: Role,
    /// Whether the resource is managed. This follows the CIB, but is forced to false if fencing is enabled and no fence
    /// device exists.
    pub managed: bool,
    /// The resource's priority. For clone instances, promotion scores and role colocations modify it.
    pub priority: Score,
    /// The instance's promotion priority. Instances with the highest values are promoted, and a negative value prevents
    /// promotion.
    pub promotion_priority: Score,
    /// The resource's members or instances. Clone instances are in the order in which they were placed or considered
    /// for promotion.
    pub children: Cow<'c, [ResourceId]>,
    pub this_with: Cow<'c, [ColocationId]>,
    pub with_this: Cow<'c, [ColocationId]>,
    /// Whether the resource's node assignment is not final yet.
    pub unassigned: bool,
    /// Whether the resource is currently being assigned. Used to break colocation cycles.
    pub assigning: bool,
    /// Whether the resource's node preferences are currently being merged into a colocated resource's scores. Used to
    /// break colocation cycles.
    pub merging: bool,
    /// Whether a merge has reached its limit in the colocations that lead here.
    pub has_too_many_chains: bool,
    /// Whether a clone is colocated with it.
    pub has_clone_dependent: bool,
    /// Whether the resource's final (not tentative) assignment found no node.
    pub left_out: bool,
    /// For a clone, whether promotion scores have been added to its instances' node scores. This is done only once.
    pub promotion_scores_added: bool,
    /// For a clone, whether choosing the instances to promote has begun or finished.
    pub roles_begun: bool,
}

/// The node assigned to a resource, with the resource's score there at the time of assignment. Colocations with clones
/// use that score later.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Assignment {
    pub node: NodeId,
    /// The resource's score on the node at the time of assignment.
    pub score: Score,
}

impl<'c> Position<'c> {
    /// Creates the initial, unassigned placement state of a resource.
    pub fn open(found: &'c Resource<'_>) -> Position<'c> {
        Position {
            table: found.table.clone(),
            assigned: None,
            next_role: found.next_role,
            current_role: found.current_role,
            managed: found.flags.managed,
            priority: found.priority,
            promotion_priority: Score::ZERO,
            children: Cow::Borrowed(&found.children),
            this_with: Cow::Borrowed(&found.this_with),
            with_this: Cow::Borrowed(&found.with_this),
            unassigned: true,
            assigning: false,
            merging: false,
            has_too_many_chains: false,
            has_clone_dependent: false,
            left_out: false,
            promotion_scores_added: false,
            roles_begun: false,
        }
    }
}

impl<'c, 'd> Placement<'c, 'd> {
    pub(super) fn of(&self, id: ResourceId) -> &Position<'c> {
        &self.positions[id.index()]
    }

    pub(super) fn of_mut(&mut self, id: ResourceId) -> &mut Position<'c> {
        &mut self.positions[id.index()]
    }

    pub(super) fn load(&self, node: NodeId) -> &Load<'d> {
        &self.loads[node.index()]
    }

    /// Adds a score in a resource's table, children first.
    pub(super) fn add_score(&mut self, id: ResourceId, node: NodeId, score: Score, cause: Cause) {
        for child in &self.cluster.resource(id).children {
            self.add_score(*child, node, score, cause);
        }
        let base = self.cluster.base_entry(node);
        let (before, after) = self.of_mut(id).table.add(node, score, base);
        self.trace.scores.note(id, node, before, after, cause);
    }

    /// Changes the score of a node in a resource's own table, if it has an entry there.
    pub(super) fn rescore(
        &mut self,
        id: ResourceId,
        node: NodeId,
        cause: Cause,
        change: impl FnOnce(Score) -> Score,
    ) {
        if let Some(entry) = self.positions[id.index()].table.get_mut(node) {
            let before = entry.score;
            entry.score = change(before);
            self.trace.scores.note(id, node, Some(before), entry.score, cause);
        }
    }

    /// Bans a resource from all nodes. It loses an assignment that it has; its descendants keep theirs.
    pub(super) fn ban_everywhere(&mut self, id: ResourceId, cause: Cause) {
        for node in &self.cluster.node_order {
            self.add_score(id, *node, Score::MINUS_INFINITY, cause);
        }
        self.of_mut(id).assigned = None;
    }

    pub fn colocation(&self, id: ColocationId) -> &Colocation<'d> {
        let found = &self.cluster.colocations;
        found.get(id.index()).unwrap_or_else(|| &self.colocations[id.index() - found.len()])
    }

    /// All colocations, by id.
    pub fn colocations(&self) -> impl Iterator<Item = &Colocation<'d>> {
        self.cluster.colocations.iter().chain(&self.colocations)
    }

    /// Resources for which no node was found.
    pub fn left_out(&self) -> impl Iterator<Item = ResourceId> {
        (0..self.positions.len()).map(ResourceId::from).filter(|r| self.of(*r).left_out)
    }
}

impl<'d> Situation<'d> for Placement<'_, 'd> {
    fn cluster(&self) -> &Cluster<'d> {
        self.cluster
    }

    fn presence(&self, node: NodeId) -> Presence {
        self.presence[node.index()]
    }

    fn order(&self) -> &[ResourceId] {
        &self.order
    }

    fn children(&self, id: ResourceId) -> &[ResourceId] {
        &self.of(id).children
    }

    fn table(&self, id: ResourceId) -> &NodeTable {
        &self.of(id).table
    }

    fn priority(&self, id: ResourceId) -> Score {
        self.of(id).priority
    }

    fn is_managed(&self, id: ResourceId) -> bool {
        self.of(id).managed
    }

    fn has_failed(&self, id: ResourceId) -> bool {
        self.cluster.has_failed(id)
    }

    fn current_role(&self, id: ResourceId) -> Role {
        self.of(id).current_role
    }

    fn next_role(&self, id: ResourceId) -> Role {
        self.of(id).next_role
    }

    fn assigned(&self, id: ResourceId) -> Option<NodeId> {
        self.of(id).assigned.map(|a| a.node)
    }

    fn partial_migration(&self, id: ResourceId) -> Option<Migration> {
        self.cluster.partial_migration(id)
    }
}
