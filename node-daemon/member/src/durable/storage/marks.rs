//! Two small files beside the log, for damage that the log cannot show by itself.

use std::sync::Arc;

use super::format::{FRAME, HEADER};
use super::{Disk, File, LogFile};
use crate::durable::Error;

/// Text: why the log must not be used again.
pub(super) const CORRUPT: &str = "corrupt";
/// An offset (8), and the CRC-32 of the log's first 40 bytes and that offset (4), little-endian.
pub(super) const SYNCED: &str = "synced";

pub(super) fn mark_corrupt(disk: &dyn Disk, reason: &str) -> Result<(), Error> {
    let file = disk.create("corrupt.new")?;
    file.write(0, reason.as_bytes())?;
    file.sync()?;
    disk.rename("corrupt.new", CORRUPT)
}

pub(super) fn check_not_corrupt(disk: &dyn Disk) -> Result<(), Error> {
    let Some(file) = disk.open(CORRUPT)? else { return Ok(()) };
    let reason = file.read(0, file.size()?.min(1024))?;
    Err(Error::Corrupt(String::from_utf8_lossy(&reason).into_owned()))
}

/// Where the latest write to the log began. No crash shortens the log beyond that, so a shorter one was truncated.
///
/// An update needs no sync: an old value is still true, and an invalid one is ignored.
pub(super) struct SyncedLength {
    file: Arc<dyn File>,
    /// Ties the value to one log file.
    salt: u32,
}

impl SyncedLength {
    /// Fails if the log is shorter than the stored value.
    pub fn check(disk: &dyn Disk, log: &LogFile) -> Result<SyncedLength, Error> {
        let file = disk.open(SYNCED)?.map_or_else(|| disk.create(SYNCED), Ok)?;
        let stored = file.read(0, file.size()?.min(12))?;
        let mark = SyncedLength { file, salt: crc32fast::hash(&log.file.read(0, HEADER + FRAME)?) };
        match stored.first_chunk().map(|length| u64::from_le_bytes(*length)) {
            Some(length) if length > log.length && stored == mark.encode(length) => {
                Err(Error::Corrupt(format!(
                    "it ends at byte {}, but at least {length} bytes were synced",
                    log.length
                )))
            }
            _ => Ok(mark),
        }
    }

    /// Call it before the log is replaced, because the next one can start with the same snapshot.
    pub fn clear(&self) -> Result<(), Error> {
        self.set(0)?;
        self.file.sync()
    }

    pub fn set(&self, length: u64) -> Result<(), Error> {
        self.file.write(0, &self.encode(length))
    }

    fn encode(&self, length: u64) -> Vec<u8> {
        let mut hasher = crc32fast::Hasher::new_with_initial(self.salt);
        hasher.update(&length.to_le_bytes());
        [&length.to_le_bytes()[..], &hasher.finalize().to_le_bytes()].concat()
    }
}
