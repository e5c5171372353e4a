//! The queue of messages to be sent to a client.

use std::collections::VecDeque;
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::net::{SocketAddr, UnixDatagram};

use mio::unix::SourceFd;
use mio::{Interest, Registry, Token};

use crate::parts::MAX_TEXT;

/// Most frames that wait.
const MAX_FRAMES: usize = 500;
/// Most bytes that wait: one answer of any size, and something besides.
const MAX_BYTES: usize = MAX_TEXT + (8 << 20);

/// A datagram socket to a client, with what it could not take yet.
#[derive(Debug)]
pub(super) struct Outbox {
    pub socket: UnixDatagram,
    peer: Option<SocketAddr>,
    waiting: VecDeque<Vec<u8>>,
    bytes: usize,
    /// The loop tells when the socket can take more.
    watched: bool,
}

impl Outbox {
    /// Creates the send queue with a socket bound to `own`. The socket connects to `peer` only on first use, because
    /// the client has not bound that address yet.
    pub fn new(own: &SocketAddr, peer: SocketAddr) -> io::Result<Outbox> {
        let socket = UnixDatagram::bind_addr(own)?;
        socket.set_nonblocking(true)?;
        Ok(Outbox { socket, peer: Some(peer), waiting: VecDeque::new(), bytes: 0, watched: false })
    }

    /// Sends frames to the client, or queues them until the socket is writable.
    ///
    /// # Errors
    /// When the client has disconnected, or the queue is full.
    pub fn send(&mut self, frames: Vec<Vec<u8>>) -> io::Result<()> {
        self.bytes += frames.iter().map(Vec::len).sum::<usize>();
        self.waiting.extend(frames);
        self.flush()?;
        if self.waiting.len() > MAX_FRAMES || self.bytes > MAX_BYTES {
            let behind =
                format!("the client is not reading; {} messages are queued", self.waiting.len());
            return Err(io::Error::other(behind));
        }
        Ok(())
    }

    /// The number of queued bytes.
    pub fn held(&self) -> usize {
        self.bytes
    }

    /// Registers for writability only while messages are queued; otherwise every response that the client reads would
    /// wake this process.
    ///
    /// # Errors
    /// When a system call fails.
    pub fn attend(&mut self, registry: &Registry, token: Token) -> io::Result<()> {
        let wanted = !self.waiting.is_empty();
        if wanted == self.watched {
            return Ok(());
        }
        let readable = Interest::READABLE;
        let interest = if wanted { readable | Interest::WRITABLE } else { readable };
        registry.reregister(&mut SourceFd(&self.socket.as_raw_fd()), token, interest)?;
        self.watched = wanted;
        Ok(())
    }

    /// Sends queued messages until the socket would block.
    ///
    /// # Errors
    /// When the client has disconnected.
    pub fn flush(&mut self) -> io::Result<()> {
        if self.waiting.is_empty() {
            return Ok(());
        }
        if let Some(peer) = &self.peer {
            self.socket.connect_addr(peer)?;
            self.peer = None;
        }
        while let Some(frame) = self.waiting.front() {
            match self.socket.send(frame) {
                Ok(_) => {
                    self.bytes -= frame.len();
                    self.waiting.pop_front();
                }
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => break,
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }
}
