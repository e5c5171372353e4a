//! A simulated log file whose power can fail in the middle of a write.

use std::io;

use crate::durable::Error;
use crate::durable::storage::Disk;

pub(super) struct MemoryDisk {
    file: Option<Vec<u8>>,
    random: fastrand::Rng,
    pub fails_next_write: bool,
}

impl MemoryDisk {
    pub fn new(random: fastrand::Rng) -> MemoryDisk {
        MemoryDisk { file: None, random, fails_next_write: false }
    }

    fn result(&self) -> Result<(), Error> {
        if self.fails_next_write {
            Err(Error::system(io::Error::other("power cut")))
        } else {
            Ok(())
        }
    }

    /// What a power cut leaves of a write: all of it, a prefix, or some of its sectors.
    fn tear(&mut self, bytes: &mut Vec<u8>) {
        match self.random.u8(..3) {
            0 => {}
            1 => bytes.truncate(self.random.usize(..bytes.len())),
            _ => bytes.chunks_mut(16).filter(|_| self.random.bool()).for_each(|lost| lost.fill(0)),
        }
    }
}

impl Disk for MemoryDisk {
    fn read(&mut self) -> Result<Option<Vec<u8>>, Error> {
        Ok(self.file.clone())
    }

    fn truncate(&mut self, length: usize) -> Result<(), Error> {
        self.file.get_or_insert_default().truncate(length);
        Ok(())
    }

    fn append(&mut self, bytes: &[u8]) -> Result<(), Error> {
        let mut written = bytes.to_vec();
        if self.fails_next_write {
            self.tear(&mut written);
        }
        self.file.get_or_insert_default().extend(written);
        self.result()
    }

    fn replace(&mut self, bytes: &[u8]) -> Result<(), Error> {
        if !self.fails_next_write || self.random.bool() {
            self.file = Some(bytes.to_vec());
        }
        self.result()
    }
}
