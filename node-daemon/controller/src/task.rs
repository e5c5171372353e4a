//! The tasks of transition actions, such as start, stop and fence.

/// The task of an action, as far as the controller treats it in a way of its own.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Task {
    Start,
    Stop,
    Promote,
    Demote,
    Monitor,
    Notify,
    MigrateTo,
    MigrateFrom,
    /// Take new parameters while it runs.
    Reload,
    /// End a recurring operation.
    Cancel,
    /// Forget a resource and its history.
    Delete,
    ClearFailures,
    /// Fence a node, or let one in that was fenced.
    Fence,
    /// Let a node leave the cluster.
    ShutDown,
    /// Put nodes into maintenance, or take them out of it.
    Maintain,
    /// What only the agent knows.
    Other,
}

impl Task {
    /// Parses a task name, such as `start`, as it appears in transition graphs and operation history.
    pub fn named(name: &str) -> Task {
        match name {
            "start" => Task::Start,
            "stop" => Task::Stop,
            "promote" => Task::Promote,
            "demote" => Task::Demote,
            "monitor" => Task::Monitor,
            "notify" => Task::Notify,
            "migrate_to" => Task::MigrateTo,
            "migrate_from" => Task::MigrateFrom,
            "reload" | "reload-agent" => Task::Reload,
            "cancel" => Task::Cancel,
            // The first is the order of a tool, the second a step of a transition.
            "lrm_delete" | "delete" => Task::Delete,
            "clear_failcount" => Task::ClearFailures,
            "stonith" => Task::Fence,
            "do_shutdown" => Task::ShutDown,
            "maintenance_nodes" => Task::Maintain,
            _ => Task::Other,
        }
    }
}
