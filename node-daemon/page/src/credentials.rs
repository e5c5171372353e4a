//! Reads tokens, keys and certificates from files.

use std::fs::File;
use std::io::{self, Read};
#[cfg(unix)]
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::Path;

/// Largest token file, in bytes. Browsers store no longer cookie.
const MAX_TOKEN: u64 = 4 << 10;
/// Largest PEM file, in bytes.
const MAX_PEM: u64 = 1 << 20;
/// Mode bits that a file with a secret must not have. Its group may read it.
const EXPOSING: u32 = 0o027;

/// Reads a token, without a byte order mark or white space around it.
///
/// # Errors
/// When the file cannot be read, is no regular file, is too large, or is accessible to others.
pub fn read_token(path: &Path) -> io::Result<String> {
    let text = String::from_utf8(read(path, MAX_TOKEN, EXPOSING)?)
        .map_err(|_| io::Error::other("the file is not UTF-8 text"))?;
    Ok(text.trim_start_matches('\u{feff}').trim().to_owned())
}

pub(crate) fn read_key(path: &Path) -> io::Result<Vec<u8>> {
    read(path, MAX_PEM, EXPOSING)
}

pub(crate) fn read_certificates(path: &Path) -> io::Result<Vec<u8>> {
    read(path, MAX_PEM, 0)
}

fn read(path: &Path, limit: u64, forbidden: u32) -> io::Result<Vec<u8>> {
    let mut options = File::options();
    // Opening a FIFO would block.
    #[cfg(unix)]
    options.custom_flags(rustix::fs::OFlags::NONBLOCK.bits().cast_signed());
    let file = options.read(true).open(path)?;
    let metadata = file.metadata()?;
    if !metadata.is_file() || metadata.len() > limit {
        return Err(io::Error::other(format!("expected a regular file of at most {limit} bytes")));
    }
    #[cfg(unix)]
    let mode = metadata.mode() & 0o7777;
    // Windows has ACLs instead, which are not checked.
    #[cfg(not(unix))]
    let mode = 0;
    if mode & forbidden != 0 {
        return Err(io::Error::other(format!(
            "mode {mode:04o} lets others read or change it; run chmod 600 {}",
            path.display()
        )));
    }
    let mut bytes = Vec::new();
    file.take(limit).read_to_end(&mut bytes)?;
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use std::fs::{self, Permissions};
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn a_secret_that_others_can_read_is_refused() {
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(&file, "\u{feff}abc\r\n").unwrap();
        for (mode, is_accepted) in [(0o600, true), (0o640, true), (0o644, false), (0o660, false)] {
            fs::set_permissions(&file, Permissions::from_mode(mode)).unwrap();
            assert_eq!(read_token(file.path()).ok().as_deref(), is_accepted.then_some("abc"));
            assert_eq!(read_key(file.path()).is_ok(), is_accepted);
            assert!(read_certificates(file.path()).is_ok());
        }
    }

    #[test]
    fn a_device_a_fifo_and_a_large_file_are_refused_with_the_limit() {
        let directory = tempfile::tempdir().unwrap();
        let [fifo, large] = ["fifo", "large"].map(|name| directory.path().join(name));
        rustix::fs::mkfifoat(rustix::fs::CWD, &fifo, 0o600.into()).unwrap();
        File::create(&large).unwrap().set_len(MAX_PEM + 1).unwrap();
        for path in [Path::new("/dev/zero"), &fifo, &large, directory.path()] {
            assert!(read_token(path).unwrap_err().to_string().ends_with("at most 4096 bytes"));
            for result in [read_key(path), read_certificates(path)] {
                assert!(result.unwrap_err().to_string().ends_with("at most 1048576 bytes"));
            }
        }
    }
}
