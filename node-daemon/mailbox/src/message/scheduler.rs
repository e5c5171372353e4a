//! The scheduler's messages.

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
