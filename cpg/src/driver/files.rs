//! Opening configuration and key files without blocking and with a bound on their size.

use std::fs::{self, File};
use std::io::{self, Read};
use std::path::Path;

/// Bytes. A list of 384 nodes with eight links each takes a fifth of it.
const LARGEST: u64 = 1 << 20;

/// Opens a regular file of at most 1 MiB; anything else is [`io::ErrorKind::InvalidData`].
pub(super) fn open(path: &Path) -> io::Result<File> {
    // Before it is opened: opening a FIFO blocks, and opening a device can have effects.
    let metadata = fs::metadata(path)?;
    let problem = match metadata.len() {
        _ if !metadata.is_file() => "it is not a regular file".to_owned(),
        length if length > LARGEST => format!("it has {length} bytes"),
        _ => return File::open(path),
    };
    let text = format!("{problem}; expected a regular file of at most {} MiB", LARGEST >> 20);
    Err(io::Error::new(io::ErrorKind::InvalidData, text))
}

pub(super) fn read(path: &Path) -> io::Result<Vec<u8>> {
    let mut content = Vec::new();
    open(path)?.take(LARGEST).read_to_end(&mut content)?;
    Ok(content)
}
