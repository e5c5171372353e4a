//! Records why actions became required or unrunnable, for explanations.

use super::flags::Flags;
use crate::actions::order::Order;
use crate::model::ids::{ActionId, ResourceId};
use crate::placement::trace::Placed;
use std::collections::HashMap;
use std::ops::Range;

/// A change of an action's flags.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Became {
    /// The action became required.
    Required,
    /// The action became optional.
    Optional,
    /// The action became runnable.
    Runnable,
    /// The action became unrunnable.
    Unrunnable,
    /// The action was included in the transition graph although it is optional.
    Forced,
}

/// The cause of a change of an action's flags.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum By {
    /// An ordering with the given action, with these ordering flags.
    Relation(ActionId, Order),
    /// The given action of a member of the group, clone or bundle.
    Part(ActionId),
    /// A mandatory colocation with a resource that cannot start.
    Colocation(ResourceId),
}

/// One change of an action's flags, with its cause.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Change {
    /// The action that changes.
    pub action: ActionId,
    /// The action's new state.
    pub became: Became,
    /// The cause of the change.
    pub by: By,
}

/// The trace of changes to actions; empty unless explanations are enabled.
#[derive(Debug, Default)]
pub(crate) struct Trace {
    pub enabled: bool,
    /// The recorded changes of action flags.
    pub changes: Vec<Change>,
    /// For each `rsc_order` constraint, the index range of the deferred orderings that it created, and its id.
    pub orderings: Vec<(Range<usize>, String)>,
    /// Resources whose definition has changed, with the id of the history entry that shows it.
    pub redefined: HashMap<ResourceId, String>,
    /// For each ordered pair of actions, the index of the deferred ordering that created it.
    pub relations: HashMap<(ActionId, ActionId), usize>,
    /// Clone instances that were unassigned from their nodes because of an interleaved ordering.
    pub withdrawn: Vec<Placed>,
}

impl Trace {
    /// Records how an action's flags changed from `before` to `after`, and the cause.
    pub fn acted(&mut self, action: ActionId, before: Flags, after: Flags, by: By) {
        if !self.enabled || before == after {
            return;
        }
        let mut note = |became| self.changes.push(Change { action, became, by });
        match (before.optional(), after.optional()) {
            (true, false) => note(Became::Required),
            (false, true) => note(Became::Optional),
            _ => {}
        }
        match (before.runnable(), after.runnable()) {
            (true, false) => note(Became::Unrunnable),
            (false, true) => note(Became::Runnable),
            _ => {}
        }
        if !before.forced() && after.forced() {
            note(Became::Forced);
        }
    }

    /// Records the index range of the deferred orderings that an `rsc_order` constraint created.
    pub fn ordered(&mut self, deferred: Range<usize>, constraint: &str) {
        if self.enabled && !deferred.is_empty() {
            self.orderings.push((deferred, constraint.to_owned()));
        }
    }

    /// Records that an active resource's definition has changed. `entry` is the id of the history entry that shows the
    /// change.
    pub fn redefines(&mut self, resource: ResourceId, entry: Option<&str>) {
        if self.enabled {
            let entry = entry.unwrap_or_default().to_owned();
            self.redefined.entry(resource).or_insert(entry);
        }
    }

    /// Records the index of the deferred ordering that caused `first` to be ordered before `then`.
    pub fn related(&mut self, first: ActionId, then: ActionId, deferred: usize) {
        if self.enabled {
            self.relations.entry((first, then)).or_insert(deferred);
        }
    }
}
