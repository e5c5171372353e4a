//! A replicated state machine on disk, with a leader, linearizable reads and membership changes.
//!
//! Implement [`StateMachine`] and open a [`Node`] on each host. With the feature `tokio`, `Node::spawn` moves the node
//! to a thread of its own and returns an async `Handle`. [`TestCluster`] runs the same code on a simulated network.
//!
//! ```
//! use cluster_member::Cluster;
//! use cluster_member::durable::{Node, StateMachine};
//!
//! #[derive(serde::Serialize, serde::Deserialize)]
//! struct Counter(u64);
//!
//! impl StateMachine for Counter {
//!     type Command = u64;
//!     type Output = u64;
//!
//!     fn apply(&mut self, amount: u64) -> u64 {
//!         self.0 = self.0.saturating_add(amount);
//!         self.0
//!     }
//! }
//!
//! # let directory = tempfile::tempdir()?;
//! # let address = std::net::TcpListener::bind("127.0.0.1:0")?.local_addr()?;
//! let cluster = Cluster::new(&[7; 128]).node(1, address);
//! let mut node = Node::open(&cluster, 1, &directory, Counter(0))?;
//! let pending = node.propose(&5);
//! assert_eq!(node.wait(pending)?, 5);
//! drop(node);
//!
//! let mut node = Node::open(&cluster, 1, &directory, Counter(0))?;
//! assert_eq!(node.read(|counter| counter.0)?, 5);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! `docs/tutorial/own-daemon.md` states each guarantee and its limit, and `docs/design/rules/member.md` the protocol
//! and the formats.

mod core;
mod error;
#[cfg(feature = "tokio")]
mod handle;
mod machine;
mod message;
mod node;
mod replicated;
mod request;
mod roster;
mod status;
mod storage;
mod testing;
mod transport;

pub use error::{Error, RequestError};
#[cfg(feature = "tokio")]
pub use handle::{Events, Handle};
pub use machine::{MAX_COMMAND, StateMachine};
pub use node::Node;
pub use request::Pending;
pub use status::{Event, FencingToken, NodeStatus, Role, Stall, Status};
pub use testing::TestCluster;
