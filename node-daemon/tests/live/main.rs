//! Clusters of real processes in the lab, with injected faults.
//!
//! [`bed`] is the usual cluster; [`scenarios`] are what operators meet in its life; [`directed`] are faults at the worst
//! moment; [`postgresql`] is a real service with a client that must not lose what was acknowledged.

mod apply;
mod bed;
mod daily;
mod differential;
mod directed;
mod embedded;
#[path = "../shared/init_defaults.rs"]
mod init_defaults;
mod machines;
mod order;
mod postgresql;
mod predictions;
mod scenarios;
mod scripted;
