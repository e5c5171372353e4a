//! The waits of fencing operations, for a daemon's record of events.

use crate::clock::Seconds;
use crate::name::{DeviceId, NodeName};

/// The number of unread delays that are retained.
const MAX_UNREAD: usize = 256;

/// Why the fencing of a node takes time.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Delay {
    /// The device waits this long before it acts.
    Configured(DeviceId, Seconds),
    /// The wait for the target's watchdog has begun.
    Watchdog,
    /// That wait is over, and the target counts as fenced.
    WatchdogExpired,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Delays(Vec<(NodeName, Delay)>);

impl Delays {
    pub fn push(&mut self, target: &NodeName, delay: Delay) {
        if self.0.len() < MAX_UNREAD {
            self.0.push((target.clone(), delay));
        }
    }

    pub fn take(&mut self) -> Vec<(NodeName, Delay)> {
        std::mem::take(&mut self.0)
    }
}
