//! The Raft log: a file, and its latest entries in memory.

mod disk;
mod draft;
mod format;
mod image;
mod log_file;
mod marks;
#[cfg(test)]
mod tests;

use std::collections::VecDeque;
use std::path::Path;
use std::sync::{Arc, OnceLock};

use raft::eraftpb::{self, ConfState, HardState};
use raft::{GetEntriesContext, RaftState, StorageError};

pub(super) use self::disk::{Directory, Disk, File, SystemFile, failed, sync_directory};
pub(super) use self::draft::Draft;
use self::format::Codec;
pub(super) use self::format::{Meta, SECTOR};
pub(super) use self::image::{CHUNK, Chunks, Image};
pub(super) use self::log_file::LogFile;
use self::marks::SyncedLength;
use super::Error;
use super::message::{Entry, Part, Position};
use super::roster::Instance;

const LOCK: &str = "lock";
pub(super) const LOG: &str = "log";
/// The next log, while this node writes a snapshot.
pub(super) const COMPACTED: &str = "log.new";
/// The next log, while this node receives the state from the leader.
pub(super) const RECEIVED: &str = "log.received";
/// A copy of the backup that the node was restored from, until the node has joined its cluster.
pub(super) const RESTORED: &str = "log.restored";

/// Whether a path names one of the files that a node keeps in its state directory.
pub(super) fn is_state_file(path: &Path) -> bool {
    let names = [LOG, LOCK, COMPACTED, RECEIVED, RESTORED, marks::CORRUPT, marks::SYNCED];
    names.iter().any(|name| path.ends_with(name))
        && [LOG, LOCK].iter().all(|name| path.with_file_name(name).exists())
}

pub(super) struct Log {
    pub disk: Arc<dyn Disk>,
    file: LogFile,
    synced: SyncedLength,
    /// The node's persistent Raft metadata, which is written with each log record.
    pub meta: Meta,
    /// The configuration that Raft starts with: that at `applied`.
    pub configuration: ConfState,
    pub applied: u64,
    /// The entry before `cache`.
    base: Position,
    /// All entries that are not applied, and the latest that are. It can reach back beyond the snapshot.
    cache: VecDeque<eraftpb::Entry>,
    cached_bytes: usize,
    /// A failed read on behalf of Raft, which would panic if it were given the error.
    pub read_error: OnceLock<Error>,
    /// The previous log file. Closing a large deleted file is slow, so the driver does it on another thread.
    pub replaced: Option<Arc<dyn File>>,
}

fn memory_size(entry: &eraftpb::Entry) -> usize {
    size_of::<eraftpb::Entry>() + entry.data.len()
}

fn open_log(disk: &dyn Disk) -> Result<Arc<dyn File>, Error> {
    disk.open(LOG)?.ok_or_else(|| Error::Corrupt("the file was deleted".to_owned()))
}

impl Log {
    /// Reads the log, or creates an empty one for the new identity `fresh`. All committed entries count as applied.
    /// Also returns how many bytes of a torn write were dropped.
    pub fn open(disk: Arc<dyn Disk>, fresh: Instance) -> Result<(Log, usize), Error> {
        marks::check_not_corrupt(&*disk)?;
        [COMPACTED, RECEIVED].into_iter().try_for_each(|name| disk.remove(name))?;
        if disk.open(LOG)?.is_none() {
            let mut empty = LogFile::new(disk.create(COMPACTED)?, Codec::new(fresh));
            empty.file.write(0, &empty.codec.header())?;
            empty.append(Meta::default(), 0, &[])?;
            disk.rename(COMPACTED, LOG)?;
        }
        let (mut file, torn) = LogFile::read(open_log(&*disk)?)?;
        if file.codec.instance == Instance::NONE {
            return Err(Error::Restore("the log is a backup; pass it to Node::restore".to_owned()));
        }
        let owner = file.codec.instance.node();
        if owner != fresh.node() {
            return Err(Error::OtherNode(owner));
        }
        let synced = SyncedLength::check(&*disk, &file)?;
        file.recover()?;
        if file.last > 0 {
            disk.remove(RESTORED)?;
        }
        let (meta, base) = (file.meta, file.position(file.meta.commit));
        let mut log = Log {
            disk,
            file,
            synced,
            meta,
            configuration: ConfState::default(),
            applied: base.index,
            base,
            cache: VecDeque::new(),
            cached_bytes: 0,
            read_error: OnceLock::new(),
            replaced: None,
        };
        log.extend_cache(log.read(base.index + 1, log.file.last, u64::MAX)?);
        Ok((log, torn))
    }

