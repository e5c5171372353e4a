//! Health checks between the watchdog subsystem and the subsystems that it monitors.

use serde::{Deserialize, Serialize};

/// A health check for a local subsystem, which its event loop answers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct HealthQuestion {
    /// The sequence number of the check, echoed in the answer.
    pub round: u64,
}

/// A subsystem's answer to a health check.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct HealthAnswer {
    /// The sequence number of the health check being answered.
    pub round: u64,
    /// Whether the node may keep running. If not, the watchdog is no longer fed.
    pub is_fit: bool,
}
