//! Health checks of a node's subsystems. Messaging performs them because it represents the node to its peers and must
//! not hide a hung controller. An unresponsive subsystem is disconnected, which removes it from its process group and
//! its role on all nodes, and is killed so that the supervisor restarts it.

use std::collections::BTreeMap;
use std::fs;
use std::time::Duration;

use cluster_messages::{Address, Envelope, HealthAnswer, SubsystemId, Target};
use cluster_types::threads::ThreadGroup;
use rustix::process::Pid;

const INTERVAL: Duration = Duration::from_secs(1);
/// Consecutive checks at which a subsystem may be found silent and idle. A healthy one answers within milliseconds,
/// on a busy host too: it has priority, and counts as working while it waits for a processor.
const IDLE: u32 = 3;
/// The same before its first answer: it may wait for other subsystems to start.
const STARTING: u32 = 10;
/// Consecutive checks at which it may be found silent in any case. The scheduler and the CIB manager may calculate
/// for seconds.
const SILENT: u32 = 40;
/// Sent in a reply instead of a round number: the subsystem is exiting and is no longer checked. Its final writes may
/// take long on a slow disk.
pub const EXITING: u64 = u64::MAX;

/// The subsystems that are asked: those that the supervisor starts.
const ASKED: [SubsystemId; 7] = [
    SubsystemId::Cib,
    SubsystemId::Attributes,
    SubsystemId::Executor,
    SubsystemId::Fencer,
    SubsystemId::Scheduler,
    SubsystemId::Controller,
    SubsystemId::Clients,
];

/// A subsystem's answer to a health check.
pub fn answer(from: Address, asker: SubsystemId, round: u64, is_fit: bool) -> Envelope {
    Envelope { from, to: Target::Here(asker), body: HealthAnswer { round, is_fit }.into() }
}

#[derive(Debug, Default)]
struct Tracked {
    /// It has answered since it connected.
    has_answered: bool,
    /// It was asked and has not answered.
    is_asked: bool,
    silent: u32,
    idle: u32,
}

/// See the [module](self).
#[derive(Debug, Default)]
pub(super) struct HealthChecks {
    /// No subsystem is killed before it has been silent for this long, just as no node is excluded.
    pub tolerance: Duration,
    round: u64,
    next: Duration,
    subsystems: BTreeMap<SubsystemId, Tracked>,
}

#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Round {
    /// The number of this health check round.
    pub round: u64,
    /// The subsystems to send a health check to.
    pub ask: Vec<SubsystemId>,
    /// The subsystems that hang; they are no longer tracked.
    pub hang: Vec<SubsystemId>,
}

impl HealthChecks {
    /// Starts tracking a subsystem that has connected.
    pub fn connected(&mut self, subsystem: SubsystemId) {
        if ASKED.contains(&subsystem) {
            self.subsystems.insert(subsystem, Tracked::default());
        }
    }

    /// Stops tracking a subsystem that has disconnected.
    pub fn disconnected(&mut self, subsystem: SubsystemId) {
        self.subsystems.remove(&subsystem);
    }

    /// Records a health check reply.
    pub fn answered(&mut self, subsystem: SubsystemId, round: u64) {
        if round == EXITING {
            self.disconnected(subsystem);
        } else if let Some(tracked) = self.subsystems.get_mut(&subsystem) {
            *tracked = Tracked { has_answered: true, ..Tracked::default() };
        }
    }

    /// The time of the next check.
    pub fn next(&self) -> Duration {
        self.next
    }

    /// Evaluates the replies. `works` reports whether a subsystem that has not replied is busy rather than hung.
    pub fn check(&mut self, now: Duration, works: impl Fn(SubsystemId) -> bool) -> Round {
        self.next = now + INTERVAL;
        self.round += 1;
        let mut check = Round { round: self.round, ..Round::default() };
        for (subsystem, tracked) in &mut self.subsystems {
            if tracked.is_asked {
                tracked.silent += 1;
                tracked.idle = if works(*subsystem) { 0 } else { tracked.idle + 1 };
                let most = if tracked.has_answered { IDLE } else { STARTING };
                let is_hung = tracked.idle >= most || tracked.silent >= SILENT;
                if is_hung && INTERVAL * tracked.silent >= self.tolerance {
                    check.hang.push(*subsystem);
                }
            } else if *subsystem == SubsystemId::Controller
                || !tracked.has_answered
                || self.round.is_multiple_of(2)
            {
                // Being asked costs an idle node processor time; the one that may lead the cluster is worth it.
                tracked.is_asked = true;
                check.ask.push(*subsystem);
            }
        }
        self.subsystems.retain(|subsystem, _| !check.hang.contains(subsystem));
        check
    }
}