    /// Makes each later `open` fail, for damage that only a comparison with the leader has shown.
    pub fn mark_corrupt(&self, reason: &str) -> Error {
        if let Err(error) = marks::mark_corrupt(&*self.disk, reason) {
            log::error!("member: failed to mark the log as corrupt: {error}");
        }
        Error::Corrupt(reason.to_owned())
    }

    pub fn instance(&self) -> Instance {
        self.file.codec.instance
    }

    /// The commit index on disk.
    pub fn stored_commit(&self) -> u64 {
        self.file.meta.commit
    }

    pub fn applied_position(&self) -> Position {
        self.file.position(self.applied)
    }

    pub fn image(&self) -> Image {
        self.file.image(self.applied)
    }

    /// The position in `cache` of the entry after `index`.
    fn after(&self, index: u64) -> usize {
        (index - self.base.index) as usize
    }

    pub fn next_to_apply(&self) -> Entry {
        Entry::from(&self.cache[self.after(self.applied)])
    }

    /// Whether the entries after `index` would still be available after a compaction.
    pub fn caches_all_after(&self, index: u64) -> bool {
        index >= self.base.index
    }

    fn extend_cache(&mut self, entries: Vec<eraftpb::Entry>) {
        let Some(first) = entries.first().map(|entry| entry.index) else { return };
        assert!(first > self.applied, "an applied entry is never replaced");
        let replaced = self.cache.drain(self.after(first - 1)..);
        self.cached_bytes -= replaced.map(|entry| memory_size(&entry)).sum::<usize>();
        self.cached_bytes += entries.iter().map(memory_size).sum::<usize>();
        self.cache.extend(entries);
    }

    pub fn trim_cache(&mut self, bytes: usize) {
        while self.cached_bytes > bytes
            && self.base.index < self.applied
            && let Some(entry) = self.cache.pop_front()
        {
            self.cached_bytes -= memory_size(&entry);
            self.base = Position { index: entry.index, term: entry.term };
        }
    }

    fn read(&self, first: u64, last: u64, limit: u64) -> Result<Vec<eraftpb::Entry>, Error> {
        let (mut reader, mut all) = (self.file.entries(first..=last, limit), Vec::new());
        while let Some(entries) = reader.read()? {
            all.extend(entries);
        }
        Ok(all.into_iter().zip(first..).map(|(entry, index)| entry.at(index)).collect())
    }

    /// Writes `meta` and new entries to disk. The entries replace any existing ones from their first index on.
    pub fn append(&mut self, entries: Vec<eraftpb::Entry>) -> Result<(), Error> {
        let first = entries.first().map_or(0, |entry| entry.index);
        self.synced.set(self.file.length)?;
        self.file.append(self.meta, first, &entries.iter().map(Entry::from).collect::<Vec<_>>())?;
        self.extend_cache(entries);
        Ok(())
    }

    /// The bytes of the snapshot, and of the records after it.
    pub fn sizes(&self) -> (u64, u64) {
        let snapshot = self.file.snapshot.1;
        (snapshot.length, self.file.length - snapshot.end())
    }

    pub fn snapshot_index(&self) -> u64 {
        self.file.snapshot.0.index
    }

    pub fn draft(&self, name: &str, start: Position) -> Result<Draft, Error> {
        Ok(Draft::new(self.disk.create(name)?, self.instance(), start))
    }

