#![doc = include_str!("../README.md")]
#![forbid(unsafe_code)]
#![warn(missing_debug_implementations)]

mod agents;
mod attributes;
mod claims;
mod configuration;
mod coordinator;
mod daemon;
mod durable_cib;
mod error;
mod isolation;
mod ledger;
mod location;
mod maintenance;
mod order;
mod removals;
mod report;
mod reprobe;
mod run;
mod shared_cib;
mod shutdown;
mod system;
mod watchdog;

pub use agents::Agents;
pub use daemon::{Daemon, Event};
pub use durable_cib::{DurableCib, PendingChange};
pub use error::{ConfigureError, Error};
pub use location::Location;
#[doc(inline)]
pub use lrm::in_process::{Activity, Context, Failure, Resource};
pub use order::{Order, OrderKind};
pub use report::Report;
pub use shared_cib::SharedCib;
pub use shutdown::Shutdown;
pub use system::{now, wait};

// Crates whose types appear in public signatures.
pub use {cib_model, cluster_member, fencing, lrm, policy_engine};
