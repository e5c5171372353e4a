//! The five flags of an action (`optional`, `runnable`, `pseudo`, `migratable` and `forced`), and the only function
//! that changes them.
//!
//! Other code reports an [`Event`] to [`Graph::update`]. The effect on each flag is decided only by the function `rule`
//! in the file named after that flag. A rule sees the action as it was before the event, and returns the new value, or
//! `None` for no change.

mod conditions;
mod event;
mod forced;
mod migratable;
mod optional;
mod pseudo;
mod reason;
mod runnable;

pub(crate) use event::{Event, Link};
pub(crate) use runnable::Admission;

use crate::actions::Graph;
use crate::model::ids::ActionId;

/// The flags of an action, such as whether it is optional, runnable or a pseudo-action.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Flags {
    optional: bool,
    runnable: bool,
    pseudo: bool,
    migratable: bool,
    forced: bool,
}

impl Flags {
    pub(super) fn new(optional: bool) -> Flags {
        Flags { optional, runnable: true, pseudo: false, migratable: false, forced: false }
    }

    pub fn optional(self) -> bool {
        self.optional
    }

    pub fn runnable(self) -> bool {
        self.runnable
    }

    pub fn pseudo(self) -> bool {
        self.pseudo
    }

    pub fn migratable(self) -> bool {
        self.migratable
    }

    pub fn forced(self) -> bool {
        self.forced
    }
}

impl Graph<'_, '_> {
    /// Updates the flags of an action in response to `event`. Returns `true` if any flag changed.
    #[inline(always)]
    pub fn update(&mut self, id: ActionId, event: Event) -> bool {
        let action = &self.actions[id];
        let before = action.flags;
        let after = Flags {
            optional: optional::rule(self, action, event).unwrap_or(before.optional),
            runnable: runnable::rule(self, action, event).unwrap_or(before.runnable),
            pseudo: pseudo::rule(self, action, event).unwrap_or(before.pseudo),
            migratable: migratable::rule(self, action, event).unwrap_or(before.migratable),
            forced: forced::rule(self, event).unwrap_or(before.forced),
        };
        if after != before {
            self.actions[id].flags = after;
            reason::record(self, id, event, before);
        }
        after != before
    }
}