    /// Adds about `limit` bytes of the applied entries that a draft lacks.
    pub fn copy_to(&self, draft: &mut Draft, limit: u64) -> Result<(), Error> {
        let mut reader = self.file.entries(draft.last() + 1..=self.applied, limit);
        while let Some(entries) = reader.read()? {
            draft.add(&Part::Entries(entries))?;
        }
        Ok(())
    }

    /// Replaces the file with a draft that ends at the applied entry.
    pub fn switch_to(&mut self, name: &str, draft: Draft) -> Result<(), Error> {
        assert_eq!(draft.last(), self.applied, "the draft has all applied entries");
        let rest: Vec<_> = self.cache.range(self.after(self.applied)..).map(Entry::from).collect();
        let mut file = draft.finish(self.meta, &rest)?;
        self.synced.clear()?;
        self.disk.rename(name, LOG)?;
        // So that errors have the file's present name.
        file.file = open_log(&*self.disk)?;
        self.synced = SyncedLength::check(&*self.disk, &file)?;
        self.replaced = Some(std::mem::replace(&mut self.file, file).file);
        Ok(())
    }

    /// Replaces the whole log with a received image and the entries that follow it.
    pub fn install(&mut self, draft: Draft, entries: Vec<eraftpb::Entry>) -> Result<(), Error> {
        (self.base, self.applied) = (draft.image().end, draft.last());
        (self.cache, self.cached_bytes) = (VecDeque::new(), 0);
        self.extend_cache(entries);
        self.switch_to(RECEIVED, draft)?;
        self.disk.remove(RESTORED)
    }
}

impl raft::Storage for Log {
    fn initial_state(&self) -> raft::Result<RaftState> {
        let Meta { term, vote, commit, .. } = self.meta;
        let state = HardState { term, vote, commit, ..HardState::default() };
        Ok(RaftState::new(state, self.configuration.clone()))
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        max_size: impl Into<Option<u64>>,
        _: GetEntriesContext,
    ) -> raft::Result<Vec<eraftpb::Entry>> {
        if low < self.first_index()? {
            return Err(StorageError::Compacted.into());
        }
        let (limit, mut size) = (max_size.into().unwrap_or(u64::MAX), 0);
        let fits = |entry: &eraftpb::Entry| {
            size += entry.data.len() as u64;
            entry.index == low || size <= limit
        };
        if low > self.base.index {
            let entries = self.cache.range(self.after(low - 1)..self.after(high - 1));
            return Ok(entries.cloned().take_while(fits).collect());
        }
        // Applied entries are read only to send or compare them, and there Raft accepts this error.
        let entries = self.read(low, high - 1, limit).map_err(|error| {
            self.read_error.get_or_init(|| error);
            StorageError::LogTemporarilyUnavailable
        })?;
        Ok(entries.into_iter().take_while(fits).collect())
    }

    fn term(&self, index: u64) -> raft::Result<u64> {
        if index > self.file.last {
            Err(StorageError::Unavailable.into())
        } else if index > self.base.index {
            Ok(self.cache[self.after(index - 1)].term)
        } else if index == self.base.index {
            Ok(self.base.term)
        } else if index >= self.snapshot_index() {
            Ok(self.file.position(index).term)
        } else {
            Err(StorageError::Compacted.into())
        }
    }

    fn first_index(&self) -> raft::Result<u64> {
        Ok(self.base.index.min(self.snapshot_index()) + 1)
    }

    fn last_index(&self) -> raft::Result<u64> {
        Ok(self.file.last)
    }

    /// A placeholder: `core::transfer` sends the state.
    fn snapshot(&self, _: u64, _: u64) -> raft::Result<eraftpb::Snapshot> {
        let mut snapshot = eraftpb::Snapshot::default();
        snapshot.mut_metadata().index = self.applied;
        Ok(snapshot)
    }
}
