//! Persists quorum state across restarts. A crash at any moment leaves either the old or the new value.
//!
//! The only persisted value is the highest expected votes seen so far, used with `expected_votes_tracking`. The file
//! `ev_tracking` has 16 bytes: `uquorum1`, the value, and a CRC-32 of both, little endian. The four-byte files that
//! corosync writes can also be read.

use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};

/// The quorum state that is persisted across restarts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Persistent {
    /// The highest number of expected votes so far; 0 if there is none.
    pub tracking: u32,
}

/// Why the content of the `ev_tracking` file is invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FormatError {
    /// The file is neither 16 bytes long nor 4 bytes (corosync's format).
    #[error("wrong file size: {0} bytes instead of 16 (or 4)")]
    Size(usize),
    /// The file does not start with the magic bytes `uquorum1`.
    #[error("the file does not begin with 'uquorum1'")]
    Magic,
    /// The file's checksum does not match its content.
    #[error("checksum does not match")]
    Checksum,
}

/// An error in loading or saving the persistent quorum state.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// A system call failed.
    #[error("Unable to load ev_tracking file! {path}: {source}")]
    Io {
        /// The path of the file.
        path: PathBuf,
        /// The underlying I/O error.
        source: io::Error,
    },
    /// The file is damaged or has another format.
    #[error(
        "Unable to load ev_tracking file! {path}: {source}; remove the file to reset the tracked expected votes"
    )]
    Format {
        /// The path of the file.
        path: PathBuf,
        /// The format error.
        source: FormatError,
    },
}

const MAGIC: &[u8; 8] = b"uquorum1";
const NAME: &str = "ev_tracking";
const TEMPORARY: &str = "ev_tracking.new";

impl Persistent {
    /// Encodes this state as the content of the `ev_tracking` file.
    #[must_use]
    pub fn encode(&self) -> [u8; 16] {
        let mut bytes = [0; 16];
        bytes[..8].copy_from_slice(MAGIC);
        bytes[8..12].copy_from_slice(&self.tracking.to_le_bytes());
        let sum = crc32fast::hash(&bytes[..12]);
        bytes[12..].copy_from_slice(&sum.to_le_bytes());
        bytes
    }

    /// Parses the content of the `ev_tracking` file.
    ///
    /// # Errors
    /// Fails if the size, magic bytes or checksum are wrong.
    pub fn parse(bytes: &[u8]) -> Result<Persistent, FormatError> {
        if let Ok(native) = <[u8; 4]>::try_from(bytes) {
            return Ok(Persistent { tracking: u32::from_ne_bytes(native) });
        }
        let Ok(bytes) = <[u8; 16]>::try_from(bytes) else {
            return Err(FormatError::Size(bytes.len()));
        };
        let [.., a, b, c, d] = bytes;
        if bytes[..8] != MAGIC[..] {
            return Err(FormatError::Magic);
        }
        if crc32fast::hash(&bytes[..12]) != u32::from_le_bytes([a, b, c, d]) {
            return Err(FormatError::Checksum);
        }
        let [_, _, _, _, _, _, _, _, a, b, c, d, ..] = bytes;
        Ok(Persistent { tracking: u32::from_le_bytes([a, b, c, d]) })
    }
}

/// The operations on a directory that the store needs. A crash may happen before each of them.
pub trait Directory {
    /// Reads at most `limit` bytes of a file; `None` if it does not exist.
    ///
    /// # Errors
    /// Returns the underlying I/O error.
    fn read(&self, name: &str, limit: u64) -> io::Result<Option<Vec<u8>>>;
    /// Creates or truncates a file and writes it, without syncing.
    ///
    /// # Errors
    /// Returns the underlying I/O error.
    fn write(&mut self, name: &str, bytes: &[u8]) -> io::Result<()>;
    /// Makes a file's content durable (`fsync`).
    ///
    /// # Errors
    /// Returns the underlying I/O error.
    fn sync_file(&mut self, name: &str) -> io::Result<()>;
    /// Renames a file, atomically replacing the destination.
    ///
    /// # Errors
    /// Returns the underlying I/O error.
    fn rename(&mut self, from: &str, to: &str) -> io::Result<()>;
    /// Makes the directory entries durable (`fsync` on the directory).
    ///
    /// # Errors
    /// Returns the underlying I/O error.
    fn sync(&mut self) -> io::Result<()>;
}

