//! Understudy's own commands, such as `status`, `init` and `roll`.
//!
//! **Internal to `node-daemon`.**
//!
//! `cluster-tools` builds Pacemaker's and corosync's tools on the public modules.

#![doc(hidden)]
#![deny(unsafe_code)]

// What a user can run.
pub mod commands;

// Access to the cluster and to other hosts.
mod calls;
pub mod fencing_events;
pub mod host;
mod join_channel;
pub mod local_node;
mod parallel;
pub mod peers;
mod setup;
pub mod shell;
pub mod source;
mod unit_log;

// Options, output and help.
pub mod arguments;
mod completion;
mod manual;
mod pipeline;

pub use commands::install::cli::Link;
pub use commands::roll::Record as RollRecord;
pub use commands::status::cli::USAGE as STATUS_USAGE;
pub use commands::{Command, Program, run_hidden};
pub use join_channel::{Channel, Kind, connect};
pub use manual::{Sections, TASKS, named};
