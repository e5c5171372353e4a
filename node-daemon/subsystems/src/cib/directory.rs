//! The file system operations that CIB storage needs, as traits so that tests can simulate a disk.

use std::fmt::Debug;
use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io;
use std::os::unix::fs::{DirBuilderExt, FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use crate::ownership::share;

/// A directory that holds CIB files. Changes to its entries become durable in the order in which they were made, at the
/// latest with [`sync`](Directory::sync). Errors are those of the system calls.
pub trait Directory: Debug {
    /// A file in this directory that is open for writing.
    type File: OpenFile;

    /// The path of the directory, for log and error messages.
    fn path(&self) -> &Path;
    /// The whole content of a file.
    fn read(&self, name: &str) -> io::Result<Vec<u8>>;
    /// Opens a file for writing, creating it if it is missing and emptying it if `truncate` is set.
    fn open(&self, name: &str, truncate: bool) -> io::Result<Self::File>;
    /// Renames `from` to `to`, replacing `to` atomically.
    fn rename(&self, from: &str, to: &str) -> io::Result<()>;
    /// Creates a hard link to a file.
    fn link(&self, from: &str, to: &str) -> io::Result<()>;
    /// Unlinks a file.
    fn remove(&self, name: &str) -> io::Result<()>;
    /// Creates a subdirectory; fails if the name exists.
    fn create_folder(&self, name: &str) -> io::Result<()>;
    /// The names of all entries, most recently modified first.
    fn latest_first(&self) -> Vec<String>;
    /// Makes the directory entries durable (`fsync`), but not the contents of the files.
    fn sync(&self) -> io::Result<()>;
}

/// A file that is open for writing. After a power failure, any part of the unsynced data may be missing.
pub trait OpenFile: Debug {
    /// The length of the file in bytes.
    fn size(&self) -> io::Result<u64>;
    /// Writes all of `bytes` at byte `offset`.
    fn write(&self, bytes: &[u8], offset: u64) -> io::Result<()>;
    /// Makes the file's content and length durable, but not its directory entry.
    fn sync(&self) -> io::Result<()>;
}

/// A directory on the real file system. Its files belong to the directory's owner, and no other user can read them.
#[derive(Debug)]
pub struct SystemDirectory(pub(super) PathBuf);

impl SystemDirectory {
    pub(super) fn create(path: &Path) -> io::Result<SystemDirectory> {
        if !path.is_dir() {
            DirBuilder::new().recursive(true).mode(0o750).create(path)?;
        }
        Ok(SystemDirectory(path.to_owned()))
    }
}

impl Directory for SystemDirectory {
    type File = File;

    fn path(&self) -> &Path {
        &self.0
    }

    fn read(&self, name: &str) -> io::Result<Vec<u8>> {
        fs::read(self.0.join(name))
    }

    fn open(&self, name: &str, truncate: bool) -> io::Result<File> {
        let mut options = OpenOptions::new();
        options.write(true).create(true).truncate(truncate).mode(0o600);
        let file = options.open(self.0.join(name))?;
        share(&file, &self.0)?;
        Ok(file)
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        fs::rename(self.0.join(from), self.0.join(to))
    }

    fn link(&self, from: &str, to: &str) -> io::Result<()> {
        fs::hard_link(self.0.join(from), self.0.join(to))
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        fs::remove_file(self.0.join(name))
    }

    fn create_folder(&self, name: &str) -> io::Result<()> {
        DirBuilder::new().mode(0o750).create(self.0.join(name))
    }

    fn latest_first(&self) -> Vec<String> {
        let dated = |entry: fs::DirEntry| {
            Some((entry.metadata().ok()?.modified().ok()?, entry.file_name().into_string().ok()?))
        };
        let entries = fs::read_dir(&self.0).into_iter().flatten().flatten();
        let mut found: Vec<_> = entries.filter_map(dated).collect();
        found.sort();
        found.into_iter().rev().map(|(_, name)| name).collect()
    }

    fn sync(&self) -> io::Result<()> {
        File::open(&self.0)?.sync_all()
    }
}

impl OpenFile for File {
    fn size(&self) -> io::Result<u64> {
        Ok(self.metadata()?.len())
    }

    fn write(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.write_all_at(bytes, offset)
    }

    fn sync(&self) -> io::Result<()> {
        self.sync_data()
    }
}
