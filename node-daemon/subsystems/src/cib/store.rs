//! Persists the CIB on disk. A crash at any time leaves either the old or the new version.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use cib_model::configuration::versions;
pub use cib_model::manager::Health;
use cib_model::manager::LocalChanges;
use cib_model::{Document, digest};
use cluster_messages::mutation::{Mutation, planted};
use cluster_messages::{QuorateVersion, SharedPatch};
use cluster_types::log;

use super::directory::{Directory, OpenFile, SystemDirectory};
use super::journal::{self, Journal, Journals, Record, Turn};

/// How many former versions are kept.
const BACKUPS: u32 = 100;
/// The record of changes that were acknowledged without a majority.
const LOCAL_CHANGES: &str = "cib.local-changes";

/// Why a CIB file could not be loaded.
#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    /// The file cannot be read.
    #[error("{path}: {source}")]
    Io {
        /// Path of the file.
        path: PathBuf,
        /// The I/O error.
        source: io::Error,
    },
    /// The file is not a valid CIB.
    #[error("{path}: {reason}")]
    Corrupt {
        /// Path of the file.
        path: PathBuf,
        /// What is wrong with the content.
        reason: String,
    },
    /// The file's digest does not match its `.sig` file.
    #[error(
        "{path}: the content does not match its digest; the file was edited manually or is corrupt"
    )]
    Modified {
        /// Path of the file.
        path: PathBuf,
    },
}

/// The result of loading the CIB from a store.
#[derive(Debug)]
pub enum Loaded {
    /// The stored CIB and its [`QuorateVersion`].
    Found(Document, QuorateVersion),
    /// There is no file: the node has never had a CIB.
    Nothing,
    /// CIB files exist, but none is usable.
    Unusable(LoadError),
}

/// Persistent storage for the CIB.
pub trait Store: Send {
    /// Loads the stored CIB.
    fn load(&mut self) -> Loaded;

    /// Starts persisting a CIB, without its status section. `patch` is the difference from the previous CIB.
    fn save(
        &mut self,
        document: &Arc<Document>,
        patch: &SharedPatch,
        quorate_version: QuorateVersion,
    );

    /// Starts persisting a new [`QuorateVersion`] for the most recently saved CIB.
    fn certify(&mut self, document: &Arc<Document>, quorate_version: QuorateVersion);

    /// The number of calls to [`Store::save`] and [`Store::certify`] whose data is durable.
    fn kept(&self) -> u64;

    /// Whether the store can persist further CIB changes. The store must notify the CIB manager when this changes.
    fn health(&self) -> Health {
        Health::Well
    }

    /// Asks the store to notify the CIB manager once everything saved so far is durable. A store that always notifies
    /// can ignore this call.
    fn announce(&mut self) {}

    /// Marks the end of a batch of saves. A store that writes in the background starts writing now.
    fn begin(&mut self) {}

    /// Reads the stored record of CIB changes that this node acknowledged without a majority of the nodes, if there is
    /// one.
    fn load_local_changes(&mut self) -> Option<Document> {
        None
    }

    /// Updates the stored record of CIB changes that this node acknowledged without a majority of the nodes. The update
    /// becomes durable before the next saved CIB does.
    fn store_local_changes(&mut self, operation: LocalChanges) {
        if matches!(operation, LocalChanges::Superseded(_)) {
            log::warn!(
                "cib: changes made without quorum conflict with the cluster's configuration and are discarded"
            );
        }
    }
}

/// A directory of CIB files: the full CIB, backups of earlier versions, and a journal of the changes since the last
/// full write.
#[derive(Debug)]
pub struct CibFiles<D: Directory = SystemDirectory> {
    directory: D,
    /// Continues what the whole CIB on disk says; nothing until there is one that was written here.
    journal: Option<Journal<D::File>>,
    /// That of the journal on disk, once it was looked at.
    turn: Option<Turn>,
    /// The [`versions::digest`] of `cib.xml`, and how many of the latest backups are known to share it.
    repeats: Option<(String, usize)>,
}

impl CibFiles {
    /// Uses the files in `directory`. A missing directory is created, accessible only to its owner.
    ///
    /// # Errors
    /// When the directory cannot be created.
    pub fn new(directory: &Path) -> io::Result<CibFiles> {
        SystemDirectory::create(directory).map(CibFiles::in_directory)
    }

