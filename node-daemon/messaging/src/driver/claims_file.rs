//! The file in which a node keeps its claims until it reboots: a header line with the format and the boot id, then
//! the claims as messaging encodes them.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use cluster_files::AtomicFile;

const FORMAT: &str = "understudy claims 1";
pub(super) const BOOT_ID: &str = "/proc/sys/kernel/random/boot_id";

pub(super) struct ClaimsFile {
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

    /// What was written since the machine booted; empty if nothing was.
    pub fn read(&self) -> io::Result<Vec<u8>> {
        match fs::read(&self.path) {
            Ok(bytes) => Ok(bytes.strip_prefix(&*self.header).unwrap_or_default().to_vec()),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
            Err(error) => Err(self.named(&error)),
        }
    }

    /// Not synced: the file has to outlive a process, not the host.
    pub fn write(&self, claims: &[u8]) -> io::Result<()> {
        AtomicFile::new(&self.path)
            .no_sync()
            .write(&[&*self.header, claims].concat())
            .map_err(|error| self.named(&error))
    }

    fn named(&self, error: &io::Error) -> io::Error {
        io::Error::new(error.kind(), format!("{}: {error}", self.path.display()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn claims_last_until_the_next_boot() {
        let directory = tempfile::tempdir().unwrap();
        let file = ClaimsFile::in_directory(directory.path());
        assert_eq!(file.read().unwrap(), b"");
        file.write(b"claims").unwrap();
        assert_eq!(ClaimsFile::in_directory(directory.path()).read().unwrap(), b"claims");
        let next_boot = ClaimsFile { header: format!("{FORMAT} another\n").into_bytes(), ..file };
        assert_eq!(next_boot.read().unwrap(), b"");
    }
}
