//! Health checks of a node's subsystems. Messaging performs them because it represents the node to its peers and must
//! not hide a hung controller. An unresponsive subsystem is disconnected, which removes it from its process group and
//! its role on all nodes, and is killed so that the supervisor restarts it.

use std::collections::BTreeMap;
use std::fs;
use std::time::Duration;

use cluster_mailbox::{Address, Envelope, HealthAnswer, Room, Target};
use rustix::process::Pid;

/// Time between two looks.
const PACE: Duration = Duration::from_secs(1);
/// Looks in a row at which a subsystem may be found silent and idle. A healthy one answers within milliseconds,
/// on a busy machine, too: it goes before others, and counts as working while it waits for a processor.
const IDLE: u32 = 3;
/// The same for one that has not answered yet: it may wait for others to begin.
const BEGINS: u32 = 10;
/// Looks in a row at which it may be found silent in any case. The scheduler and the CIB manager may calculate
/// for seconds.
const SILENT: u32 = 40;
/// Sent in a reply instead of a round number: the subsystem is exiting and is no longer checked. Its final writes may
/// take long on a slow disk.
pub const EXITING: u64 = u64::MAX;

/// The subsystems that are asked: those that the supervisor starts.
const ASKED: [Room; 7] = [
    Room::Cib,
    Room::Attributes,
    Room::Executor,
    Room::Fencer,
    Room::Scheduler,
    Room::Controller,
    Room::Clients,
];

/// A subsystem's answer to a health check.
pub fn answer(from: Address, asker: Room, round: u64, is_fit: bool) -> Envelope {
    Envelope { from, to: Target::Here(asker), body: HealthAnswer { round, is_fit }.into() }
}

/// What is known of a subsystem.
#[derive(Debug, Default)]
struct Beat {
    /// It has answered since it came.
    has_begun: bool,
    /// It was asked and has not answered.
    is_asked: bool,
    silent: u32,
    idle: u32,
}

/// See the [module](self).
#[derive(Debug, Default)]
pub(super) struct Pulse {
    round: u64,
    next: Duration,
    beats: BTreeMap<Room, Beat>,
}

/// What comes of a look.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Look {
    /// The number of this health check round.
    pub round: u64,
    /// The subsystems to send a health check to.
    pub ask: Vec<Room>,
    /// The subsystems that hang; they are no longer tracked.
    pub hang: Vec<Room>,
}

impl Pulse {
    /// Starts tracking a subsystem that has connected.
    pub fn came(&mut self, room: Room) {
        if ASKED.contains(&room) {
            self.beats.insert(room, Beat::default());
        }
    }

    /// Stops tracking a subsystem that has disconnected.
    pub fn gone(&mut self, room: Room) {
        self.beats.remove(&room);
    }

    /// Records a health check reply.
    pub fn answered(&mut self, room: Room, round: u64) {
        if round == EXITING {
            self.gone(room);
        } else if let Some(beat) = self.beats.get_mut(&room) {
            *beat = Beat { has_begun: true, ..Beat::default() };
        }
    }

    /// The time of the next check.
    pub fn next(&self) -> Duration {
        self.next
    }

    /// Evaluates the replies. `works` reports whether a subsystem that has not replied is busy rather than hung.
    pub fn look(&mut self, now: Duration, works: impl Fn(Room) -> bool) -> Look {
        self.next = now + PACE;
        self.round += 1;
        let mut look = Look { round: self.round, ..Look::default() };
        for (room, beat) in &mut self.beats {
            if beat.is_asked {
                beat.silent += 1;
                beat.idle = if works(*room) { 0 } else { beat.idle + 1 };
                let most = if beat.has_begun { IDLE } else { BEGINS };
                if beat.idle >= most || beat.silent >= SILENT {
                    look.hang.push(*room);
                }
            } else if *room == Room::Controller || !beat.has_begun || self.round.is_multiple_of(2) {
                // Being asked costs an idle node processor time; the one that may lead the cluster is worth it.
                beat.is_asked = true;
                look.ask.push(*room);
            }
        }
        self.beats.retain(|room, _| !look.hang.contains(room));
        look
    }
}

