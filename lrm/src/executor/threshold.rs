//! Tolerates the failures of a recurring monitor until enough of them have come in a row.
//!
//! A tolerated failure is reported as "degraded" and not withheld, because a transition waits for the first result.

use super::task::Operation;
use crate::history::expected_exit;
use crate::outcome::{ExecStatus, OcfExit, Outcome};

/// The parameter with the target of a health check.
pub(crate) const HEALTH_CHECK: &str = "CRM_meta_health_check";
const THRESHOLD: &str = "CRM_meta_failure_threshold";
const DEFAULT_WITH_HEALTH_CHECK: u32 = 3;

impl Operation {
    /// Counts a result, and returns the one to report instead if it is a tolerated failure.
    pub(super) fn tolerate(&mut self, outcome: &Outcome) -> Option<Outcome> {
        use OcfExit::{Degraded, DegradedPromoted, Error, FailedPromoted, Ok, Promoted};
        let request = &self.request;
        match (outcome.status, outcome.exit.healthy()) {
            _ if !request.is_recurring_monitor() => return None,
            (ExecStatus::Pending | ExecStatus::Cancelled | ExecStatus::NotConnected, _) => {
                return None;
            }
            (ExecStatus::Done, Ok | Promoted) => {
                self.failures = 0;
                return None;
            }
            _ => self.failures = self.failures.saturating_add(1),
        }
        let threshold = match request.parameters.get(THRESHOLD) {
            Some(number) => number.trim().parse().ok()?,
            None if matches!(outcome.exit, Error | FailedPromoted) => {
                request.parameters.get(HEALTH_CHECK).map(|_| DEFAULT_WITH_HEALTH_CHECK)?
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
        let reason = format!("{cause} (recovery follows {threshold} failures in a row)");
        (self.failures < threshold).then(|| Outcome::new(exit, ExecStatus::Done, reason))
    }
}
