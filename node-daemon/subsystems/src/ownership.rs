//! Ownership of a node's files.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{MetadataExt, fchown};
use std::path::Path;

/// Changes the owner of a new file to the owner of its directory, who may need to read it.
///
/// # Errors
/// When a system call fails.
pub fn share(file: &File, directory: &Path) -> io::Result<()> {
    let (own, theirs) = (file.metadata()?, fs::metadata(directory)?);
    if (own.uid(), own.gid()) == (theirs.uid(), theirs.gid()) {
        return Ok(());
    }
    fchown(file, Some(theirs.uid()), Some(theirs.gid()))
}
