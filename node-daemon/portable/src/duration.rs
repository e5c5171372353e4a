//! Durations in options.

use std::ops::RangeInclusive;
use std::time::Duration;

use cib_model::configuration::TimeSpan;

/// An invalid value of an option that takes a duration.
#[derive(Debug, thiserror::Error)]
pub enum DurationError {
    /// It is malformed, zero or longer than 49 days.
    #[error("expected a duration such as 500ms, 90s, 5m or 1h30m, above 0 and up to 49d")]
    Invalid,
    /// It is outside the option's range.
    #[error("expected a duration from {:?} to {:?}", .0.start(), .0.end())]
    OutOfRange(RangeInclusive<Duration>),
}

/// Parses a positive duration in the syntax of policy files. A bare number is seconds.
///
/// # Errors
/// [`DurationError::Invalid`].
pub fn duration(text: &str) -> Result<Duration, DurationError> {
    TimeSpan::from(text).duration().filter(|time| !time.is_zero()).ok_or(DurationError::Invalid)
}
