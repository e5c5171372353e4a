// The README's examples need the driver.
#![cfg_attr(any(feature = "driver", not(doctest)), doc = include_str!("../README.md"))]
//!
//! ## Modules
//!
//! The [`executor`] is a state machine without I/O; its documentation describes how to drive it. The [`driver`] runs it
//! with real processes, D-Bus and clocks in one `mio` loop, and [`driver::run_first`] raises that thread's scheduling
//! priority so that results arrive promptly under load. [`invocation`] builds an agent's command line and environment,
//! [`outcome`] interprets its exit status, and [`history`] builds the CIB history entries. [`protocol`] implements
//! Pacemaker's executor protocol, and [`service`] serves its clients. The driver also [watches](watch) running
//! resources, and runs a monitor as soon as a process, unit, address or mount disappears.

#![cfg_attr(not(any(feature = "driver", feature = "remote")), forbid(unsafe_code))]
#![deny(unsafe_code)]
#![warn(missing_debug_implementations)]

pub mod agent;
pub mod operation;

pub mod executor;
pub mod invocation;
pub mod outcome;
pub mod systemd;
pub mod watch;

pub mod metadata;

pub mod digest;
pub mod history;
pub mod protocol;
pub mod service;

#[cfg(feature = "driver")]
pub mod driver;
#[cfg(feature = "driver")]
#[doc(hidden)]
pub mod in_process;
#[cfg(feature = "driver")]
mod local_resource;
#[cfg(feature = "remote")]
pub mod remote;

#[cfg(feature = "driver")]
pub use local_resource::{LocalResource, ResourceError, ResourceState};

// Crates whose types appear in public signatures.
#[cfg(any(feature = "driver", feature = "remote"))]
pub use mio;
#[cfg(feature = "dbus")]
pub use zbus;
