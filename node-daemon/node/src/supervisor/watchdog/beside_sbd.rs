//! Resets the host in the cases that sbd misses or notices too late. sbd sees only the processes that answer it.

use std::path::PathBuf;
use std::time::Duration;
use std::{fs, io, thread};

use cluster_configuration::directories;
use cluster_configuration::sbd::Sbd;
use cluster_messages::{Body, HealthQuestion, SubsystemId};
use cluster_types::files::AtomicFile;
use cluster_types::log;
use fencing::watchdog::least_wait;

use super::{Input, Link, now};
use crate::supervisor::take_down;
use crate::wiring::NodeSettings;

/// A software watchdog. The supervisor writes its expiry to a file, in milliseconds since the boot, and every process
/// of the resource manager enforces it. So it works while any of them runs, and a restart does not prolong it.
#[derive(Debug)]
pub struct ResetTimer(PathBuf);

impl ResetTimer {
    pub fn of(node: &NodeSettings) -> ResetTimer {
        ResetTimer(directories::runtime(&node.state, &node.ipc).join("reset-deadline"))
    }

    pub fn cancel(&self) {
        if let Err(error) = fs::remove_file(&self.0)
            && error.kind() != io::ErrorKind::NotFound
        {
            log::error!("watchdog: failed to remove {}: {error}", self.0.display());
        }
    }

    /// A symbolic link needs no data block, so a full file system does not reset the host.
    fn set(&self, expiry: Duration) {
        let text = expiry.as_millis().to_string();
        let file = AtomicFile::new(&self.0).no_sync();
        if let Err(error) = file.create_with(|path| std::os::unix::fs::symlink(&text, path)) {
            log::error!("watchdog: failed to write {}: {error}", self.0.display());
        }
    }

    fn expiry(&self) -> Option<Duration> {
        fs::read_link(&self.0).ok()?.to_str()?.parse().ok().map(Duration::from_millis)
    }

    /// Watches the timer for as long as this process runs.
    pub fn enforce(self, node: &NodeSettings, sbd: &Sbd) -> io::Result<()> {
        let (node, timeout) = (node.clone(), sbd.watchdog().timeout);
        let watch = move || {
            loop {
                // First, so that a stall between the two readings is not taken for an expiry.
                let time = now();
                let rest = self.expiry().map_or(Some(timeout), |expiry| expiry.checked_sub(time));
                let Some(rest) = rest else { break };
                thread::sleep(rest);
            }
            log::error!(
                "watchdog: the supervisor has not confirmed this node's health in time; self-fencing"
            );
            take_down(&node);
        };
        thread::Builder::new()
            .name("reset-timer".to_owned())
            .stack_size(256 << 10)
            .spawn(watch)
            .map(drop)
    }
}

/// When a node without quorum has to fence itself.
///
/// sbd keeps feeding the watchdog of such a node while it can read its disks, or if its watcher has restarted since
/// the node had quorum. With watchdog fencing the other nodes count it as fenced after twice the timeout.
#[derive(Debug)]
struct QuorumDeadline {
    timeout: Duration,
    is_inquorate: bool,
    /// A quorum device may take longer to vote than the lease lasts.
    has_device: bool,
    at: Option<Duration>,
}

impl QuorumDeadline {
    /// The fencer is unfit if watchdog fencing applies and quorum is lost, or is unknown and the lease has expired.
    fn fencer_answered(&mut self, now: Duration, is_fit: bool) {
        if is_fit {
            self.at = None;
        } else if self.is_inquorate || !self.has_device {
            self.at.get_or_insert(now + self.timeout);
        }
    }

    fn is_due(&self, now: Duration) -> bool {
        self.at.is_some_and(|at| at <= now)
    }
}

/// Derives both deadlines from the subsystems' messages.
#[derive(Debug)]
struct Health {
    quorum: QuorumDeadline,
    is_quorate: bool,
    /// Of the [`ResetTimer`].
    expiry: Duration,
}

impl Health {
    fn new(timeout: Duration, has_device: bool) -> Health {
        let quorum = QuorumDeadline { timeout, is_inquorate: false, has_device, at: None };
        Health { quorum, is_quorate: false, expiry: Duration::ZERO }
    }

    /// The round of a health check is its time in milliseconds. Returns the timer's new expiry.
    fn receive(&mut self, now: Duration, sender: SubsystemId, body: &Body) -> Option<Duration> {
        if let Body::Membership(ring) = body {
            self.quorum.is_inquorate = ring.settled && !ring.quorate;
            self.is_quorate = ring.settled && ring.quorate;
        }
        let Body::HealthAnswer(answer) = body else { return None };
        if sender == SubsystemId::Fencer {
            self.quorum.fencer_answered(now, answer.is_fit);
        }
        // Nobody counts a member as fenced, so its fencer may take its time to restart.
        let is_healthy =
            self.quorum.at.is_none() && (sender == SubsystemId::Fencer || self.is_quorate);
        let timeout = self.quorum.timeout;
        let expiry = Duration::from_millis(answer.round) + least_wait(timeout) - timeout / 4;
        (is_healthy && self.expiry < expiry).then(|| {
            self.expiry = expiry;
            expiry
        })
    }
}

pub(super) struct Watcher {
    health: Health,
    timer: ResetTimer,
    /// Otherwise the other nodes do not wait for this one's watchdog.
    resets_failed_node: bool,
}

