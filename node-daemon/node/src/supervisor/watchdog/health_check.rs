//! Tracks health check replies and decides when to arm the watchdog and send keepalives.

use std::collections::BTreeSet;
use std::time::Duration;

use cluster_incident::event::Event;
use cluster_messages::{HealthAnswer, SubsystemId};
use cluster_types::log;
use fencing::watchdog::{Feeder, FeederInput, FeederOutput, FeedingPlan};

/// Subsystems that must answer. The scheduler may calculate for long, and the others follow these.
pub(super) const VITAL: [SubsystemId; 5] = [
    SubsystemId::Messaging,
    SubsystemId::Cib,
    SubsystemId::Fencer,
    SubsystemId::Executor,
    SubsystemId::Controller,
];

/// What a [`HealthCheck`] wants done.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Duty {
    /// Ask all vital subsystems.
    Ask(u64),
    /// Open the device, which feeds it.
    Arm,
    Feed,
}

const NO_QUORUM: &str = "it has no quorum, and resources may be active on it";

/// See the [module](self).
#[derive(Debug)]
pub(super) struct HealthCheck {
    feeder: Feeder,
    pace: Duration,
    round: u64,
    /// When this round's questions were asked.
    asked: Duration,
    next_round: Duration,
    /// When to arm the watchdog at the latest, until it is armed.
    arm_by: Option<Duration>,
    /// Who has not answered in this round, or is not fit.
    missing: BTreeSet<SubsystemId>,
    /// Whether the fencer has answered in this round that the node must be reset.
    lacks_quorum: bool,
    failed_rounds: u32,
    /// It was said that they are not.
    is_told: bool,
    /// Why keepalives have stopped, or `None` for their return, until the event is taken.
    event: Option<Option<String>>,
}

impl HealthCheck {
    /// For a newly armed watchdog on a node that runs no resources yet. The host must be reset within twice `timeout`.
    pub fn new(now: Duration, timeout: Duration) -> HealthCheck {
        let plan = FeedingPlan::new(timeout);
        HealthCheck {
            feeder: Feeder::new(now, plan.device).trusting(plan.trust),
            pace: plan.device / 8,
            round: 0,
            asked: now,
            next_round: now,
            arm_by: None,
            missing: BTreeSet::new(),
            lacks_quorum: false,
            failed_rounds: 0,
            is_told: false,
            event: None,
        }
    }

    /// For a node whose watchdog was armed earlier and that may have been declared dead since. The watchdog is still
    /// counting, and opening it would send a keepalive. If the timeout passes without a reset, it was not armed.
    pub fn resumed(now: Duration, timeout: Duration) -> HealthCheck {
        let plan = FeedingPlan::new(timeout);
        let feeder = Feeder::resuming(now, plan.device).trusting(plan.trust);
        let arm_by = Some(now + timeout + Duration::from_secs(1));
        HealthCheck { feeder, arm_by, ..HealthCheck::new(now, timeout) }
    }

    pub fn tick(&mut self, now: Duration, duties: &mut Vec<Duty>) {
        if self.arm_by.is_some_and(|at| at <= now) {
            self.arm_by = None;
            duties.push(Duty::Arm);
        }
        self.tell(now, FeederInput::Tick, duties);
        if now < self.next_round {
            return;
        }
        self.failed_rounds =
            if self.missing.is_empty() { 0 } else { self.failed_rounds.saturating_add(1) };
        // One round is missed at each start, and costs no keepalive.
        if self.failed_rounds > 1 && !self.is_told {
            let names: Vec<&str> = self.missing.iter().map(|subsystem| subsystem.name()).collect();
            let cause = match self.lacks_quorum {
                true => NO_QUORUM.to_owned(),
                false => format!("these subsystems fail the health check: {}", names.join(", ")),
            };
            log::warn!(
                "watchdog: keepalives suspended, so this host will be reset, because {cause}"
            );
            self.event = Some(Some(cause));
            self.is_told = true;
        }
        self.round += 1;
        self.lacks_quorum = false;
        self.missing = BTreeSet::from(VITAL);
        self.asked = now;
        self.next_round = now + self.pace;
        duties.push(Duty::Ask(self.round));
    }

    pub fn answered(
        &mut self,
        now: Duration,
        subsystem: SubsystemId,
        answer: HealthAnswer,
        duties: &mut Vec<Duty>,
    ) {
        self.lacks_quorum |=
            subsystem == SubsystemId::Fencer && answer.round == self.round && !answer.is_fit;
        let counts = answer.round == self.round && answer.is_fit && self.missing.remove(&subsystem);
        if counts && self.missing.is_empty() {
            if std::mem::take(&mut self.is_told) {
                log::info!("watchdog: keepalives resumed");
                self.event = Some(None);
            }
            let output = self.feeder.confirm(now, self.asked);
            self.carry_out(output, duties);
        }
    }

