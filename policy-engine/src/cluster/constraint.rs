//! Location, colocation, ordering and ticket constraints in the scheduler's internal form.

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

/// A location constraint: one resource's scores on a list of nodes.
#[derive(Debug, Clone)]
pub(crate) struct Location<'d> {
    /// The id of the constraint or its rule; for an implicit node health constraint, the name of the health strategy.
    pub id: Cow<'d, str>,
    pub resource: ResourceId,
    /// The role that the constraint is limited to: `Stopped`, `Promoted`, or `Unknown` for all roles.
    pub role: Role,
    /// Whether the resource is probed on these nodes.
    pub probe: ProbeMode,
    /// The nodes that the location constraint selects, each with its score, in the order in which the scores are
    /// applied.
    pub nodes: Vec<(NodeId, Score)>,
}

/// Placement of one resource relative to another.
#[derive(Debug, Clone)]
pub(crate) struct Colocation<'d> {
    /// The id of the constraint or resource set; for an implicit colocation, a name such as `#group-members`.
    pub id: Cow<'d, str>,
    /// The dependent resource (`rsc`), which is placed relative to the primary.
    pub dependent: ResourceId,
    /// The primary resource (`with-rsc`), whose node determines where the dependent is placed.
    pub primary: ResourceId,
    /// Positive: together; negative: apart; ±INFINITY: mandatory.
    pub score: Score,
    /// The dependent's role that the colocation is limited to; `Unknown` for all roles.
    pub dependent_role: Role,
    /// The primary's role that the colocation is limited to; `Unknown` for all roles.
    pub primary_role: Role,
    /// The node attribute whose values are compared to decide whether two nodes count as the same location; `#uname` by
    /// default.
    pub node_attribute: Cow<'d, str>,
    /// Whether the dependent's location preferences affect the primary's placement even while the primary is active
    /// (`influence`; defaults to the dependent's `critical` meta-attribute).
    pub influence: bool,
    /// Whether the user configured the colocation, as opposed to one implied by a group, bundle or container resource.
    pub explicit: bool,
}

impl Colocation<'_> {
    /// Creates an implicit colocation, such as one between group members. It compares nodes by name and applies to all
    /// roles.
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

    /// Whether the colocation's score is INFINITY or −INFINITY.
    pub fn is_mandatory(&self) -> bool {
        self.score >= Score::INFINITY || self.score <= Score::MINUS_INFINITY
    }
}

/// State of a ticket, which permits a site of a multi-site cluster to run the resources that depend
/// on it.
#[derive(Debug, Clone)]
pub(crate) struct Ticket<'d> {
    pub id: &'d str,
    pub granted: bool,
    /// Whether the ticket is in standby: its dependent resources are stopped although it is still granted.
    pub standby: bool,
    /// Epoch seconds of the last grant; −1 if there was none.
    pub last_granted: i64,
    /// All attributes of the `ticket_state` element in document order, for status output.
    pub attributes: Vec<(&'d str, &'d str)>,
}

/// Whether a resource is the dependent or the primary in a colocation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Direction {
    WithThis,
    ThisWith,
}

/// The sort order of a resource's colocations. Compares the other resources `a` and `b` of two colocations by priority,
/// resource type, promotable clones first, and then id.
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
pub(crate) struct Ordering<'d> {
    pub id: &'d str,
    pub kind: Kind,
    pub symmetry: Symmetry,
    pub ordered: Ordered<'d>,
}

/// The resources or resource sets that an ordering constraint applies to.
#[derive(Debug, Clone)]
pub(crate) enum Ordered<'d> {
    Pair {
        first: (ResourceId, Task),
        then: (ResourceId, Task),
        /// The minimum number of instances of the `first` clone that satisfies the ordering (`clone-min`); 0 if there
        /// is no minimum.
        minimum: u32,
    },
    Sets(Vec<OrderedSet<'d>>),
}

/// A `resource_set` of an ordering.
#[derive(Debug, Clone)]
pub(crate) struct OrderedSet<'d> {
    pub id: &'d str,
    pub members: Vec<ResourceId>,
    pub task: Task,
    /// The `kind` (mandatory, optional or serialize) of the orderings between the members of the set.
    pub kind: Kind,
    /// Whether the orderings between the members of the set are symmetrical.
    pub symmetry: Symmetry,
    pub sequential: bool,
    /// Whether `sequential=true` is set explicitly. Only then does an ordering with an adjacent set use a single member
    /// of this set instead of all members.
    pub explicitly_sequential: bool,
    pub require_all: bool,
}

/// Whether an ordering is symmetrical, and in which direction it applies. A symmetrical ordering also orders the
/// opposite actions (stop instead of start) in reverse.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Symmetry {
    Asymmetric,
    Symmetric,
    Inverse,
}
