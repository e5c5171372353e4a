//! The receiving half of a connection.

use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::net::UnixStream;

use mio::unix::SourceFd;
use mio::{Interest, Registry, Token};
use rustix::buffer::spare_capacity;
use rustix::net::{RecvFlags, recv};

use crate::transport::frame::first_value;

/// Least room for what is read at once.
const AT_ONCE: usize = 16 << 10;
/// A buffer that has grown beyond this is given back once it is empty.
const KEPT: usize = 256 << 10;

/// See the [module](self).
#[derive(Debug)]
pub struct Incoming {
    stream: UnixStream,
    /// What was read; what lies before `start` is taken already.
    buffer: Vec<u8>,
    start: usize,
}

impl Incoming {
    /// Wraps a stream from which nothing has been read yet.
    pub fn new(stream: UnixStream) -> Incoming {
        Incoming { stream, buffer: Vec::new(), start: 0 }
    }

    /// Registers the stream for read readiness.
    ///
    /// # Errors
    /// When the registration fails.
    pub fn register(&self, registry: &Registry, token: Token) -> io::Result<()> {
        registry.register(&mut SourceFd(&self.stream.as_raw_fd()), token, Interest::READABLE)
    }

    /// The next complete frame, if any. Call repeatedly until it returns [`None`].
    ///
    /// # Errors
    /// At the end of the stream, when a frame is too long, or on an I/O error.
    pub fn next_frame(&mut self) -> io::Result<Option<&[u8]>> {
        self.receive(RecvFlags::DONTWAIT)
    }

    /// Waits for the next frame, at most for the read timeout of the stream.
    pub(crate) fn wait_for_frame(&mut self) -> io::Result<&[u8]> {
        self.receive(RecvFlags::empty())?.ok_or_else(|| rustix::io::Errno::AGAIN.into())
    }

    pub(crate) fn stream(&self) -> &UnixStream {
        &self.stream
    }

    fn receive(&mut self, flags: RecvFlags) -> io::Result<Option<&[u8]>> {
        loop {
            let start = self.start;
            if let Some(value) = first_value(&self.buffer[start..])? {
                self.start += value.end;
                return Ok(Some(&self.buffer[start..][value]));
            }
            if !self.read(flags)? {
                return Ok(None);
            }
        }
    }

    /// Reads what there is. False if there is nothing.
    fn read(&mut self, flags: RecvFlags) -> io::Result<bool> {
        self.buffer.drain(..self.start);
        self.start = 0;
        if self.buffer.is_empty() && self.buffer.capacity() > KEPT {
            self.buffer = Vec::new();
        }
        let held = self.buffer.len();
        // Grows with what arrives, not with what a length promises.
        self.buffer.reserve(AT_ONCE.max(held));
        let read = recv(&self.stream, spare_capacity(&mut self.buffer), flags);
        match read.map(|(_, length)| length) {
            Ok(0) => Err(io::ErrorKind::UnexpectedEof.into()),
            Ok(_) => Ok(true),
            Err(rustix::io::Errno::AGAIN) => Ok(false),
            Err(rustix::io::Errno::INTR) => Ok(true),
            Err(error) => Err(error.into()),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;

    fn frame(bytes: &[u8]) -> Vec<u8> {
        [&(bytes.len() as u32).to_le_bytes(), bytes].concat()
    }

    #[test]
    fn frames_come_whole_however_they_arrive() {
        let (near, mut far) = UnixStream::pair().unwrap();
        let mut incoming = Incoming::new(near);
        let frames: Vec<Vec<u8>> =
            [1, 0, 5, 60_000, 2, 9].iter().map(|n| vec![*n as u8; *n as usize]).collect();
        let all: Vec<u8> = frames.iter().flat_map(|bytes| frame(bytes)).collect();
        let mut taken = Vec::new();
        for piece in all.chunks(7_001) {
            far.write_all(piece).unwrap();
            while let Some(bytes) = incoming.next_frame().unwrap() {
                taken.push(bytes.to_vec());
            }
        }
        assert!(taken == frames);
        far.write_all(&[3, 0]).unwrap();
        assert!(incoming.next_frame().unwrap().is_none());
        drop(far);
        assert_eq!(incoming.next_frame().unwrap_err().kind(), io::ErrorKind::UnexpectedEof);
    }

    #[test]
    fn a_length_beyond_all_measure_is_refused() {
        let (near, mut far) = UnixStream::pair().unwrap();
        far.write_all(&u32::MAX.to_le_bytes()).unwrap();
        assert!(Incoming::new(near).next_frame().is_err());
    }
}
