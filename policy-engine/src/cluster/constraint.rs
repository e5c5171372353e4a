//! Constraints as placement and ordering use them.

use crate::cluster::Cluster;
use crate::cluster::situation::Situation;
use crate::model::ids::{NodeId, ResourceId};
use crate::model::role::Role;
use crate::model::table::ProbeMode;
use crate::model::task::Task;
use cib_model::Score;
pub use cib_model::elements::OrderKind as Kind;
use std::borrow::Cow;
use std::cmp;

/// A location constraint: scores of nodes for one resource.
#[derive(Debug, Clone)]
pub struct Location<'d> {
    /// Constraint id, or the rule's id, or the health strategy.
    pub id: Cow<'d, str>,
    pub resource: ResourceId,
    /// Role filter: `Unknown` (none), `Stopped` or `Promoted`.
    pub role: Role,
    /// Whether the resource is probed on these nodes.
    pub probe: ProbeMode,
    /// Nodes and scores, in the order in which they are applied.
    pub nodes: Vec<(NodeId, Score)>,
}

/// Placement of one resource relative to another.
#[derive(Debug, Clone)]
pub struct Colocation<'d> {
    /// Constraint or set id, or the name of an implicit rule (`#group-members`, ...).
    pub id: Cow<'d, str>,
    /// The resource that is placed relative to the other.
    pub dependent: ResourceId,
    /// The resource by whose node the dependent is placed.
    pub primary: ResourceId,
    /// Positive: together; negative: apart; ±INFINITY: mandatory.
    pub score: Score,
    /// Filter on the dependent's role; `Unknown` none.
    pub dependent_role: Role,
    /// Filter on the primary's role; `Unknown` none.
    pub primary_role: Role,
    /// Node attribute; `#uname` by default.
    pub node_attribute: Cow<'d, str>,
    /// The dependent's preferences count where the primary is placed, even while the primary is
    /// active (`influence`, by default the dependent's `critical`).
    pub influence: bool,
    /// Configured by the user, not made by a group, bundle or launcher.
    pub explicit: bool,
}

impl Colocation<'_> {
    /// A colocation that follows from the kinds of two resources: by node name, in all roles.
    pub fn implicit(
        id: &'static str,
        dependent: ResourceId,
        primary: ResourceId,
        score: Score,
    ) -> Self {
        Colocation {
            id: id.into(),
            dependent,
            primary,
            score,
            dependent_role: Role::Unknown,
            primary_role: Role::Unknown,
            node_attribute: "#uname".into(),
            influence: true,
            explicit: false,
        }
    }

    /// Score of at least +INFINITY or at most -INFINITY.
    pub fn is_mandatory(&self) -> bool {
        self.score >= Score::INFINITY || self.score <= Score::MINUS_INFINITY
    }
}

/// State of a ticket, which permits a site of a multi-site cluster to run the resources that depend
/// on it.
#[derive(Debug, Clone)]
pub struct Ticket<'d> {
    pub id: &'d str,
    pub granted: bool,
    /// The site gives the ticket up: its resources are stopped although it is still granted.
    pub standby: bool,
    /// Epoch seconds of the last grant; −1 if there was none.
    pub last_granted: i64,
    /// All attributes of the state entry, in document order, for listings.
    pub attributes: Vec<(&'d str, &'d str)>,
}

/// On which side of its colocations a resource is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Direction {
    WithThis,
    ThisWith,
}

/// The order in which a resource's colocations count, by the resources at their other ends:
/// priority, kind of resource, promotable clones first, then id.
pub fn precedence<'d>(at: &impl Situation<'d>, a: ResourceId, b: ResourceId) -> cmp::Ordering {
    let rank = |id| {
        let r = at.resource(id);
        (at.priority(id), r.variant_rank(), r.is_clone() && r.flags.promotable)
    };
    rank(b).cmp(&rank(a)).then_with(|| at.resource(a).id.cmp(&at.resource(b).id))
}

impl<'d> Cluster<'d> {
    /// Records a colocation. [`Cluster::list_colocations`] tells its resources of it.
    pub(super) fn add_colocation(&mut self, colocation: Colocation<'d>) {
        self.colocations.push(colocation);
    }

    /// Gives each resource the lists of its colocations: by [`precedence`], then the newest first.
    ///
    /// Two sets of 1000 make a million colocations. So only the resources are sorted, and each in turn
    /// hands its colocations to their other ends.
    pub(super) fn list_colocations(&mut self) {
        let mut is_end = vec![false; self.resources.len()];
        for (id, c) in self.colocations.iter().enumerate().rev() {
            self.resources[c.primary.index()].with_this.push(id.into());
            (is_end[c.primary.index()], is_end[c.dependent.index()]) = (true, true);
        }
        let mut ends: Vec<_> =
            (0..is_end.len()).filter(|i| is_end[*i]).map(ResourceId::from).collect();
        ends.sort_by(|a, b| precedence(self, *a, *b));
        for primary in &ends {
            for id in std::mem::take(&mut self.resource_mut(*primary).with_this) {
                self.resource_mut(self.colocation(id).dependent).this_with.push(id);
            }
        }
        for dependent in ends {
            for id in self.resource(dependent).this_with.clone() {
                self.resource_mut(self.colocation(id).primary).with_this.push(id);
            }
        }
    }
}

/// An ordering from the configuration (`rsc_order`).
#[derive(Debug, Clone)]
pub struct Ordering<'d> {
    pub id: &'d str,
    pub kind: Kind,
    pub symmetry: Symmetry,
    pub ordered: Ordered<'d>,
}

/// What an ordering is between.
#[derive(Debug, Clone)]
pub enum Ordered<'d> {
    Pair {
        first: (ResourceId, Task),
        then: (ResourceId, Task),
        /// How many instances of the first resource are enough (`clone-min`); 0 for no such rule.
        minimum: u32,
    },
    Sets(Vec<OrderedSet<'d>>),
}

/// A `resource_set` of an ordering.
#[derive(Debug, Clone)]
pub struct OrderedSet<'d> {
    pub id: &'d str,
    pub members: Vec<ResourceId>,
    pub task: Task,
    /// Of the relations within the set.
    pub kind: Kind,
    /// Of the relations within the set.
    pub symmetry: Symmetry,
    pub sequential: bool,
    /// `sequential` is written out. Only then one member stands for the set towards other sets.
    pub explicitly_sequential: bool,
    pub require_all: bool,
}

/// The direction of a relation: an ordering that is symmetrical has an inverse for the opposite
/// actions (stop for start).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Symmetry {
    Asymmetric,
    Symmetric,
    Inverse,
}
