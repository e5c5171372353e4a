//! Constraints as placement and ordering use them.

use crate::model::ids::{ActionId, NodeId, ResourceId};
use crate::model::role::Role;
use crate::model::table::ProbeMode;
use crate::model::task::Key;
use cib_model::Score;
use std::borrow::Cow;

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
    /// Score of at least +INFINITY or at most -INFINITY.
    pub fn is_mandatory(&self) -> bool {
        self.score >= Score::INFINITY || self.score <= Score::MINUS_INFINITY
    }
}

/// One side of a deferred relation: a key of a resource, or an action.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum End {
    /// Action(s) of the resource with this key.
    Key(ResourceId, Key),
    /// One action that exists already.
    Action(ActionId),
}

/// A relation between actions that may not exist yet; it is applied once all are created.
#[derive(Debug, Clone, Copy)]
pub struct Deferred {
    pub first: End,
    pub then: End,
    pub flags: crate::model::action::Order,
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
