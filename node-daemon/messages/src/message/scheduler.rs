//! The scheduler's messages.

use std::collections::BTreeSet;
use std::time::Duration;

use cib_model::DateTime;
use policy_engine::healing::{Memory, Moment, Occasion, Review};
use serde::{Deserialize, Serialize};

use crate::{SharedDocument, SharedTransition};

/// A request to calculate a transition from a CIB.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ScheduleRequest {
    /// The request id, echoed in the answer.
    pub token: u64,
    /// The CIB from which to calculate the transition.
    pub cib: SharedDocument,
}

/// The transition that the scheduler has calculated.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ScheduleAnswer {
    /// The id of the request that this message answers.
    pub token: u64,
    /// The transition, or why there is none.
    pub transition: Result<SharedTransition, String>,
    /// The location of the saved scheduler input (`pe-input` file), if it was saved.
    pub input: Option<String>,
}

/// A request for [`policy_engine::healing::review`], which runs the scheduler.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ReviewRequest {
    /// The request id, echoed in the answer.
    pub token: u64,
    /// The CIB to review.
    pub cib: SharedDocument,
    /// The result of the last review that the DC has executed.
    pub memory: Memory,
    /// The time on the controller's monotonic clock.
    pub elapsed: Duration,
    /// What has an action in flight, or `None` if the CIB is the scheduler's next input.
    pub in_flight: Option<BTreeSet<String>>,
}

impl ReviewRequest {
    /// The time and the occasion of the review.
    pub fn moment(&self, date: DateTime) -> Moment<'_> {
        let routine = self.in_flight.as_ref().map(|in_flight| Occasion::Routine { in_flight });
        Moment {
            date,
            elapsed: self.elapsed,
            occasion: routine.unwrap_or(Occasion::BeforeScheduling),
        }
    }
}

/// The answer to a [`ReviewRequest`].
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ReviewAnswer {
    /// The id of the request.
    pub token: u64,
    /// What to do.
    pub review: Review,
    /// Replaces that of the request if the DC executes the review.
    pub memory: Memory,
}
