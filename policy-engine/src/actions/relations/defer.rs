//! Deferred orderings, which are recorded before their actions exist, and the equivalent orderings for live migration.

use crate::actions::Graph;
use crate::actions::order::Order;
use crate::cluster::situation::Situation;
use crate::model::ids::{ActionId, ResourceId};
use crate::model::task::{Key, Task};

/// One side of a deferred ordering: either an operation key of a resource, or an existing action.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum End {
    /// Action(s) of the resource with this key.
    Key(ResourceId, Key),
    /// One action that exists already.
    Action(ActionId),
}

impl End {
    /// Refers to a resource's non-recurring actions with the given task.
    pub fn of(resource: ResourceId, task: Task) -> End {
        End::Key(resource, Key::op(task))
    }
}

/// An ordering between actions that may not exist yet. It is applied after all actions have been created.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Deferred {
    pub first: End,
    pub then: End,
    pub flags: Order,
}

impl Graph<'_, '_> {
    /// Records an ordering between actions that may not exist yet. If either resource can be live-migrated, also
    /// records the equivalent orderings for its migration actions.
    pub fn defer(&mut self, first: End, then: End, flags: Order) {
        self.deferred.push(Deferred { first, then, flags });
        let (Some(f), Some(t)) = (self.resource_of(first), self.resource_of(then)) else {
            return;
        };
        if f != t
            && self.resource(t).flags.migratable
            && !self.cluster.is_ancestor(f, t)
            && !self.cluster.is_ancestor(t, f)
        {
            self.defer_migration(f, self.task_of(first), t, self.task_of(then));
        }
    }

    /// The resource that one side of a deferred ordering refers to, if any.
    pub fn resource_of(&self, end: End) -> Option<ResourceId> {
        match end {
            End::Key(r, _) => Some(r),
            End::Action(id) => self.actions[id].resource,
        }
    }

    /// The task of one side of a relation, unless it recurs.
    fn task_of(&self, end: End) -> Option<Task> {
        let key = match end {
            End::Key(_, key) => key,
            End::Action(id) => self.actions[id].key,
        };
        match key {
            Key::Op { task, interval_ms: 0 } => Some(task),
            _ => None,
        }
    }

    fn defer_migration(
        &mut self,
        f: ResourceId,
        first: Option<Task>,
        t: ResourceId,
        then: Option<Task>,
    ) {
        let both = self.resource(f).flags.migratable;
        let partial = self.partial_migration(t).is_some();
        let mut add = |first: Task, then: Task, flags: Order| {
            self.deferred.push(Deferred {
                first: End::of(f, first),
                then: End::of(t, then),
                flags,
            });
        };
        let unless_migrating =
            if both { Order::ORDER | Order::IF_FIRST_UNMIGRATABLE } else { Order::ORDER };
        match (first, then) {
            (Some(Task::Start), Some(Task::Start)) => {
                if both {
                    add(Task::MigrateFrom, Task::MigrateTo, Order::ORDER);
                }
                add(Task::Start, Task::MigrateTo, unless_migrating);
            }
            (Some(Task::Stop), Some(Task::Stop)) => {
                add(Task::Stop, Task::MigrateTo, unless_migrating);
                if partial {
                    add(Task::Stop, Task::MigrateFrom, unless_migrating);
                }
            }
            (Some(Task::Promote), Some(Task::Start)) => {
                add(Task::Promote, Task::MigrateTo, Order::ORDER);
            }
            (Some(Task::Demote), Some(Task::Stop)) => {
                add(Task::Demote, Task::MigrateTo, Order::ORDER);
                if partial {
                    add(Task::Demote, Task::MigrateFrom, Order::ORDER);
                }
            }
            _ => {}
        }
    }
}