impl Watcher {
    pub fn new(sbd: &Sbd, node: &NodeSettings) -> Watcher {
        let has_device = node.map().text("quorum.device.model").is_some();
        Watcher {
            health: Health::new(sbd.watchdog().timeout, has_device),
            timer: ResetTimer::of(node),
            resets_failed_node: sbd.resets_failed_node(),
        }
    }

    pub fn run(mut self, link: &mut Link) -> Result<(), &'static str> {
        let (mut next_check, mut is_timed) = (Duration::ZERO, self.timer.expiry().is_some());
        while !self.health.quorum.is_due(now()) {
            if next_check <= now() {
                next_check = now() + self.health.quorum.timeout / 8;
                let question = HealthQuestion { round: now().as_millis().try_into().unwrap_or(0) };
                link.send(SubsystemId::Fencer, question.into());
                link.send(SubsystemId::Messaging, question.into());
            }
            match link.receive(next_check) {
                Some(Input::Message(sender, body)) => {
                    if let Some(expiry) =
                        self.health.receive(now(), sender, &body).filter(|_| is_timed)
                    {
                        self.timer.set(expiry);
                    }
                }
                Some(Input::Duty(duty)) if duty.is_relied_on && self.resets_failed_node => {
                    (is_timed, next_check) = (true, Duration::ZERO);
                }
                Some(Input::Duty(_)) => {
                    is_timed = false;
                    self.timer.cancel();
                }
                Some(Input::Release) => {
                    self.timer.cancel();
                    return Ok(());
                }
                Some(Input::ShutDown) => link.shut_down(),
                Some(Input::Abandon) => return Ok(()),
                None => {}
            }
        }
        Err("quorum is lost and watchdog fencing applies")
    }
}

#[cfg(test)]
mod tests {
    use cluster_messages::{HealthAnswer, Membership};

    use super::*;

    #[test]
    fn the_deadline_runs_from_the_loss_of_quorum_until_the_fencer_is_fit() {
        let at = Duration::from_secs;
        let mut deadline =
            QuorumDeadline { timeout: at(5), is_inquorate: false, has_device: true, at: None };
        deadline.fencer_answered(at(0), false);
        assert!(!deadline.is_due(at(60)), "the device may take long to vote");
        deadline.is_inquorate = true;
        deadline.fencer_answered(at(60), true);
        assert!(!deadline.is_due(at(70)), "nobody relies on the watchdog");
        deadline.fencer_answered(at(70), false);
        deadline.is_inquorate = false;
        deadline.fencer_answered(at(73), false);
        assert_eq!((deadline.is_due(at(74)), deadline.is_due(at(75))), (false, true));
        deadline.fencer_answered(at(74), true);
        assert!(!deadline.is_due(at(75)));
        deadline.has_device = false;
        deadline.fencer_answered(at(80), false);
        assert!(deadline.is_due(at(85)), "the lease has expired");
    }

    /// The expiry of a timer of 8 s, in a history with a health check each second. The supervisor, messaging and the
    /// fencer each hang during their range, and then handle their queues.
    fn expiry(lost: u64, hangs: [&std::ops::Range<u64>; 3], restart: u64) -> Option<u64> {
        let at = Duration::from_secs;
        let (mut health, mut timer, mut queue) = (Health::new(at(8), false), at(14), Vec::new());
        for second in 0..60 {
            if timer <= at(second) {
                return Some(second);
            }
            let [supervisor, messaging, fencer] = hangs.map(|hang| !hang.contains(&second));
            if second == restart {
                (health, queue) = (Health::new(at(8), false), Vec::new());
            }
            for (sender, body) in queue.extract_if(.., |_| supervisor) {
                timer = health.receive(at(second), sender, &body).unwrap_or(timer);
            }
            let quorate = second < lost;
            let answer = |is_fit| Body::from(HealthAnswer { round: second * 1000, is_fit });
            let ring = Membership {
                sequence: 1,
                members: vec![],
                quorate,
                settled: true,
                configured: vec![],
            };
            queue.extend(messaging.then(|| (SubsystemId::Messaging, ring.into())));
            queue.extend((supervisor && messaging).then(|| (SubsystemId::Messaging, answer(true))));
            queue.extend(
                (supervisor && messaging && fencer).then(|| (SubsystemId::Fencer, answer(quorate))),
            );
        }
        None
    }

    #[test]
    fn no_hang_or_restart_lets_the_timer_outlast_the_wait_of_the_other_nodes() {
        let ranges =
            [5, 9, 10, 11, 17, 60].map(|start| [2, 9, 60].map(|time| start..start + time)).concat();
        for supervisor in &ranges {
            for messaging in &ranges {
                for fencer in &ranges {
                    for restart in [9, 10, 17, 22, 60] {
                        let hangs = [supervisor, messaging, fencer];
                        let reset = expiry(10, hangs, restart);
                        assert!(
                            reset.is_some_and(|reset| reset < 10 + 16),
                            "{hangs:?} {restart}: {reset:?}"
                        );
                    }
                }
            }
        }
    }

    #[test]
    fn a_quorate_node_is_reset_only_for_a_long_hang_of_the_supervisor_or_messaging() {
        let (never, short, long) = (&(0..0), &(10..20), &(10..60));
        assert_eq!(expiry(60, [short, short, long], 30), None);
        assert!(expiry(60, [long, never, never], 60).is_some());
        assert!(expiry(60, [never, long, never], 60).is_some());
    }
}
