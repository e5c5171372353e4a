#![doc = include_str!("../README.md")]
//!
//! ## Differences from corosync's votequorum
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

#![forbid(unsafe_code)]
#![warn(missing_debug_implementations)]

pub mod id;
pub mod memory;
pub mod notice;
pub mod options;
pub mod store;
pub mod wire;

mod voters;
pub mod votes;

pub mod device;
pub mod election;
pub mod status;

#[cfg_attr(not(feature = "mutations"), doc(hidden))]
pub mod mutation;

pub use id::{NodeId, RingId};
pub use options::{Section, Settings, TieBreaker};
pub use voters::{Voters, VotersError};
pub use votes::{Input, Output, Refusal, Request, View, Votes};

// Crates whose types appear in public signatures.
#[cfg(feature = "net")]
pub use mio;
