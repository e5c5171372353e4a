//! The library half of the `node-daemon` binary: it starts a node's processes (`supervisor`), and logs.
//!
//! **Internal to the binary.** To build a daemon, use `cluster-node`; to talk to a node, `cluster-client`.

#![doc(hidden)]
#![deny(unsafe_code)]

// The rings that are shared with corosync's client libraries hold a semaphore in glibc's layout.
#[cfg(not(target_env = "gnu"))]
compile_error!("the daemon needs glibc; musl is not supported");

pub mod logging;
mod memory;
pub mod remote;
mod signals;
pub mod supervisor;
