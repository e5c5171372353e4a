#![forbid(unsafe_code)]
//! Quorum and leader election: votes, partitions, tie-breakers, and the election of the designated controller (DC).
//!
//! To prevent split brain, at most one partition of a cluster may act. [`Votes`] turns the views and ordered messages
//! of a group messaging layer into one quorum state per ring, *quorate* or not, on which all members of the ring agree.
//! [`Election`](election::Election) then elects one member as the leader. Both are state machines without I/O: time is
//! an argument and actions are returned as values, so the same code runs in a daemon and in a simulation.
//!
//! ```
//! use std::time::Duration;
//! use quorum::id::{NodeId, RingId};
//! use quorum::options::{Entry, NodeVotes, Section, Settings};
//! use quorum::store::Persistent;
//! use quorum::votes::{Input, Output, View, Votes};
//!
//! // Three nodes with one vote each.
//! let id = |n| NodeId::new(n).unwrap();
//! let nodes: Vec<_> = (1..=3).map(|n| NodeVotes { id: id(n), votes: 1 }).collect();
//! let entry = Entry { key: "provider", value: "corosync_votequorum", line: 9 };
//! let section = Section::parse([entry])?;
//! let mut members: Vec<Votes> = (1..=2)
//!     .map(|n| Settings::start(id(n), &section, &nodes))
//!     .map(|settings| settings.map(|(s, _notices)| Votes::new(s, Persistent::default())))
//!     .collect::<Result<_, _>>()?;
//! assert!(!members[0].is_quorate(), "one of three may not act");
//!
//! // Two of them form a ring; whatever one multicasts is delivered to both in the same order.
//! let now = Duration::ZERO;
//! let ring = RingId { sequence: 4, representative: id(1) };
//! for (n, member) in (1..).zip(&mut members) {
//!     member.handle(now, Input::View(View::new(ring, vec![id(1), id(2)], vec![id(n)])?));
//! }
//! loop {
//!     let mut ordered = Vec::new();
//!     for (n, member) in (1..).zip(&mut members) {
//!         while let Some(output) = member.poll_output() {
//!             if let Output::Multicast(bytes) = output {
//!                 ordered.push((id(n), bytes));
//!             }
//!         }
//!     }
//!     if ordered.is_empty() {
//!         break;
//!     }
//!     for (from, bytes) in ordered {
//!         for member in &mut members {
//!             member.handle(now, Input::Message { from, bytes: bytes.clone() });
//!         }
//!     }
//! }
//! assert!(members.iter().all(|member| member.is_quorate()), "two of three may");
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! # Differences from corosync's votequorum
//! The results are those that operators know from votequorum (the crate's scenario tests cover every option), but they
//! are computed so that members cannot disagree:
//!
//! - Every member computes a ring's quorum state from the same reports, not from its own history. Members that arrive
//!   from another ring keep its quorate state only if they have quorum among themselves.
//! - Members carry the history of the last quorate membership with them, and all know it before any acts on it. Two
//!   halves therefore cannot both win the tie-breaker, and a member cut off from a partition that lowered its expected
//!   votes cannot help to outvote that partition.
//! - `last_man_standing` lowers the expected votes on all members at the same point in the message order.
//! - `wait_for_all` ends when the votes reach the *highest* expected votes of any member.
//! - `allow_downscale` does lower quorum when nodes leave cleanly, but not below the configured expected votes, and
//!   only in a quorate partition. Tracking never lowers the configured value.
//! - With a nodelist and explicit `device.votes`, the device's votes are expected from the start, not only once they
//!   have been seen.
//! - Requests are validated again when they are delivered in the total order, and answered only then.
//!
//! A quorum state is valid only as long as its ring. Before acting on it, check the ring's deadline (`cpg`'s
//! `Protocol::token_deadline`), and start nothing after that time. A node that stalls in the middle of an action still
//! continues until its next check, so take over another node's resources only after fencing it.

pub mod id;
pub mod memory;
pub mod notice;
pub mod options;
pub mod store;
pub mod wire;

pub mod votes;

pub mod device;
pub mod election;
pub mod status;

#[cfg_attr(not(feature = "mutations"), doc(hidden))]
pub mod mutation;

pub use id::{NodeId, RingId};
pub use options::{Section, Settings};
pub use votes::{Input, Output, Refusal, Request, View, Votes};

// Crates whose types appear in public signatures.
#[cfg(feature = "net")]
pub use mio;
