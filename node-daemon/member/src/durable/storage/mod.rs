//! The Raft log, in memory and on disk.

mod file;
mod format;

use std::collections::VecDeque;

use raft::eraftpb::{self, ConfState, HardState};
use raft::{GetEntriesContext, RaftState, StorageError};

pub(super) use self::file::Directory;
use self::format::{Codec, Meta, Record};

use super::Error;
use super::message::{Entry, Snapshot};
use super::roster::Instance;

/// The log file. Each call returns only when its effect is durable.
pub(super) trait Disk {
    /// The whole file, or `None` if there is none.
    fn read(&mut self) -> Result<Option<Vec<u8>>, Error>;
    fn truncate(&mut self, length: usize) -> Result<(), Error>;
    /// A crash may leave any part of `bytes` behind.
    fn append(&mut self, bytes: &[u8]) -> Result<(), Error>;
    /// A crash leaves the old or the new file.
    fn replace(&mut self, bytes: &[u8]) -> Result<(), Error>;
}

#[derive(Clone)]
pub(super) struct Log {
    codec: Codec,
    /// The node's persistent Raft metadata, which is written with each log record.
    pub meta: Meta,
    /// The commit index on disk.
    pub stored_commit: u64,
    /// The configuration that Raft starts with: that of the snapshot.
    pub configuration: ConfState,
    pub applied: u64,
    /// Index and term of the entry before `entries`.
    base: (u64, u64),
    entries: VecDeque<eraftpb::Entry>,
    /// Index and size of the snapshot in the file, and the bytes appended since.
    snapshot_index: u64,
    snapshot_bytes: usize,
    appended_bytes: usize,
}

impl Log {
    /// Reads the Raft log file, or creates an empty one for the new node identity `fresh`. Returns the log and the
    /// snapshot from which it starts.
    pub fn open(disk: &mut impl Disk, fresh: Instance) -> Result<(Log, Option<Snapshot>), Error> {
        let Some(bytes) = disk.read()? else {
            let mut log = Log::new(Codec::new(fresh));
            log.rewrite(disk, None)?;
            return Ok((log, None));
        };
        let contents = format::parse(&bytes)?;
        let owner = contents.codec.instance.node();
        if owner != fresh.node() {
            return Err(Error::OtherNode(owner));
        }
        let (mut log, mut snapshot) = (Log::new(contents.codec), None);
        for record in contents.records {
            log.meta = record.meta;
            if let Some(stored) = record.snapshot {
                log.reset(&stored);
                log.snapshot_bytes = stored.data.len();
                snapshot = Some(stored);
            }
            let indices = record.first..u64::MAX;
            let entries = record.entries.into_iter().zip(indices).map(|(entry, at)| entry.at(at));
            log.extend(entries.collect())?;
        }
        if !(log.applied..=log.last()).contains(&log.meta.commit) {
            return Err(Error::Corrupt("committed entries are missing".to_owned()));
        }
        log.appended_bytes = contents.length - log.snapshot_bytes;
        // This also syncs what a killed process had written, before the node acknowledges it.
        disk.truncate(contents.length)?;
        Ok((log, snapshot))
    }

    fn new(codec: Codec) -> Log {
        Log {
            codec,
            meta: Meta::default(),
            stored_commit: 0,
            configuration: ConfState::default(),
            applied: 0,
            base: (0, 0),
            entries: VecDeque::new(),
            snapshot_index: 0,
            snapshot_bytes: 0,
            appended_bytes: 0,
        }
    }

    pub fn instance(&self) -> Instance {
        self.codec.instance
    }

    fn last(&self) -> u64 {
        self.base.0 + self.entries.len() as u64
    }

    /// The position in `entries` of the entry after `index`.
    fn after(&self, index: u64) -> usize {
        (index - self.base.0) as usize
    }

    pub fn applied_term(&self) -> u64 {
        raft::Storage::term(self, self.applied).expect("the applied entry is in the log")
    }

    fn reset(&mut self, snapshot: &Snapshot) {
        self.entries.clear();
        self.base = (snapshot.index, snapshot.term);
        (self.applied, self.snapshot_index) = (snapshot.index, snapshot.index);
    }

