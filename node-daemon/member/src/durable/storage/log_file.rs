//! One log file, with an index of where its snapshot and its entries are.

use std::io;
use std::ops::RangeInclusive;
use std::sync::Arc;

use crc32fast::Hasher;

use super::File;
use super::format::{Codec, FRAME, HEADER, Head, MAX_HEAD, Meta, could_seem_torn};
use super::image::{CHUNK, Chunks, EntryReader, Extent, Image};
use crate::durable::Error;
use crate::durable::message::{Entry, Position, to_bytes};
use crate::durable::replicated::undecodable;

/// The file grows by this many zeros at a time, so that most syncs have no metadata to write.
const GROWTH: u64 = 256 << 10;

pub(in crate::durable) struct LogFile {
    pub(super) file: Arc<dyn File>,
    pub(super) codec: Codec,
    /// That of the last record.
    pub meta: Meta,
    /// The end of the last record.
    pub(super) length: u64,
    allocated: u64,
    /// The start of the last record that `read` found.
    last_read: u64,
    /// At index 0 and empty until the node has joined a cluster.
    pub(super) snapshot: (Position, Extent),
    /// The first index of each record with entries. A record replaces the entries from that index on.
    records: Vec<(u64, Extent)>,
    /// The first entry of each term after the snapshot.
    terms: Vec<Position>,
    pub last: u64,
}

impl LogFile {
    pub(super) fn new(file: Arc<dyn File>, codec: Codec) -> LogFile {
        let (meta, snapshot, records, terms) = Default::default();
        let (length, allocated) = (HEADER, 0);
        LogFile {
            file,
            codec,
            meta,
            length,
            allocated,
            last_read: HEADER,
            snapshot,
            records,
            terms,
            last: 0,
        }
    }

    /// Checks and indexes a file. Also returns how many bytes a torn write has left after the last record.
    pub fn read(file: Arc<dyn File>) -> Result<(LogFile, usize), Error> {
        let size = file.size()?;
        let codec = Codec::from_header(&file.read(0, size.min(HEADER))?)?;
        let mut log = LogFile::new(file, codec);
        while log.read_record(size)? {}
        let damaged = Error::Corrupt(format!("the record at byte {} is damaged", log.length));
        if log.length == HEADER {
            return Err(damaged);
        }
        let rest = log.file.read(log.length, size - log.length)?;
        let is_clean = rest == vec![0; rest.len()];
        if !is_clean && !codec.is_torn(log.length, &rest) {
            return Err(damaged);
        }
        if !(log.snapshot.0.index..=log.last).contains(&log.meta.commit) {
            return Err(Error::Corrupt("committed entries are missing".to_owned()));
        }
        let torn = if is_clean { None } else { rest.iter().rposition(|byte| *byte != 0) };
        Ok((log, torn.map_or(0, |last| last + 1)))
    }

    /// False if no valid record follows.
    fn read_record(&mut self, size: u64) -> Result<bool, Error> {
        let start = self.file.read(self.length, (size - self.length).min(FRAME + MAX_HEAD))?;
        let Some((length, checksum)) = self.codec.parse_frame(&start) else { return Ok(false) };
        let Ok((head, after)) = postcard::take_from_bytes::<Head>(&start[FRAME as usize..]) else {
            return Ok(false);
        };
        let head_end = start.len() - after.len();
        let (offset, end) =
            (self.length + head_end as u64, length.saturating_add(self.length + FRAME));
        let snapshot_size = head.snapshot.map_or(0, |(_, size)| size);
        if end > size || offset.saturating_add(snapshot_size) > end {
            return Ok(false);
        }
        let snapshot = Extent::measure(&*self.file, offset, snapshot_size)?;
        let tail = self.file.read(snapshot.end(), end - snapshot.end())?;
        if self.checksum(&start[FRAME as usize..head_end], snapshot, &tail) != checksum {
            return Ok(false);
        }
        if let Some((position, _)) = head.snapshot {
            self.start_at(position, snapshot);
        }
        let (first, entries): (u64, Vec<Entry>) =
            postcard::from_bytes(&tail).map_err(|why| undecodable("a record", why))?;
        self.index(first, &entries, Extent::of(snapshot.end(), &tail))?;
        (self.meta, self.last_read, self.length) = (head.meta, self.length, end);
        Ok(true)
    }

