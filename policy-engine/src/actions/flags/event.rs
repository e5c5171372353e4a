//! The events that can change an action's flags.

use super::Admission;
use crate::actions::effective::Effective;
use crate::actions::order::Order;
use crate::model::ids::{ActionId, ResourceId};

/// Something that may change the flags of an action.
#[derive(Debug, Clone, Copy)]
pub enum Event {
    // While actions are made.
    /// The action was requested, possibly again. `unmanaged`: the action has a node and its resource is unmanaged.
    Requested { optional: bool, unmanaged: bool, admission: Admission },
    /// The action is required, whether or not its resource is managed.
    Needed,
    /// A start that leads to the resource's next role.
    Starts,
    /// A stop that leads to the resource's next role, or is part of a possible restart.
    Stops,
    /// A stop on a node where history shows the resource inactive after all.
    FoundInactive,
    /// Its resource has no node.
    LeftWithoutNode,
    /// A promotion on a node where the resource cannot start.
    NotStartable,
    /// A recurring operation, with the start after which it runs; none for `role=Stopped`.
    Watches(Option<ActionId>),
    /// A monitor with `role=Stopped` comes after this stop.
    WatchesAfter(ActionId),
    /// The action is a pseudo-action that only marks a point in the transition.
    Marker,
    /// The action marks the completion of other actions. `possible`: whether they can complete.
    Concludes { possible: bool },
    /// The action must be in the graph for the controller, even if it is optional.
    Announced,
    /// The action is implied by fencing or, for a guest node, by the stop of its launcher.
    ImpliedByFencing,
    /// A start or promotion on the node where `multiple-active=stop_unexpected` keeps the resource.
    AlreadyDone,
    /// It is part of a live migration.
    Migrates,
    /// The stop of a clone or bundle of which no instance restarts.
    NothingRestarts,

    // While orderings are applied.
    /// It is the first action of a relation of one kind.
    Before(Link),
    /// It is the later action of a relation of one kind, or a part of that.
    After(Link),
    /// It is itself the first action of a relation with all these kinds.
    DirectlyBefore { then: ActionId, kinds: Order, then_required: bool },
    /// It is itself the later action of a relation with all these kinds.
    DirectlyAfter(Link),
    /// The action is superfluous if the given later action is required.
    YieldsTo(ActionId),
    /// The action's runnable inputs are about to be recounted (for `one-or-more` orderings).
    Recount,
    /// The given input is runnable, which brings the count of runnable inputs to the given number.
    Counted(ActionId, u32),
    /// The action belongs to a collective, and `part` to one of its members. `awaited`: the collective's action depends
    /// on `part`.
    Part { part: ActionId, state: Effective, awaited: bool },
    /// The action belongs to a clone or bundle, and none of its instances' actions is runnable. Holds the last of those
    /// actions.
    NoPartRuns(ActionId),
    /// The action's resource is colocated with the given primary, which cannot start or be promoted.
    PrimaryBlocked(ResourceId),
}

/// A relation, seen from one of its actions.
#[derive(Debug, Clone, Copy)]
pub struct Link {
    pub other: ActionId,
    pub kind: Order,
    /// The first of the two actions, with what follows from its parts.
    pub first: Effective,
}
