//! A replicated state machine on disk, with a leader, linearizable reads and membership changes.
//!
//! Implement [`StateMachine`] and open a [`Node`] on each host. [`Node::spawn`] moves the node to a thread of its own
//! and returns a [`Handle`], which has async calls and runs [singleton tasks](Handle::singleton). [`TestCluster`] runs
//! the same code on a simulated network.
//!
//! The [crate's page](crate) has an example.
//! `docs/tutorial/own-daemon.md` states each guarantee and its limit, and `node-daemon/member/DESIGN.md` the protocol
//! and the formats.

mod background;
mod backup;
mod core;
mod error;
mod events;
mod handle;
mod leadership;
mod machine;
mod message;
mod node;
mod replicated;
mod request;
mod resolver;
mod roster;
mod singleton;
mod status;
mod storage;
mod testing;
mod transport;

use std::sync::{Mutex, MutexGuard, PoisonError};

pub use error::{Error, RequestError};
pub use events::Events;
pub use handle::Handle;
pub use machine::{MAX_COMMAND, StateMachine};
pub use node::Node;
pub use request::Pending;
pub use singleton::Lease;
pub use status::{Event, FencingToken, NodeStatus, Role, Stall, Status};
pub use testing::TestCluster;

/// A thread that panics stops the node, and what it has left is only read or dropped.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
