//! Atomic replacement of files: a reader sees the old content or the new, even after a crash.
//!
//! ```
//! use cluster_types::files::AtomicFile;
//!
//! let directory = tempfile::tempdir()?;
//! AtomicFile::new(&directory.path().join("key")).mode(0o400).no_replace().write(b"secret")?;
//! # Ok::<(), std::io::Error>(())
//! ```

#![forbid(unsafe_code)]

use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, Write};
#[cfg(unix)]
use std::os::unix::fs::{MetadataExt, OpenOptionsExt, PermissionsExt, fchown};
use std::path::{Path, PathBuf};

use tempfile::{Builder, NamedTempFile};

/// An I/O error with its file.
#[derive(Debug, thiserror::Error)]
#[error("{}: {error}", path.display())]
pub struct FileError {
    /// The file or directory.
    pub path: PathBuf,
    /// What went wrong.
    pub error: io::Error,
}

impl FileError {
    /// For `map_err`.
    pub fn at(path: &Path) -> impl Fn(io::Error) -> FileError + Copy {
        move |error| FileError { path: path.to_owned(), error }
    }
}

/// How a file is written. By default it is synced, replaces an existing one, and only its owner may read it.
/// On Windows it inherits the permissions of its directory.
#[derive(Debug, Clone, Copy)]
#[cfg_attr(not(unix), allow(dead_code, reason = "there are no modes and owners"))]
#[must_use]
pub struct AtomicFile<'p> {
    path: &'p Path,
    mode: u32,
    owner: Option<(u32, u32)>,
    syncs: bool,
    replaces: bool,
}

impl<'p> AtomicFile<'p> {
    /// The directory must exist. A symbolic link at `path` is replaced, not followed.
    pub fn new(path: &'p Path) -> Self {
        AtomicFile { path, mode: 0o600, owner: None, syncs: true, replaces: true }
    }

    /// Sets the permissions, regardless of the umask.
    pub fn mode(self, mode: u32) -> Self {
        AtomicFile { mode, ..self }
    }

    /// Takes the owner, group and permissions of another file.
    #[cfg(unix)]
    pub fn like(self, other: &fs::Metadata) -> Self {
        AtomicFile { mode: other.mode() & 0o777, owner: Some((other.uid(), other.gid())), ..self }
    }

    /// Without modes and owners there is nothing to take.
    #[cfg(not(unix))]
    pub fn like(self, _: &fs::Metadata) -> Self {
        self
    }

    /// Does not wait for the disk, for a file that has to outlive a process but not the host.
    pub fn no_sync(self) -> Self {
        AtomicFile { syncs: false, ..self }
    }

    /// Fails with [`io::ErrorKind::AlreadyExists`] if the file exists.
    pub fn no_replace(self) -> Self {
        AtomicFile { replaces: false, ..self }
    }

    /// Writes the file.
    ///
    /// # Errors
    /// Those of the file system. The old file stays, unless only the sync of the directory failed.
    pub fn write(self, content: &[u8]) -> io::Result<()> {
        self.write_with(|file| file.write_all(content))
    }

    /// Like [`write`](Self::write), with the content from `fill`.
    ///
    /// # Errors
    /// Also that of `fill`.
    pub fn write_with(self, fill: impl FnOnce(&mut File) -> io::Result<()>) -> io::Result<()> {
        let mut options = File::options();
        #[cfg(unix)]
        options.mode(0o600);
        let mut temporary =
            self.temporary(|path| options.write(true).create_new(true).open(path))?;
        let file = temporary.as_file_mut();
        #[cfg(unix)]
        if let Some((user, group)) = self.owner {
            fchown(&*file, Some(user), Some(group))?;
        }
        #[cfg(unix)]
        if self.mode != 0o600 {
            file.set_permissions(fs::Permissions::from_mode(self.mode))?;
        }
        fill(file)?;
        if self.syncs {
            file.sync_all()?;
        }
        self.rename(temporary)
    }

    /// Puts in place what `create` makes at a temporary path, such as a link. `create` must not replace a file, and
    /// is responsible for permissions and for syncing content.
    ///
    /// # Errors
    /// As for [`write_with`](Self::write_with).
    pub fn create_with(self, create: impl FnMut(&Path) -> io::Result<()>) -> io::Result<()> {
        self.rename(self.temporary(create)?)
    }

