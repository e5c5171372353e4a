//! A node's record in memory. Queries are answered from here, so that messaging never reads the disk while it runs.

use std::collections::VecDeque;
use std::sync::Arc;

use cluster_types::log;
use serde::{Deserialize, Serialize};

use crate::event::{Entry, Event};
use crate::format;

/// The bound of each stream in memory, and of each file, in bytes.
pub const MAX_BYTES: usize = 1 << 20;
/// The ring carries a page between other messages, so it is small.
const PAGE_BYTES: usize = 32 << 10;
/// A longer entry is dropped. Its page must fit into one message of the ring.
const MAX_LINE: usize = 96 << 10;

/// Frequent events have a bound of their own, so that they cannot displace an incident.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Stream {
    /// Synced to disk at once: the node may be about to be fenced.
    Incidents,
    /// Configuration changes and slow operations. Synced with the next entry of the other stream.
    Routine,
}

impl Stream {
    /// In the order of their discriminants.
    pub const ALL: [Stream; 2] = [Stream::Incidents, Stream::Routine];

    fn of(event: &Event) -> Stream {
        match event {
            Event::ConfigurationChanged(_) | Event::SlowOperation(_) => Stream::Routine,
            _ => Stream::Incidents,
        }
    }
}

/// Takes each new line to storage. It must not block.
pub type Sink = Box<dyn FnMut(Stream, Arc<str>) + Send>;

/// The latest lines of both streams.
#[derive(Default)]
pub struct Journal {
    streams: [Lines; 2],
    sink: Option<Sink>,
}

#[derive(Default)]
struct Lines {
    lines: VecDeque<Arc<str>>,
    bytes: usize,
    evicted: u64,
}

impl Lines {
    fn push(&mut self, line: Arc<str>) {
        self.bytes += line.len();
        self.lines.push_back(line);
        while self.bytes > MAX_BYTES {
            self.bytes -= self.lines.pop_front().map_or(0, |oldest| oldest.len());
            self.evicted += 1;
        }
    }
}

impl Journal {
    /// Continues the stored text of each stream, given in the order of [`Stream::ALL`].
    pub fn new(stored: &[String; 2], sink: Sink) -> Journal {
        let mut journal = Journal { sink: Some(sink), ..Journal::default() };
        for (lines, text) in journal.streams.iter_mut().zip(stored) {
            let intact = |line: &&str| line.len() < MAX_LINE && format::verify(line).is_some();
            text.lines().filter(intact).for_each(|line| lines.push(format!("{line}\n").into()));
        }
        journal
    }

    /// Adds an entry, and evicts the oldest ones at the bound.
    pub fn append(&mut self, entry: &Entry) {
        let line: Arc<str> = format::encode(entry).into();
        if line.len() > MAX_LINE {
            return log::warn!("events: dropped an event of {} bytes: too long", line.len());
        }
        let stream = Stream::of(&entry.event);
        if let Some(sink) = &mut self.sink {
            sink(stream, line.clone());
        }
        self.streams[stream as usize].push(line);
    }

    /// Some lines from number `from` on, and the number of the next one if there are more.
    pub fn page(&self, stream: Stream, from: u64) -> (String, Option<u64>) {
        let Lines { lines, evicted, .. } = &self.streams[stream as usize];
        let skipped = usize::try_from(from.saturating_sub(*evicted)).unwrap_or(usize::MAX);
        let mut text = String::new();
        for (index, line) in lines.iter().enumerate().skip(skipped) {
            if text.len() >= PAGE_BYTES {
                return (text, Some(evicted + index as u64));
            }
            text.push_str(line);
        }
        (text, None)
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::event::{Position, SlowOperation};

    pub(crate) fn entry(serial: u64, event: Event) -> Entry {
        let (node, position) = ("anna".to_owned(), Position::default());
        Entry { node, run: 1, serial, position, uptime_ms: 0, wall_ms: 0, event }
    }

    fn serials(journal: &Journal, stream: Stream) -> Vec<u64> {
        let (mut serials, mut next) = (Vec::new(), Some(0));
        while let Some(from) = next {
            let page = journal.page(stream, from);
            serials.extend(format::decode(&page.0).map(|entry| entry.serial));
            next = page.1;
        }
        serials
    }

    #[test]
    fn a_flood_of_routine_events_is_bounded_and_displaces_no_incident() {
        let mut journal = Journal::default();
        journal.append(&entry(0, Event::TokenOverdue));
        let (resource, action) = ("r".repeat(4000), "monitor".to_owned());
        let slow = SlowOperation { resource, action, duration_ms: 3, timeout_ms: 4 };
        for serial in 1..=400 {
            journal.append(&entry(serial, Event::SlowOperation(slow.clone())));
        }
        assert_eq!(serials(&journal, Stream::Incidents), [0]);
        let kept = serials(&journal, Stream::Routine);
        assert!(kept.len() > 200 && kept.len() * 4000 < MAX_BYTES, "{}", kept.len());
        assert_eq!(kept, (kept[0]..=400).collect::<Vec<_>>());
        assert_eq!(journal.page(Stream::Routine, u64::MAX), (String::new(), None));
    }
}