    /// Reads the versions in a directory's CIB, backups and journals, the latest files first, and the errors of damaged
    /// files. It changes nothing, so the node may be running.
    ///
    /// # Errors
    /// When the directory cannot be read.
    pub fn versions(directory: &Path) -> io::Result<(Vec<Document>, Vec<LoadError>)> {
        directory.read_dir()?;
        let files = CibFiles::in_directory(SystemDirectory(directory.to_owned()));
        let journals = Journals::read(&files.directory);
        let latest = files.half_replaced().map_or_else(|| files.read("cib.xml"), |it| Ok(Some(it)));
        let (mut versions, mut damaged) = (Vec::new(), Vec::new());
        for result in [latest].into_iter().chain(files.backups().iter().map(|it| files.read(it))) {
            match result {
                Ok(Some(cib)) => {
                    versions.extend(journals.versions_after(&cib, BACKUPS as usize));
                    versions.push(cib);
                }
                Ok(None) => {}
                Err(error) => damaged.push(error),
            }
        }
        Ok((versions, damaged))
    }
}

impl<D: Directory> CibFiles<D> {
    /// Uses the files in any [`Directory`] implementation, such as a simulated disk.
    pub fn in_directory(directory: D) -> Self {
        CibFiles { directory, journal: None, turn: None, repeats: None }
    }

    fn read_text(&self, name: &str) -> io::Result<String> {
        Ok(String::from_utf8_lossy(&self.directory.read(name)?).into_owned())
    }

