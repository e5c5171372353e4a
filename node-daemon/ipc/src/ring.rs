//! A single-producer, single-consumer ring buffer in memory shared between a server and a client.
//!
//! It consists of two files. The header file holds the write and read positions, in 32-bit words, and a semaphore that
//! counts unread messages. In the data file, each message follows its length and a marker. Each side trusts only its
//! own position, and checks everything that the peer wrote against the size of the ring.

use std::fs::{File, OpenOptions};
use std::io;
use std::os::unix::fs::OpenOptionsExt;
use std::sync::atomic::Ordering;
use std::time::Duration;

use rustix::fs::FallocateFlags;
use thiserror::Error;

use crate::memory::{Mapping, page_size};

/// Bytes of a header file. Clients cut it to this length or to the four bytes less that they use.
const HEADER: usize = 8252;
/// Of these a client maps so many at least.
const USED_HEADER: usize = 8248;
/// Offsets in the header.
const WRITTEN: usize = 0;
const READ: usize = 4;
const SIZE: usize = 8;
const HEADER_PATH: usize = 12;
const DATA_PATH: usize = 4108;
const REFERENCES: usize = 8204;
const UNREAD: usize = 8208;
/// Bytes for a path.
const PATH: usize = 4096;

/// Marks of messages.
const COMPLETE: u32 = 0xA1A1_A1A1;
const BEING_WRITTEN: u32 = 0xA110_CED0;
const CONSUMED: u32 = 0xD0D0_D0D0;

/// Room that must be left besides a message, in bytes.
const MARGIN: usize = 12;
/// The largest page size in use on servers (ppc64le, some aarch64 kernels).
const LARGEST_PAGE: usize = 64 << 10;

/// Why a ring buffer is unusable, so that the connection must be closed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum RingError {
    /// A message has no valid marker, or an impossible length.
    #[error("the IPC peer corrupted the shared-memory ring buffer")]
    Nonsense,
    /// A file of the ring buffer was truncated.
    #[error("the IPC peer truncated the shared-memory file")]
    Cut,
}

impl From<RingError> for io::Error {
    fn from(error: RingError) -> io::Error {
        io::Error::new(io::ErrorKind::InvalidData, error)
    }
}

/// The reading or writing end of a shared-memory ring buffer.
#[derive(Debug)]
pub struct Ring {
    header: Mapping,
    data: Mapping,
    /// Size in words.
    words: u32,
    /// Where this end reads or writes next, in words.
    own: u32,
}

/// Bytes of the data file for messages of at most `message` bytes; both ends work it out.
fn data_length(message: usize, page: usize) -> usize {
    (message + MARGIN + 1).next_multiple_of(page)
}

/// The smallest message size of at least `wanted` bytes whose data file has the same length with every page size.
/// A client computes that length itself, and corrupts messages if it rounds to other pages than the server.
pub(crate) fn portable_size(wanted: u32) -> u32 {
    (data_length(wanted as usize, LARGEST_PAGE) - MARGIN - 1) as u32
}

fn names(name: &str) -> [String; 2] {
    [format!("{name}-header"), format!("{name}-data")]
}

impl Ring {
    /// Creates a ring buffer as two new files with the path prefix `name`. Their memory is allocated up front, because
    /// a client would crash if a page could not be allocated later. The callback `own` sets the files' ownership.
    ///
    /// # Errors
    /// When the files cannot be created, or there is not enough memory.
    pub fn create(
        name: &str,
        message: usize,
        own: impl Fn(&File) -> io::Result<()>,
    ) -> io::Result<Ring> {
        let length = data_length(message, page_size());
        let paths = names(name);
        let create = |path: &str, length: usize| {
            let mut options = OpenOptions::new();
            let file = options.read(true).write(true).create_new(true).mode(0o600).open(path)?;
            rustix::fs::fallocate(&file, FallocateFlags::empty(), 0, length as u64)?;
            own(&file)?;
            Mapping::new(&file, length)
        };
        let (header, data) = (create(&paths[0], HEADER)?, create(&paths[1], length)?);
        let words = (length / 4) as u32;
        header.word(SIZE).store(words, Ordering::Relaxed);
        for (offset, path) in [(HEADER_PATH, &paths[0]), (DATA_PATH, &paths[1])] {
            header.write(offset, &path.as_bytes()[..path.len().min(PATH - 1)]);
        }
        header.semaphore(UNREAD).initialise()?;
        header.word(REFERENCES).store(1, Ordering::Release);
        Ok(Ring { header, data, words, own: 0 })
    }

