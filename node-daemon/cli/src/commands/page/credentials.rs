//! The token and the certificate of `page --metrics-only`, which it creates unless the administrator has provided them.

use std::io;
use std::path::{Path, PathBuf};

use cluster_admin::files::at;
use cluster_page::access::random_token;
use cluster_types::files::{AtomicFile, FileError};

/// No host's name, so that all nodes can have the same files.
const SERVER_NAME: &str = "understudy-metrics";

pub(super) fn token(directory: &Path) -> Result<PathBuf, FileError> {
    let path = directory.join("token");
    if !path.exists() {
        write(&path, &random_token().map_err(at(&path))?)?;
    }
    Ok(path)
}

/// The files of the certificate and of its key. The certificate does not expire.
pub(super) fn identity(directory: &Path) -> Result<(PathBuf, PathBuf), FileError> {
    let (certificate, key) = (directory.join("certificate.pem"), directory.join("key.pem"));
    if !certificate.exists() {
        let new = rcgen::generate_simple_self_signed([SERVER_NAME.to_owned()]);
        let new = new.map_err(io::Error::other).map_err(at(&certificate))?;
        write(&key, &new.signing_key.serialize_pem())?;
        write(&certificate, &new.cert.pem())?;
    }
    Ok((certificate, key))
}

fn write(path: &Path, text: &str) -> Result<(), FileError> {
    AtomicFile::new(path).mode(0o600).write(text.as_bytes()).map_err(at(path))
}
