//! The files in a node's state directory: the Raft log `log`, its temporary replacement `log.new` during a rewrite, and
//! the lock file `lock`.

use std::fs::{self, DirBuilder, File, OpenOptions, TryLockError};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::Disk;
use crate::durable::Error;

/// The file grows by this many zeros at a time, so that most syncs have no metadata to write.
const GROWTH: u64 = 256 << 10;

pub(in crate::durable) struct Directory {
    path: PathBuf,
    _lock: File,
    log: Option<File>,
    /// End of the last record, and of the file.
    length: u64,
    allocated: u64,
}

fn failed(path: &Path) -> impl FnOnce(io::Error) -> Error {
    |error| Error::Storage(path.to_owned(), Arc::new(error))
}

fn create(path: &Path) -> io::Result<File> {
    OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(path)
}

fn create_directory(path: &Path) -> io::Result<()> {
    let path = std::path::absolute(path)?;
    let missing = path.ancestors().take_while(|ancestor| !ancestor.exists()).count();
    DirBuilder::new().recursive(true).mode(0o700).create(&path)?;
    path.ancestors().skip(1).take(missing).try_for_each(|parent| File::open(parent)?.sync_all())
}

impl Directory {
    pub fn open(path: &Path) -> Result<Directory, Error> {
        create_directory(path).map_err(failed(path))?;
        let lock = create(&path.join("lock")).map_err(failed(path))?;
        match lock.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => return Err(Error::Locked(path.to_owned())),
            Err(TryLockError::Error(error)) => return Err(failed(path)(error)),
        }
        Ok(Directory { path: path.to_owned(), _lock: lock, log: None, length: 0, allocated: 0 })
    }

    fn on_log<T>(
        &mut self,
        action: impl FnOnce(&mut Self, &Path) -> io::Result<T>,
    ) -> Result<T, Error> {
        let path = self.path.join("log");
        action(self, &path).map_err(failed(&path))
    }

    fn continue_at(&mut self, log: File, length: usize) -> io::Result<()> {
        (self.log, self.length, self.allocated) = (Some(log), length as u64, length as u64);
        File::open(&self.path)?.sync_all()
    }
}

impl Disk for Directory {
    fn read(&mut self) -> Result<Option<Vec<u8>>, Error> {
        self.on_log(|_, path| match fs::read(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            result => result.map(Some),
        })
    }

    fn truncate(&mut self, length: usize) -> Result<(), Error> {
        self.on_log(|this, path| {
            let log = OpenOptions::new().write(true).open(path)?;
            log.set_len(length as u64)?;
            log.sync_all()?;
            this.continue_at(log, length)
        })
    }

    fn append(&mut self, bytes: &[u8]) -> Result<(), Error> {
        self.on_log(|this, _| {
            let log = this.log.as_ref().expect("the log was truncated or replaced before");
            log.write_all_at(bytes, this.length)?;
            this.length += bytes.len() as u64;
            if this.length > this.allocated {
                log.write_all_at(&vec![0; GROWTH as usize], this.length)?;
                this.allocated = this.length + GROWTH;
            }
            log.sync_data()
        })
    }

    fn replace(&mut self, bytes: &[u8]) -> Result<(), Error> {
        self.on_log(|this, path| {
            let new = path.with_extension("new");
            let mut log = create(&new)?;
            if let Err(error) = log.write_all(bytes).and_then(|()| log.sync_all()) {
                // Give the space back; the write error is the one to report.
                drop(fs::remove_file(&new));
                return Err(error);
            }
            fs::rename(&new, path)?;
            this.continue_at(log, bytes.len())
        })
    }
}
