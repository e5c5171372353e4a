//! The library half of the `node-daemon` binary: it starts a node's processes (`supervisor`), and logs.
//!
//! **Internal to the binary.** Released items keep working, but none is supported for new programs. To build a daemon,
//! use `cluster-node`; to talk to a node, `cluster-client`. These paths have moved:
//!
//! | path | replacement |
//! |---|---|
//! | `subsystem` | [`cluster_mailbox`] |
//! | `controller` | [`cluster_controller`] |
//! | `attributes`, `cib`, `executor`, `fencer`, `scheduler` | [`cluster_subsystems`] |
//! | `ipc` | [`cluster_ipc`] |

#![doc(hidden)]
#![deny(unsafe_code)]

// The rings that are shared with corosync's client libraries hold a semaphore in glibc's layout.
#[cfg(not(target_env = "gnu"))]
compile_error!("the daemon needs glibc; musl is not supported");

pub use cluster_mailbox as subsystem;

pub use cluster_messaging as messaging;

pub use cluster_subsystems::{attributes, cib, executor, fencer, scheduler};

pub use cluster_controller as controller;

pub mod ipc;

pub mod wiring;

pub mod logging;

pub mod supervisor;

pub mod remote;

pub use cluster_tools::demo;

pub use cluster_mailbox::mutation;
