// The README's first example needs the driver.
#![cfg_attr(any(feature = "driver", not(doctest)), doc = include_str!("../README.md"))]
//!
//! ## Driving the state machine
//!
//! [`Fencer`] is a state machine without I/O. Pass it [`Input`]s with the current time. After each, drain its
//! [`Output`]s, then wait until [`poll_timeout`](Fencer::poll_timeout) or the next input. Spurious calls are harmless.
//! Broadcasts must be delivered to all fencers, including the sender, in one total order, as a process group provides.
//!
//! [`Driver`] runs a fencer with a real clock and real agents inside an application's `mio` loop; [`Standalone`] has
//! its own loop.
//!
//! ## Differences from Pacemaker
//!
//! - Replies carry the number of their request, so a late or duplicate reply is never mistaken for the reply to
//!   another.
//! - A request for a real device on a peer is judged by its result, even if the target has a watchdog. The watchdog
//!   timeout is used only when no peer can fence the target.
//! - The watchdog timeout counts from when the target left. It is not relied on if the target rejoined meanwhile, or if
//!   this node lacks exclusive quorum ([`Fencer::set_quorum`]).
//! - The loss of a peer or an owner is detected immediately instead of by a timer.
//! - Devices are tried in ascending order of their ids.
//! - Exit status 2 of `status` is a valid answer and is not retried.
//! - Differential histories are merged.
//! - An executing node broadcasts success on behalf of a self-fencing owner only if that success completes the
//!   operation.

#![deny(unsafe_code)]
#![warn(missing_docs)]
#![warn(missing_debug_implementations)]

pub mod name;

pub mod clock;
#[doc(hidden)]
pub mod delay;

pub mod interval;

pub mod secret;

pub mod outcome;

pub mod targets;

pub mod agent;

pub mod device;

pub mod topology;

pub mod watchdog;

pub mod message;

pub mod executor;

pub mod operation;

pub mod history;

pub mod fencer;

#[cfg(feature = "driver")]
pub mod process;

#[cfg(feature = "driver")]
pub mod driver;

#[cfg(feature = "driver")]
mod fence_device;

#[cfg(feature = "planted-faults")]
pub mod fault;
#[cfg(not(feature = "planted-faults"))]
mod fault;

#[cfg(feature = "driver")]
pub use driver::{Driver, Embedded, Standalone};
#[cfg(feature = "driver")]
pub use fence_device::{FenceDevice, FenceDeviceError};
pub use fencer::{Fencer, Input, Output, Request, Response};

// Crates whose types appear in public signatures.
pub use cluster_types::log::facade as log;
#[cfg(feature = "driver")]
pub use mio;
pub use {fastrand, roxmltree};
