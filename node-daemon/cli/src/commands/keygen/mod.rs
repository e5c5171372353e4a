//! `keygen`: a new key for the ring.

pub mod cli;

use std::fs::{self, File};
use std::io::{self, Read};
use std::path::Path;

use cluster_types::files::AtomicFile;

/// Bytes of a key, as many as `corosync-keygen` makes by default.
const LENGTH: usize = 256;

/// The content of a new key file.
pub(crate) fn generate() -> io::Result<[u8; LENGTH]> {
    let mut key = [0; LENGTH];
    File::open("/dev/urandom")?.read_exact(&mut key)?;
    Ok(key)
}

/// Makes the file appear whole or not at all.
pub fn write(path: &Path, replace: bool) -> io::Result<()> {
    if let Some(directory) = path.parent() {
        fs::create_dir_all(directory)?;
    }
    let file = AtomicFile::new(path).mode(0o400);
    if replace { file } else { file.no_replace() }.write(&generate()?)
}

#[cfg(test)]
mod tests {
    use cpg::driver::read_key_file;
    use cpg::security::Cipher;

    use super::*;

    #[test]
    fn a_new_key_is_one_that_a_node_accepts_and_is_never_replaced_unasked() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("etc/authkey");
        write(&path, false).unwrap();
        read_key_file(&path, Cipher::default()).unwrap();
        let first = fs::read(&path).unwrap();
        assert_eq!(write(&path, false).unwrap_err().kind(), io::ErrorKind::AlreadyExists);
        assert_eq!(fs::read(&path).unwrap(), first);
        write(&path, true).unwrap();
        assert_ne!(fs::read(&path).unwrap(), first);
        assert_eq!(
            fs::read_dir(path.parent().unwrap()).unwrap().count(),
            1,
            "nothing is left over"
        );
    }
}