    fn read(&self, name: &str) -> Result<Option<Document>, LoadError> {
        let path = self.directory.path().join(name);
        let bytes = match self.directory.read(name) {
            Ok(bytes) => bytes,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(source) => return Err(LoadError::Io { path, source }),
        };
        let document = Document::parse_bytes(&bytes).map_err(|error| LoadError::Corrupt {
            path: path.clone(),
            reason: error.to_string(),
        })?;
        let signature = format!("{name}.sig");
        match self.read_text(&signature) {
            Ok(text) if text.trim().eq_ignore_ascii_case(&digest::on_disk(document.root())) => {
                Ok(Some(document))
            }
            Ok(_) => Err(LoadError::Modified { path }),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                log::warn!(
                    "cib: {} has no digest (.sig) file; loading it without verification",
                    path.display()
                );
                Ok(Some(document))
            }
            Err(source) => Err(LoadError::Io { path: path.with_file_name(signature), source }),
        }
    }

    /// Former versions, the latest first.
    fn backups(&self) -> Vec<String> {
        let mut names = self.directory.latest_first();
        names.retain(|name| name.starts_with("cib-") && name.ends_with(".raw"));
        names
    }

    /// Moves a pair that cannot be used out of the way, so that it can be looked at.
    fn set_aside(&self) {
        for number in 0..u32::MAX {
            let aside = format!("cib.auto.{number:06}");
            match self.directory.create_folder(&aside) {
                Ok(()) => {}
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => continue,
                Err(_) => return,
            }
            for name in ["cib.xml", "cib.xml.sig"] {
                if let Err(error) = self.directory.rename(name, &format!("{aside}/{name}")) {
                    log::warn!("cib: failed to move the unusable {name} aside: {error}");
                }
            }
            log::error!(
                "cib: moved the unusable CIB to {}. To use it after a manual edit: stop this node, \
                 copy cib.xml from there to {}, remove cib.xml.sig there, and start again",
                self.directory.path().join(aside).display(),
                self.directory.path().display()
            );
            return;
        }
    }

    fn next_backup(&self) -> u32 {
        let text = self.read_text("cib.last");
        text.ok().and_then(|text| text.trim().parse().ok()).unwrap_or(0) % BACKUPS
    }

    /// Keeps the present CIB among the former ones.
    fn back_up(&self, replaces_latest: bool) -> io::Result<()> {
        let number = (self.next_backup() + BACKUPS - u32::from(replaces_latest)) % BACKUPS;
        for suffix in ["", ".sig"] {
            let (source, copy) = (format!("cib.xml{suffix}"), format!("cib-{number}.raw{suffix}"));
            match self.directory.remove(&copy) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
                _ => {}
            }
            match self.directory.link(&source, &copy) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
                _ => {}
            }
        }
        // A full disk must not leave an empty file.
        let next = ((number + 1) % BACKUPS).to_string();
        self.directory.open("cib.last.new", true)?.write(next.as_bytes(), 0)?;
        self.directory.rename("cib.last.new", "cib.last")
    }

    fn write(&self, name: &str, content: &str) -> io::Result<()> {
        let file = self.directory.open(name, true)?;
        file.write(content.as_bytes(), 0)?;
        if planted(Mutation::RenameBeforeSync) { Ok(()) } else { file.sync() }
    }

    /// Writes a new CIB beside the present one, which stays as it is.
    fn prepare(&self, document: &Document) -> io::Result<()> {
        let written = self
            .write("cib.new", &document.to_xml())
            .and_then(|()| self.write("cib.new.sig", &digest::on_disk(document.root())));
        if written.is_err() {
            // On a full disk others need the room.
            for name in ["cib.new", "cib.new.sig"] {
                let _ = self.directory.remove(name);
            }
        }
        written
    }

    /// Puts the new CIB in the place of the present one.
    fn replace(&mut self, new: &Document) -> io::Result<()> {
        // Of versions that differ only in run-time state, the first and the last stay. Otherwise agents and routine
        // commands would displace all earlier configurations.
        let mut repeats = self.repeats.take();
        if let Err(error) = self.back_up(repeats.as_ref().is_some_and(|(_, count)| *count >= 2)) {
            repeats = None;
            log::warn!(
                "cib: failed to back up the previous CIB: {error}; replacing it without a backup"
            );
        }
        // Between the two renames the digest is the former one's: then the new pair is completed.
        self.directory.rename("cib.new", "cib.xml")?;
        self.directory.rename("cib.new.sig", "cib.xml.sig")?;
        let digest = versions::digest(new);
        let count = repeats.filter(|(old, _)| *old == digest).map_or(0, |(_, count)| count + 1);
        self.repeats = Some((digest, count));
        if planted(Mutation::DirectoryNotSynced) { Ok(()) } else { self.directory.sync() }
    }

    /// The CIB of a replacement that was cut off between its two renames.
    fn half_replaced(&self) -> Option<Document> {
        let text = self.read_text("cib.new.sig").ok()?;
        let document = Document::parse_bytes(&self.directory.read("cib.xml").ok()?).ok()?;
        text.trim().eq_ignore_ascii_case(&digest::on_disk(document.root())).then_some(document)
    }

    /// Completes a replacement that a crash or an error has cut off, durably: the next one writes over the new digest,
    /// and over the journal of the CIB before.
    fn complete(&self) -> io::Result<()> {
        if self.half_replaced().is_some() && self.read("cib.xml").is_err() {
            self.directory.rename("cib.new.sig", "cib.xml.sig")?;
        }
        self.directory.sync()
    }

    /// Loads the full CIB and replays the journal on it.
    pub fn load(&mut self) -> Loaded {
        match self.load_whole() {
            Loaded::Found(document, _) => {
                let (document, quorate_version, turn) = journal::replay(&self.directory, document);
                self.turn = Some(turn);
                Loaded::Found(document, quorate_version)
            }
            other => {
                self.turn = Some(Turn::default());
                other
            }
        }
    }

    fn load_whole(&mut self) -> Loaded {
        let found = |document| Loaded::Found(document, QuorateVersion::default());
        let error = match self.read("cib.xml") {
            Ok(Some(document)) => return found(document),
            Ok(None) => None,
            Err(error) => Some(error),
        };
        if let Some(document) = self.half_replaced() {
            if let Err(error) = self.complete() {
                log::warn!(
                    "cib: failed to complete an interrupted CIB write: {}",
                    self.named(&error)
                );
            }
            return found(document);
        }
        if let Some(error) = &error {
            log::error!("cib: failed to load the CIB: {error}; trying backups");
            self.set_aside();
        }
        for name in self.backups() {
            if let Ok(Some(document)) = self.read(&name) {
                log::warn!("cib: loaded backup {name} because cib.xml is missing or unusable");
                return found(document);
            }
        }
        error.map_or(Loaded::Nothing, Loaded::Unusable)
    }

    /// Appends changes to the journal durably. Returns false if the journal cannot take them, so that a full write is
    /// needed.
    ///
    /// # Errors
    /// When the records may not be durable; the next write must then be a full write.
    pub fn append(&mut self, records: &[Record]) -> io::Result<bool> {
        let Some(journal) = &mut self.journal else { return Ok(false) };
        let appended = journal.append(records);
        if appended.is_err() {
            // The system may take what it could not write for written, so nothing can follow it.
            self.journal = None;
        }
        appended.map_err(|error| self.named(&error))
    }

    /// Reads the stored record of CIB changes that this node acknowledged without a majority of the nodes, if there is
    /// one.
    pub fn read_local_changes(&self) -> Option<Document> {
        let error =
            match self.directory.read(LOCAL_CHANGES).map(|text| Document::parse_bytes(&text)) {
                Ok(Ok(record)) => return Some(record),
                Err(error) if error.kind() == io::ErrorKind::NotFound => return None,
                Ok(Err(error)) => error.to_string(),
                Err(error) => error.to_string(),
            };
        log::error!(
            "cib: failed to read {}: {error}; changes made without quorum may be lost",
            self.directory.path().join(LOCAL_CHANGES).display()
        );
        None
    }

    /// Durably updates the record of changes acknowledged without a majority. A superseded CIB is saved to a new file,
    /// whose name is logged as a warning.
    ///
    /// # Errors
    /// When the result may not be durable. The operation can be retried.
    pub fn write_local_changes(&self, operation: &LocalChanges) -> io::Result<()> {
        let replace = |name: &str, text: &str| {
            self.write("cib.local.new", text)?;
            self.directory.rename("cib.local.new", name)?;
            self.directory.sync()
        };
        match operation {
            LocalChanges::Record(record) => {
                return replace(LOCAL_CHANGES, &record.root().to_xml_compact());
            }
            LocalChanges::Superseded(cib) => {
                let number = |name: &String| {
                    name.strip_prefix("cib.superseded.")?.strip_suffix(".xml")?.parse::<u32>().ok()
                };
                let last = self.directory.latest_first().iter().filter_map(number).max();
                let name =
                    format!("cib.superseded.{}.xml", last.map_or(1, |last| u64::from(last) + 1));
                replace(&name, &cib.to_xml())?;
                log::warn!(
                    "cib: changes made on this node without quorum conflict with the cluster's configuration, so \
                     not all are in effect; this node's version is saved in {}",
                    self.directory.path().join(name).display()
                );
            }
            _ => {}
        }
        match self.directory.remove(LOCAL_CHANGES) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
            _ => self.directory.sync(),
        }
    }

    /// The free space in the journal, in bytes. When it runs out, the full CIB must be written.
    pub fn room(&self) -> usize {
        self.journal.as_ref().map_or(0, Journal::room)
    }

    fn named(&self, error: &io::Error) -> io::Error {
        io::Error::new(error.kind(), format!("{}: {error}", self.directory.path().display()))
    }

    /// Durably writes the full CIB, without its status section, and its [`QuorateVersion`]. Starts an
    /// empty journal.
    ///
    /// # Errors
    /// When the write may not be durable. The previously stored CIB remains intact.
    pub fn write_whole(
        &mut self,
        document: &Document,
        quorate_version: QuorateVersion,
    ) -> io::Result<()> {
        let mut kept = document.clone();
        let root = kept.root_id();
        if let Some(status) = kept.root().child("status").map(cib_model::Element::id) {
            kept.remove(status);
        }
        kept.set_attribute(root, "num_updates", "0");
        self.write_lean(&kept, quorate_version).map_err(|error| self.named(&error))
    }

    fn write_lean(
        &mut self,
        document: &Document,
        quorate_version: QuorateVersion,
    ) -> io::Result<()> {
        if self.turn.is_none() {
            self.load();
        }
        if self.journal.is_none() {
            self.complete()?;
        }
        // What needs room comes first: while there is none, the present journal goes on.
        self.prepare(document)?;
        // If it fails from here on, either of the two may be the CIB on disk.
        let before = self.turn.take().unwrap_or_default();
        self.journal = None;
        let too_early = planted(Mutation::ReplaceBeforeJournal);
        if too_early {
            self.replace(document)?;
        }
        let (journal, turn) = Journal::begin(&self.directory, document, quorate_version, before)?;
        if !too_early {
            self.replace(document)?;
        }
        (self.journal, self.turn) = (Some(journal), Some(turn));
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use cib_model::patch::{AttributeOrder, Patch};

    use super::*;
    use crate::cib::apply::empty;

    fn scratch(name: &str) -> PathBuf {
        let path = std::env::temp_dir().join(format!("cib-files-{name}-{}", std::process::id()));
        let _ = fs::remove_dir_all(&path);
        path
    }

    fn numbered(epoch: u32) -> Document {
        let mut document = empty("pacemaker-3.9");
        let root = document.root_id();
        document.set_attribute(root, "epoch", &epoch.to_string());
        document
    }

    fn epoch(files: &mut CibFiles) -> Option<String> {
        match files.load() {
            Loaded::Found(document, _) => document.root().attribute("epoch").map(str::to_owned),
            _ => None,
        }
    }

    #[test]
    fn a_changed_or_torn_file_is_set_aside_for_the_former_version() {
        let directory = scratch("torn");
        let mut files = CibFiles::new(&directory).unwrap();
        assert!(matches!(files.load(), Loaded::Nothing));
        for number in [1, 2] {
            files.write_whole(&numbered(number), QuorateVersion::default()).unwrap();
        }
        assert_eq!(epoch(&mut files).as_deref(), Some("2"));
        let text = fs::read_to_string(directory.join("cib.xml")).unwrap();
        fs::write(directory.join("cib.xml"), &text[..text.len() / 2]).unwrap();
        assert_eq!(epoch(&mut files).as_deref(), Some("1"));
        assert!(directory.join("cib.auto.000000/cib.xml").exists());
        fs::remove_dir_all(directory).unwrap();
    }

    fn quorate_version(ring: u32) -> QuorateVersion {
        QuorateVersion { ring: ring.into(), version: [0, 0, 0] }
    }

    fn step(from: u32) -> (Arc<Document>, Patch) {
        let (old, new) = (numbered(from), numbered(from + 1));
        let patch = Patch::between(&old, &new, AttributeOrder::Significant).unwrap();
        (Arc::new(new), patch)
    }

    #[test]
    fn a_torn_journal_is_good_up_to_the_tear_and_one_of_another_cib_is_none() {
        let directory = scratch("journal");
        let mut files = CibFiles::new(&directory).unwrap();
        files.write_whole(&numbered(1), QuorateVersion::default()).unwrap();
        let mut records: Vec<Record> =
            (1..4).map(|from| Record::of(&step(from).1, quorate_version(from)).unwrap()).collect();
        records.push(Record::certified(quorate_version(9)));
        assert!(files.append(&records).unwrap());
        // The first whole CIB's journal is the second file, of which most is empty.
        let path = directory.join("cib.journal.2");
        let mut bytes = fs::read(&path).unwrap();
        bytes.truncate(bytes.iter().rposition(|byte| *byte != 0).unwrap() + 1);
        let mut found = std::collections::BTreeSet::new();
        for length in 0..=bytes.len() {
            fs::write(&path, &bytes[..length]).unwrap();
            let Loaded::Found(document, quorate_version) =
                CibFiles::new(&directory).unwrap().load()
            else {
                panic!("nothing with {length} bytes of the journal");
            };
            let epoch = document.root().attribute("epoch").unwrap().to_owned();
            found.insert((epoch, quorate_version.ring));
        }
        let expected = [("1", 0), ("2", 1), ("3", 2), ("4", 3), ("4", 9)];
        assert_eq!(found, expected.map(|(epoch, ring)| (epoch.to_owned(), ring)).into());
        fs::write(&path, &bytes).unwrap();
        assert_eq!(epoch(&mut CibFiles::new(&directory).unwrap()).as_deref(), Some("4"));
        // As after a crash between the whole CIB and its new journal.
        files.write_whole(&numbered(9), QuorateVersion::default()).unwrap();
        fs::write(&path, &bytes).unwrap();
        assert_eq!(epoch(&mut CibFiles::new(&directory).unwrap()).as_deref(), Some("9"));
        fs::remove_dir_all(directory).unwrap();
    }

    #[test]
    fn agents_do_not_displace_backups_and_listing_skips_damaged_ones() {
        let directory = tempfile::tempdir().unwrap();
        let mut files = CibFiles::new(directory.path()).unwrap();
        let version = |epoch: u32| {
            let text = format!(
                "<cib epoch='{epoch}' num_updates='0'><configuration><crm_config><cluster_property_set id='s'>\
                 <nvpair id='a' name='batch-limit' value='{}'/><nvpair id='b' name='db_REPL_INFO' value='{epoch}'/>\
                 </cluster_property_set></crm_config></configuration></cib>",
                epoch.min(3)
            );
            Document::parse(&text).unwrap()
        };
        (1..=120).for_each(|it| files.write_whole(&version(it), quorate_version(1)).unwrap());
        let patch =
            Patch::between(&version(120), &version(121), AttributeOrder::Significant).unwrap();
        assert!(files.append(&[Record::of(&patch, quorate_version(1)).unwrap()]).unwrap());
        fs::write(directory.path().join("cib-2.raw"), "<cib").unwrap();
        let (found, damaged) = CibFiles::versions(directory.path()).unwrap();
        let mut epochs = Vec::from_iter(
            found.iter().filter_map(|it| it.root().attribute("epoch")?.parse::<u32>().ok()),
        );
        epochs.sort_unstable();
        assert_eq!((epochs, damaged.len()), (vec![1, 3, 119, 120, 121], 1));
    }

    #[test]
    fn a_crash_between_the_renames_loses_nothing() {
        let directory = scratch("renames");
        let mut files = CibFiles::new(&directory).unwrap();
        files.write_whole(&numbered(1), QuorateVersion::default()).unwrap();
        let old_digest = fs::read(directory.join("cib.xml.sig")).unwrap();
        files.write_whole(&numbered(2), QuorateVersion::default()).unwrap();
        fs::rename(directory.join("cib.xml.sig"), directory.join("cib.new.sig")).unwrap();
        fs::write(directory.join("cib.xml.sig"), old_digest).unwrap();
        assert_eq!(epoch(&mut files).as_deref(), Some("2"));
        fs::remove_dir_all(directory).unwrap();
    }

    #[test]
    fn a_full_disk_harms_nothing_that_is_there() {
        let directory = scratch("full");
        let mut files = CibFiles::new(&directory).unwrap();
        for number in 1..4 {
            files.write_whole(&numbered(number), QuorateVersion::default()).unwrap();
        }
        let read = |name: &str| fs::read_to_string(directory.join(name)).unwrap();
        let before = ["cib.xml", "cib.xml.sig", "cib.last", "cib-1.raw", "cib-2.raw"].map(read);
        for name in ["cib.new", "cib.new.sig"] {
            std::os::unix::fs::symlink("/dev/full", directory.join(name)).unwrap();
            let error = files.write_whole(&numbered(9), quorate_version(9)).unwrap_err();
            assert_eq!(error.kind(), io::ErrorKind::StorageFull);
            assert!(!directory.join(name).exists(), "it takes up room");
            let after = ["cib.xml", "cib.xml.sig", "cib.last", "cib-1.raw", "cib-2.raw"].map(read);
            assert_eq!(after, before);
        }
        // The journal goes on.
        let (_, patch) = step(3);
        assert!(files.append(&[Record::of(&patch, quorate_version(4)).unwrap()]).unwrap());
        assert_eq!(epoch(&mut CibFiles::new(&directory).unwrap()).as_deref(), Some("4"));
        // A former version that cannot be kept does not keep the new one from being written.
        std::os::unix::fs::symlink("/dev/full", directory.join("cib.last.new")).unwrap();
        files.write_whole(&numbered(5), QuorateVersion::default()).unwrap();
        assert_eq!((epoch(&mut files).as_deref(), &*read("cib.last")), (Some("5"), &*before[2]));
        fs::remove_dir_all(directory).unwrap();
    }
}
