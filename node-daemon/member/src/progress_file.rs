//! Persists how far a replica's state has advanced, in the file `progress` in its state directory: the version byte 1,
//! then a [`Progress`] as two little-endian `u64`.
//!
//! The file only decides whose copy of the state is newest after all nodes have restarted. It is therefore not synced
//! to disk, and an unreadable file counts as zero.

use std::fs::{File, OpenOptions};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;

use bytes::Buf;

use crate::replication::Progress;

const FORMAT: u8 = 1;

pub(crate) struct ProgressFile {
    file: File,
    pub last: Progress,
}

impl ProgressFile {
    pub fn open(path: &Path) -> io::Result<ProgressFile> {
        let file =
            OpenOptions::new().read(true).write(true).create(true).truncate(false).open(path)?;
        let mut bytes = [0; 17];
        let is_valid = file.read_exact_at(&mut bytes, 0).is_ok() && bytes[0] == FORMAT;
        let mut numbers = &bytes[1..];
        let last = if is_valid { (numbers.get_u64_le(), numbers.get_u64_le()) } else { (0, 0) };
        Ok(ProgressFile { file, last })
    }

    pub fn record(&mut self, progress: Progress) {
        if std::mem::replace(&mut self.last, progress) == progress {
            return;
        }
        let bytes = [&[FORMAT][..], &progress.0.to_le_bytes(), &progress.1.to_le_bytes()].concat();
        if let Err(error) = self.file.write_all_at(&bytes, 0) {
            log::debug!("replica: failed to record the progress of the state: {error}");
        }
    }
}
