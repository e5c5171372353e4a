//! Detects agent runs that came close to their timeout. A recurring operation reports only changed results, so its slow
//! runs would otherwise go unnoticed.

use std::time::Duration;

use super::task::{Operation, Phase};
use super::{Executor, Now};
use crate::operation::{Action, ResourceId};

/// If nobody takes them, later ones are dropped.
const MAX_WAITING: usize = 64;

/// A run that used more than half of its timeout, and did not time out.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct SlowRun {
    /// The resource.
    pub resource: ResourceId,
    /// The action that ran.
    pub action: Action,
    /// How long it took.
    pub duration: Duration,
    /// How long it was allowed to take.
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

    /// Whether [`Executor::poll_slow_run`] would return a [`SlowRun`].
    #[must_use]
    pub fn has_slow_runs(&self) -> bool {
        !self.slow_runs.is_empty()
    }

    /// Takes the oldest unreported agent run that used more than half of its timeout; `None` if there is none.
    pub fn poll_slow_run(&mut self) -> Option<SlowRun> {
        self.slow_runs.pop_front()
    }
}
