//! Simulates the path from quorum loss to the watchdog reset on a virtual clock, with late health check replies,
//! supervisors killed and restarted at the worst moments, and a device for which open and close count as keepalives.

use std::collections::BTreeMap;
use std::time::Duration;

use cluster_messages::{HealthAnswer, SubsystemId};
use fencing::watchdog::{FeedingPlan, least_wait};

use super::health_check::{Duty, HealthCheck, VITAL};

/// A device as Linux runs it.
#[derive(Debug)]
struct Device {
    period: Duration,
    resets_at: Option<Duration>,
    is_open: bool,
}

impl Device {
    fn feed(&mut self, now: Duration) {
        self.resets_at = Some(now + self.period);
    }

    fn open(&mut self, now: Duration) {
        self.is_open = true;
        self.feed(now);
    }

    /// The program that had it open is gone.
    fn lose(&mut self, now: Duration) {
        if std::mem::take(&mut self.is_open) {
            self.feed(now);
        }
    }
}

enum Event {
    Answer { boot: u32, subsystem: SubsystemId, answer: HealthAnswer },
    Kill,
    Start,
}

struct Machine {
    now: Duration,
    timeout: Duration,
    device: Device,
    health_check: Option<HealthCheck>,
    /// Supervisors so far.
    boot: u32,
    /// When quorum is lost, if ever.
    lost: Duration,
    events: BTreeMap<(Duration, u64), Event>,
    sequence: u64,
    random: fastrand::Rng,
}

impl Machine {
    fn new(seed: u64, timeout: Duration, lost: Duration) -> Machine {
        let period = FeedingPlan::new(timeout).device;
        let mut device = Device { period, resets_at: None, is_open: false };
        device.open(Duration::ZERO);
        Machine {
            now: Duration::ZERO,
            timeout,
            device,
            health_check: Some(HealthCheck::new(Duration::ZERO, timeout)),
            boot: 0,
            lost,
            events: BTreeMap::new(),
            sequence: 0,
            random: fastrand::Rng::with_seed(seed),
        }
    }

    fn at(&mut self, time: Duration, event: Event) {
        self.sequence += 1;
        self.events.insert((time, self.sequence), event);
    }

    fn up_to(&mut self, longest: Duration) -> Duration {
        longest.mul_f64(self.random.f64())
    }

    /// Kills the supervisor at this time; the next one comes so much later.
    fn kill(&mut self, time: Duration, pause: Duration) {
        self.at(time, Event::Kill);
        self.at(time + pause, Event::Start);
    }

    fn carry_out(&mut self, duties: Vec<Duty>) {
        for duty in duties {
            match duty {
                Duty::Arm => self.device.open(self.now),
                Duty::Feed => self.device.feed(self.now),
                Duty::Ask(round) => {
                    for subsystem in VITAL {
                        let heard = self.now + self.up_to(self.timeout / 100);
                        let is_fit = subsystem != SubsystemId::Fencer || heard < self.lost;
                        let answer = HealthAnswer { round, is_fit };
                        let back = heard + self.up_to(self.timeout / 20);
                        self.at(back, Event::Answer { boot: self.boot, subsystem, answer });
                    }
                }
            }
        }
    }

    /// When the machine is reset, if that is before `end`.
    fn run(&mut self, end: Duration) -> Option<Duration> {
        loop {
            let event = self.events.first_key_value().map(|((at, _), _)| *at);
            let tick = self.health_check.as_ref().map(HealthCheck::poll_timeout);
            let next = event.into_iter().chain(tick).min().unwrap_or(end).max(self.now);
            if let Some(reset) = self.device.resets_at.filter(|at| *at <= next.min(end)) {
                return Some(reset);
            }
            if next >= end {
                return None;
            }
            self.now = next;
            let mut duties = Vec::new();
            if event == Some(next)
                && let Some((_, event)) = self.events.pop_first()
            {
                match event {
                    Event::Answer { boot, subsystem, answer } if boot == self.boot => {
                        if let Some(health_check) = &mut self.health_check {
                            health_check.answered(next, subsystem, answer, &mut duties);
                        }
                    }
                    Event::Answer { .. } => {}
                    Event::Kill => {
                        self.health_check = None;
                        self.device.lose(next);
                    }
                    Event::Start => {
                        self.boot += 1;
                        self.health_check = Some(HealthCheck::resumed(next, self.timeout));
                    }
                }
            }
            if let Some(health_check) = &mut self.health_check {
                health_check.tick(next, &mut duties);
            }
            self.carry_out(duties);
        }
    }
}

const TIMES: [u64; 9] = [1, 2, 3, 4, 5, 7, 10, 30, 60];

#[test]
fn a_node_that_lost_quorum_is_reset_before_others_count_on_it() {
    for seconds in TIMES {
        let timeout = Duration::from_secs(seconds);
        let mut longest = Duration::ZERO;
        for seed in 0..150 {
            let mut random = fastrand::Rng::with_seed(seed);
            let lost = timeout.mul_f64(2.0 + random.f64());
            let mut machine = Machine::new(seed, timeout, lost);
            // The worst time is just before the reset.
            let mut killed = lost + timeout.mul_f64(random.f64() * 1.8);
            for _ in 0..random.u32(0..5) {
                let pause = timeout.mul_f64(random.f64() * 0.3);
                machine.kill(killed, pause);
                killed += pause + timeout.mul_f64(random.f64());
            }
            let reset = machine.run(lost + timeout * 9);
            let took = reset.unwrap_or(Duration::MAX).saturating_sub(lost);
            assert!(took <= least_wait(timeout), "{seconds}s, seed {seed}: reset after {took:?}");
            longest = longest.max(took);
        }
        assert!(longest > timeout, "{seconds}s: never later than {longest:?}");
    }
}

#[test]
fn a_well_node_outlives_its_supervisors() {
    for seconds in TIMES.into_iter().filter(|seconds| *seconds >= 3) {
        let timeout = Duration::from_secs(seconds);
        for seed in 0..20 {
            let mut machine = Machine::new(seed, timeout, Duration::MAX);
            for number in 1..20 {
                let killed = timeout * number + machine.up_to(timeout / 4);
                machine.kill(killed, timeout / 4);
            }
            assert_eq!(machine.run(timeout * 25), None, "{seconds}s, seed {seed}");
        }
    }
}
