//! Deprecated: a replica of the CIB that exchanges XML commands. Use [`crate::manager`], which is what
//! a node runs. This one answers a client before its change is durable, and the two cannot share a group.
//!
//! [`Replica`] is a state machine without I/O. The driver feeds it [`Input`]s with the current time,
//! drains [`Output`]s with [`Replica::poll_output`] until there is none, and calls again at
//! [`Replica::poll_timeout`]; spurious calls are harmless. Requests that change something go to the
//! process group and take effect, on every node alike, when they come back in total order; the
//! replica that sent one answers its client then.
//!
//! Bounds: outputs of one input are at most one for each client that is notified, and a few more. A
//! replica keeps nothing of a request while it travels.

#![allow(deprecated, reason = "the module uses its own items")]

mod command;
mod core;
mod loading;
mod peer;
mod synchronise;
mod upgrade;

pub use command::Command;
pub use core::{Channel, GroupLookup, Input, Notification, Now, Output, Replica, Role, Settings};
