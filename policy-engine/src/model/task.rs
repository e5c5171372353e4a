//! Tasks and operation keys, typed so that no string is compared on a hot path.

use foldhash::HashMap;
use std::borrow::Cow;
use std::fmt;

/// The id of an interned task name or operation key that is not predefined: an index into [`Names`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) struct NameId(pub u32);

/// The operation that an action performs. Groups, clones and bundles have pairs of tasks: one (such as `start`) begins
/// the operation on all members, and the other (such as `running`) marks its completion.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) enum Task {
    Start,
    /// Marks that all members of a group, clone or bundle have started.
    Running,
    Stop,
    /// Marks that all members of a group, clone or bundle have stopped.
    Stopped,
    Promote,
    /// All promotions of a clone's instances have completed.
    Promoted,
    Demote,
    /// All demotions of a clone's instances have completed.
    Demoted,
    /// Monitor; with interval 0 a probe.
    Monitor,
    /// Notifies the instances of a clone of an operation.
    Notify,
    /// All instances have been notified.
    Notified,
    /// Cancel of a recurring operation.
    Cancel,
    /// Deletes a resource's operation history through the node's executor.
    Delete,
    /// Deletes a resource's operation history from the CIB only.
    LrmDelete,
    /// Resets fail counts.
    ClearFailcount,
    /// Makes the agent reload changed parameters without a restart.
    ReloadAgent,
    /// First half of a live migration.
    MigrateTo,
    /// Second half of a live migration.
    MigrateFrom,
    /// Fencing (or unfencing).
    Stonith,
    /// Node shutdown.
    DoShutdown,
    /// Marks that enough capacity of a node has been freed.
    LoadStopped,
    /// Marks that enough of several actions are done (`one-or-more`, `clone-one-or-more`).
    OneOrMore,
    /// Maintenance state update of Pacemaker Remote nodes.
    MaintenanceNodes,
    /// Any other name.
    Other(NameId),
}

impl Task {
    /// The name of a predefined task; `None` for `Other`, whose name is stored in [`Names`].
    pub fn known_name(self) -> Option<&'static str> {
        Some(match self {
            Task::Start => "start",
            Task::Running => "running",
            Task::Stop => "stop",
            Task::Stopped => "stopped",
            Task::Promote => "promote",
            Task::Promoted => "promoted",
            Task::Demote => "demote",
            Task::Demoted => "demoted",
            Task::Monitor => "monitor",
            Task::Notify => "notify",
            Task::Notified => "notified",
            Task::Cancel => "cancel",
            Task::Delete => "delete",
            Task::LrmDelete => "lrm_delete",
            Task::ClearFailcount => "clear_failcount",
            Task::ReloadAgent => "reload-agent",
            Task::MigrateTo => "migrate_to",
            Task::MigrateFrom => "migrate_from",
            Task::Stonith => "stonith",
            Task::DoShutdown => "do_shutdown",
            Task::LoadStopped => "load_stopped",
            Task::OneOrMore => "one-or-more",
            Task::MaintenanceNodes => "maintenance_nodes",
            Task::Other(_) => return None,
        })
    }

    /// The known task of that exact name.
    pub fn from_known_name(name: &str) -> Option<Task> {
        const KNOWN: [Task; 20] = [
            Task::Start,
            Task::Running,
            Task::Stop,
            Task::Stopped,
            Task::Promote,
            Task::Promoted,
            Task::Demote,
            Task::Demoted,
            Task::Monitor,
            Task::Notify,
            Task::Notified,
            Task::Cancel,
            Task::Delete,
            Task::LrmDelete,
            Task::ClearFailcount,
            Task::ReloadAgent,
            Task::MigrateTo,
            Task::MigrateFrom,
            Task::Stonith,
            Task::DoShutdown,
        ];
        KNOWN.into_iter().find(|t| t.known_name() == Some(name))
    }

    /// The task that marks the completion of this task for a group, clone or bundle, such as `running` for `start`.
    /// Other tasks are returned unchanged.
    pub fn completion(self) -> Task {
        match self {
            Task::Start => Task::Running,
            Task::Stop => Task::Stopped,
            Task::Promote => Task::Promoted,
            Task::Demote => Task::Demoted,
            Task::Notify => Task::Notified,
            other => other,
        }
    }

    /// The task that undoes this one: `stop` for `start` and so on.
    pub fn inverse(self) -> Option<Task> {
        Some(match self {
            Task::Start => Task::Stop,
            Task::Stop => Task::Start,
            Task::Promote => Task::Demote,
            Task::Demote => Task::Promote,
            Task::Promoted => Task::Demoted,
            Task::Demoted => Task::Promoted,
            Task::Running => Task::Stopped,
            Task::Stopped => Task::Running,
            _ => return None,
        })
    }

    /// The task whose completion this task marks, such as `start` for `running`. Other tasks are returned unchanged.
    pub fn plain(self) -> Task {
        match self {
            Task::Running => Task::Start,
            Task::Stopped => Task::Stop,
            Task::Promoted => Task::Promote,
            Task::Demoted => Task::Demote,
            other => other,
        }
    }
}

