//! Limits how often the same warning or error is logged, and counts what is left out.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use log::Level;

/// A line is logged at most [`BURST`] times in this period.
const PERIOD: Duration = Duration::from_secs(60);
const BURST: u64 = 10;
/// Distinct lines that are tracked in a period. Further ones are never suppressed.
const MAX_LINES: usize = 256;

/// Level, target and text.
pub(super) type Line = (Level, String, String);

#[derive(Debug, Default)]
pub(super) struct Repeats {
    since: Option<Instant>,
    counts: BTreeMap<Line, u64>,
}

impl Repeats {
    /// Counts a line, and returns whether to log it.
    pub fn admit(&mut self, now: Instant, line: Line) -> bool {
        self.since.get_or_insert(now);
        if self.counts.len() >= MAX_LINES && !self.counts.contains_key(&line) {
            return true;
        }
        let count = self.counts.entry(line).or_default();
        *count += 1;
        *count <= BURST
    }

    pub fn is_due(&self, now: Instant) -> bool {
        self.since.is_some_and(|since| now.duration_since(since) >= PERIOD)
    }

    /// Ends the period. Returns a summary for each line that was suppressed.
    pub fn take_summaries(&mut self) -> Vec<Line> {
        let suppressed = std::mem::take(self).counts.into_iter().filter(|(_, n)| *n > BURST);
        let summary = |((level, target, text), count): (Line, u64)| {
            (level, target, format!("{text} (repeated {} more times)", count - BURST))
        };
        suppressed.map(summary).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn repeats_beyond_a_burst_are_counted_and_other_lines_pass() {
        let line = |text: &str| (Level::Warn, "cpg".to_owned(), text.to_owned());
        let (mut repeats, start) = (Repeats::default(), Instant::now());
        assert_eq!((0..25).filter(|_| repeats.admit(start, line("link down"))).count(), 10);
        assert!(repeats.admit(start, line("disk full")));
        assert!(!repeats.is_due(start) && repeats.is_due(start + PERIOD));
        assert_eq!(repeats.take_summaries(), [line("link down (repeated 15 more times)")]);
        assert!(repeats.admit(start + PERIOD, line("link down")));
    }
}
