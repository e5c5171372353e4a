//! Decompresses streams. A checksum is verified when its stream is read to the end.

use std::fs::File;
use std::io::{self, BufRead, BufReader, ErrorKind, Read};
use std::path::Path;
use std::process::{Child, Command, Stdio};

use bzip2::bufread::BzDecoder;
use flate2::bufread::GzDecoder;
use lzma_rust2::XzReader;

use crate::input::file::{Checked, peek};
use crate::input::members::Deadline;

/// Bytes of memory for an xz decoder. `xz -9` needs 65 MiB.
const MAX_XZ_MEMORY: u32 = 256 << 20;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Compression {
    Bzip2,
    Gzip,
    Xz,
    Zstd,
}

impl Compression {
    /// `None` also if it is no regular file: reading from a pipe would consume it.
    pub fn of_file(path: &Path) -> io::Result<Option<Compression>> {
        if path.is_file() { Ok(Compression::of(&peek(File::open(path)?)?.0)) } else { Ok(None) }
    }

    pub(crate) fn of(start: &[u8]) -> Option<Compression> {
        match start {
            [b'B', b'Z', b'h', ..] => Some(Compression::Bzip2),
            [0x1f, 0x8b, ..] => Some(Compression::Gzip),
            [0xfd, b'7', b'z', b'X', b'Z', ..] => Some(Compression::Xz),
            [0x28, 0xb5, 0x2f, 0xfd, ..] => Some(Compression::Zstd),
            _ => None,
        }
    }
}

pub fn uncompressed_name(name: &str) -> &str {
    [".bz2", ".gz", ".xz", ".zst"].iter().find_map(|it| name.strip_suffix(it)).unwrap_or(name)
}

type Source<'r> = BufReader<Box<dyn Read + 'r>>;

/// The content of a stream that may be compressed.
pub(crate) fn decoder<'r>(from: impl Read + 'r) -> io::Result<Source<'r>> {
    let (start, from) = peek(from)?;
    // Empty blocks take time without any output.
    let deadline = Compression::of(&start).map(|_| Deadline::new());
    let from = Checked(from, move |read: io::Result<usize>| {
        deadline.map_or(Ok(()), Deadline::check).and(read)
    });
    let from: Source = BufReader::new(Box::new(from));
    let decoder: Box<dyn Read> = match Compression::of(&start) {
        None => return Ok(from),
        Some(Compression::Bzip2) => Streams::boxed(from, BzDecoder::new, BzDecoder::into_inner),
        Some(Compression::Gzip) => Streams::boxed(from, GzDecoder::new, GzDecoder::into_inner),
        Some(Compression::Xz) => Box::new(XzReader::new_mem_limit(from, true, MAX_XZ_MEMORY >> 10)),
        Some(Compression::Zstd) => {
            return Err(io::Error::other(
                "zstd is not read within an archive or a folder; run `zstd -d` on it",
            ));
        }
    };
    Ok(BufReader::new(Box::new(Checked(decoder, |read: io::Result<usize>| {
        read.map_err(explained)
    }))))
}

fn explained(error: io::Error) -> io::Error {
    io::Error::other(match error.kind() {
        ErrorKind::UnexpectedEof => "the compressed data is truncated".to_owned(),
        ErrorKind::InvalidData | ErrorKind::InvalidInput => {
            format!("the compressed data is corrupt: {error}")
        }
        ErrorKind::OutOfMemory => {
            format!("decompressing it needs more than {} MiB of memory", MAX_XZ_MEMORY >> 20)
        }
        _ => return error,
    })
}

/// Consecutive streams. The libraries' own multi-stream decoders reject the zeros with which BSD tar pads its output.
struct Streams<'r, D> {
    current: Option<D>,
    start: fn(Source<'r>) -> D,
    finish: fn(D) -> Source<'r>,
}

impl<'r, D: Read + 'r> Streams<'r, D> {
    fn boxed(
        from: Source<'r>,
        start: fn(Source<'r>) -> D,
        finish: fn(D) -> Source<'r>,
    ) -> Box<dyn Read + 'r> {
        Box::new(Streams { current: Some(start(from)), start, finish })
    }
}

impl<D: Read> Read for Streams<'_, D> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            let length = self.current.as_mut().map_or(Ok(0), |stream| stream.read(buffer))?;
            let Some(stream) = self.current.take_if(|_| length == 0) else { return Ok(length) };
            let mut rest = (self.finish)(stream);
            while let zeros @ 1.. = rest.fill_buf()?.iter().take_while(|byte| **byte == 0).count() {
                rest.consume(zeros);
            }
            self.current = (!rest.buffer().is_empty()).then(|| (self.start)(rest));
        }
    }
}

/// The output of the installed `zstd`, which limits its own memory.
pub(crate) struct Zstd(Child);

impl Zstd {
    pub(crate) fn spawn(mut from: impl Read + Send + 'static) -> io::Result<Zstd> {
        let child =
            Command::new("zstd").arg("-dc").stdin(Stdio::piped()).stdout(Stdio::piped()).spawn();
        let failed = |error| io::Error::other(format!("failed to run zstd to unpack it: {error}"));
        let mut zstd = Zstd(child.map_err(failed)?);
        let input = zstd.0.stdin.take();
        std::thread::Builder::new()
            .spawn(move || input.map(|mut to| io::copy(&mut from, &mut to)))?;
        Ok(zstd)
    }
}

impl Read for Zstd {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.0.stdout.as_mut().map_or(Ok(0), |output| output.read(buffer))?;
        if length == 0 && !buffer.is_empty() && !self.0.wait()?.success() {
            return Err(io::Error::other("zstd reports that the compressed data is corrupt"));
        }
        Ok(length)
    }
}

impl Drop for Zstd {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}
