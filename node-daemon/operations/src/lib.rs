//! Administrative operations on a cluster and its hosts. `cluster-tools` parses their arguments and prints the results.
//!
//! **Internal to `node-daemon`.**
//!
//! A module has the name of its command. An operation takes its options and a callback for the module's `Event`s, and
//! returns its result or the module's `Error`. It does not print, prompt or exit.

#![doc(hidden)]
#![deny(unsafe_code)]

// Daily work.
pub mod agent;
pub mod cibsecret;
pub mod force_start;
pub mod maintenance;
pub mod node;
pub mod pipeline;
pub mod resource;
pub mod self_healing;

// Building a cluster.
pub mod arbiter;
pub mod init;
pub mod join;
pub mod keygen;
pub mod ring;
pub mod setup;
pub mod token;
pub mod unit_log;
pub mod watchdog;

// Upgrades and migration.
pub mod adopt;
pub mod install;
pub mod roll;

// Diagnosis.
pub mod alert;
pub mod check;
pub mod drill;
pub mod page;
pub mod report;
pub mod status;

// The demonstration.
pub mod demo;

// Shared by the operations.
mod bus;
pub mod calls;
pub mod fencing_events;
pub mod files;
pub mod installed;
pub mod peers;
pub mod shell;
pub mod systemd;

/// The name of this host.
pub fn host_name() -> String {
    rustix::system::uname().nodename().to_string_lossy().into_owned()
}