    /// Drops a torn write, and makes the records that `read` found durable.
    ///
    /// After a failed sync, Linux keeps the new bytes in the page cache but marks them clean, so another sync would skip
    /// them. Only the last record can be affected, because none is appended until its predecessor is durable. It is
    /// rewritten with the same bytes, so a crash meanwhile damages nothing.
    pub(super) fn recover(&mut self) -> Result<(), Error> {
        let end = self.length;
        self.file.truncate(end)?;
        for offset in (self.last_read..end).step_by(CHUNK as usize) {
            self.file.write(offset, &self.file.read(offset, CHUNK.min(end - offset))?)?;
        }
        self.file.sync()?;
        // Clean pages may have been evicted since the record was checked.
        self.length = self.last_read;
        if self.read_record(end)? {
            return Ok(());
        }
        Err(Error::system(io::Error::other(
            "the log's last record was lost during recovery; start the node again",
        )))
    }

    pub(super) fn checksum(&self, head: &[u8], snapshot: Extent, tail: &[u8]) -> u32 {
        let mut hasher = self.codec.hasher(head);
        hasher.combine(&Hasher::new_with_initial_len(snapshot.checksum, snapshot.length));
        hasher.update(tail);
        hasher.finalize()
    }

    pub(super) fn start_at(&mut self, position: Position, snapshot: Extent) {
        (self.snapshot, self.last) = ((position, snapshot), position.index);
        (self.records, self.terms) = Default::default();
    }

    fn index(&mut self, first: u64, entries: &[Entry], extent: Extent) -> Result<(), Error> {
        if entries.is_empty() {
            return Ok(());
        }
        if first <= self.snapshot.0.index || first - 1 > self.last {
            return Err(Error::Corrupt(format!("entry {first} follows entry {}", self.last)));
        }
        self.records.truncate(self.records.partition_point(|(index, _)| *index < first));
        self.records.push((first, extent));
        self.terms.truncate(self.terms.partition_point(|start| start.index < first));
        for (entry, index) in entries.iter().zip(first..u64::MAX) {
            if self.terms.last().is_none_or(|start| start.term != entry.term) {
                self.terms.push(Position { index, term: entry.term });
            }
            self.last = index;
        }
        Ok(())
    }

    /// Adds a record without syncing it. Returns whether damage to it could pass for a torn write.
    pub(super) fn write(
        &mut self,
        meta: Meta,
        first: u64,
        entries: &[Entry],
    ) -> Result<bool, Error> {
        let (head, tail) = (to_bytes(&Head { meta, snapshot: None }), to_bytes(&(first, entries)));
        let checksum = self.checksum(&head, Extent::default(), &tail);
        let frame = self.codec.frame((head.len() + tail.len()) as u64, checksum);
        let (offset, record) = (self.length, [&frame[..], &head, &tail].concat());
        self.index(first, entries, Extent::of(offset + FRAME + head.len() as u64, &tail))?;
        self.file.write(offset, &record)?;
        (self.meta, self.length) = (meta, offset + record.len() as u64);
        Ok(could_seem_torn(offset, &record))
    }

    /// Adds a record durably. If damage to it could pass for a torn write, another follows, so that it is not the last.
    pub(super) fn append(
        &mut self,
        meta: Meta,
        first: u64,
        entries: &[Entry],
    ) -> Result<(), Error> {
        let is_ambiguous = self.write(meta, first, entries)?;
        if self.length > self.allocated {
            self.file.write(self.length, &vec![0; GROWTH as usize])?;
            self.allocated = self.length + GROWTH;
        }
        self.file.sync()?;
        if is_ambiguous {
            self.write(meta, 0, &[])?;
            self.file.sync()?;
        }
        Ok(())
    }

    /// For the snapshot's index and later ones.
    pub fn position(&self, index: u64) -> Position {
        let started = &self.terms[..self.terms.partition_point(|start| start.index <= index)];
        Position { index, term: started.last().unwrap_or(&self.snapshot.0).term }
    }

    /// Reads these entries, or only the records with the first `limit` bytes of them.
    pub(super) fn entries(&self, indices: RangeInclusive<u64>, limit: u64) -> EntryReader {
        let from = self.records.partition_point(|(first, _)| first <= indices.start());
        let (mut parts, mut size) = (Vec::new(), 0);
        for at in from.saturating_sub(1)..self.records.len() {
            let (first, extent) = self.records[at];
            let last = self.records.get(at + 1).map_or(self.last, |(next, _)| next - 1);
            let wanted = first.max(*indices.start())..=last.min(*indices.end());
            if wanted.is_empty() || size > limit {
                break;
            }
            size += extent.length;
            parts.push((wanted, extent));
        }
        EntryReader::new(self.file.clone(), parts)
    }

    /// The image of the state at a committed index.
    pub fn image(&self, index: u64) -> Image {
        let (start, extent) = self.snapshot;
        Image {
            start,
            end: self.position(index),
            snapshot: Chunks::new(self.file.clone(), extent),
            entries: self.entries(start.index + 1..=index, u64::MAX),
        }
    }
}
