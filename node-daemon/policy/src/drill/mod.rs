//! Predicts whether failover would work after each single node failure, and how long it would take.
//!
//! **Internal to `node-daemon`**, whose `drill` command asks the nodes and prints the [`Report`]. Only [`load`] does I/O.
//!
//! | stage | from | makes |
//! |---|---|---|
//! | [`Drill::new`] | the CIB, and each node's [`Host`](answer::Host) | the simulated failure of each node |
//! | [`Drill::resource_questions`], [`Drill::control_questions`], [`Drill::device_questions`] | these | what to ask each node |
//! | [`Drill::judge`] | their [`Answers`] | verdicts and durations |
//!
//! Nodes only observe. What an observation means is decided here, mostly by comparing the node that would take over with
//! the one on which the resource runs.

#![forbid(unsafe_code)]

pub mod answer;
mod duration;
pub mod evaluation;
mod fence;
mod hosts;
mod needs;
mod proof;
pub mod question;
mod report;
mod resource;
mod scenario;
mod settings;
mod stored;
#[cfg(test)]
mod tests;

pub use crate::drill::evaluation::{Answers, Drill, Hosts, Start};
pub use proof::{Method, Proof};
pub use report::{Check, Estimate, Failure, Finding, Part, Report, Takeover, Verdict};
pub use stored::{MAX_REPORT, load};
