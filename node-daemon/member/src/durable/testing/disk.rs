//! A simulated state directory whose power can fail in the middle of a write.

use std::collections::BTreeMap;
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use crate::durable::storage::{Disk, File, SECTOR};
use crate::durable::{Error, lock};

#[derive(Default)]
pub(in crate::durable) struct MemoryDisk {
    files: Mutex<BTreeMap<String, Arc<MemoryFile>>>,
    fails_syncs: Arc<AtomicBool>,
}

struct MemoryFile {
    content: Mutex<Content>,
    fails_syncs: Arc<AtomicBool>,
}

#[derive(Default)]
struct Content {
    bytes: Vec<u8>,
    synced_size: usize,
    /// The synced bytes of the sectors that have been overwritten since, by offset.
    overwritten: BTreeMap<usize, Vec<u8>>,
    /// The same for sectors whose sync failed. As in Linux, later syncs skip them until they are written again.
    skipped: BTreeMap<usize, Vec<u8>>,
}

impl Content {
    fn sync(&mut self) {
        (self.synced_size, self.overwritten) = (self.bytes.len(), BTreeMap::new());
    }

    fn fail_sync(&mut self) {
        self.skipped.append(&mut self.overwritten);
        let sector = SECTOR as usize;
        for offset in (self.synced_size.next_multiple_of(sector)..self.bytes.len()).step_by(sector)
        {
            self.skipped.entry(offset).or_default();
        }
    }

    /// Keeps some of the unsynced sectors, and part of the growth.
    fn cut_power(&mut self, random: &mut fastrand::Rng) {
        for (number, sector) in self.bytes.chunks_mut(SECTOR as usize).enumerate() {
            let offset = number * SECTOR as usize;
            let old =
                self.overwritten.get(&offset).or(self.skipped.get(&offset)).map(Vec::as_slice);
            if let Some(old) = old.or((offset >= self.synced_size).then_some(&[]))
                && random.bool()
            {
                sector.copy_from_slice(&[old, &[0; SECTOR as usize]].concat()[..sector.len()]);
            }
        }
        self.bytes.truncate(random.usize(self.synced_size..=self.bytes.len()));
        self.skipped.clear();
        self.sync();
    }
}

impl MemoryDisk {
    pub fn set_failing(&self, fails: bool) {
        self.fails_syncs.store(fails, Ordering::Relaxed);
    }

    pub fn is_failing(&self) -> bool {
        self.fails_syncs.load(Ordering::Relaxed)
    }

    pub fn cut_power(&self, random: &mut fastrand::Rng) {
        lock(&self.files).values().for_each(|file| lock(&file.content).cut_power(random));
    }

    /// Changes a file behind the node's back.
    pub fn damage(&self, name: &str, change: impl FnOnce(&mut Vec<u8>)) {
        let file = lock(&self.files)[name].clone();
        let mut content = lock(&file.content);
        change(&mut content.bytes);
        content.skipped.clear();
        content.sync();
    }
}

impl Disk for MemoryDisk {
    fn open(&self, name: &str) -> Result<Option<Arc<dyn File>>, Error> {
        Ok(lock(&self.files).get(name).map(|file| file.clone() as _))
    }

    fn create(&self, name: &str) -> Result<Arc<dyn File>, Error> {
        let file = Arc::new(MemoryFile {
            content: Mutex::default(),
            fails_syncs: self.fails_syncs.clone(),
        });
        lock(&self.files).insert(name.to_owned(), file.clone());
        Ok(file)
    }

    fn rename(&self, from: &str, to: &str) -> Result<(), Error> {
        let mut files = lock(&self.files);
        let file =
            files.remove(from).ok_or_else(|| Error::system(io::ErrorKind::NotFound.into()))?;
        files.insert(to.to_owned(), file);
        Ok(())
    }

    fn remove(&self, name: &str) -> Result<(), Error> {
        lock(&self.files).remove(name);
        Ok(())
    }
}

impl File for MemoryFile {
    fn size(&self) -> Result<u64, Error> {
        Ok(lock(&self.content).bytes.len() as u64)
    }

    fn read(&self, offset: u64, length: u64) -> Result<Vec<u8>, Error> {
        let bytes = lock(&self.content)
            .bytes
            .get(offset as usize..(offset + length) as usize)
            .map(Vec::from);
        bytes.ok_or_else(|| Error::system(io::ErrorKind::UnexpectedEof.into()))
    }

    fn write(&self, offset: u64, new: &[u8]) -> Result<(), Error> {
        let Content { bytes, synced_size, overwritten, skipped } = &mut *lock(&self.content);
        let (start, end, sector) = (offset as usize, offset as usize + new.len(), SECTOR as usize);
        for at in (start - start % sector..end).step_by(sector) {
            overwritten.extend(skipped.remove_entry(&at));
        }
        for at in (start - start % sector..end.min(*synced_size)).step_by(sector) {
            overwritten
                .entry(at)
                .or_insert_with(|| bytes[at..(at + sector).min(*synced_size)].to_vec());
        }
        bytes.append(&mut vec![0; end.saturating_sub(bytes.len())]);
        bytes[start..end].copy_from_slice(new);
        Ok(())
    }

    fn truncate(&self, size: u64) -> Result<(), Error> {
        let mut content = lock(&self.content);
        content.bytes.truncate(size as usize);
        content.skipped.retain(|offset, _| *offset < size as usize);
        content.sync();
        Ok(())
    }

    fn sync(&self) -> Result<(), Error> {
        if self.fails_syncs.load(Ordering::Relaxed) {
            lock(&self.content).fail_sync();
            return Err(Error::system(io::Error::other("power cut")));
        }
        lock(&self.content).sync();
        Ok(())
    }
}
