//! Options and values that several commands share.

use std::ops::{Deref, RangeInclusive};
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use cluster_configuration::directories::local_state;
pub use understudy_policy::duration::{DurationError, duration};

// The option `--state`. A doc comment would become the description of the commands that include it.
#[derive(Debug, Clone, Args)]
pub(crate) struct StateDirectory {
    /// The local node's state directory [default: $UNDERSTUDY_STATE_DIRECTORY, or /var/lib/understudy]
    #[arg(long, value_name = "DIR", global = true, default_value_os_t = local_state(), hide_default_value = true)]
    pub state: PathBuf,
}

impl Deref for StateDirectory {
    type Target = Path;

    fn deref(&self) -> &Path {
        &self.state
    }
}

/// A parser like [`duration`] for an option with limits.
pub(crate) fn duration_in(
    range: RangeInclusive<Duration>,
) -> impl Fn(&str) -> Result<Duration, DurationError> + Clone {
    move |text| {
        let time = duration(text)?;
        range
            .contains(&time)
            .then_some(time)
            .ok_or_else(|| DurationError::OutOfRange(range.clone()))
    }
}

/// A parser for the token timeout, in milliseconds. A bare number is milliseconds, as in `corosync.conf`.
pub(crate) fn milliseconds_in(
    range: RangeInclusive<u32>,
) -> impl Fn(&str) -> Result<u32, DurationError> + Clone {
    let [least, most] = [range.start(), range.end()].map(|ms| Duration::from_millis((*ms).into()));
    move |text| {
        let unit = if text.parse::<f64>().is_ok() { "ms" } else { "" };
        let time = duration_in(least..=most)(&format!("{text}{unit}"))?;
        u32::try_from(time.as_millis()).map_err(|_| DurationError::Invalid)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_bare_number_depends_on_the_option() {
        let token = milliseconds_in(100..=600_000);
        for (text, ms) in [("500ms", 500), ("8s", 8000), ("1m30s", 90_000), ("10min", 600_000)] {
            assert_eq!(duration(text).unwrap(), Duration::from_millis(ms.into()));
            assert_eq!(token(text).unwrap(), ms);
        }
        assert_eq!(duration("0.5").unwrap(), Duration::from_millis(500));
        assert_eq!(token("5000").unwrap(), 5000);
        assert_eq!(token("5").unwrap_err().to_string(), "expected a duration from 100ms to 600s");
        for text in ["", "0", "-1", "5x", "1 2", "nan", "99d"] {
            assert!(duration(text).is_err() && token(text).is_err(), "{text}");
        }
    }
}
