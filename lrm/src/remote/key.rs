//! The pre-shared key of a cluster and its Pacemaker Remote nodes.

use std::ffi::CString;
use std::fmt;
use std::fs::File;
use std::io::{self, Read};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use rustix::fs::OFlags;
use thiserror::Error;

/// The default path of the Pacemaker Remote pre-shared key.
pub const KEY_FILE: &str = "/etc/pacemaker/authkey";

/// The longest key that TLS can carry.
const MAX_KEY: usize = 65_535;
/// Key exchanges with a shared key, added to whatever ciphers are allowed.
const EXCHANGES: &str = ":+DHE-PSK:+PSK";

/// A key, and the ciphers that it may be used with. Debug output does not show the key.
#[derive(Clone, PartialEq, Eq)]
pub struct PresharedKey {
    bytes: Vec<u8>,
    priorities: CString,
}

/// Why the pre-shared key could not be loaded.
#[derive(Debug, Error)]
pub enum KeyError {
    /// The file cannot be read.
    #[error("key file {0}: {1}")]
    File(PathBuf, io::Error),
    /// Other users can read or modify the key file.
    #[error("key file {0} has mode {1:04o}: others could read or change it; chmod 0640 {0}")]
    Exposed(PathBuf, u32),
    /// The key is empty or too long.
    #[error("invalid pre-shared key length: {0} bytes; expected 1 to {MAX_KEY}")]
    Size(usize),
    /// The GnuTLS cipher priority string contains a NUL byte.
    #[error("cipher priorities `{0:?}` contain a NUL byte")]
    Priorities(String),
}

impl PresharedKey {
    /// Creates a pre-shared key from its bytes.
    ///
    /// # Errors
    /// Fails if the key is empty or too long.
    pub fn new(bytes: Vec<u8>) -> Result<Self, KeyError> {
        if bytes.is_empty() || bytes.len() > MAX_KEY {
            return Err(KeyError::Size(bytes.len()));
        }
        Self { bytes, priorities: CString::default() }.with_priorities("NORMAL")
    }

    /// Reads the pre-shared key, which is the whole content of the file. The file must be writable only by its owner,
    /// and readable only by its owner and group.
    ///
    /// # Errors
    /// Fails if the file is unreadable, is not a regular file, is accessible by other users, or does not hold a valid
    /// key.
    pub fn read(path: &Path) -> Result<Self, KeyError> {
        let failed = |error| KeyError::File(path.into(), error);
        // Opening a FIFO would block.
        let flags = OFlags::NONBLOCK.bits().cast_signed();
        let mut file = File::options().read(true).custom_flags(flags).open(path).map_err(failed)?;
        let metadata = file.metadata().map_err(failed)?;
        if !metadata.is_file() {
            let reason = format!("expected a regular file of 1 to {MAX_KEY} bytes");
            return Err(failed(io::Error::new(io::ErrorKind::InvalidInput, reason)));
        }
        let mode = metadata.mode() & 0o7777;
        if mode & 0o027 != 0 {
            return Err(KeyError::Exposed(path.into(), mode));
        }
        let mut bytes = Vec::new();
        file.by_ref().take(MAX_KEY as u64 + 1).read_to_end(&mut bytes).map_err(failed)?;
        Self::new(bytes)
    }

    /// Sets the GnuTLS cipher priorities (`PCMK_tls_priorities`). Pre-shared key exchanges are always allowed.
    ///
    /// # Errors
    /// Fails if the string contains a NUL byte.
    pub fn with_priorities(mut self, priorities: &str) -> Result<Self, KeyError> {
        self.priorities = CString::new(format!("{priorities}{EXCHANGES}"))
            .map_err(|_| KeyError::Priorities(priorities.into()))?;
        Ok(self)
    }

    pub(super) fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    pub(super) fn priorities(&self) -> &CString {
        &self.priorities
    }
}

impl fmt::Debug for PresharedKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "PresharedKey({} bytes, {:?})", self.bytes.len(), self.priorities)
    }
}

#[cfg(test)]
mod tests {
    use std::fs::{self, Permissions};
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn a_key_file_is_the_whole_key_and_closed_to_others() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("authkey");
        fs::write(&path, b"secret\n").unwrap();
        let with_mode = |mode| {
            fs::set_permissions(&path, Permissions::from_mode(mode)).unwrap();
            PresharedKey::read(&path)
        };
        for mode in [0o600, 0o640, 0o400] {
            let key = with_mode(mode).unwrap();
            assert_eq!(key.bytes(), b"secret\n");
            assert!(!format!("{key:?}").contains("secret"));
        }
        for mode in [0o644, 0o660, 0o602] {
            assert!(matches!(with_mode(mode), Err(KeyError::Exposed(..))), "{mode:o}");
        }
        fs::write(&path, b"").unwrap();
        assert!(matches!(with_mode(0o600), Err(KeyError::Size(0))));
        assert!(matches!(PresharedKey::new(vec![1; 65_536]), Err(KeyError::Size(65_536))));
    }

    #[test]
    fn a_device_a_fifo_or_a_directory_is_refused() {
        let directory = tempfile::tempdir().unwrap();
        let fifo = directory.path().join("fifo");
        rustix::fs::mkfifoat(rustix::fs::CWD, &fifo, 0o600.into()).unwrap();
        for path in [Path::new("/dev/zero"), &fifo, directory.path()] {
            let error = PresharedKey::read(path).unwrap_err().to_string();
            assert!(error.ends_with("expected a regular file of 1 to 65535 bytes"), "{error}");
        }
    }
}
