//! Scheduling priorities of the subsystems, for hosts under load.
//!
//! Every subsystem except the one that serves CLI tools is on the failover path. Subsystems that respond in
//! microseconds run ahead of all ordinary threads. The CIB manager and the scheduler may compute for seconds, so they
//! get most of a CPU but not all of it.

use cluster_configuration::NodeSettings;
use cluster_configuration::settings::Scheduling;
use cluster_messages::SubsystemId;
use cluster_types::log;
use lrm::driver::{run_as_nice, run_first};

/// The nice value of those that may calculate for long: nine times as much of a processor as an ordinary thread.
const CALCULATES: i32 = -10;

/// How a loop is scheduled.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Place {
    /// Before all that is ordinary.
    First,
    Nice(i32),
    /// As its process began.
    Ordinary,
}

/// Where `corosync.conf` wants the loop of a subsystem.
fn place(scheduling: Scheduling<'_>, subsystem: SubsystemId) -> Place {
    match subsystem {
        SubsystemId::Clients | SubsystemId::Observer => Place::Ordinary,
        _ if !scheduling.real_time => scheduling.nice().map_or(Place::Ordinary, Place::Nice),
        SubsystemId::Cib | SubsystemId::Scheduler => Place::Nice(CALCULATES),
        _ => Place::First,
    }
}

/// Gives the calling thread, which runs the loop of a subsystem, its place among the threads of the machine.
/// Without the right to do so it goes on as it is.
pub fn take(subsystem: SubsystemId, node: &NodeSettings) {
    let done = match place(node.scheduling(), subsystem) {
        Place::First => run_first().map(|priority| format!("{priority:?}")),
        Place::Nice(nice) => run_as_nice(nice).map(|()| format!("nice value {nice}")),
        Place::Ordinary => return,
    };
    match done {
        Ok(how) => log::debug!("{subsystem}: raised scheduling priority: {how}"),
        // One of them says so for all.
        Err(error) if subsystem == SubsystemId::Messaging => {
            log::warn!(
                "failed to raise scheduling priority: {error}; the node may miss token timeouts under load"
            );
        }
        Err(error) => log::debug!("{subsystem}: failed to raise scheduling priority: {error}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whoever_calculates_leaves_something_to_others() {
        let scheduling = Scheduling { real_time: true, priority: Some("min") };
        for subsystem in [
            SubsystemId::Messaging,
            SubsystemId::Executor,
            SubsystemId::Controller,
            SubsystemId::Fencer,
        ] {
            assert_eq!(place(scheduling, subsystem), Place::First);
        }
        for subsystem in [SubsystemId::Cib, SubsystemId::Scheduler] {
            assert_eq!(place(scheduling, subsystem), Place::Nice(-10));
        }
        assert_eq!(place(scheduling, SubsystemId::Clients), Place::Ordinary);
    }

    #[test]
    fn without_real_time_the_configured_priority_counts() {
        for (priority, place) in [
            (None, Place::Ordinary),
            (Some("max"), Place::Nice(-20)),
            (Some("min"), Place::Nice(19)),
            (Some("-7"), Place::Nice(-7)),
            (Some("99"), Place::Ordinary),
            (Some("high"), Place::Ordinary),
        ] {
            let scheduling = Scheduling { real_time: false, priority };
            assert_eq!(super::place(scheduling, SubsystemId::Messaging), place, "{priority:?}");
            assert_eq!(super::place(scheduling, SubsystemId::Scheduler), place, "{priority:?}");
        }
    }
}
