//! Stores the ring sequence number on disk as eight bytes that are overwritten in place. They lie in one sector, so a
//! crash leaves either the old or the new number, and the write also succeeds on a full disk.

use crate::identity::NodeId;
use std::fs::{File, OpenOptions};
use std::io::{self, Read};
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

/// The ring sequence could not be read or written.
#[derive(Debug, thiserror::Error)]
#[error("failed to read or write the ring sequence number in {path}: {source}")]
pub struct StoreError {
    path: PathBuf,
    source: io::Error,
}

impl StoreError {
    /// The directory is missing.
    pub(super) fn is_misplaced(&self) -> bool {
        self.source.kind() == io::ErrorKind::NotFound
    }
}

/// The file in which a node persists its ring sequence number across restarts.
#[derive(Debug)]
pub struct RingStore {
    directory: PathBuf,
    path: PathBuf,
    sequence: u64,
}

const LENGTH: usize = size_of::<u64>();

impl RingStore {
    /// Opens `<directory>/ringid_<node>`, which holds the ring sequence number in native byte order. A missing file or
    /// one of the wrong size reads as 0; ring ids then stay unique because they include a random number drawn at each
    /// start.
    pub fn open(directory: &Path, node: NodeId) -> Result<RingStore, StoreError> {
        let path = directory.join(format!("ringid_{node}"));
        let mut content = Vec::new();
        let read = File::open(&path)
            .and_then(|file| file.take(LENGTH as u64 + 1).read_to_end(&mut content));
        let sequence = match read {
            Ok(_) => content.as_slice().try_into().map_or(0, u64::from_ne_bytes),
            Err(error) if error.kind() == io::ErrorKind::NotFound => 0,
            Err(source) => return Err(StoreError { path, source }),
        };
        let sequence = if sequence > u64::MAX / 2 { 0 } else { sequence };
        Ok(RingStore { directory: directory.to_owned(), path, sequence })
    }

    /// The ring sequence number that was stored last.
    pub fn sequence(&self) -> u64 {
        self.sequence
    }

    /// Writes the ring sequence number to disk, and blocks until it is durable.
    pub fn persist(&mut self, sequence: u64) -> Result<(), StoreError> {
        self.write(sequence).map_err(|source| StoreError { path: self.path.clone(), source })?;
        self.sequence = sequence;
        Ok(())
    }

    fn write(&self, sequence: u64) -> io::Result<()> {
        let mut options = OpenOptions::new();
        options.write(true).create(true).truncate(false).mode(0o600);
        let file = options.open(&self.path)?;
        let length = file.metadata()?.len();
        file.write_all_at(&sequence.to_ne_bytes(), 0)?;
        if length == LENGTH as u64 {
            return file.sync_data();
        }
        file.set_len(LENGTH as u64)?;
        file.sync_all()?;
        File::open(&self.directory)?.sync_all()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;
    use std::os::unix::fs::MetadataExt;

    fn directory(name: &str) -> PathBuf {
        let directory = std::env::temp_dir().join(format!("cpg-{name}-{}", std::process::id()));
        fs::create_dir_all(&directory).unwrap();
        directory
    }

    #[test]
    fn the_number_survives_and_damage_counts_as_absence() {
        let directory = directory("store");
        let node = NodeId::new(3).unwrap();
        let mut store = RingStore::open(&directory, node).unwrap();
        assert_eq!(store.sequence(), 0);
        store.persist(41).unwrap();
        assert_eq!(RingStore::open(&directory, node).unwrap().sequence(), 41);
        for damaged in [&b"short"[..], b"much longer than a number"] {
            fs::write(directory.join("ringid_3"), damaged).unwrap();
            assert_eq!(RingStore::open(&directory, node).unwrap().sequence(), 0);
        }
        store.persist(42).unwrap();
        assert_eq!(fs::read(directory.join("ringid_3")).unwrap(), 42_u64.to_ne_bytes());
        fs::remove_dir_all(&directory).unwrap();
        assert!(store.persist(43).is_err());
    }

    /// Also in a file that another release has made.
    #[test]
    fn a_new_number_takes_no_new_space() {
        let directory = directory("space");
        let path = directory.join("ringid_3");
        fs::write(&path, 7_u64.to_ne_bytes()).unwrap();
        let before = fs::metadata(&path).unwrap().ino();
        let mut store = RingStore::open(&directory, NodeId::new(3).unwrap()).unwrap();
        assert_eq!(store.sequence(), 7);
        // No other file can be made here by anybody but root.
        fs::create_dir(directory.join("ringid_3.new")).unwrap();
        store.persist(8).unwrap();
        assert_eq!(fs::metadata(&path).unwrap().ino(), before);
        fs::remove_dir_all(&directory).unwrap();
    }
}
