#![doc = include_str!("../README.md")]
//!
//! # A leader without a log
//!
//! [`Member`] is built on [`cpg`] and [`quorum`]. This is a lease that at most one of three processes holds at a time:
//!
//! ```no_run
//! use cluster_member::{Cluster, Member};
//! use std::time::Duration;
//!
//! fn main() -> Result<(), Box<dyn std::error::Error>> {
//!     let me = std::env::args().nth(1).ok_or("which node is this: 1, 2 or 3?")?.parse()?;
//!     let cluster = Cluster::new(&[7; 128]) // 128 secret bytes: keep yours in a file
//!         .node(1, "127.0.0.1:7401".parse()?)
//!         .node(2, "127.0.0.1:7402".parse()?)
//!         .node(3, "127.0.0.1:7403".parse()?);
//!     let mut member = Member::start(&cluster, me, format!("/tmp/lease-{me}"))?;
//!     loop {
//!         member.turn(Some(Duration::from_millis(100)))?;
//!         while member.next_event().is_some() {}
//!         if member.leads() {
//!             println!("node {me} holds the lease");
//!         }
//!     }
//! }
//! ```
//!
//! - [`Member::leads`] and [`Member::may_act`] check the clock on each call. They become false before the other nodes
//!   can have formed a ring without this member. Work started while they are true must finish quickly or be protected
//!   by fencing, because a stalled process resumes it later.
//! - All members see the same events in the same order.
//! - A leader needs a majority of the nodes. While the members' node lists differ, it needs a majority of each list,
//!   and the difference is reported as an [`Event::Trouble`].
//!
//! # In an event loop
//!
//! [`Member`] has a descriptor ([`std::os::fd::AsRawFd`]) that is readable when there is something to do. Wait for it,
//! at most for [`Member::timeout`], then call [`Member::turn`] with a time of zero. That works with `poll`, with
//! `mio::unix::SourceFd` and with `tokio::io::unix::AsyncFd`.
//!
//! # Modules
//!
//! | module | what it does | without I/O |
//! |---|---|---|
//! | [`assembly`] | votes, leader and messages of one member | yes |
//! | [`member`] | the same on sockets and a clock | no |
//! | [`durable`] | a replicated state machine on disk | no |

#![forbid(unsafe_code)]
#![warn(missing_debug_implementations)]

pub mod assembly;
pub mod cluster;
pub mod durable;
mod list_store;
pub mod member;
mod node_lists;
#[cfg(test)]
mod stored;

pub use assembly::{Event, MAX_MESSAGE, Standing};
pub use cluster::{Cluster, Unusable};
pub use cpg::NodeId;
pub use member::{Error, Member};

// Crates whose types appear in public signatures.
pub use {bytes, cpg, quorum};
