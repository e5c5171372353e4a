//! The oracle for order, which `benches/lab/ORDER.md` describes. It shares no code with the product.

mod configuration;
mod constraints;
mod fencing;
mod notifications;
mod state;
#[cfg(test)]
mod tests;
mod trace;

use std::fmt;
use std::time::Duration;

pub use trace::{Call, Event, Trace};

/// A call that begins this soon after an event may have been sent before it.
const LATENCY: Duration = Duration::from_secs(1);

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rule {
    Ordering,
    Group,
    AntiColocation,
    Capacity,
    Twice,
    Notification,
    Fencing,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Violation {
    pub at: Duration,
    pub rule: Rule,
    pub text: String,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:.3} s: {:?}: {}", self.at.as_secs_f64(), self.rule, self.text)
    }
}

/// Checks a trace that ends with a settled cluster.
pub fn check(trace: &Trace) -> Vec<Violation> {
    let mut state = state::State::default();
    let mut fencing = fencing::Fencing::default();
    let mut notifications = notifications::Notifications::default();
    let mut violations = Vec::new();
    for (at, event) in trace {
        state.now = *at;
        if let Event::Began(call) = event {
            violations.extend(constraints::check(&state, call));
        }
        violations.extend(fencing.check(&state, event));
        violations.extend(notifications.check(&state, event));
        state.apply(event);
    }
    violations.extend(notifications.finish(&state));
    violations.dedup();
    violations
}