    fn temporary<T>(
        self,
        create: impl FnMut(&Path) -> io::Result<T>,
    ) -> io::Result<NamedTempFile<T>> {
        Builder::new().prefix(&prefix(self.path)).make_in(directory(self.path), create)
    }

    fn rename<T>(self, temporary: NamedTempFile<T>) -> io::Result<()> {
        // Closed first: a program cannot be executed while it is open for writing.
        let temporary = temporary.into_temp_path();
        if self.replaces {
            let name = temporary.to_path_buf();
            temporary.persist(self.path)?;
            // A rename between two hard links to one file does nothing.
            let _ = fs::remove_file(name);
        } else {
            temporary.persist_noclobber(self.path)?;
        }
        if self.syncs { sync_parent(self.path) } else { Ok(()) }
    }
}

/// Makes the creation, renaming or removal of `path` durable. Does nothing on Windows, where `File` cannot open a
/// directory.
///
/// # Errors
/// When its directory cannot be opened or synced.
pub fn sync_parent(path: &Path) -> io::Result<()> {
    if cfg!(windows) { Ok(()) } else { File::open(directory(path))?.sync_all() }
}

/// Removes the temporary files of killed writers of `path`. No writer may be running.
///
/// # Errors
/// When the directory cannot be read or changed.
pub fn remove_leftovers(path: &Path) -> io::Result<()> {
    let prefix = prefix(path);
    for entry in fs::read_dir(directory(path))? {
        let entry = entry?;
        if entry.file_name().as_encoded_bytes().starts_with(prefix.as_encoded_bytes()) {
            fs::remove_file(entry.path())?;
        }
    }
    Ok(())
}

fn directory(path: &Path) -> &Path {
    path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

fn prefix(path: &Path) -> OsString {
    [".".as_ref(), path.file_name().unwrap_or_default(), ".tmp-".as_ref()].into_iter().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn count(directory: &Path) -> usize {
        fs::read_dir(directory).unwrap().count()
    }

    #[test]
    fn a_failed_write_leaves_only_the_old_file() {
        let scratch = tempfile::tempdir().unwrap();
        let path = scratch.path().join("file");
        let file = AtomicFile::new(&path);
        file.write(b"old").unwrap();
        let full = file
            .write_with(|file| file.write_all(b"n").and(Err(io::ErrorKind::StorageFull.into())));
        assert_eq!(full.unwrap_err().kind(), io::ErrorKind::StorageFull);
        assert_eq!(
            file.no_replace().write(b"new").unwrap_err().kind(),
            io::ErrorKind::AlreadyExists
        );
        assert_eq!((fs::read(&path).unwrap(), count(scratch.path())), (b"old".to_vec(), 1));
    }

    #[test]
    fn a_file_is_private_unless_it_is_given_a_mode() {
        let scratch = tempfile::tempdir().unwrap();
        let path = scratch.path().join("file");
        let mode = |file: AtomicFile| {
            file.write(b"").and_then(|()| path.metadata()).unwrap().mode() & 0o777
        };
        assert_eq!(mode(AtomicFile::new(&path).mode(0o664)), 0o664);
        assert_eq!(mode(AtomicFile::new(&path).like(&path.metadata().unwrap())), 0o664);
        assert_eq!(mode(AtomicFile::new(&path)), 0o600);
    }

    #[test]
    fn overlapping_writers_do_not_mix_their_content() {
        let scratch = tempfile::tempdir().unwrap();
        let path = scratch.path().join("file");
        let file = AtomicFile::new(&path);
        file.write_with(|outer| file.write(b"inner, longer").and(outer.write_all(b"outer")))
            .unwrap();
        assert_eq!(fs::read(&path).unwrap(), b"outer");
    }

    #[test]
    fn no_temporary_file_stays_behind() {
        let scratch = tempfile::tempdir().unwrap();
        let [path, link] = ["file", "link"].map(|name| scratch.path().join(name));
        AtomicFile::new(&path).write(b"").unwrap();
        for _ in 0..2 {
            AtomicFile::new(&link).create_with(|new| fs::hard_link(&path, new)).unwrap();
        }
        AtomicFile::new(&path).temporary(|new| File::create_new(new)).unwrap().keep().unwrap();
        assert_eq!(count(scratch.path()), 3);
        remove_leftovers(&path).unwrap();
        assert_eq!(count(scratch.path()), 2);
    }
}
