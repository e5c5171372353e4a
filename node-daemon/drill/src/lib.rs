//! Predicts whether failover would work after each single node failure, and how long it would take.
//!
//! **Internal to `node-daemon`.**

#![doc(hidden)]
#![forbid(unsafe_code)]

mod report;
mod stored;

pub use report::{Check, Estimate, Failure, Finding, Part, Report, Takeover, Verdict};
pub use stored::{MAX_REPORT, load};