/// Clone instances are notified before and after an operation; each round ends with a confirmation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) enum NotifyPhase {
    /// Notifications before the operation.
    Pre,
    /// All notifications before the operation are done.
    ConfirmedPre,
    /// Notifications after the operation.
    Post,
    /// All notifications after the operation are done.
    ConfirmedPost,
}

impl NotifyPhase {
    /// The notification phase as written in operation keys, such as `pre`.
    pub fn name(self) -> &'static str {
        match self {
            NotifyPhase::Pre => "pre",
            NotifyPhase::ConfirmedPre => "confirmed-pre",
            NotifyPhase::Post => "post",
            NotifyPhase::ConfirmedPost => "confirmed-post",
        }
    }
}

/// An action's operation key, such as `RESOURCE_TASK_INTERVAL`, stored without the resource id.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) enum Key {
    /// The key of a resource operation, written as `RESOURCE_TASK_INTERVAL`.
    Op {
        /// The task named in the operation key. For a cancellation, this is the task being cancelled.
        task: Task,
        /// The operation's interval in milliseconds; 0 if it is not recurring.
        interval_ms: u64,
    },
    /// The key of a clone notification, written as `RESOURCE_PHASE_notify_TASK_0`.
    Notify {
        phase: NotifyPhase,
        /// The task that the notification is about, such as `start` or `running`.
        task: Task,
    },
    /// The free-form key of an action that belongs to no resource.
    Named(NameId),
}

impl Key {
    /// The operation key of a non-recurring operation.
    pub fn op(task: Task) -> Key {
        Key::Op { task, interval_ms: 0 }
    }

    /// The operation key of a recurring operation.
    pub fn recurring(task: Task, interval_ms: u64) -> Key {
        Key::Op { task, interval_ms }
    }

    /// Interval in ms; 0 for everything that does not recur.
    pub fn interval_ms(self) -> u64 {
        match self {
            Key::Op { interval_ms, .. } => interval_ms,
            _ => 0,
        }
    }

    /// Whether the operation key ends in `_TASK_0` for the task `wanted`. This includes the keys of notifications about
    /// that task.
    pub fn ends_in(self, wanted: Task) -> bool {
        match self {
            Key::Op { task, interval_ms } => task == wanted && interval_ms == 0,
            Key::Notify { task, .. } => task == wanted,
            Key::Named(_) => false,
        }
    }

    /// Whether this is the key of the non-recurring operation `wanted` (`RESOURCE_TASK_0`).
    pub fn is_op(self, wanted: Task) -> bool {
        self == Key::op(wanted)
    }
}

impl fmt::Display for NotifyPhase {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// Task names and keys that are not among the known [`Task`]s.
#[derive(Debug, Clone, Default)]
pub(crate) struct Names {
    names: Vec<String>,
    index: HashMap<String, NameId>,
}

impl Names {
    /// The id of a name, which is added if it is new.
    pub fn intern(&mut self, name: &str) -> NameId {
        if let Some(id) = self.index.get(name) {
            return *id;
        }
        let id = NameId(self.names.len() as u32);
        self.names.push(name.to_owned());
        self.index.insert(name.to_owned(), id);
        id
    }

    /// The task of that name, interning unknown ones.
    pub fn task(&mut self, name: &str) -> Task {
        Task::from_known_name(name).unwrap_or_else(|| Task::Other(self.intern(name)))
    }

    /// The name of a task as the graph writes it.
    pub fn task_name(&self, task: Task) -> &str {
        match task {
            Task::Other(id) => &self.names[id.0 as usize],
            known => known.known_name().unwrap_or(""),
        }
    }

    /// The name of a task, as a string that does not borrow from `self`.
    pub fn owned_task_name(&self, task: Task) -> Cow<'static, str> {
        match task.known_name() {
            Some(name) => name.into(),
            None => self.task_name(task).to_owned().into(),
        }
    }

    /// Text of a key for a resource of this name, such as `web_monitor_10000`.
    pub fn key_text(&self, key: Key, resource: &str) -> String {
        match key {
            Key::Op { task, interval_ms: 0 } => {
                [resource, "_", self.task_name(task), "_0"].concat()
            }
            Key::Op { task, interval_ms } => {
                format!("{resource}_{}_{interval_ms}", self.task_name(task))
            }
            Key::Notify { phase, task } => {
                format!("{resource}_{phase}_notify_{}_0", self.task_name(task))
            }
            Key::Named(name) => self.names[name.0 as usize].clone(),
        }
    }
}
