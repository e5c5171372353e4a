//! Tasks and operation keys, typed so that no string is compared on a hot path.

use foldhash::HashMap;
use std::borrow::Cow;
use std::fmt;

/// A string of this run that is no known task: index into [`Names`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct NameId(pub u32);

/// What an action does. The tasks of collectives come in pairs: one begins the operation on all
/// parts, the other marks its completion.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Task {
    Start,
    /// All parts of a collective have started.
    Running,
    Stop,
    /// All parts of a collective have stopped.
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
    /// History clean-up through the executor.
    Delete,
    /// History clean-up in the CIB only.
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
    /// Known names. `Other` has none here: ask [`Names`].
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

    /// The task that marks completion for a collective: `running` for `start` and so on. Other
    /// tasks stay.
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

    /// The task that a completion belongs to: `start` for `running` and so on. Other tasks stay.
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
pub enum NotifyPhase {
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
    /// The word used in keys.
    pub fn name(self) -> &'static str {
        match self {
            NotifyPhase::Pre => "pre",
            NotifyPhase::ConfirmedPre => "confirmed-pre",
            NotifyPhase::Post => "post",
            NotifyPhase::ConfirmedPost => "confirmed-post",
        }
    }
}

/// Identity of an action: `RESOURCE_TASK_INTERVAL` and the like, without the resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Key {
    /// `RSC_TASK_INTERVAL`.
    Op {
        /// Task named in the key (a cancel keeps the cancelled task here).
        task: Task,
        /// Milliseconds.
        interval_ms: u64,
    },
    /// `RSC_PHASE_notify_TASK_0`.
    Notify {
        phase: NotifyPhase,
        /// Operation or completion named in the key.
        task: Task,
    },
    /// Free text of an action without resource.
    Named(NameId),
}

impl Key {
    /// A one-shot operation.
    pub fn op(task: Task) -> Key {
        Key::Op { task, interval_ms: 0 }
    }

    /// A recurring operation.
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

    /// Does its text end in `_TASK_0`? So do the keys of notifications about the task.
    pub fn ends_in(self, wanted: Task) -> bool {
        match self {
            Key::Op { task, interval_ms } => task == wanted && interval_ms == 0,
            Key::Notify { task, .. } => task == wanted,
            Key::Named(_) => false,
        }
    }

    /// Is it the one-shot key of this task (`RSC_TASK_0`)?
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
pub struct Names {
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

    /// Name of a task, for keeping.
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
