//! Timer handling of the ring protocol: ring expiry, process pause detection and timeouts.

use cluster_types::log;

use super::{Phase, Protocol};
use crate::membership::Reason;
use crate::time::Time;
use std::time::Duration;

/// After a pause of the process, joins that waited in the queue are history.
const DEAF_AFTER_PAUSE: Duration = Duration::from_millis(20);

impl Protocol {
    /// The process may have been stopped for long, and what it is called for may be as old. So every call looks
    /// at the clock first: nothing is sent, delivered or promised in a ring that the others may have replaced.
    pub(super) fn wake(&mut self, now: Time) {
        self.notice_pause(now);
        match &mut self.phase {
            Phase::Operational(operational) if operational.is_lost(&self.env, now) => {
                let leave = operational.token_lost(&mut self.env, now);
                self.leave_ring(Some(leave), now);
            }
            Phase::Commit(commit) if commit.custody.is_lost(now) => {
                self.env.statistics.commit_token_lost += 1;
                let candidates = commit.candidates.clone();
                self.gather(candidates, Reason::TokenLostInCommit, now);
            }
            Phase::Recovery(recovery) if recovery.custody.is_lost(now) => {
                self.env.statistics.recovery_token_lost += 1;
                let candidates = recovery.candidates.clone();
                self.gather(candidates, Reason::TokenLostInRecovery, now);
            }
            _ => {}
        }
    }

    /// A timer that runs out long after its time means that the process did not run.
    fn notice_pause(&mut self, now: Time) {
        let Some(expected) = self.expected else { return };
        let late = now.since(expected);
        let told = now < self.deaf_until;
        if late > self.env.configuration.timing.token / 2 && !told {
            self.env.statistics.pauses += 1;
            self.deaf_until = now + DEAF_AFTER_PAUSE;
            self.env.silent.clear();
            if let Phase::Gather(gather) = &mut self.phase {
                gather.postpone(late);
            }
            log::info!(
                "Process pause detected for {} ms, flushing membership messages.",
                late.as_millis()
            );
        }
    }

    pub(super) fn run_timers(&mut self, now: Time) {
        match &mut self.phase {
            Phase::Operational(operational) => {
                let leave = operational.on_timeout(&mut self.env, now);
                self.leave_ring(leave, now);
            }
            Phase::Gather(gather) => {
                let step = gather.on_timeout(&mut self.env, now);
                self.gather_step(step, now);
            }
            Phase::Commit(commit) => {
                commit.custody.warn_if_due(&mut self.env, now);
                commit.custody.retransmit_if_due(&mut self.env, now);
            }
            Phase::Recovery(recovery) => {
                recovery.custody.warn_if_due(&mut self.env, now);
                recovery.custody.retransmit_if_due(&mut self.env, now);
            }
            Phase::Left => {}
        }
    }
}
