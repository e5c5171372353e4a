//! Reads input files, which may be compressed, up to a limit.

use std::io::{self, Read};
use std::path::Path;

use crate::input::archive::BLOCK;
use crate::input::compression::{Compression, Zstd, decoder};

/// The message of an I/O error, without the OS error number.
pub fn cause(error: &io::Error) -> String {
    let text = error.to_string();
    text.split(" (os error").next().unwrap_or(&text).to_owned()
}

/// Most bytes that are read of a file, decompressed: enough for 64 nodes with 6400 resources and all their history.
pub const LARGEST: usize = 256 << 20;

/// Reads a file, decompressed; `-` is standard input.
///
/// # Errors
/// On an I/O error, or when the content exceeds [`LARGEST`].
pub fn read(path: &Path) -> io::Result<Vec<u8>> {
    bounded(decoder(open(path)?)?)
}

/// Decompresses only zstd, whose process needs a source that another thread can own.
pub(crate) fn open(path: &Path) -> io::Result<Box<dyn Read>> {
    let file: Box<dyn Read + Send> = match path == Path::new("-") {
        true => Box::new(io::stdin()),
        false => Box::new(std::fs::File::open(path)?),
    };
    let (start, file) = peek(file)?;
    Ok(match Compression::of(&start) {
        Some(Compression::Zstd) => Box::new(Zstd::spawn(file)?),
        _ => Box::new(file),
    })
}

/// The first block of a stream, and the whole stream.
pub(crate) fn peek(mut from: impl Read) -> io::Result<(Vec<u8>, impl Read)> {
    let mut start = Vec::new();
    from.by_ref().take(BLOCK).read_to_end(&mut start)?;
    // A terminal reports the end of the input only once.
    let rest = from.take(if start.len() as u64 == BLOCK { u64::MAX } else { 0 });
    Ok((start.clone(), io::Cursor::new(start).chain(rest)))
}

/// A reader that passes the result of each read through a function.
pub(crate) struct Checked<R, F>(pub R, pub F);

impl<R: Read, F: FnMut(io::Result<usize>) -> io::Result<usize>> Read for Checked<R, F> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.1(self.0.read(buffer))
    }
}

pub(crate) fn bounded(from: impl Read) -> io::Result<Vec<u8>> {
    bounded_with_capacity(from, 0)
}

/// Up to `capacity` bytes are read without a copy. `read_to_end` would first fill up to twice as many with zeros.
pub(crate) fn bounded_with_capacity(from: impl Read, capacity: u64) -> io::Result<Vec<u8>> {
    const CHUNK: usize = 32 << 10;
    // `vec!` gets its zeros from the kernel, but aborts if memory is short.
    const MAX_CAPACITY: u64 = 16 << 20;
    let mut bytes = vec![0; capacity.min(MAX_CAPACITY) as usize + 1];
    let (mut from, mut filled) = (from.take(LARGEST as u64 + 1), 0);
    loop {
        if filled == bytes.len() {
            bytes.try_reserve(CHUNK)?;
            bytes.extend_from_slice(&[0; CHUNK]);
        }
        match from.read(&mut bytes[filled..]) {
            Ok(0) => break,
            Ok(length) => filled += length,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    bytes.truncate(filled);
    bytes.shrink_to(MAX_CAPACITY as usize);
    if bytes.len() > LARGEST {
        let text = format!("the input is larger than {} MiB", LARGEST >> 20);
        return Err(io::Error::new(io::ErrorKind::FileTooLarge, text));
    }
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;

    #[test]
    fn the_capacity_does_not_change_the_content() {
        let content = Vec::from_iter((1..=250).cycle().take(100_000));
        for capacity in [0, 99_999, 100_000, 100_001, u64::MAX] {
            assert_eq!(bounded_with_capacity(&content[..], capacity).unwrap(), content);
        }
    }

    #[test]
    fn a_compressed_file_is_read_whatever_its_name() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("pe-input-7");
        let mut encoder = bzip2::write::BzEncoder::new(Vec::new(), bzip2::Compression::fast());
        encoder.write_all(b"<cib/>").unwrap();
        let compressed = encoder.finish().unwrap();
        std::fs::write(&path, &compressed).unwrap();
        assert_eq!(read(&path).unwrap(), b"<cib/>");
        // Parallel compressors write several streams, one after the other.
        std::fs::write(&path, [&compressed[..], &compressed].concat()).unwrap();
        assert_eq!(read(&path).unwrap(), b"<cib/><cib/>");
        std::fs::write(&path, &compressed[..compressed.len() - 4]).unwrap();
        assert!(read(&path).is_err());
    }
}
