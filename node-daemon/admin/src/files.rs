//! Small steps on the files of a node.

use std::fs::DirBuilder;
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::Path;

use cluster_types::files::{AtomicFile, FileError};

pub fn at(path: &Path) -> impl Fn(io::Error) -> FileError {
    FileError::at(path)
}

pub fn unless_missing(result: io::Result<()>) -> io::Result<()> {
    use io::ErrorKind::{NotADirectory, NotFound};
    result.or_else(|error| {
        matches!(error.kind(), NotFound | NotADirectory).then_some(()).ok_or(error)
    })
}

pub fn write(path: &Path, content: &[u8], mode: u32) -> io::Result<()> {
    if let Some(directory) = path.parent() {
        DirBuilder::new().recursive(true).mode(0o755).create(directory)?;
    }
    AtomicFile::new(path).mode(mode).write(content)
}

/// Whether a name is that of a visible file directly in a directory.
pub fn is_file_name(name: &str) -> bool {
    !name.is_empty() && !name.starts_with('.') && !name.contains('/')
}
