//! The real files of a CIB on a simulated file system, and the check of what they give back after a crash.

use std::sync::{Arc, Mutex};

use cib_model::Document;
use cluster_messages::SharedPatch;
use cluster_subsystems::cib::{
    CibFiles, Directory, Health, Loaded, LocalChanges, QuorateVersion, Record, Store,
};
use quorum::store::Persistent;

use super::file_system::FileSystem;

/// More calls than writing a whole CIB takes.
const CALLS: u32 = 28;

/// The text of a configuration, and its last quorate version.
type Version = (String, QuorateVersion);

fn version(document: &Document, quorate_version: QuorateVersion) -> Version {
    let configuration = document.root().child("configuration").expect("a CIB");
    (configuration.to_xml_compact(), quorate_version)
}

/// What survives a crash of a node, and what is on its way there.
#[derive(Debug)]
pub struct Disk {
    system: FileSystem,
    files: CibFiles<FileSystem>,
    random: fastrand::Rng,
    /// What a start may find: the last version that was called durable, and those given since.
    allowed: Vec<Version>,
    /// What the present store has not made durable yet, with the record for the journal if there can be one.
    pending: Vec<(Arc<Document>, QuorateVersion, Option<Record>)>,
    local_changes: Vec<LocalChanges>,
    /// The manager has stopped protecting its local changes, because a majority has them.
    pub confirmed: bool,
    kept: u64,
    pub votes: Persistent,
    pub ring_sequence: u64,
    /// Which store writes.
    pub store: u64,
    pub syncing: bool,
    /// It takes nothing.
    pub full: bool,
    /// So many writes fail somewhere in their middle.
    pub errors: u32,
}

impl Disk {
    pub fn new(seed: u64) -> Disk {
        let system = FileSystem::default();
        Disk {
            files: CibFiles::in_directory(system.clone()),
            system,
            random: fastrand::Rng::with_seed(seed),
            allowed: Vec::new(),
            pending: Vec::new(),
            local_changes: Vec::new(),
            confirmed: false,
            kept: 0,
            votes: Persistent::default(),
            ring_sequence: 0,
            store: 0,
            syncing: false,
            full: false,
            errors: 0,
        }
    }

    pub fn configure(&mut self, document: &Document) {
        self.files.write_whole(document, QuorateVersion::default()).unwrap();
        self.allowed = vec![version(document, QuorateVersion::default())];
    }

    /// Stores the limit of the ring numbers, which needs no space and cannot tear. False if the disk fails.
    pub fn reserve(&mut self, limit: u64) -> bool {
        if self.errors == 0 {
            self.ring_sequence = limit;
        }
        self.errors == 0
    }

    pub fn has_work(&self) -> bool {
        !self.full && !self.pending.is_empty()
    }

    /// Writes what is pending.
    pub fn sync(&mut self) {
        self.syncing = false;
        let fails = self.errors > 0;
        self.errors = self.errors.saturating_sub(1);
        self.write(fails);
    }

    /// The process ends somewhere in what it writes.
    pub fn interrupt(&mut self) {
        if self.random.u8(0..4) > 0 {
            self.write(true);
        }
        self.pending.clear();
    }

    pub fn lose_power(&mut self) {
        self.interrupt();
        self.system.lose_power(&mut self.random);
    }

    fn write(&mut self, may_fail: bool) {
        let Some((document, quorate_version, _)) =
            self.pending.last().filter(|_| !self.full).cloned()
        else {
            return;
        };
        let records: Option<Vec<Record>> =
            self.pending.iter_mut().map(|step| step.2.take()).collect();
        let records = records.filter(|_| self.files.room() > 0 && self.random.bool());
        let calls = if records.is_some() { 3 } else { CALLS };
        self.system.fail_after(may_fail.then(|| self.random.u32(0..calls)));
        while let Some(operation) = self.local_changes.first() {
            if self.files.write_local_changes(operation).is_err() {
                return self.system.fail_after(None);
            }
            self.local_changes.remove(0);
        }
        let appended = records.is_some_and(|records| self.files.append(&records).unwrap_or(false));
        if appended || self.files.write_whole(&document, quorate_version).is_ok() {
            self.kept += self.pending.drain(..).len() as u64;
            self.allowed.drain(..self.allowed.len() - 1);
        }
        self.system.fail_after(None);
    }

    /// The texts of the CIBs that were saved because they lost a join.
    pub fn superseded(&self) -> Vec<String> {
        let names = self.system.latest_first().into_iter();
        let saved = names.filter(|name| name.starts_with("cib.superseded."));
        saved.map(|name| String::from_utf8(self.system.read(&name).unwrap()).unwrap()).collect()
    }

    /// Whether the configuration that was last called durable has this text.
    pub fn holds(&self, text: &str) -> bool {
        self.allowed.first().is_some_and(|(configuration, _)| configuration.contains(text))
    }
}

pub struct VirtualStore(Arc<Mutex<Disk>>);

impl VirtualStore {
    /// A store of a new process; what the one before has not finished is lost.
    pub fn new(disk: Arc<Mutex<Disk>>) -> VirtualStore {
        let mut state = disk.lock().unwrap();
        state.store += 1;
        state.kept = 0;
        state.pending.clear();
        state.local_changes.clear();
        state.syncing = false;
        state.files = CibFiles::in_directory(state.system.clone());
        drop(state);
        VirtualStore(disk)
    }

    fn keep(
        &self,
        document: &Arc<Document>,
        quorate_version: QuorateVersion,
        record: Option<Record>,
    ) {
        let mut disk = self.0.lock().unwrap();
        disk.allowed.push(version(document, quorate_version));
        disk.pending.push((document.clone(), quorate_version, record));
    }
}

impl Store for VirtualStore {
    fn load(&mut self) -> Loaded {
        let mut disk = self.0.lock().unwrap();
        let loaded = disk.files.load();
        let is_allowed = match &loaded {
            Loaded::Found(document, quorate_version) => {
                disk.allowed.contains(&version(document, *quorate_version))
            }
            _ => disk.allowed.is_empty(),
        };
        assert!(is_allowed, "the disk has lost what was called durable");
        loaded
    }

    fn save(
        &mut self,
        document: &Arc<Document>,
        patch: &SharedPatch,
        quorate_version: QuorateVersion,
    ) {
        self.keep(document, quorate_version, Record::of(patch, quorate_version));
    }

    fn certify(&mut self, document: &Arc<Document>, quorate_version: QuorateVersion) {
        self.keep(document, quorate_version, Some(Record::certified(quorate_version)));
    }

    fn load_local_changes(&mut self) -> Option<Document> {
        self.0.lock().unwrap().files.read_local_changes()
    }

    fn store_local_changes(&mut self, operation: LocalChanges) {
        let mut disk = self.0.lock().unwrap();
        disk.confirmed |= matches!(operation, LocalChanges::Confirmed);
        disk.local_changes.push(operation);
    }

    fn kept(&self) -> u64 {
        self.0.lock().unwrap().kept
    }

    fn health(&self) -> Health {
        if self.0.lock().unwrap().full { Health::Failing } else { Health::Well }
    }
}
