//! Reads the files of a tar archive in memory, whatever it is compressed with.

use std::cell::Cell;
use std::fs::File;
use std::io::{self, BufReader, Read, Seek};
use std::path::Path;
use std::process::{Command, Stdio};

use bzip2::read::MultiBzDecoder;

/// Bytes of all files of an archive, logs included.
const MAX_BYTES: u64 = 16 << 30;
/// Bytes between two files. The tar reader keeps long names in memory.
const MAX_HEADER: u64 = 1 << 20;
/// Programs for the formats other than bzip2, by the first bytes.
const PROGRAMS: [(&[u8], &str); 3] =
    [(b"\x1f\x8b", "gzip"), (b"\xfd7zXZ", "xz"), (b"\x28\xb5\x2f\xfd", "zstd")];

/// Takes a file's path, its modification time in seconds since 1970, and its content.
type Visit<'v> = &'v mut dyn FnMut(&Path, i64, &mut dyn Read) -> io::Result<()>;

/// Visits each regular file. Returns false if `path` is no archive.
pub(super) fn read(path: &Path, visit: Visit<'_>) -> io::Result<bool> {
    let mut file = File::open(path)?;
    let start = first_block(&mut file)?;
    file.rewind()?;
    if start.starts_with(b"BZh") {
        return entries(MultiBzDecoder::new(file), MAX_BYTES, visit);
    }
    let Some((_, program)) = PROGRAMS.iter().find(|(magic, _)| start.starts_with(magic)) else {
        return entries(BufReader::new(file), MAX_BYTES, visit);
    };
    let started = Command::new(program).arg("-dc").stdin(file).stdout(Stdio::piped()).spawn();
    let mut child = started.map_err(|error| {
        io::Error::other(format!("failed to run {program} to unpack it: {error}"))
    })?;
    let read = child.stdout.take().map_or(Ok(false), |output| entries(output, MAX_BYTES, visit));
    // The pipe is closed by now, which ends the program.
    match (child.wait()?.code(), read?) {
        (Some(1), _) => {
            Err(io::Error::other(format!("{program} reports that the archive is corrupt")))
        }
        (_, false) => {
            Err(io::Error::other(format!("not a tar archive; unpack it with {program} -d")))
        }
        (_, true) => Ok(true),
    }
}

fn first_block(from: impl Read) -> io::Result<Vec<u8>> {
    let mut block = Vec::new();
    from.take(512).read_to_end(&mut block)?;
    Ok(block)
}

/// The same for an uncompressed stream of at most `limit` bytes.
pub(super) fn entries(mut from: impl Read, limit: u64, visit: Visit<'_>) -> io::Result<bool> {
    let header = first_block(&mut from)?;
    if header.get(257..263).is_none_or(|magic| magic != b"ustar\0" && magic != b"ustar ") {
        return Ok(false);
    }
    let (left, mut total) = (Cell::new(MAX_HEADER), 0_u64);
    for entry in tar::Archive::new(Limited { from: header.chain(from), left: &left }).entries()? {
        let mut entry = entry?;
        total = total.max(entry.raw_file_position()).saturating_add(entry.size());
        if total > limit {
            return Err(io::Error::other(format!("it unpacks to more than {} GiB", limit >> 30)));
        }
        left.set(entry.size());
        if entry.header().entry_type().is_file() {
            let (path, modified) = (entry.path()?.into_owned(), entry.header().mtime()?);
            visit(&path, modified.cast_signed(), &mut entry)?;
        }
        io::copy(&mut entry, &mut io::sink())?;
        left.set(MAX_HEADER);
    }
    Ok(true)
}

/// A reader whose limit can be renewed while the tar reader owns it.
struct Limited<'l, R> {
    from: R,
    left: &'l Cell<u64>,
}

impl<R: Read> Read for Limited<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.from.read(buffer)?;
        let left = self.left.get().checked_sub(length as u64);
        self.left.set(left.ok_or_else(|| io::Error::other("a header in it is longer than 1 MiB"))?);
        Ok(length)
    }
}
