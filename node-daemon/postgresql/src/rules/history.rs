//! WAL positions, and the ancestry of timelines.

use serde::{Deserialize, Serialize};

/// A byte position in the WAL.
pub type Lsn = u64;
pub type Timeline = u32;

/// How many timelines a record or a vote holds.
pub const RECENT: usize = 16;

pub fn parse_lsn(text: &str) -> Option<Lsn> {
    let (high, low) = text.split_once('/')?;
    let half = |digits| u32::from_str_radix(digits, 16).ok().map(u64::from);
    Some(half(high)? << 32 | half(low)?)
}

pub fn format_lsn(position: Lsn) -> String {
    format!("{:X}/{:X}", position >> 32, position & 0xFFFF_FFFF)
}

/// PostgreSQL flushes and sends WAL up to the end of a record or of a page, which has at least 1 KiB. In the second
/// case, a crash can leave the last whole record before that position.
pub fn is_end_of_record(flushed: Lsn) -> bool {
    !flushed.is_multiple_of(1024)
}

/// A timeline's ancestors and itself, each with the position at which it begins.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct History(Vec<(Timeline, Lsn)>);

impl History {
    /// Reads the history file of `timeline`. The first timeline has none.
    pub fn parse(timeline: Timeline, file: &str) -> History {
        let (mut entries, mut begin) = (Vec::new(), 0);
        for mut words in file.lines().map(str::split_whitespace) {
            let parent = words.next().and_then(|word| word.parse().ok());
            if let Some((parent, end)) = parent.zip(words.next().and_then(parse_lsn)) {
                entries.push((parent, std::mem::replace(&mut begin, end)));
            }
        }
        entries.push((timeline, begin));
        History(entries)
    }

    pub fn file(&self) -> String {
        let line = |pair: &[(Timeline, Lsn)]| {
            format!("{}\t{}\tno recovery target specified\n", pair[0].0, format_lsn(pair[1].1))
        };
        Vec::from_iter(self.0.windows(2).map(line)).join("\n")
    }

    pub fn timeline(&self) -> Timeline {
        self.0.last().map_or(0, |entry| entry.0)
    }

    pub fn begin(&self) -> Lsn {
        self.0.last().map_or(0, |entry| entry.1)
    }

    pub fn timeline_at(&self, position: Lsn) -> Timeline {
        self.0.iter().rfind(|(_, begin)| *begin <= position).map_or(0, |entry| entry.0)
    }

    /// The history of `timeline` if it is one of these. Otherwise, that of a promotion which had taken its number at the
    /// place where the next of these begins.
    pub fn as_if_promoted(&self, timeline: Timeline) -> Option<History> {
        let index =
            self.0.iter().position(|entry| entry.0 >= timeline).filter(|index| *index > 0)?;
        Some(History([&self.0[..index], &[(timeline, self.0[index].1)]].concat()))
    }

    /// Where each timeline but the first begins.
    pub fn forks(&self) -> impl DoubleEndedIterator<Item = Lsn> {
        self.0.iter().skip(1).map(|entry| entry.1)
    }

    pub fn recent(&self) -> History {
        History(self.0[self.0.len().saturating_sub(RECENT)..].to_vec())
    }

    pub fn up_to(&self, timeline: Timeline) -> Option<History> {
        let index = self.0.iter().position(|entry| entry.0 == timeline)?;
        Some(History(self.0[..=index].to_vec()))
    }

    /// Whether the last timeline of `other` is one of these.
    pub fn includes(&self, other: &History) -> bool {
        other.0.last().is_some_and(|entry| self.0.contains(entry))
    }

    fn end_of(&self, index: usize) -> Lsn {
        self.0.get(index + 1).map_or(Lsn::MAX, |entry| entry.1)
    }
}

/// The WAL that a copy holds.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Wal {
    pub history: History,
    pub end: Lsn,
}

impl Wal {
    pub fn timeline(&self) -> Timeline {
        self.history.timeline()
    }

    /// The position up to which this WAL follows `other`; `None` if they have no timeline in common.
    pub fn shared_with(&self, other: &History) -> Option<Lsn> {
        self.history.0.iter().enumerate().rev().find_map(|(ours, entry)| {
            let theirs = other.0.iter().position(|candidate| candidate == entry)?;
            Some(self.end.min(self.history.end_of(ours)).min(other.end_of(theirs)))
        })
    }

    /// Whether this copy can stream from `other` without a rewind.
    pub fn is_prefix_of(&self, other: &Wal) -> bool {
        self.end <= other.end && self.shared_with(&other.history) == Some(self.end)
    }

    /// The history after a promotion to `timeline`, which may be its own.
    pub fn fork(&self, timeline: Timeline) -> History {
        if timeline == self.timeline() {
            return self.history.recent();
        }
        History([&self.history.0[..], &[(timeline, self.end)]].concat()).recent()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timelines_with_one_number_differ_by_their_begin() {
        let cluster = History::parse(4, "# note\n1\t0/10\treason\n\n2\t1/0\treason\n");
        assert_eq!(History::parse(4, &cluster.file()), cluster);
        assert_eq!(cluster.as_if_promoted(2), cluster.up_to(2));
        assert_eq!(cluster.as_if_promoted(3), Some(History::parse(3, &cluster.file())));
        assert_eq!([15, 16, 1 << 32].map(|position| cluster.timeline_at(position)), [1, 2, 4]);
        for (timeline, file, end, shared) in [
            (1, "", 8, Some(8)),
            (1, "", 99, Some(16)),
            (2, "1 0/8", 99, Some(8)),
            (3, "1 0/10\n2 0/20", 99, Some(32)),
            (4, "1 0/10\n2 1/0", 5 << 32, Some(5 << 32)),
            (9, "", 99, None),
        ] {
            let wal = Wal { history: History::parse(timeline, file), end };
            assert_eq!(wal.shared_with(&cluster), shared, "{wal:?}");
        }
    }
}
