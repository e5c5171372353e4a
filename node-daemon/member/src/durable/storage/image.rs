//! An image of the state: the stored snapshot and the committed entries after it, streamed from the log file.
//!
//! Restarts, transfers to other nodes and backups all use an image, so none of them serializes the state or holds its
//! bytes in memory. An image stays readable while the log grows or is compacted.

use std::cell::OnceCell;
use std::io::{self, Read};
use std::ops::RangeInclusive;
use std::sync::Arc;

use bytes::{Buf, Bytes};
use crc32fast::Hasher;

use super::File;
use crate::durable::Error;
use crate::durable::message::{Entry, Part, Position};
use crate::durable::replicated::undecodable;

/// Bytes that are read, written or sent at a time.
pub(in crate::durable) const CHUNK: u64 = 256 << 10;

/// A range of a file. Its checksum is compared at each read, so that later damage is never passed on.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Extent {
    pub offset: u64,
    pub length: u64,
    pub checksum: u32,
}

impl Extent {
    pub fn of(offset: u64, bytes: &[u8]) -> Extent {
        Extent { offset, length: bytes.len() as u64, checksum: crc32fast::hash(bytes) }
    }

    pub fn measure(file: &dyn File, offset: u64, length: u64) -> Result<Extent, Error> {
        let mut extent = Extent::of(offset, &[]);
        while extent.length < length {
            extent.extend(&file.read(extent.end(), CHUNK.min(length - extent.length))?);
        }
        Ok(extent)
    }

    pub fn extend(&mut self, bytes: &[u8]) {
        let mut hasher = Hasher::new_with_initial(self.checksum);
        hasher.update(bytes);
        (self.length, self.checksum) = (self.length + bytes.len() as u64, hasher.finalize());
    }

    pub fn end(&self) -> u64 {
        self.offset + self.length
    }

    fn check(&self, checksum: u32) -> Result<(), Error> {
        if checksum == self.checksum {
            return Ok(());
        }
        Err(Error::Corrupt(format!("bytes {} to {} are damaged", self.offset, self.end())))
    }
}

/// The bytes of a snapshot. If any is damaged, an error takes the place of the last chunk.
#[derive(Clone)]
pub(in crate::durable) struct Chunks {
    file: Arc<dyn File>,
    whole: Extent,
    done: Extent,
}

impl Chunks {
    pub(super) fn new(file: Arc<dyn File>, whole: Extent) -> Chunks {
        Chunks { file, whole, done: Extent::of(whole.offset, &[]) }
    }

    pub fn read(&mut self) -> Result<Option<Bytes>, Error> {
        let left = self.whole.length - self.done.length;
        if left == 0 {
            return Ok(None);
        }
        let bytes = self.file.read(self.done.end(), left.min(CHUNK))?;
        self.done.extend(&bytes);
        if left <= CHUNK {
            self.whole.check(self.done.checksum)?;
        }
        Ok(Some(bytes.into()))
    }

    /// Reads `start` and then the remaining chunks. An error of the file is also stored in `error`.
    pub fn stream(&self, start: Bytes, error: &OnceCell<Error>) -> impl Read {
        Stream { chunks: self.clone(), current: start, error }
    }
}

struct Stream<'e> {
    chunks: Chunks,
    current: Bytes,
    error: &'e OnceCell<Error>,
}

impl Read for Stream<'_> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        if self.current.is_empty() {
            let next = self.chunks.read().inspect_err(|error| drop(self.error.set(error.clone())));
            self.current = next.map_err(io::Error::other)?.unwrap_or_default();
        }
        (&mut self.current).reader().read(into)
    }
}

/// Consecutive entries.
pub(in crate::durable) struct EntryReader {
    file: Arc<dyn File>,
    /// The indices to take from each record.
    records: std::vec::IntoIter<(RangeInclusive<u64>, Extent)>,
}

impl EntryReader {
    pub(super) fn new(file: Arc<dyn File>, records: Vec<(RangeInclusive<u64>, Extent)>) -> Self {
        EntryReader { file, records: records.into_iter() }
    }

    /// The entries of about one chunk of records.
    pub fn read(&mut self) -> Result<Option<Vec<Entry>>, Error> {
        let (mut all, mut size) = (Vec::new(), 0);
        while size < CHUNK
            && let Some((wanted, extent)) = self.records.next()
        {
            let bytes = self.file.read(extent.offset, extent.length)?;
            extent.check(crc32fast::hash(&bytes))?;
            let (first, entries): (u64, Vec<Entry>) =
                postcard::from_bytes(&bytes).map_err(|why| undecodable("a record", why))?;
            let indexed = entries.into_iter().zip(first..u64::MAX);
            all.extend(indexed.filter(|(_, index)| wanted.contains(index)).map(|(entry, _)| entry));
            size += extent.length;
        }
        Ok((size > 0).then_some(all))
    }
}

pub(in crate::durable) struct Image {
    /// Of the snapshot.
    pub start: Position,
    /// Of the state that the whole image gives.
    pub end: Position,
    pub snapshot: Chunks,
    pub entries: EntryReader,
}

impl Image {
    pub fn read(&mut self) -> Result<Option<Part>, Error> {
        match self.snapshot.read()? {
            Some(bytes) => Ok(Some(Part::Snapshot(bytes))),
            None => Ok(self.entries.read()?.map(Part::Entries)),
        }
    }
}
