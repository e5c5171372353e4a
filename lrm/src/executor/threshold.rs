//! Tolerates the failures of a recurring monitor until enough of them have come in a row.
//!
//! A tolerated failure is reported as "degraded" and not withheld, because a transition waits for the first result.

use std::time::Duration;

use super::{Executor, Now};
use crate::history::expected_exit;
use crate::outcome::{ExecStatus, OcfExit, Outcome};

/// The parameter with the target of a health check.
pub(crate) const HEALTH_CHECK: &str = "CRM_meta_health_check";
const THRESHOLD: &str = "CRM_meta_failure_threshold";
/// It doubles with each relapse, because the restart before has not helped.
const DEFAULT_WITH_HEALTH_CHECK: u32 = 3;
const MAX_RELAPSES: u32 = 3;
/// A failure is no relapse if the one before is older.
const RELAPSE_WITHIN: Duration = Duration::from_secs(600);

const TOLERATED: &str = " failures in a row)";

/// Whether the exit reason of a degraded result is that of a tolerated failure, and not the agent's own.
pub fn is_tolerated_failure(reason: &str) -> bool {
    reason.ends_with(TOLERATED)
}

impl Executor {
    /// Counts a result, and returns the one to report instead if it is a tolerated failure.
    pub(super) fn tolerate(&mut self, now: Now, op: usize, outcome: &Outcome) -> Option<Outcome> {
        use OcfExit::{Degraded, DegradedPromoted, Error, FailedPromoted, Ok, Promoted};
        let operation = &mut self.operations[op];
        let request = &operation.request;
        let (relapses, last) = &mut self.registrations[operation.registration].relapses;
        match (outcome.status, outcome.exit.healthy()) {
            _ if !request.is_recurring_monitor() => return None,
            (ExecStatus::Pending | ExecStatus::Cancelled | ExecStatus::NotConnected, _) => {
                return None;
            }
            (ExecStatus::Done, Ok | Promoted) => {
                operation.failures = 0;
                return None;
            }
            _ => operation.failures = operation.failures.saturating_add(1),
        }
        if operation.failures == 1 {
            operation.relapses = if now.monotonic < *last + RELAPSE_WITHIN { *relapses } else { 0 };
        }
        let threshold = match request.parameters.get(THRESHOLD) {
            Some(number) => number.trim().parse().ok()?,
            None if matches!(outcome.exit, Error | FailedPromoted) => {
                request.parameters.get(HEALTH_CHECK)?;
                let threshold = DEFAULT_WITH_HEALTH_CHECK << operation.relapses;
                if operation.failures == threshold {
                    (*relapses, *last) = (MAX_RELAPSES.min(operation.relapses + 1), now.monotonic);
                }
                threshold
            }
            None => return None,
        };
        // A resource in a higher role than expected may be running twice, which is never tolerated.
        let exit = match OcfExit::from_code(expected_exit(&request.user_data))? {
            Ok if outcome.exit != FailedPromoted => Degraded,
            Promoted => DegradedPromoted,
            _ => return None,
        };
        let cause = outcome.reason.as_deref().unwrap_or(outcome.exit.text());
        let reason = format!("{cause} (recovery follows {threshold}{TOLERATED}");
        (operation.failures < threshold).then(|| Outcome::new(exit, ExecStatus::Done, reason))
    }
}