    /// Opens a ring buffer that a server has created.
    ///
    /// # Errors
    /// When it does not exist or has a different size.
    pub fn open(name: &str, message: usize) -> io::Result<Ring> {
        let length = data_length(message, page_size());
        let map = |path: &str, length| {
            Mapping::new(&OpenOptions::new().read(true).write(true).open(path)?, length)
        };
        let [header, data] = names(name);
        let (header, data) = (map(&header, USED_HEADER)?, map(&data, length)?);
        let words = (length / 4) as u32;
        if header.word(SIZE).load(Ordering::Acquire) != words {
            return Err(io::Error::new(
                io::ErrorKind::InvalidData,
                "the shared-memory ring buffer has an unexpected size",
            ));
        }
        header.word(REFERENCES).fetch_add(1, Ordering::AcqRel);
        Ok(Ring { header, data, words, own: 0 })
    }

    /// Writes `head` followed by `body` as one message. Returns false if there is currently no space.
    ///
    /// # Errors
    /// When the peer has corrupted the ring buffer.
    pub fn write(&mut self, head: &[u8], body: &[u8]) -> Result<bool, RingError> {
        let length = head.len() + body.len();
        let at = self.own;
        if self.free(at)? < length + MARGIN {
            return Ok(false);
        }
        self.word(at, 0).store(0, Ordering::Relaxed);
        self.word(at, 1).store(BEING_WRITTEN, Ordering::Relaxed);
        self.copy_in(at, 0, head);
        self.copy_in(at, head.len(), body);
        self.word(at, 0).store(length as u32, Ordering::Relaxed);
        self.own = self.after(at, length);
        self.header.word(WRITTEN).store(self.own, Ordering::Release);
        self.word(at, 1).store(COMPLETE, Ordering::Release);
        self.header.semaphore(UNREAD).post();
        self.check()?;
        Ok(true)
    }

    /// Reads the next message, if there is one.
    ///
    /// # Errors
    /// When the peer has corrupted the ring buffer.
    pub fn read(&mut self) -> Result<Option<Vec<u8>>, RingError> {
        let is_there = self.header.semaphore(UNREAD).try_wait();
        self.take_if(is_there)
    }

    /// Waits up to `longest` for the next message.
    ///
    /// # Errors
    /// When the peer has corrupted the ring buffer.
    pub fn wait(&mut self, longest: Duration) -> Result<Option<Vec<u8>>, RingError> {
        let is_there = self.header.semaphore(UNREAD).wait(longest);
        self.take_if(is_there)
    }

    /// Whether all messages were read.
    pub fn is_empty(&self) -> bool {
        self.header.semaphore(UNREAD).is_zero()
    }

    fn take_if(&mut self, is_there: bool) -> Result<Option<Vec<u8>>, RingError> {
        self.check()?;
        if is_there { self.take().map(Some) } else { Ok(None) }
    }

    fn take(&mut self) -> Result<Vec<u8>, RingError> {
        let at = self.own;
        if self.word(at, 1).load(Ordering::Acquire) != COMPLETE {
            return Err(RingError::Nonsense);
        }
        let length = self.word(at, 0).load(Ordering::Relaxed) as usize;
        if length + MARGIN > self.words as usize * 4 {
            return Err(RingError::Nonsense);
        }
        let mut message = vec![0; length];
        let start = self.offset(at, 2);
        let (first, second) = message.split_at_mut(length.min(self.words as usize * 4 - start));
        self.data.read(start, first);
        self.data.read(0, second);
        self.word(at, 0).store(0, Ordering::Relaxed);
        self.word(at, 1).store(CONSUMED, Ordering::Relaxed);
        self.own = self.after(at, length);
        self.header.word(READ).store(self.own, Ordering::Release);
        self.check()?;
        Ok(message)
    }

    fn check(&self) -> Result<(), RingError> {
        if self.header.is_cut() || self.data.is_cut() { Err(RingError::Cut) } else { Ok(()) }
    }

