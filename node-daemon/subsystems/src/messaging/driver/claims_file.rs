//! The file in which a node keeps its claims until it reboots: a header line with the format and the boot id, then
//! the claims as messaging encodes them.

use std::path::{Path, PathBuf};
use std::{fs, io};

use cluster_messages::decode;
use cluster_tenure::StoredClaims;
use cluster_types::files::AtomicFile;

const FORMAT: &str = "understudy claims 1";
pub(super) const BOOT_ID: &str = "/proc/sys/kernel/random/boot_id";

/// The file with this node's claims.
pub struct ClaimsFile {
    path: PathBuf,
    header: Vec<u8>,
}

impl ClaimsFile {
    /// The directory should be in memory: messaging writes the file before each grant.
    pub fn in_directory(directory: &Path) -> ClaimsFile {
        let boot = fs::read_to_string(BOOT_ID).unwrap_or_default();
        let header = format!("{FORMAT} {}\n", boot.trim()).into_bytes();
        ClaimsFile { path: directory.join("claims"), header }
    }

    /// Whether this node may hold a claim. An unreadable file counts as one.
    pub fn may_hold_any(&self) -> bool {
        fs::read(&self.path)
            .map_or(true, |bytes| bytes.strip_prefix(&*self.header).is_none_or(has_claims))
    }

    /// What was written since the machine booted; empty if nothing was.
    pub(super) fn read(&self) -> io::Result<Vec<u8>> {
        match fs::read(&self.path) {
            Ok(bytes) => Ok(bytes.strip_prefix(&*self.header).unwrap_or_default().to_vec()),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
            Err(error) => Err(self.named(&error)),
        }
    }

    /// Not synced: the file has to outlive a process, not the host.
    pub(super) fn write(&self, claims: &[u8]) -> io::Result<()> {
        AtomicFile::new(&self.path)
            .no_sync()
            .write(&[&*self.header, claims].concat())
            .inspect_err(|_| {
                // It must not go on showing an idle node.
                if !self.may_hold_any() {
                    let _ = fs::remove_file(&self.path);
                }
            })
            .map_err(|error| self.named(&error))
    }

    fn named(&self, error: &io::Error) -> io::Error {
        io::Error::new(error.kind(), format!("{}: {error}", self.path.display()))
    }
}

/// Whether the stored bytes of a node's claims may hold any.
pub fn has_claims(stored: &[u8]) -> bool {
    !stored.is_empty()
        && decode::<StoredClaims>(stored).map_or(true, |claims| claims != StoredClaims::default())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn claims_last_until_the_next_boot() {
        let directory = tempfile::tempdir().unwrap();
        let file = ClaimsFile::in_directory(directory.path());
        assert_eq!(file.read().unwrap(), b"");
        assert!(file.may_hold_any(), "nothing is known");
        for none in [Vec::new(), cluster_messages::encode(&StoredClaims::default()).unwrap()] {
            file.write(&none).unwrap();
            assert!(!file.may_hold_any());
        }
        file.write(b"claims").unwrap();
        assert!(file.may_hold_any());
        assert_eq!(ClaimsFile::in_directory(directory.path()).read().unwrap(), b"claims");
        let next_boot = ClaimsFile { header: format!("{FORMAT} another\n").into_bytes(), ..file };
        assert_eq!(next_boot.read().unwrap(), b"");
    }
}
