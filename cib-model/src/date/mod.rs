//! Dates, times and durations: the part of ISO 8601 that the CIB uses.
//!
//! Nothing here reads a clock. Where the result depends on the current time (a text with only a
//! time of day, or without an offset from UTC), *now* is an argument.
//!
//! ```
//! use cib_model::date::{DateTime, Duration};
//!
//! let now = DateTime::from_epoch(1_700_000_000, 3600);
//! let start = DateTime::parse("2024-01-31 12:00Z", now)?;
//! let end = start + Duration::parse("P1M")?;
//! assert_eq!(end.to_string(), "2024-02-29 12:00:00Z");
//! assert_eq!(end.epoch(), 1_709_208_000);
//! # Ok::<(), cib_model::date::DateError>(())
//! ```

mod calendar;
mod datetime;
mod duration;
mod parse;

pub use datetime::Zone;
pub use datetime::{DateTime, IsoWeek};
pub use duration::Duration;

use thiserror::Error;

/// Error for text that is not a valid date, time or duration.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum DateError {
    /// Not a date and time.
    #[error("'{0}' is not a date and time; write for example 2024-02-29 10:11:12Z")]
    NotADate(String),
    /// Not an ISO 8601 duration in whole numbers.
    #[error("'{0}' is not a duration; write for example P1M2D or PT30M, without fractions")]
    NotADuration(String),
}

/// Seconds of a day.
pub(crate) const DAY: i64 = 86_400;