/// Whether the loop of a subsystem runs, or waits for a processor. To wait for a disk counts, too, but for the
/// controller: the others may have to read an agent or a file, and would have to again if they were started anew.
pub(super) fn works(room: Room, process: Option<Pid>) -> bool {
    let state = match process {
        Some(pid) => fs::read_to_string(format!("/proc/{pid}/stat")).ok(),
        None => thread_of(room),
    };
    match state.as_deref().and_then(state_in) {
        Some('R') => true,
        Some('D') => room != Room::Controller,
        _ => false,
    }
}

/// The status line of a thread of this process that runs a subsystem.
fn thread_of(room: Room) -> Option<String> {
    let mut threads = fs::read_dir("/proc/self/task").ok()?.flatten().map(|entry| entry.path());
    let is_it = |name: &str| name.trim_end() == room.name();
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
        rooms: &[Room],
        answers: impl Fn(u64, Room) -> bool,
        works: impl Fn(Room) -> bool,
    ) -> Vec<(u64, Room)> {
        let mut pulse = Pulse::default();
        let mut found = Vec::new();
        for room in rooms {
            pulse.came(*room);
        }
        for second in 0..100 {
            let look = pulse.look(Duration::from_secs(second), &works);
            found.extend(look.hang.into_iter().map(|room| (second, room)));
            for room in look.ask.into_iter().filter(|room| answers(second, *room)) {
                pulse.answered(room, look.round);
            }
        }
        found
    }

    #[test]
    fn whoever_is_silent_and_idle_hangs_within_seconds_and_nobody_else() {
        // From the tenth second on two of them do not answer.
        let silent = [Room::Controller, Room::Executor];
        let found = hang(&ASKED, |second, room| second < 10 || !silent.contains(&room), |_| false);
        assert_eq!(found, [(13, Room::Controller), (14, Room::Executor)]);
    }

    #[test]
    fn whoever_works_has_more_time_and_not_for_ever() {
        let found = hang(&[Room::Scheduler], |second, _| second < 10, |_| true);
        assert_eq!(found, [(51, Room::Scheduler)]);
        let mut pulse = Pulse::default();
        pulse.came(Room::Scheduler);
        for second in 0..200 {
            assert_eq!(pulse.look(Duration::from_secs(second), |_| true).hang, []);
            if second % 35 == 0 {
                pulse.answered(Room::Scheduler, second);
            }
        }
    }

    #[test]
    fn whoever_begins_has_more_time_and_whoever_ends_may_write_a_slow_disk() {
        assert_eq!(hang(&[Room::Cib], |_, _| false, |_| false), [(10, Room::Cib)]);
        let mut pulse = Pulse::default();
        pulse.came(Room::Cib);
        pulse.answered(Room::Cib, 1);
        pulse.answered(Room::Cib, EXITING);
        for second in 0..100 {
            assert_eq!(pulse.look(Duration::from_secs(second), |_| false).hang, []);
        }
    }

    #[test]
    fn a_thread_is_seen_to_work_and_to_rest() {
        let (stop, stopped) = std::sync::mpsc::channel::<()>();
        let rests = std::thread::Builder::new().name(Room::Fencer.name().to_owned());
        let rests = rests.spawn(move || stopped.recv()).unwrap();
        std::thread::sleep(Duration::from_millis(50));
        assert!(!works(Room::Fencer, None));
        drop(stop);
        rests.join().unwrap().unwrap_err();
        let own = std::fs::read_to_string("/proc/thread-self/stat").unwrap();
        assert_eq!(state_in(&own), Some('R'));
        assert_eq!(state_in("7 (a) b) S 1"), Some('S'));
    }
}
