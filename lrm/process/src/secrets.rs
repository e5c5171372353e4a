//! Secret parameters that are kept in files, so that readers of the configuration do not see them.
//!
//! The secret `passwd` of the resource `db` is the text of `db/passwd` without white space at its end;
//! `db/passwd.sign` holds its MD5 digest.

use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use cib_text::digest::md5_hex;

/// The placeholder value that marks a parameter as stored in a secret file.
pub const PLACEHOLDER: &str = "lrm://";

/// Longest secret read, in bytes.
pub const MAX_SECRET: u64 = 64 * 1024;

/// Why a secret cannot be used. No variant holds the secret.
#[derive(Debug, thiserror::Error)]
pub enum SecretError {
    /// A file cannot be read.
    #[error("{}: {error}", path.display())]
    Read {
        /// Path of the file.
        path: PathBuf,
        /// The underlying I/O error.
        error: io::Error,
    },
    /// A file is too long.
    #[error("{}: the secret is longer than {MAX_SECRET} bytes", path.display())]
    TooLong {
        /// Path of the file.
        path: PathBuf,
    },
    /// The secret does not match its checksum.
    #[error("the secret does not match its checksum")]
    Checksum,
    /// The resource or parameter name is not a plain file name.
    #[error("invalid secret name; expected a plain file name")]
    Name,
}

/// Reads a resource's secret parameter from the secrets directory.
///
/// # Errors
/// Fails if a name is invalid, or the secret is unreadable, too long or does not match its checksum.
pub fn read(directory: &Path, resource: &str, name: &str) -> Result<String, SecretError> {
    let plain = |text: &str| !text.contains(['/', '\0']) && !matches!(text, "" | "." | "..");
    if !plain(resource) || !plain(name) {
        return Err(SecretError::Name);
    }
    let path = directory.join(resource).join(name);
    let mut secret = read_bounded(&path)?;
    secret.truncate(secret.trim_end().len());
    let signature = read_bounded(&path.with_file_name(format!("{name}.sign")))?;
    match md5_hex(&secret).eq_ignore_ascii_case(signature.trim()) {
        true => Ok(secret),
        false => Err(SecretError::Checksum),
    }
}

fn read_bounded(path: &Path) -> Result<String, SecretError> {
    let mut text = String::new();
    File::open(path)
        .and_then(|file| file.take(MAX_SECRET + 1).read_to_string(&mut text))
        .map_err(|error| SecretError::Read { path: path.to_owned(), error })?;
    match text.len() as u64 > MAX_SECRET {
        true => Err(SecretError::TooLong { path: path.to_owned() }),
        false => Ok(text),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_has_to_match_its_checksum() {
        let root = tempfile::tempdir().unwrap();
        let file = |name: &str| root.path().join("db").join(name);
        std::fs::create_dir(root.path().join("db")).unwrap();
        std::fs::write(file("passwd"), "s3cret\n").unwrap();
        let get = |name| read(root.path(), "db", name);
        assert!(matches!(get("passwd"), Err(SecretError::Read { .. })), "no checksum");
        std::fs::write(file("passwd.sign"), "0".repeat(32)).unwrap();
        assert!(matches!(get("passwd"), Err(SecretError::Checksum)));
        std::fs::write(file("passwd.sign"), md5_hex("s3cret") + "\n").unwrap();
        assert_eq!(get("passwd").unwrap(), "s3cret");
        assert!(matches!(get("../db/passwd"), Err(SecretError::Name)));
        std::fs::write(file("long"), "x".repeat(65537)).unwrap();
        assert!(matches!(get("long"), Err(SecretError::TooLong { .. })));
    }
}
