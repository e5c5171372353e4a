//! Runs that came close to their timeout. A recurring operation reports no unchanged result, so only this shows them.

use std::time::Duration;

use super::task::{Operation, Phase};
use super::{Executor, Now};
use crate::operation::{Action, ResourceId};

/// If nobody takes them, later ones are dropped.
const MAX_WAITING: usize = 64;

/// A run that used more than half of its timeout, and did not time out.
#[doc(hidden)]
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct SlowRun {
    pub resource: ResourceId,
    pub action: Action,
    pub duration: Duration,
    pub timeout: Duration,
}

impl Executor {
    pub(super) fn note_duration(&mut self, now: Now, op: usize) {
        let Operation { request, phase: Phase::Running(running), .. } = &self.operations[op] else {
            return;
        };
        let (duration, timeout) = (now.monotonic.saturating_sub(running.since), request.timeout);
        if duration > timeout / 2 && duration < timeout && self.slow_runs.len() < MAX_WAITING {
            let (resource, action) = (request.resource.clone(), request.action.clone());
            self.slow_runs.push_back(SlowRun { resource, action, duration, timeout });
        }
    }

    /// Whether [`Executor::poll_slow_run`] has one.
    #[doc(hidden)]
    #[must_use]
    pub fn has_slow_runs(&self) -> bool {
        !self.slow_runs.is_empty()
    }

    /// The oldest slow run that has not been taken.
    #[doc(hidden)]
    pub fn poll_slow_run(&mut self) -> Option<SlowRun> {
        self.slow_runs.pop_front()
    }
}
