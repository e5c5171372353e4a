//! The state directory and its files, behind traits that the test cluster implements in memory.

use std::fs::{self, DirBuilder, OpenOptions, TryLockError};
use std::io;
use std::os::unix::fs::{DirBuilderExt, FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::durable::Error;

pub(in crate::durable) trait Disk: Send + Sync {
    fn open(&self, name: &str) -> Result<Option<Arc<dyn File>>, Error>;
    /// An earlier file of this name stays usable through its handles.
    fn create(&self, name: &str) -> Result<Arc<dyn File>, Error>;
    /// Atomic, and durable on return.
    fn rename(&self, from: &str, to: &str) -> Result<(), Error>;
    /// Succeeds if there is no such file.
    fn remove(&self, name: &str) -> Result<(), Error>;
}

/// A crash may lose any of the sectors that were written since the last `sync`. After a failed `sync` they stay
/// readable, but no later `sync` stores them unless they are written again.
pub(in crate::durable) trait File: Send + Sync {
    fn size(&self) -> Result<u64, Error>;
    fn read(&self, offset: u64, length: u64) -> Result<Vec<u8>, Error>;
    fn write(&self, offset: u64, bytes: &[u8]) -> Result<(), Error>;
    fn truncate(&self, size: u64) -> Result<(), Error>;
    fn sync(&self) -> Result<(), Error>;
}

pub(in crate::durable) fn failed(path: &Path) -> impl FnOnce(io::Error) -> Error {
    |error| Error::Storage(path.to_owned(), Arc::new(error))
}

pub(in crate::durable) fn sync_directory(path: &Path) -> Result<(), Error> {
    fs::File::open(path).and_then(|directory| directory.sync_all()).map_err(failed(path))
}

fn writable() -> OpenOptions {
    OpenOptions::new().read(true).write(true).mode(0o600).clone()
}

pub(in crate::durable) struct SystemFile {
    file: fs::File,
    path: PathBuf,
}

impl SystemFile {
    fn open(path: &Path, options: &OpenOptions) -> Result<Arc<dyn File>, Error> {
        let file = options.open(path).map_err(failed(path))?;
        Ok(Arc::new(SystemFile { file, path: path.to_owned() }))
    }

    pub fn read_only(path: &Path) -> Result<Arc<dyn File>, Error> {
        SystemFile::open(path, OpenOptions::new().read(true))
    }

    pub fn create_new(path: &Path) -> Result<Arc<dyn File>, Error> {
        SystemFile::open(path, writable().create_new(true))
    }
}

impl File for SystemFile {
    fn size(&self) -> Result<u64, Error> {
        Ok(self.file.metadata().map_err(failed(&self.path))?.len())
    }

    fn read(&self, offset: u64, length: u64) -> Result<Vec<u8>, Error> {
        let mut bytes = vec![0; length as usize];
        self.file.read_exact_at(&mut bytes, offset).map_err(failed(&self.path))?;
        Ok(bytes)
    }

    fn write(&self, offset: u64, bytes: &[u8]) -> Result<(), Error> {
        self.file.write_all_at(bytes, offset).map_err(failed(&self.path))
    }

    fn truncate(&self, size: u64) -> Result<(), Error> {
        self.file.set_len(size).map_err(failed(&self.path))
    }

    fn sync(&self) -> Result<(), Error> {
        self.file.sync_data().map_err(failed(&self.path))
    }
}

pub(in crate::durable) struct Directory {
    path: PathBuf,
    _lock: fs::File,
}

impl Directory {
    pub fn lock(path: &Path) -> Result<Directory, Error> {
        let absolute = std::path::absolute(path).map_err(failed(path))?;
        let missing = absolute.ancestors().take_while(|ancestor| !ancestor.exists()).count();
        DirBuilder::new().recursive(true).mode(0o700).create(path).map_err(failed(path))?;
        let lock = writable().create(true).truncate(true).open(path.join(super::LOCK));
        let lock = lock.map_err(failed(path))?;
        match lock.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => return Err(Error::Locked(path.to_owned())),
            Err(TryLockError::Error(error)) => return Err(failed(path)(error)),
        }
        // The directory itself too, because a killed process may have renamed a file in it.
        absolute.ancestors().take(1 + missing).try_for_each(sync_directory)?;
        Ok(Directory { path: path.to_owned(), _lock: lock })
    }
}

impl Disk for Directory {
    fn open(&self, name: &str) -> Result<Option<Arc<dyn File>>, Error> {
        match SystemFile::open(&self.path.join(name), &writable()) {
            Err(Error::Storage(_, error)) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            result => result.map(Some),
        }
    }

    fn create(&self, name: &str) -> Result<Arc<dyn File>, Error> {
        self.remove(name)?;
        SystemFile::create_new(&self.path.join(name))
    }

    fn rename(&self, from: &str, to: &str) -> Result<(), Error> {
        let to = self.path.join(to);
        fs::rename(self.path.join(from), &to).map_err(failed(&to))?;
        sync_directory(&self.path)
    }

    fn remove(&self, name: &str) -> Result<(), Error> {
        let path = self.path.join(name);
        match fs::remove_file(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            result => result.map_err(failed(&path)),
        }
    }
}
