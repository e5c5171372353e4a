//! Assesses the health of a cluster: what needs attention, why, and how to fix it.
//!
//! **Internal to `node-daemon`**, whose `status` command collects the [`Facts`] and prints the [`Assessment`].
//! [`assess`] is pure: it reads no clock, file or socket.

#![forbid(unsafe_code)]

mod assessment;
mod checks;
mod code;
mod facts;
mod masks;
pub mod serving;
mod standalone;
#[cfg(test)]
mod tests;

pub use assessment::{Assessment, Finding, Fix, Health, Placement, Severity, Summary};
pub use checks::{ROLL_RECORD, ROLL_SUMMARY, assess};
pub use code::Code;
pub use facts::{
    Drift, Facts, FenceOperation, FenceState, Host, Link, Membership, Probe, QuorumDevice, Voter,
    Watchdog,
};
pub use masks::with_masked_reasons;
pub use standalone::STANDALONE;

/// The tolerance in the words that all commands use.
pub fn describe_tolerance(tolerance: std::time::Duration) -> String {
    format!("a node may be silent for {} s", tolerance.as_millis() as f64 / 1000.0)
}
