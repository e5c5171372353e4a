//! A state machine that decides when to feed the watchdog. When the node's health is unknown, it stops feeding.

use std::time::Duration;

/// An input event for the watchdog feeder.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FeederInput {
    /// The node is healthy: it is in the majority, and its subsystems respond.
    Healthy,
    /// The node must self-fence: the watchdog is never fed again.
    MustReset,
    /// A clean shutdown: the watchdog is to be disarmed.
    Stop,
    /// The deadline returned by `poll_timeout` has been reached.
    Tick,
}

/// An action that the caller must perform on the watchdog.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FeederOutput {
    /// Write to the watchdog, so that it does not reset the host.
    Feed,
    /// Disarm the watchdog, because the node is shutting down cleanly.
    Disarm,
}

/// Feeds a watchdog as long as the node's health is confirmed.
///
/// The hardware resets the host `timeout` after the last feed. The watchdog is fed every `timeout / 3`, but never later
/// than `timeout / 3` (or the time given to [`Feeder::trusting`]) after the last health confirmation. A process that
/// exits without disarming the device feeds it once more by closing it; [`FeedingPlan`](crate::watchdog::FeedingPlan)
/// accounts for the worst-case time to reset.
#[derive(Debug, Clone)]
pub struct Feeder {
    period: Duration,
    trust: Duration,
    /// None before health has been confirmed.
    healthy_until: Option<Duration>,
    next: Option<Duration>,
}

impl Feeder {
    /// Creates a feeder for a watchdog that resets the host `timeout` after the last feed. It feeds immediately, which
    /// is safe because the host runs no resources yet.
    pub fn new(now: Duration, timeout: Duration) -> Self {
        let period = timeout / 3;
        Self { period, trust: period, healthy_until: Some(now + period), next: Some(now) }
    }

    /// Creates a feeder for a host that other nodes may already have declared dead. It does not feed until health is
    /// confirmed.
    pub fn resuming(now: Duration, timeout: Duration) -> Self {
        Self { healthy_until: None, ..Self::new(now, timeout) }
    }

    /// Sets how long a health confirmation remains valid.
    #[must_use]
    pub fn trusting(self, trust: Duration) -> Self {
        Self { trust, ..self }
    }

    /// Confirms that the node was healthy at `since`, the time when the health check started.
    pub fn confirm(&mut self, now: Duration, since: Duration) -> Option<FeederOutput> {
        self.healthy_until = self.healthy_until.max(Some(since + self.trust));
        self.feed(now)
    }

    /// Processes an input and returns the action to perform now, if any.
    pub fn handle(&mut self, now: Duration, input: FeederInput) -> Option<FeederOutput> {
        match input {
            FeederInput::Healthy => return self.confirm(now, now),
            FeederInput::Tick => {}
            FeederInput::MustReset => self.next = None,
            FeederInput::Stop => {
                return self.next.take().map(|_| FeederOutput::Disarm);
            }
        }
        self.feed(now)
    }

    fn feed(&mut self, now: Duration) -> Option<FeederOutput> {
        if Some(now) > self.healthy_until {
            self.healthy_until = None;
        }
        if self.healthy_until.is_none() || self.next.is_none_or(|next| next > now) {
            return None;
        }
        self.next = Some(now + self.period);
        Some(FeederOutput::Feed)
    }

    /// When to call the feeder again; `None` once feeding has stopped.
    pub fn poll_timeout(&self) -> Option<Duration> {
        self.next.filter(|next| Some(*next) <= self.healthy_until)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use FeederInput::*;

    fn at(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    #[test]
    fn feeds_while_healthy_and_not_after() {
        let mut feeder = Feeder::new(at(0), at(9));
        assert_eq!(feeder.handle(at(0), Tick), Some(FeederOutput::Feed));
        assert_eq!(feeder.handle(at(2), Healthy), None);
        assert_eq!(feeder.poll_timeout(), Some(at(3)));
        assert_eq!(feeder.handle(at(3), Tick), Some(FeederOutput::Feed));
        assert_eq!(feeder.handle(at(6), Tick), None, "health was last confirmed at 2");
        assert_eq!(feeder.poll_timeout(), None);
        assert_eq!(feeder.handle(at(7), Healthy), Some(FeederOutput::Feed));
    }

    #[test]
    fn who_wakes_too_late_neither_feeds_nor_is_due_at_once() {
        let mut feeder = Feeder::new(at(0), at(9));
        feeder.handle(at(0), Tick);
        feeder.handle(at(1), Healthy);
        assert_eq!(feeder.poll_timeout(), Some(at(3)));
        assert_eq!(feeder.handle(at(8), Tick), None);
        assert_eq!(feeder.poll_timeout(), None);
    }

    #[test]
    fn a_late_answer_confirms_the_time_of_its_question() {
        let mut feeder = Feeder::resuming(at(0), at(9)).trusting(at(4));
        assert_eq!(feeder.handle(at(0), Tick), None, "nothing is known of the node");
        assert_eq!(feeder.confirm(at(5), at(0)), None);
        assert_eq!(feeder.confirm(at(6), at(2)), Some(FeederOutput::Feed));
        assert_eq!(feeder.handle(at(9), Tick), None);
    }

    #[test]
    fn a_node_that_must_go_is_never_fed_again() {
        let mut feeder = Feeder::new(at(0), at(9));
        assert_eq!(feeder.handle(at(1), MustReset), None);
        for input in [Healthy, Tick, Stop, Healthy] {
            assert_eq!(feeder.handle(at(2), input), None);
        }
        assert_eq!(feeder.poll_timeout(), None);
    }

    #[test]
    fn an_orderly_stop_disarms_once() {
        let mut feeder = Feeder::new(at(0), at(9));
        assert_eq!(feeder.handle(at(1), Stop), Some(FeederOutput::Disarm));
        assert_eq!(feeder.handle(at(1), Stop), None);
    }
}