    pub fn tell(&mut self, now: Duration, input: FeederInput, duties: &mut Vec<Duty>) {
        let output = self.feeder.handle(now, input);
        self.carry_out(output, duties);
    }

    fn carry_out(&mut self, output: Option<FeederOutput>, duties: &mut Vec<Duty>) {
        if output == Some(FeederOutput::Feed) {
            duties.push(if self.arm_by.take().is_some() { Duty::Arm } else { Duty::Feed });
        }
    }

    pub fn take_event(&mut self) -> Option<Event> {
        self.event.take().map(|cause| Event::Keepalives { suspended: cause })
    }

    pub fn poll_timeout(&self) -> Duration {
        let others = [self.feeder.poll_timeout(), self.arm_by];
        others.into_iter().flatten().fold(self.next_round, Duration::min)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(tenths: u64) -> Duration {
        Duration::from_millis(tenths * 100)
    }

    /// For 10 s: the device has 8 s, and the rounds are one second apart.
    fn health_check() -> HealthCheck {
        HealthCheck::new(at(0), Duration::from_secs(10))
    }

    fn ask(health_check: &mut HealthCheck, now: Duration) -> Vec<Duty> {
        let mut duties = Vec::new();
        health_check.tick(now, &mut duties);
        duties
    }

    fn answer(
        health_check: &mut HealthCheck,
        now: Duration,
        round: u64,
        subsystems: &[SubsystemId],
    ) -> Vec<Duty> {
        let mut duties = Vec::new();
        for subsystem in subsystems {
            health_check.answered(
                now,
                *subsystem,
                HealthAnswer { round, is_fit: true },
                &mut duties,
            );
        }
        duties
    }

    #[test]
    fn fed_while_all_answer() {
        let mut health_check = health_check();
        assert_eq!(ask(&mut health_check, at(0)), [Duty::Feed, Duty::Ask(1)]);
        assert_eq!(answer(&mut health_check, at(1), 1, &VITAL), []);
        assert_eq!(ask(&mut health_check, at(10)), [Duty::Ask(2)]);
        assert_eq!(answer(&mut health_check, at(11), 2, &VITAL), []);
        assert_eq!(ask(&mut health_check, at(20)), [Duty::Ask(3)]);
        assert_eq!(answer(&mut health_check, at(21), 3, &VITAL), []);
        assert_eq!(ask(&mut health_check, at(27)), [Duty::Feed], "a third of the device's time");
    }

    #[test]
    fn not_fed_while_one_is_silent_unfit_or_late() {
        for answers in 0..3 {
            let mut health_check = health_check();
            let (mut fed, mut duties) = (0, Vec::new());
            for second in 0..20 {
                duties.extend(ask(&mut health_check, at(second * 10)));
                duties.extend(answer(
                    &mut health_check,
                    at(second * 10 + 1),
                    second + 1,
                    &VITAL[..4],
                ));
                let last = match answers {
                    0 => None,
                    1 => Some(HealthAnswer { round: second + 1, is_fit: false }),
                    _ => Some(HealthAnswer { round: second, is_fit: true }),
                };
                if let Some(last) = last {
                    health_check.answered(at(second * 10 + 2), VITAL[4], last, &mut duties);
                }
                fed += duties.drain(..).filter(|duty| *duty == Duty::Feed).count();
            }
            assert!(fed <= 2, "fed {fed} times");
        }
    }

    #[test]
    fn somebody_else_is_no_replacement() {
        let mut health_check = health_check();
        ask(&mut health_check, at(0));
        answer(&mut health_check, at(1), 1, &VITAL[..4]);
        answer(&mut health_check, at(1), 1, &[SubsystemId::Scheduler, SubsystemId::Cib]);
        assert_eq!(health_check.missing, BTreeSet::from([VITAL[4]]));
    }

    #[test]
    fn a_device_that_may_run_is_left_alone_until_all_are_well_or_its_time_is_over() {
        let resumed = || HealthCheck::resumed(at(0), Duration::from_secs(10));
        let mut well = resumed();
        assert_eq!(ask(&mut well, at(0)), [Duty::Ask(1)]);
        assert_eq!(answer(&mut well, at(1), 1, &VITAL), [Duty::Arm]);
        let mut ill = resumed();
        for second in 0..11 {
            assert_eq!(ask(&mut ill, at(second * 10)), [Duty::Ask(second + 1)]);
        }
        assert_eq!(ask(&mut ill, at(110)), [Duty::Arm, Duty::Ask(12)], "nothing has reset it");
        assert_eq!(ask(&mut ill, at(120)), [Duty::Ask(13)]);
    }
}