    fn extend(&mut self, entries: Vec<eraftpb::Entry>) -> Result<(), Error> {
        let Some(first) = entries.first().map(|entry| entry.index) else { return Ok(()) };
        if !(self.applied + 1..=self.last() + 1).contains(&first) {
            return Err(Error::Corrupt(format!("entry {first} follows entry {}", self.last())));
        }
        self.entries.truncate(self.after(first - 1));
        self.entries.extend(entries);
        Ok(())
    }

    /// Writes the Raft metadata `meta` and new log entries to disk. The entries replace any existing ones from their
    /// first index on.
    pub fn append(
        &mut self,
        disk: &mut impl Disk,
        entries: Vec<eraftpb::Entry>,
    ) -> Result<(), Error> {
        let record = Record {
            meta: self.meta,
            snapshot: None,
            first: entries.first().map_or(0, |entry| entry.index),
            entries: entries.iter().map(Entry::from).collect(),
        };
        self.extend(entries)?;
        let bytes = self.codec.record(&record, Vec::new());
        self.appended_bytes += bytes.len();
        self.stored_commit = self.meta.commit;
        disk.append(&bytes)
    }

    /// Replaces the whole log with a snapshot and the entries that follow it.
    pub fn install(
        &mut self,
        disk: &mut impl Disk,
        snapshot: Snapshot,
        entries: Vec<eraftpb::Entry>,
    ) -> Result<(), Error> {
        self.reset(&snapshot);
        self.extend(entries)?;
        self.rewrite(disk, Some(snapshot))
    }

    /// Whether the log has grown enough to be compacted into a snapshot. Besides `threshold` bytes, it waits for as
    /// many bytes as the last snapshot has, which keeps the cost of snapshots proportional to that of the log.
    pub fn needs_compaction(&self, threshold: usize) -> bool {
        self.applied > self.snapshot_index
            && self.appended_bytes > threshold.max(self.snapshot_bytes)
    }

    /// Compacts the log on disk by storing a snapshot of the applied state. The entries since the previous snapshot
    /// stay in memory, for slow followers.
    pub fn compact(&mut self, disk: &mut impl Disk, snapshot: Snapshot) -> Result<(), Error> {
        let old = self.after(self.snapshot_index);
        if let Some(last) = self.entries.drain(..old).next_back() {
            self.base = (last.index, last.term);
        }
        self.snapshot_index = snapshot.index;
        self.rewrite(disk, Some(snapshot))
    }

    fn rewrite(&mut self, disk: &mut impl Disk, snapshot: Option<Snapshot>) -> Result<(), Error> {
        self.snapshot_bytes = snapshot.as_ref().map_or(0, |snapshot| snapshot.data.len());
        (self.appended_bytes, self.stored_commit) = (0, self.meta.commit);
        let entries = self.entries.range(self.after(self.snapshot_index)..);
        let record = Record {
            meta: self.meta,
            snapshot,
            first: self.snapshot_index + 1,
            entries: entries.map(Entry::from).collect(),
        };
        disk.replace(&self.codec.record(&record, self.codec.header()))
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
        if low <= self.base.0 {
            return Err(StorageError::Compacted.into());
        }
        let (limit, mut size) = (max_size.into().unwrap_or(u64::MAX), 0);
        let fits = |entry: &&eraftpb::Entry| {
            size += entry.data.len() as u64;
            entry.index == low || size <= limit
        };
        let entries = self.entries.range(self.after(low - 1)..self.after(high - 1));
        Ok(entries.take_while(fits).cloned().collect())
    }

    fn term(&self, index: u64) -> raft::Result<u64> {
        match index.checked_sub(self.base.0) {
            None => Err(StorageError::Compacted.into()),
            Some(0) => Ok(self.base.1),
            Some(_) => match self.entries.get(self.after(index - 1)) {
                Some(entry) => Ok(entry.term),
                None => Err(StorageError::Unavailable.into()),
            },
        }
    }

    fn first_index(&self) -> raft::Result<u64> {
        Ok(self.base.0 + 1)
    }

    fn last_index(&self) -> raft::Result<u64> {
        Ok(self.last())
    }

    /// A placeholder: the state is serialized when the message is sent.
    fn snapshot(&self, _: u64, _: u64) -> raft::Result<eraftpb::Snapshot> {
        let mut snapshot = eraftpb::Snapshot::default();
        snapshot.mut_metadata().index = self.applied;
        Ok(snapshot)
    }
}
