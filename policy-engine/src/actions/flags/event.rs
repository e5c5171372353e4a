//! All that can happen to an action.

use super::Admission;
use crate::actions::effective::Effective;
use crate::actions::order::Order;
use crate::model::ids::{ActionId, ResourceId};

/// Something that may change the flags of an action.
#[derive(Debug, Clone, Copy)]
pub enum Event {
    // While actions are made.
    /// It was asked for, once more perhaps. `unmanaged`: on a node, for an unmanaged resource.
    Requested { optional: bool, unmanaged: bool, admission: Admission },
    /// It has to be done, whether or not its resource is managed.
    Needed,
    /// A start that leads to the resource's next role.
    Starts,
    /// A stop that leads there, or is part of a possible restart.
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
    /// It only marks a point in the transition.
    Marker,
    /// It marks the end of something that can, or cannot, come to an end.
    Concludes { possible: bool },
    /// The controller has to see it, needed or not.
    Announced,
    /// Fencing, or for a guest node the stop of its launcher, does its work.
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
    /// This later action makes it superfluous if that is required.
    YieldsTo(ActionId),
    /// Its inputs are about to be counted anew ("one or more of").
    Recount,
    /// With this one, so many of its inputs can run.
    Counted(ActionId, u32),
    /// It is an action of a collective, and this one of a part. `awaited`: it cannot do without.
    Part { part: ActionId, state: Effective, awaited: bool },
    /// It is an action of a clone or bundle, and none of its instances' can run; with the last.
    NoPartRuns(ActionId),
    /// Its resource must be with this one, which cannot start or be promoted.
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
