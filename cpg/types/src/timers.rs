//! Deadlines of a state machine.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// A set of pending timers, each identified by a key of type `K`.
#[derive(Debug, Clone)]
pub struct Timers<K> {
    due: BTreeMap<K, Duration>,
    order: BTreeSet<(Duration, K)>,
}

impl<K: Ord + Clone> Default for Timers<K> {
    fn default() -> Self {
        Self { due: BTreeMap::new(), order: BTreeSet::new() }
    }
}

impl<K: Ord + Clone> Timers<K> {
    /// Sets the timer `key` to expire at `at`, replacing any earlier deadline for that key.
    pub fn arm(&mut self, key: K, at: Duration) {
        self.cancel(&key);
        self.due.insert(key.clone(), at);
        self.order.insert((at, key));
    }

    /// Disarms the timer, if it is armed.
    pub fn cancel(&mut self, key: &K) {
        if let Some(at) = self.due.remove(key) {
            self.order.remove(&(at, key.clone()));
        }
    }

    /// Whether the timer is armed.
    pub fn is_armed(&self, key: &K) -> bool {
        self.due.contains_key(key)
    }

    /// Takes the earliest timer that is due at `now`.
    pub fn pop_due(&mut self, now: Duration) -> Option<K> {
        let (at, key) = self.order.first()?.clone();
        if at > now {
            return None;
        }
        self.cancel(&key);
        Some(key)
    }

    /// When the earliest timer is due.
    pub fn next(&self) -> Option<Duration> {
        self.order.first().map(|(at, _)| *at)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timers_fire_in_order_and_once() {
        let mut timers = Timers::default();
        timers.arm("late", Duration::from_secs(3));
        timers.arm("early", Duration::from_secs(9));
        timers.arm("early", Duration::from_secs(1));
        assert_eq!(timers.next(), Some(Duration::from_secs(1)));
        assert_eq!(timers.pop_due(Duration::from_millis(999)), None);
        assert_eq!(timers.pop_due(Duration::from_secs(5)), Some("early"));
        assert_eq!(timers.pop_due(Duration::from_secs(5)), Some("late"));
        assert_eq!(timers.pop_due(Duration::from_secs(50)), None);
    }
}