    /// Bytes that can be written at `at`.
    fn free(&self, at: u32) -> Result<usize, RingError> {
        let read = self.header.word(READ).load(Ordering::Acquire);
        if read >= self.words {
            return Err(RingError::Nonsense);
        }
        let words = match read.cmp(&at) {
            std::cmp::Ordering::Less => read + self.words - at - 1,
            std::cmp::Ordering::Greater => read - at - 1,
            std::cmp::Ordering::Equal if self.is_empty() => self.words,
            std::cmp::Ordering::Equal => 0,
        };
        Ok(words as usize * 4)
    }

    fn after(&self, at: u32, length: usize) -> u32 {
        (at + 2 + length.div_ceil(4) as u32) % self.words
    }

    /// Offset in bytes of the word so many after `at`.
    fn offset(&self, at: u32, words: u32) -> usize {
        ((at + words) % self.words) as usize * 4
    }

    fn word(&self, at: u32, words: u32) -> &std::sync::atomic::AtomicU32 {
        self.data.word(self.offset(at, words))
    }

    /// Copies a part of the message at `at` to its place, over the ring's end if need be.
    fn copy_in(&self, at: u32, behind: usize, bytes: &[u8]) {
        let size = self.words as usize * 4;
        let start = (self.offset(at, 2) + behind) % size;
        let (first, second) = bytes.split_at(bytes.len().min(size - start));
        self.data.write(start, first);
        self.data.write(0, second);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Both ends of a ring for messages of a size, and its name.
    fn ring(what: &str, message: usize) -> (Ring, Ring, String) {
        let name = format!("/dev/shm/cluster-ipc-{what}-{}", std::process::id());
        let server = Ring::create(&name, message, |_| Ok(())).unwrap();
        let client = Ring::open(&name, message).unwrap();
        for path in names(&name) {
            std::fs::remove_file(path).unwrap();
        }
        (server, client, name)
    }

    #[test]
    fn messages_of_all_lengths_come_out_as_they_went_in() {
        let (mut writer, mut reader, _) = ring("lengths", 5000);
        for length in (0..5000).chain((0..5000).rev()) {
            let message: Vec<u8> = (0..length).map(|byte| (byte * 7 + length) as u8).collect();
            let (head, body) = message.split_at(length / 3);
            assert!(writer.write(head, body).unwrap(), "{length}");
            assert_eq!(reader.read().unwrap().as_ref(), Some(&message), "{length}");
            assert_eq!(reader.read().unwrap(), None);
        }
    }

    #[test]
    fn a_full_ring_takes_more_once_something_was_read() {
        let (mut writer, mut reader, _) = ring("full", 4000);
        let mut written = 0u32;
        while writer.write(&written.to_ne_bytes(), &[0; 700]).unwrap() {
            written += 1;
        }
        assert!(written >= 5);
        assert_eq!(reader.read().unwrap().unwrap()[..4], 0u32.to_ne_bytes());
        assert!(writer.write(&written.to_ne_bytes(), &[0; 700]).unwrap());
        for expected in 1..=written {
            assert_eq!(reader.read().unwrap().unwrap()[..4], expected.to_ne_bytes());
        }
        assert!(reader.is_empty() && writer.is_empty());
    }

    #[test]
    fn nonsense_in_the_memory_is_an_error() {
        let (mut writer, mut reader, _) = ring("nonsense", 4000);
        writer.header.word(READ).store(u32::MAX, Ordering::Relaxed);
        assert_eq!(writer.write(b"x", b""), Err(RingError::Nonsense));
        writer.header.semaphore(UNREAD).post();
        assert_eq!(reader.read(), Err(RingError::Nonsense));
        writer.data.word(4).store(COMPLETE, Ordering::Relaxed);
        writer.data.word(0).store(u32::MAX, Ordering::Relaxed);
        writer.header.semaphore(UNREAD).post();
        assert_eq!(reader.read(), Err(RingError::Nonsense));
    }

    #[test]
    fn both_ends_agree_on_the_length_whatever_their_page_size() {
        for wanted in [12_328, 65_523, 65_524, 131_072, 1 << 20] {
            let size = portable_size(wanted);
            assert!((wanted..wanted + (64 << 10)).contains(&size));
            let lengths =
                [4 << 10, 16 << 10, 64 << 10].map(|page| data_length(size as usize, page));
            assert_eq!(lengths, [size as usize + 13; 3]);
        }
        // What a client must expect of corosync, which agrees to 1 MiB.
        assert_eq!(
            [4 << 10, 64 << 10].map(|page| data_length(1 << 20, page)),
            [1_052_672, 1_114_112]
        );
    }
}
