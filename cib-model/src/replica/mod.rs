//! Deprecated: a CIB replica that exchanges XML commands. Use [`crate::manager`], which the daemon runs. This replica
//! acknowledges a change before it is durable, and the two cannot share a process group.
//!
//! [`Replica`] is a state machine without I/O. The caller passes it [`Input`]s with the current time, drains
//! [`Output`]s with [`Replica::poll_output`], and calls it again at [`Replica::poll_timeout`]; spurious calls are
//! harmless. Modifying requests are broadcast to the process group and take effect on every node when they are
//! delivered in total order. The originating replica then answers its client.
//!
//! Limits: one input produces at most one output per notified client, plus a few more. A replica holds no state for
//! requests in flight.

#![allow(deprecated, reason = "the module uses its own items")]

mod command;
mod core;
mod loading;
mod peer;
mod synchronise;
mod upgrade;

pub use command::Command;
pub use core::{Channel, GroupLookup, Input, Notification, Now, Output, Replica, Role, Settings};
