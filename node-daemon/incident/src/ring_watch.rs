//! Derives events from the token's timing. It has no timer, and so wakes nobody: the ring's own timers suffice.

use std::time::Duration;

use crate::event::Event;
use crate::millis;

/// The ring protocol's state at one moment. Times are on one monotonic clock.
#[derive(Debug, Clone, Copy)]
pub struct Sample {
    /// The present.
    pub now: Duration,
    /// The token timeout.
    pub token: Duration,
    /// The installed ring's sequence number, and when its token will count as lost.
    pub ring: Option<(u64, Duration)>,
    /// When the protocol's next timer is due.
    pub due: Option<Duration>,
}

/// See the [module](self).
#[derive(Debug, Default)]
pub struct RingWatch {
    last: Option<Sample>,
    /// The last installed ring, and its latest token deadline.
    ring: (u64, Duration),
    token_seen: Duration,
    /// The gap between the last two rings.
    silence: Duration,
    is_overdue: bool,
    /// The latest disturbance that no `Steady` has followed yet.
    disturbed: Option<Duration>,
    longest_gap: Duration,
}

impl RingWatch {
    /// To be called whenever the ring protocol has run.
    pub fn sample(&mut self, sample: Sample, events: &mut Vec<Event>) {
        let Sample { now, token, .. } = sample;
        let Some(last) = self.last.replace(sample) else {
            self.token_seen = now;
            return;
        };
        // A long sleep is a stall only if a timer was missed.
        let slept = now.saturating_sub(last.now);
        if slept > token / 2 && last.due.is_some_and(|due| now > due + token / 5) {
            events.push(Event::Stalled { duration_ms: millis(slept), token_ms: millis(token) });
            self.is_overdue = true;
            self.disturb();
        }
        if token != last.token {
            (self.ring.1, self.token_seen, self.longest_gap) = (now, now, Duration::ZERO);
        }
        let gap = now.saturating_sub(self.token_seen);
        // A deadline from before the timeout was lowered would hide the next arrivals.
        match sample.ring.map(|(sequence, deadline)| (sequence, deadline.min(now + token))) {
            Some(ring) if ring.0 != self.ring.0 || ring.1 > self.ring.1 => {
                if ring.0 == self.ring.0 {
                    self.token_arrived(now, gap, token, events);
                } else {
                    self.silence = gap;
                }
                (self.ring, self.token_seen, self.is_overdue) = (ring, now, false);
            }
            _ if gap > token / 2 && !self.is_overdue => {
                events.push(Event::TokenOverdue);
                self.is_overdue = true;
                self.disturb();
            }
            _ => {}
        }
    }

    fn token_arrived(
        &mut self,
        now: Duration,
        gap: Duration,
        token: Duration,
        events: &mut Vec<Event>,
    ) {
        if gap > token / 2 {
            self.longest_gap = self.longest_gap.max(gap);
            self.disturb();
        } else if self.disturbed.take_if(|since| now >= *since + token).is_some() {
            let longest_gap_ms = millis(std::mem::take(&mut self.longest_gap));
            events.push(Event::Steady { longest_gap_ms, token_ms: millis(token) });
        }
    }

    /// Asks for an [`Event::Steady`] once the token circulates normally.
    pub fn disturb(&mut self) {
        self.disturbed = self.last.map(|last| last.now);
    }

    /// A ring is installed. Returns the silence before it, and the token timeout.
    pub fn ring_installed(&mut self, has_same_members: bool) -> (Duration, Duration) {
        // The gap is a near miss only if the membership survived it.
        self.longest_gap =
            if has_same_members { self.longest_gap.max(self.silence) } else { Duration::ZERO };
        self.disturb();
        (self.silence, self.last.map_or(Duration::ZERO, |last| last.token))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each sample is the present, the last token's arrival and the next timer, in milliseconds.
    fn events(samples: &[(u64, u64, u64)]) -> Vec<Event> {
        let (mut watch, mut events, ms) = (RingWatch::default(), Vec::new(), Duration::from_millis);
        for &(now, seen, due) in [(0, 0, 200), (0, 0, 200)].iter().chain(samples) {
            let (ring, due) = (Some((4, ms(seen + 1000))), Some(ms(due)));
            watch.sample(Sample { now: ms(now), token: ms(1000), ring, due }, &mut events);
        }
        events
    }

    #[test]
    fn a_regular_token_records_nothing() {
        assert_eq!(events(&[(200, 200, 400), (400, 400, 600)]), []);
    }

    #[test]
    fn a_late_token_is_a_near_miss_once_the_ring_is_steady() {
        let late = [(200, 0, 750), (750, 0, 1000), (800, 800, 1200)];
        let steady = [(1200, 1200, 1600), (1600, 1600, 2000), (2000, 2000, 2400)];
        let near_miss = Event::Steady { longest_gap_ms: 800, token_ms: 1000 };
        assert_eq!(events(&[late, steady].concat()), [Event::TokenOverdue, near_miss]);
    }

    #[test]
    fn lowering_the_timeout_is_no_near_miss() {
        let (mut watch, mut events, ms) = (RingWatch::default(), Vec::new(), Duration::from_millis);
        let before = [(0, 5000, 5000), (0, 5000, 5000), (800, 1000, 5000)];
        let after = (1000..9000).step_by(200).map(|now| (now, 1000, now + 1000));
        for (now, token, deadline) in before.into_iter().chain(after) {
            let ring = Some((4, ms(deadline)));
            watch.sample(Sample { now: ms(now), token: ms(token), ring, due: None }, &mut events);
        }
        assert_eq!(events, []);
    }

    #[test]
    fn a_missed_timer_is_a_stall_and_not_an_overdue_token() {
        let stall = Event::Stalled { duration_ms: 4200, token_ms: 1000 };
        assert_eq!(events(&[(4200, 0, 4300), (4250, 0, 4300)]), [stall]);
    }
}