/// A directory of the file system.
#[derive(Clone, Debug)]
pub struct FileDirectory(PathBuf);

impl FileDirectory {
    /// The directory at `path`, which must exist.
    #[must_use]
    pub fn new(path: &Path) -> Self {
        Self(path.to_owned())
    }
}

impl Directory for FileDirectory {
    fn read(&self, name: &str, limit: u64) -> io::Result<Option<Vec<u8>>> {
        let file = match File::open(self.0.join(name)) {
            Ok(file) => file,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(error),
        };
        let mut bytes = Vec::new();
        file.take(limit).read_to_end(&mut bytes)?;
        Ok(Some(bytes))
    }

    fn write(&mut self, name: &str, bytes: &[u8]) -> io::Result<()> {
        File::create(self.0.join(name))?.write_all(bytes)
    }

    fn sync_file(&mut self, name: &str) -> io::Result<()> {
        File::open(self.0.join(name))?.sync_all()
    }

    fn rename(&mut self, from: &str, to: &str) -> io::Result<()> {
        fs::rename(self.0.join(from), self.0.join(to))
    }

    fn sync(&mut self) -> io::Result<()> {
        File::open(&self.0)?.sync_all()
    }
}

/// Stores a node's persistent quorum state in the file `ev_tracking`. After a crash, the file holds either the previous
/// value or the one that was being saved.
#[derive(Clone, Debug)]
pub struct Store<D> {
    directory: D,
    path: PathBuf,
}

impl Store<FileDirectory> {
    /// The store in a state directory such as `/var/lib/corosync`.
    #[must_use]
    pub fn open(state_dir: &Path) -> Self {
        Self { directory: FileDirectory::new(state_dir), path: state_dir.join(NAME) }
    }
}

impl<D: Directory> Store<D> {
    /// Creates a store that uses the given [`Directory`] implementation.
    #[must_use]
    pub fn on(directory: D) -> Self {
        Self { directory, path: PathBuf::from(NAME) }
    }

    /// The directory that contains the `ev_tracking` file.
    #[must_use]
    pub fn directory(&self) -> &D {
        &self.directory
    }

    /// The value stored last. If there is none, the default is stored and returned.
    ///
    /// # Errors
    /// The file cannot be read or created, or is damaged.
    pub fn load(&mut self) -> Result<Persistent, StoreError> {
        let found = self.directory.read(NAME, 17).map_err(|source| self.io(source))?;
        let Some(bytes) = found else {
            let first = Persistent::default();
            self.save(&first)?;
            return Ok(first);
        };
        Persistent::parse(&bytes)
            .map_err(|source| StoreError::Format { path: self.path.clone(), source })
    }

    /// Saves the quorum state, and returns once it is durable on disk.
    ///
    /// # Errors
    /// Fails on an I/O error; the previously saved value is then kept.
    pub fn save(&mut self, value: &Persistent) -> Result<(), StoreError> {
        let steps = |directory: &mut D| {
            directory.write(TEMPORARY, &value.encode())?;
            directory.sync_file(TEMPORARY)?;
            directory.rename(TEMPORARY, NAME)?;
            directory.sync()
        };
        steps(&mut self.directory).map_err(|source| self.io(source))
    }

    fn io(&self, source: io::Error) -> StoreError {
        StoreError::Io { path: self.path.clone(), source }
    }
}

#[cfg(test)]
mod tests;
