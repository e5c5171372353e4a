//! A roll's files on one node. Only the node's user can read them.

use std::fs::{self, DirBuilder, File, OpenOptions, TryLockError};
use std::io::{self, ErrorKind, Read, Seek, SeekFrom};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use cluster_types::files::AtomicFile;
use serde::Serialize;
use serde::de::DeserializeOwned;

/// The command, until the roll is over.
pub const COMMAND: &str = "command";
/// The last revision of the record.
pub const RESULT: &str = "result";
/// Locked by a driver.
pub const DRIVER: &str = "driver";
/// What the driver waits for.
pub const WAITING: &str = "waiting";
/// Most bytes of output in one answer, which JSON may make six times as long.
const CHUNK: u64 = 32 << 10;

/// The directory of one roll.
pub struct Files(PathBuf);

impl Files {
    pub fn of(state: &Path, roll: u64) -> Files {
        Files(state.join("roll").join(format!("{roll:x}")))
    }

    /// The directories of all rolls.
    pub fn all(state: &Path) -> io::Result<Vec<Files>> {
        let entries = optional(fs::read_dir(state.join("roll")))?.into_iter().flatten();
        entries.map(|entry| Ok(Files(entry?.path()))).collect()
    }

    /// Deletes the files of all other rolls.
    pub fn only(state: &Path, roll: u64) -> io::Result<Files> {
        let own = Files::of(state, roll);
        let mut others = Files::all(state)?.into_iter().filter(|files| files.0 != own.0);
        others.try_for_each(|files| fs::remove_dir_all(files.0))?;
        Ok(own)
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.0.join(name)
    }

    pub fn append(&self, name: &str) -> io::Result<File> {
        DirBuilder::new().recursive(true).mode(0o700).create(&self.0)?;
        OpenOptions::new().append(true).create(true).mode(0o600).open(self.path(name))
    }

    /// Replaces a file atomically and durably.
    pub fn write(&self, name: &str, value: &impl Serialize) -> io::Result<()> {
        DirBuilder::new().recursive(true).mode(0o700).create(&self.0)?;
        AtomicFile::new(&self.path(name)).write(&serde_json::to_vec(value)?)?;
        self.0.ancestors().take(2).try_for_each(cluster_types::files::sync_parent)
    }

    pub fn read<T: DeserializeOwned>(&self, name: &str) -> io::Result<Option<T>> {
        let Some(bytes) = optional(fs::read(self.path(name)))? else { return Ok(None) };
        // The parser's message may quote the command.
        let invalid = |_| io::Error::other(format!("{} is damaged", self.path(name).display()));
        serde_json::from_slice(&bytes).map(Some).map_err(invalid)
    }

    pub fn remove(&self, name: &str) -> io::Result<()> {
        optional(fs::remove_file(self.path(name))).map(drop)
    }

    /// Waits for a lock, which lasts until the file is closed.
    pub fn lock(&self, name: &str) -> io::Result<File> {
        let file = self.append(name)?;
        file.lock()?;
        Ok(file)
    }

    pub fn is_locked(&self, name: &str) -> io::Result<bool> {
        match optional(File::open(self.path(name)))?.map(|file| file.try_lock_shared()) {
            Some(Err(TryLockError::WouldBlock)) => Ok(true),
            Some(Err(TryLockError::Error(error))) => Err(error),
            _ => Ok(false),
        }
    }

    /// A part of a file, and the offset after it.
    pub fn chunk(&self, name: &str, offset: u64) -> io::Result<(Vec<u8>, u64)> {
        let mut bytes = Vec::new();
        if let Some(mut file) = optional(File::open(self.path(name)))? {
            file.seek(SeekFrom::Start(offset))?;
            file.take(CHUNK).read_to_end(&mut bytes)?;
        }
        let end = offset.saturating_add(bytes.len() as u64);
        Ok((bytes, end))
    }
}

fn optional<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}
