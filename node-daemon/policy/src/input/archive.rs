//! Reads the members of a tar archive in memory.

use std::cell::Cell;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use tar::EntryType;

use crate::input::file::{Checked, peek};

pub(crate) const BLOCK: u64 = 512;
/// Bytes between two files. The tar reader keeps long names in memory.
const MAX_HEADER: u64 = 1 << 20;

pub enum Member<'m> {
    /// The modification time in seconds since 1970, and the content.
    File(i64, &'m mut dyn Read),
    /// The target, relative to the root of the archive.
    Link(PathBuf),
    Other,
}

pub(crate) fn is_tar(start: &[u8]) -> bool {
    matches!(start.get(257..263), Some(b"ustar\0" | b"ustar "))
}

/// Visits each member of an uncompressed stream of at most `limit` bytes. Returns false if it is no archive.
pub fn entries(
    from: &mut dyn Read,
    limit: u64,
    visit: &mut dyn FnMut(&Path, Member<'_>) -> io::Result<()>,
) -> io::Result<bool> {
    let (start, from) = peek(from)?;
    if !is_tar(&start) {
        return Ok(false);
    }
    let (left, mut total) = (Cell::new(MAX_HEADER), 0_u64);
    let truncated = || io::Error::other("the archive is truncated");
    let mut archive = tar::Archive::new(Checked(from, |read: io::Result<usize>| {
        let length = read?;
        let rest = left.get().checked_sub(length as u64);
        left.set(rest.ok_or_else(|| io::Error::other("a header in it is longer than 1 MiB"))?);
        Ok(length)
    }));
    // Reads past the end marker, to the compressor's checksum.
    archive.set_ignore_zeros(true);
    for entry in archive.entries()? {
        let mut entry = entry?;
        total = total.max(entry.raw_file_position()).saturating_add(entry.size());
        if total > limit {
            return Err(io::Error::other(format!("it unpacks to more than {} GiB", limit >> 30)));
        }
        left.set(entry.size());
        // `Entry::path` fails on Windows for a name that is not UTF-8.
        let lossy = |name: &[u8]| PathBuf::from(&*String::from_utf8_lossy(name));
        let (path, kind) = (lossy(&entry.path_bytes()), entry.header().entry_type());
        let target = lossy(&entry.link_name_bytes().unwrap_or_default());
        let member = match kind {
            EntryType::Regular => Member::File(entry.header().mtime()?.cast_signed(), &mut entry),
            EntryType::Link => Member::Link(target),
            EntryType::Symlink => Member::Link(path.with_file_name(target)),
            _ => Member::Other,
        };
        visit(&path, member)?;
        io::copy(&mut entry, &mut io::sink())?;
        if left.replace(MAX_HEADER) > 0 && !kind.is_gnu_sparse() {
            return Err(truncated());
        }
    }
    let lacks_end_marker = MAX_HEADER - left.get() < BLOCK;
    if lacks_end_marker { Err(truncated()) } else { Ok(true) }
}
