//! Writes a new log file in pieces: the bytes of a snapshot, then entries.

use std::io;
use std::sync::Arc;

use super::format::{Codec, FRAME, HEADER, MAX_SNAPSHOT, Meta, snapshot_head};
use super::image::Extent;
use super::{File, Image, LogFile};
use crate::durable::Error;
use crate::durable::message::{Entry, Part, Position, to_bytes};
use crate::durable::roster::Instance;

/// Bytes between two syncs. One large sync would delay those of the log for longer than the failure timeout.
const SYNC_INTERVAL: u64 = 4 << 20;

pub(in crate::durable) struct Draft {
    log: LogFile,
    synced: u64,
}

impl Draft {
    pub fn new(file: Arc<dyn File>, owner: Instance, start: Position) -> Draft {
        let mut log = LogFile::new(file, Codec::new(owner));
        let offset = HEADER + FRAME + snapshot_head(start, 0).len() as u64;
        log.start_at(start, Extent::of(offset, &[]));
        Draft { log, synced: 0 }
    }

    pub fn last(&self) -> u64 {
        self.log.last
    }

    pub fn image(&self) -> Image {
        self.log.image(self.last())
    }

    pub fn add(&mut self, part: &Part) -> Result<(), Error> {
        match part {
            Part::Snapshot(bytes) => self.add_snapshot(bytes),
            Part::Entries(entries) => {
                self.end_snapshot()?;
                self.log.write(Meta::INCOMPLETE, self.last() + 1, entries)?;
                self.sync_if_due(self.log.length)
            }
        }
    }

    fn add_snapshot(&mut self, bytes: &[u8]) -> Result<(), Error> {
        let extent = &mut self.log.snapshot.1;
        if extent.length + bytes.len() as u64 > MAX_SNAPSHOT {
            return Err(Error::Incompatible("the state exceeds 32 GiB".to_owned()));
        }
        self.log.file.write(extent.end(), bytes)?;
        extent.extend(bytes);
        self.sync_if_due(self.log.snapshot.1.end())
    }

    fn sync_if_due(&mut self, written: u64) -> Result<(), Error> {
        if written < self.synced + SYNC_INTERVAL {
            return Ok(());
        }
        self.synced = written;
        self.log.file.sync()
    }

    /// Writes the first record around the snapshot's bytes, unless that is done.
    fn end_snapshot(&mut self) -> Result<(), Error> {
        let log = &mut self.log;
        if log.length > HEADER {
            return Ok(());
        }
        let (position, extent) = log.snapshot;
        let head = snapshot_head(position, extent.length);
        let tail = to_bytes(&(0u64, Vec::<Entry>::new()));
        log.length = extent.end() + tail.len() as u64;
        let frame =
            log.codec.frame(log.length - HEADER - FRAME, log.checksum(&head, extent, &tail));
        log.file.write(0, &[log.codec.header(), frame, head].concat())?;
        log.file.write(extent.end(), &tail)
    }

    /// Completes and syncs the file.
    pub fn finish(mut self, meta: Meta, entries: &[Entry]) -> Result<LogFile, Error> {
        self.end_snapshot()?;
        self.log.write(meta, self.last() + 1, entries)?;
        self.log.file.sync()?;
        Ok(self.log)
    }
}

/// Adds to the snapshot.
impl io::Write for Draft {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.add_snapshot(bytes).map(|()| bytes.len()).map_err(io::Error::other)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
