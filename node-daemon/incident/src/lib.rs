//! A node's record of events, and the analysis behind `node-daemon why`.
//!
//! **Internal to `node-daemon`.** The stored format and the JSON output are stable; the Rust API is not.
//!
//! | stage | module |
//! |---|---|
//! | subsystems report typed events to messaging | [`event`] |
//! | messaging derives more from the token's timing | [`ring_watch`] |
//! | it gives each its position in the ring's order, and keeps the latest | [`journal`], [`mod@format`] |
//! | a thread writes them to disk | [`files`], the only module with I/O |
//! | the command fetches the records of all members | [`exchange`] |
//! | a pure function finds incidents and their causes | [`analysis`], [`report`] |

#![doc(hidden)]
#![forbid(unsafe_code)]

pub mod analysis;
pub mod event;
pub mod exchange;
pub mod files;
pub mod format;
pub mod journal;
pub mod refusal;
pub mod report;
pub mod ring_watch;
pub use cib_text::secret as secrets;
mod wording;

use std::time::Duration;

/// A duration in the unit of all events.
pub fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}
