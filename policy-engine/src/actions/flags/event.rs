//! The events that can change an action's flags.

use super::Admission;
use crate::actions::effective::Effective;
use crate::actions::order::Order;
use crate::model::ids::{ActionId, ResourceId};

/// A scheduling event that may change an action's flags, such as `optional` or `runnable`.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Event {
    // While actions are made.
    /// The action was requested, possibly again. `unmanaged`: the action has a node and its resource is unmanaged.
    Requested { optional: bool, unmanaged: bool, admission: Admission },
    /// The action is required, whether or not its resource is managed.
    Needed,
    /// The action is a start that is needed to bring the resource to its next role.
    Starts,
    /// The action is a stop that is needed to bring the resource to its next role, or is part of a possible restart.
    Stops,
    /// The action is a stop on a node where the operation history shows that the resource is already inactive.
    FoundInactive,
    /// The action's resource is not assigned to any node.
    LeftWithoutNode,
    /// The action is a promotion on a node where the resource cannot start.
    NotStartable,
    /// The action is a recurring operation. Holds the start action that it follows; `None` for a monitor with
    /// `role=Stopped`.
    Watches(Option<ActionId>),
    /// The action is a monitor with `role=Stopped` that is ordered after the given stop action.
    WatchesAfter(ActionId),
    /// The action is a pseudo-action that only marks a point in the transition.
    Marker,
    /// The action marks the completion of other actions. `possible`: whether they can complete.
    Concludes { possible: bool },
    /// The action must be in the graph for the controller, even if it is optional.
    Announced,
    /// The action need not be executed, because fencing its node (or, for a guest node, stopping the VM or container)
    /// has the same effect.
    ImpliedByFencing,
    /// The action is a start or promotion on the node where `multiple-active=stop_unexpected` leaves the resource
    /// running, so it need not be executed.
    AlreadyDone,
    /// The action is part of a live migration.
    Migrates,
    /// The action is the stop of a clone or bundle, and none of the instances is restarting.
    NothingRestarts,

    // While orderings are applied.
    /// One ordering flag is being applied, and the action is the `first` action of that ordering.
    Before(Link),
    /// One ordering flag is being applied, and the action is the `then` action of that ordering, or the corresponding
    /// action of a group member or clone instance.
    After(Link),
    /// The action itself, rather than its parent resource's action, is ordered before `then` with all the ordering
    /// flags in `kinds`.
    DirectlyBefore { then: ActionId, kinds: Order, then_required: bool },
    /// The action itself, rather than its parent resource's action, is the `then` action of an ordering. The link holds
    /// all flags of that ordering.
    DirectlyAfter(Link),
    /// The action is superfluous if the given later action is required.
    YieldsTo(ActionId),
    /// The action's runnable inputs are about to be recounted (for `one-or-more` orderings).
    Recount,
    /// The given input is runnable, which brings the count of runnable inputs to the given number.
    Counted(ActionId, u32),
    /// The action belongs to a group, clone or bundle, and `part` is an action of one of its members. `awaited` is true
    /// if the action depends on `part`.
    Part { part: ActionId, state: Effective, awaited: bool },
    /// The action belongs to a clone or bundle, and none of its instances' actions is runnable. Holds the last of those
    /// actions.
    NoPartRuns(ActionId),
    /// The action's resource is colocated with the given primary, which cannot start or be promoted.
    PrimaryBlocked(ResourceId),
}

/// An ordering between two actions, from the point of view of the action that is being updated.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Link {
    pub other: ActionId,
    pub kind: Order,
    /// Whether the ordering's `first` action is optional and runnable, taking into account the members of a group,
    /// clone or bundle.
    pub first: Effective,
}
