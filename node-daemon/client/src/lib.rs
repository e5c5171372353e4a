#![doc = include_str!("../README.md")]
//!
//! ## Low-level protocols
//!
//! For tasks that [`Cluster`] lacks, such as creating resources, the modules speak each daemon's XML protocol:
//! [`cib`], [`controller`], [`attributes`], [`fencer`] and [`supervisor`]. Their errors convert to
//! [`Error`]. The messages are Pacemaker's, but Pacemaker's own daemons use a shared-memory
//! transport that this crate lacks.

#![forbid(unsafe_code)]
#![warn(missing_debug_implementations)]

pub mod attributes;
pub mod cib;
#[doc(hidden)]
pub mod control;
pub mod controller;
pub mod fencer;
pub mod supervisor;

#[cfg(test)]
#[path = "../../subsystems/tests/clients_under_load/node.rs"]
#[allow(dead_code, reason = "other tests need more of it")]
mod test_node;

mod change;
mod cleanup;
mod cluster;
#[doc(hidden)]
pub mod edit;
mod error;
mod fence;
mod history;
mod maintenance;
mod replica;
mod status;
#[doc(hidden)]
pub mod store;
mod wait;
mod watch;

pub use change::Change;
pub use cleanup::{Cleaned, Cleanup};
pub use cluster::{Cluster, Lifetime};
#[doc(inline)]
pub use edit::location::Constraint;
pub use error::{Error, ErrorKind, Result};
pub use fence::Fence;
pub use status::{Failure, Node, NodeState, Resource, Role, Status};
pub use watch::{Event, Update, Watch};

pub use cib_model;
pub use cluster_ipc::Place;
pub use cluster_ipc::client::ClientError;

#[doc(hidden)]
pub use {
    cluster_policy::progress::{Account, Pending, in_flight, poll, scheduled, summary},
    cluster_policy::time::now,
    error::Cause,
    policy_engine::report::snapshot::leaves,
};

use std::time::Duration;

/// How long a daemon may take for an answer, unless a call has a timeout of its own.
pub const TIMEOUT: Duration = Duration::from_secs(30);
