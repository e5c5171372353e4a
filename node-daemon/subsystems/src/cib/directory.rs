//! What the files of a CIB need of a file system, so that a simulated one can take its place.

use std::fmt::Debug;
use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io;
use std::os::unix::fs::{DirBuilderExt, FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use crate::ownership::share;

/// A directory. Changes of its names become durable in the order in which they were made, with
/// [`sync`](Directory::sync) at the latest. Errors are those of the system calls.
pub trait Directory: Debug {
    /// A file of it that is open for writing.
    type File: OpenFile;

    /// Where it is, for messages.
    fn path(&self) -> &Path;
    /// The whole content of a file.
    fn read(&self, name: &str) -> io::Result<Vec<u8>>;
    /// Opens a file, which is made if it is missing and emptied if `truncate` is set.
    fn open(&self, name: &str, truncate: bool) -> io::Result<Self::File>;
    /// Replaces `to` in one step.
    fn rename(&self, from: &str, to: &str) -> io::Result<()>;
    /// Gives a file a second name.
    fn link(&self, from: &str, to: &str) -> io::Result<()>;
    /// Removes one name of a file.
    fn remove(&self, name: &str) -> io::Result<()>;
    /// Makes a directory within; fails if the name is taken.
    fn create_folder(&self, name: &str) -> io::Result<()>;
    /// All names, that of the file written last at the front.
    fn latest_first(&self) -> Vec<String>;
    /// Makes the names durable, not the content of the files.
    fn sync(&self) -> io::Result<()>;
}

/// A file that is open for writing. Any part of what was not synced may be missing after a power cut.
pub trait OpenFile: Debug {
    /// Its length in bytes.
    fn size(&self) -> io::Result<u64>;
    /// Writes all of `bytes`, beginning so many bytes into the file.
    fn write(&self, bytes: &[u8], offset: u64) -> io::Result<()>;
    /// Makes content and length durable, not the name.
    fn sync(&self) -> io::Result<()>;
}

/// A directory of this machine. Its files belong to its owner, and nobody else can read them.
#[derive(Debug)]
pub struct SystemDirectory(PathBuf);

impl SystemDirectory {
    pub(super) fn create(path: &Path) -> io::Result<SystemDirectory> {
        DirBuilder::new().recursive(true).mode(0o750).create(path)?;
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