/// Whether the loop of a subsystem runs, or waits for a processor. To wait for a disk counts, too, but for the
/// controller: the others may have to read an agent or a file, and would have to again if they were restarted.
pub(super) fn works(subsystem: SubsystemId, process: Option<Pid>) -> bool {
    let state = match process {
        Some(pid) => fs::read_to_string(format!("/proc/{pid}/stat")).ok(),
        None => thread_of(subsystem),
    };
    match state.as_deref().and_then(state_in) {
        Some('R') => true,
        Some('D') => subsystem != SubsystemId::Controller,
        _ => false,
    }
}

/// The status line of the thread that runs a subsystem. A program that embeds the node may have others of that name.
fn thread_of(subsystem: SubsystemId) -> Option<String> {
    let mut threads = match ThreadGroup::current() {
        Some(group) => group.tasks(),
        None => fs::read_dir("/proc/self/task").ok()?.flatten().map(|entry| entry.path()).collect(),
    }
    .into_iter();
    let is_it = |name: &str| name.trim_end() == subsystem.name();
    let thread = threads
        .find(|path| fs::read_to_string(path.join("comm")).is_ok_and(|name| is_it(&name)))?;
    fs::read_to_string(thread.join("stat")).ok()
}

/// The state in a status line: it follows the name, which is in parentheses and may hold anything.
fn state_in(line: &str) -> Option<char> {
    line.rsplit_once(')')?.1.trim_start().chars().next()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// At which second each subsystem is found to hang. `answers` says who answers when it is asked.
    fn hang(
        subsystems: &[SubsystemId],
        answers: impl Fn(u64, SubsystemId) -> bool,
        works: impl Fn(SubsystemId) -> bool,
    ) -> Vec<(u64, SubsystemId)> {
        let mut health = HealthChecks::default();
        let mut found = Vec::new();
        for subsystem in subsystems {
            health.connected(*subsystem);
        }
        for second in 0..100 {
            let check = health.check(Duration::from_secs(second), &works);
            found.extend(check.hang.into_iter().map(|subsystem| (second, subsystem)));
            for subsystem in check.ask.into_iter().filter(|subsystem| answers(second, *subsystem)) {
                health.answered(subsystem, check.round);
            }
        }
        found
    }

    #[test]
    fn a_subsystem_that_is_silent_and_idle_hangs_within_seconds_and_nobody_else() {
        // From the tenth second on two of them do not answer.
        let silent = [SubsystemId::Controller, SubsystemId::Executor];
        let found = hang(
            &ASKED,
            |second, subsystem| second < 10 || !silent.contains(&subsystem),
            |_| false,
        );
        assert_eq!(found, [(13, SubsystemId::Controller), (14, SubsystemId::Executor)]);
    }

    #[test]
    fn a_subsystem_that_works_has_more_time_and_not_for_ever() {
        let found = hang(&[SubsystemId::Scheduler], |second, _| second < 10, |_| true);
        assert_eq!(found, [(51, SubsystemId::Scheduler)]);
        let mut health = HealthChecks::default();
        health.connected(SubsystemId::Scheduler);
        for second in 0..200 {
            assert_eq!(health.check(Duration::from_secs(second), |_| true).hang, []);
            if second % 35 == 0 {
                health.answered(SubsystemId::Scheduler, second);
            }
        }
    }

    #[test]
    fn a_subsystem_that_begins_has_more_time_and_a_subsystem_that_ends_may_write_a_slow_disk() {
        assert_eq!(hang(&[SubsystemId::Cib], |_, _| false, |_| false), [(10, SubsystemId::Cib)]);
        let mut health = HealthChecks::default();
        health.connected(SubsystemId::Cib);
        health.answered(SubsystemId::Cib, 1);
        health.answered(SubsystemId::Cib, EXITING);
        for second in 0..100 {
            assert_eq!(health.check(Duration::from_secs(second), |_| false).hang, []);
        }
    }

    #[test]
    fn a_subsystem_may_be_silent_for_as_long_as_a_node() {
        let mut health = HealthChecks { tolerance: Duration::from_secs(66), ..Default::default() };
        health.connected(SubsystemId::Controller);
        let hangs =
            |second: &u64| !health.check(Duration::from_secs(*second), |_| false).hang.is_empty();
        assert_eq!((0..100).find(hangs), Some(66));
    }

    #[test]
    fn a_thread_is_seen_to_work_and_to_rest() {
        let (stop, stopped) = std::sync::mpsc::channel::<()>();
        let rests = std::thread::Builder::new().name(SubsystemId::Fencer.name().to_owned());
        let (started, is_started) = std::sync::mpsc::channel();
        let block = move || {
            started.send(()).unwrap();
            stopped.recv()
        };
        let rests = rests.spawn(block).unwrap();
        is_started.recv().unwrap();
        cluster_lab::wait_until("the thread blocks", || !works(SubsystemId::Fencer, None));
        drop(stop);
        rests.join().unwrap().unwrap_err();
        let own = std::fs::read_to_string("/proc/thread-self/stat").unwrap();
        assert_eq!(state_in(&own), Some('R'));
        assert_eq!(state_in("7 (a) b) S 1"), Some('S'));
    }
}
