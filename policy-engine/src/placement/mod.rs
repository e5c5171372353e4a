//! The scheduler's second stage: assigns a node and a role to each resource.
//!
//! - Input: `&`[`Cluster`].
//! - Output: a [`Placement`], with the scores that explain it.
//!
//! This stage does not deal with actions. Only this module can change a placement.
//!
//! [`assign`] places all resources. Each resource type has its own procedure ([`primitive`], [`group`], [`clone`],
//! [`bundle`]); clone instances and bundle containers share [`instances`]. [`colocation`] adjusts node scores while
//! resources are placed.

mod bundle;
mod clone;
mod colocation;
mod compatible;
mod default_threshold;
mod group;
mod hash_order;
mod instance_order;
mod instances;
mod position;
mod preference;
mod primitive;
mod promotion;
mod promotion_score;
mod remote;
mod report;
mod sequence;
pub mod trace;
mod utilization;

#[cfg(test)]
mod examples;

pub use colocation::with_this;
pub use preference::node_preference;
pub(crate) use utilization::Load;

use crate::cluster::Cluster;
use crate::cluster::constraint::Colocation;
use crate::cluster::node::Presence;
use crate::cluster::resource::Variant;
use crate::cluster::situation::Situation;
use crate::model::ids::{NodeId, ResourceId};
use crate::model::notes::Notes;
use crate::model::score_line::ScoreLine;
use crate::model::score_trace::Cause;
use crate::model::table::NodeTable;
use cib_model::Score;
use colocation::attribute::AttributeClasses;
use default_threshold::Ban;
use position::Position;
use trace::Trace;

/// The node and the role of each resource. Later stages read it as a [`Situation`].
#[derive(Debug)]
pub(crate) struct Placement<'c, 'd> {
    pub cluster: &'c Cluster<'d>,
    /// Top-level resources in the order in which they are placed.
    order: Vec<ResourceId>,
    /// By [`ResourceId`].
    positions: Vec<Position<'c>>,
    /// By [`NodeId`]. A Pacemaker Remote node comes and goes with its connection.
    presence: Vec<Presence>,
    /// The resources and utilization assigned to each node so far, indexed by [`NodeId`].
    pub loads: Vec<Load<'d>>,
    /// Colocations that follow from where something was placed; their ids continue the cluster's.
    colocations: Vec<Colocation<'d>>,
    attribute_classes: AttributeClasses,
    role_bans: Vec<Ban>,
    pub score_lines: Vec<ScoreLine>,
    pub trace: Trace,
    pub notes: Notes,
}

/// Places all resources of a cluster that was read [for planning](Cluster::for_planning).
pub fn assign<'c, 'd>(cluster: &'c Cluster<'d>) -> Placement<'c, 'd> {
    match cluster.crashing.is_empty() {
        true => assign_with(cluster, Vec::new()),
        false => default_threshold::assign(cluster),
    }
}

fn assign_with<'c, 'd>(cluster: &'c Cluster<'d>, bans: Vec<Ban>) -> Placement<'c, 'd> {
    let (role_bans, bans): (Vec<_>, Vec<_>) =
        bans.into_iter().partition(|ban| cluster.resource(ban.resource).is_clone());
    let mut placement = Placement {
        cluster,
        order: cluster.order.clone(),
        positions: cluster.resources.iter().map(Position::open).collect(),
        presence: (0..cluster.nodes.len()).map(|node| cluster.presence(node.into())).collect(),
        loads: Load::none(&cluster.nodes),
        colocations: Vec::new(),
        attribute_classes: AttributeClasses::default(),
        role_bans,
        score_lines: Vec::new(),
        trace: Trace { scores: cluster.trace.clone(), ..Trace::default() },
        notes: Notes::default(),
    };
    for colocation in
        cluster.colocations.iter().filter(|it| cluster.resource(it.dependent).is_clone())
    {
        placement.of_mut(colocation.primary).has_clone_dependent = true;
    }
    for Ban { resource, node, cause } in bans {
        placement.add_score(resource, node, Score::MINUS_INFINITY, Cause::DefaultThreshold(cause));
    }
    sequence::place_all(&mut placement);
    placement
}

/// How one resource is to be placed.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Wish {
    /// Node to choose if it is as good as the best.
    pub preferred: Option<NodeId>,
    /// Whether the assignment is final rather than tentative.
    pub last: bool,
}

impl Wish {
    /// A final assignment to the best node, without a preferred node.
    pub const ANYWHERE: Wish = Wish { preferred: None, last: true };
}

/// Stack below which recursion continues on a new segment, and the size of one: chains of colocations
/// recurse as deep as they are long.
const STACK_RED_ZONE: usize = 128 * 1024;
const STACK_SEGMENT: usize = 2 * 1024 * 1024;

/// Runs one level of a recursion as deep as its input with enough stack.
fn with_stack<T>(level: impl FnOnce() -> T) -> T {
    stacker::maybe_grow(STACK_RED_ZONE, STACK_SEGMENT, level)
}

/// Places a resource, with what has to be placed before it. Its node, if it has a single one.
fn place(placement: &mut Placement<'_, '_>, r: ResourceId, wish: Wish) -> Option<NodeId> {
    with_stack(|| place_by_variant(placement, r, wish))
}

fn place_by_variant(
    placement: &mut Placement<'_, '_>,
    r: ResourceId,
    wish: Wish,
) -> Option<NodeId> {
    match placement.resource(r).variant {
        Variant::Primitive => primitive::place(placement, r, wish),
        Variant::Group(_) => group::place(placement, r, wish),
        Variant::Clone(_) => {
            clone::place(placement, r, wish);
            None
        }
        Variant::Bundle(_) => {
            bundle::place(placement, r, wish);
            None
        }
    }
}

/// Some entry is available and has a score that is not negative.
fn any_available(placement: &Placement<'_, '_>, table: &NodeTable) -> bool {
    table.iter().any(|(n, e)| e.score >= Score::ZERO && placement.presence(n).available())
}

/// The instances of a clone, or the containers of a bundle, in list order.
fn instances_of(placement: &Placement<'_, '_>, r: ResourceId) -> Vec<ResourceId> {
    match &placement.resource(r).variant {
        Variant::Bundle(b) => b.replicas.iter().map(|r| r.container).collect(),
        _ => placement.children(r).to_vec(),
    }
}
