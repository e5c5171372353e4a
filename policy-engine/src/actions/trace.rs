//! Records why actions became required or unrunnable, for explanations.

use super::flags::Flags;
use crate::actions::order::Order;
use crate::model::ids::{ActionId, ResourceId};
use crate::placement::trace::Placed;
use std::collections::HashMap;
use std::ops::Range;

/// A change of an action's flags.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Became {
    /// The action became required.
    Required,
    /// The action became optional.
    Optional,
    /// The action became runnable.
    Runnable,
    /// The action became unrunnable.
    Unrunnable,
    /// Part of the graph though not needed.
    Forced,
}

/// The cause of a change of an action's flags.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum By {
    /// A relation with another action.
    Relation(ActionId, Order),
    /// An action of a part of the collective.
    Part(ActionId),
    /// A mandatory colocation with a resource that cannot start.
    Colocation(ResourceId),
}

/// One change of an action.
#[derive(Debug, Clone, Copy)]
pub struct Change {
    /// The action that changes.
    pub action: ActionId,
    /// The action's new state.
    pub became: Became,
    /// The cause of the change.
    pub by: By,
}

/// The trace of changes to actions; empty unless explanations are enabled.
#[derive(Debug, Default)]
pub struct Trace {
    pub enabled: bool,
    /// Changes of actions.
    pub changes: Vec<Change>,
    /// Deferred relations made by a configured ordering, with its id.
    pub orderings: Vec<(Range<usize>, String)>,
    /// Resources whose definition has changed, with the id of the history entry that shows it.
    pub redefined: HashMap<ResourceId, String>,
    /// The deferred relation a relation was made from.
    pub relations: HashMap<(ActionId, ActionId), usize>,
    /// Instances that an ordering took off their nodes.
    pub withdrawn: Vec<Placed>,
}

impl Trace {
    /// Notes what changed at an action.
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

    /// Notes which deferred relations a configured ordering made.
    pub fn ordered(&mut self, deferred: Range<usize>, constraint: &str) {
        if self.enabled && !deferred.is_empty() {
            self.orderings.push((deferred, constraint.to_owned()));
        }
    }

    /// Notes that a resource runs with another definition than the configured one.
    pub fn redefines(&mut self, resource: ResourceId, entry: Option<&str>) {
        if self.enabled {
            let entry = entry.unwrap_or_default().to_owned();
            self.redefined.entry(resource).or_insert(entry);
        }
    }

    /// Notes which deferred relation a relation was made from.
    pub fn related(&mut self, first: ActionId, then: ActionId, deferred: usize) {
        if self.enabled {
            self.relations.entry((first, then)).or_insert(deferred);
        }
    }
}
