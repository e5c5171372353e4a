//! A file system in memory that fails at any call, and that loses or tears what was not synced when power is lost.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard};

use cluster_subsystems::cib::{Directory, OpenFile};

/// A write of so many bytes arrives whole or not at all.
const SECTOR: usize = 512;

/// Without the zeros at its end, of which a journal has a megabyte.
#[derive(Debug, Clone, Default, PartialEq)]
struct Content {
    bytes: Vec<u8>,
    size: usize,
}

#[derive(Debug, Default)]
struct Inode {
    cached: Content,
    durable: Content,
}

type Names = BTreeMap<String, usize>;

#[derive(Debug, Default)]
struct State {
    inodes: Vec<Inode>,
    names: Names,
    /// What the names have been since the last sync, of which any may be what the disk has.
    former_names: Vec<Names>,
    /// How many calls that change something succeed before all fail.
    calls_left: Option<u32>,
}

impl State {
    fn inode(&self, name: &str) -> io::Result<usize> {
        self.names.get(name).copied().ok_or(ErrorKind::NotFound.into())
    }

    fn change_names(&mut self) -> &mut Names {
        self.former_names.push(self.names.clone());
        &mut self.names
    }
}

#[derive(Debug, Clone, Default)]
pub struct FileSystem(Arc<Mutex<State>>);

impl FileSystem {
    /// With `None` nothing fails.
    pub fn fail_after(&self, calls: Option<u32>) {
        self.0.lock().unwrap().calls_left = calls;
    }

    pub fn lose_power(&self, random: &mut fastrand::Rng) {
        let mut state = self.0.lock().unwrap();
        let former = std::mem::take(&mut state.former_names);
        if let Some(names) = former.get(random.usize(0..=former.len())) {
            state.names = names.clone();
        }
        for Inode { cached, durable } in &mut state.inodes {
            match random.u8(0..3) {
                0 => cached.clone_from(durable),
                1 => {
                    durable.bytes.resize(cached.bytes.len(), 0);
                    let sectors = cached.bytes.chunks_mut(SECTOR).zip(durable.bytes.chunks(SECTOR));
                    sectors
                        .filter(|_| random.bool())
                        .for_each(|(new, old)| new.copy_from_slice(old));
                }
                _ => {}
            }
            durable.clone_from(cached);
        }
    }

    fn change(&self) -> io::Result<MutexGuard<'_, State>> {
        let mut state = self.0.lock().unwrap();
        if let Some(left) = &mut state.calls_left {
            *left = left.checked_sub(1).ok_or_else(|| io::Error::other("input/output error"))?;
        }
        Ok(state)
    }
}

impl Directory for FileSystem {
    type File = File;

    fn path(&self) -> &Path {
        Path::new("cib")
    }

    fn read(&self, name: &str) -> io::Result<Vec<u8>> {
        let state = self.0.lock().unwrap();
        Ok(state.inodes[state.inode(name)?].cached.bytes.clone())
    }

    fn open(&self, name: &str, truncate: bool) -> io::Result<File> {
        let mut state = self.change()?;
        let inode = state.inode(name).unwrap_or(state.inodes.len());
        if inode == state.inodes.len() {
            state.inodes.push(Inode::default());
            state.change_names().insert(name.to_owned(), inode);
        } else if truncate {
            state.inodes[inode].cached = Content::default();
        }
        Ok(File { system: self.clone(), inode })
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        self.link(from, to)?;
        self.0.lock().unwrap().names.remove(from);
        Ok(())
    }

    fn link(&self, from: &str, to: &str) -> io::Result<()> {
        let mut state = self.change()?;
        let inode = state.inode(from)?;
        state.change_names().insert(to.to_owned(), inode);
        Ok(())
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.change()?.change_names().remove(name).map(drop).ok_or(ErrorKind::NotFound.into())
    }

    fn create_folder(&self, _: &str) -> io::Result<()> {
        self.change().map(drop)
    }

    fn latest_first(&self) -> Vec<String> {
        let state = self.0.lock().unwrap();
        let mut names: Vec<String> = state.names.keys().cloned().collect();
        names.sort_by_key(|name| std::cmp::Reverse(state.names[name]));
        names
    }

    fn sync(&self) -> io::Result<()> {
        self.change()?.former_names.clear();
        Ok(())
    }
}

#[derive(Debug)]
pub struct File {
    system: FileSystem,
    inode: usize,
}

impl OpenFile for File {
    fn size(&self) -> io::Result<u64> {
        Ok(self.system.0.lock().unwrap().inodes[self.inode].cached.size as u64)
    }

    fn write(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        let content = &mut self.system.change()?.inodes[self.inode].cached;
        let range = offset as usize..offset as usize + bytes.len();
        content.size = content.size.max(range.end);
        let zeros = bytes.chunks(SECTOR).all(|sector| *sector == [0; SECTOR]);
        if !zeros || range.start < content.bytes.len() {
            content.bytes.resize(content.bytes.len().max(range.end), 0);
            content.bytes[range].copy_from_slice(bytes);
        }
        Ok(())
    }

    fn sync(&self) -> io::Result<()> {
        let inode = &mut self.system.change()?.inodes[self.inode];
        inode.durable.clone_from(&inode.cached);
        Ok(())
    }
}
