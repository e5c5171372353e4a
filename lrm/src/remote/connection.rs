//! One connection between a cluster node and a remote node.

use std::collections::VecDeque;
use std::io;
use std::net::SocketAddr;
use std::os::fd::AsRawFd;
use std::sync::Arc;
use std::time::{Duration, Instant};

use mio::event::Source;
use mio::net::TcpStream;
use mio::{Interest, Registry, Token};
use thiserror::Error;

use super::gnutls::{End, Session};
use super::{PresharedKey, TlsError};
use crate::protocol::{FrameError, Frames, HEADER, MAX_TEXT, frame};

/// How long connecting and the handshake may take together.
pub const HANDSHAKE_TIME: Duration = Duration::from_secs(10);

/// How many bytes may wait to be sent: one message of the greatest size, and as much again.
const MAX_WAITING: usize = 2 * MAX_TEXT;

/// Why a remote connection failed or was lost.
#[derive(Debug, Error)]
pub enum ConnectionError {
    /// A network I/O error.
    #[error("{0}")]
    Io(#[from] io::Error),
    /// TLS failed. A wrong key is reported as such, or as a record that could not be decrypted.
    #[error("{0}")]
    Tls(#[from] TlsError),
    /// The peer sent an invalid frame.
    #[error("{0}")]
    Frame(#[from] FrameError),
    /// Connecting and the handshake took more than [`HANDSHAKE_TIME`].
    #[error("TLS handshake timed out after {} seconds", HANDSHAKE_TIME.as_secs())]
    TooSlow,
    /// The peer reads too slowly, or not at all.
    #[error("send queue full: the peer is not reading, and {0} bytes are queued")]
    Overloaded(usize),
    /// The peer closed the connection.
    #[error("the peer closed the connection")]
    Closed,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Phase {
    Connecting,
    Handshake,
    Open,
}

/// A TLS connection that carries framed text messages.
///
/// Register it with a `mio` registry. Whenever it is ready or [`wait_time`](Self::wait_time) has passed, call
/// [`receive`](Self::receive) until it returns `None`. That also completes the connection and the handshake, and
/// flushes queued messages. After an error the connection is unusable; drop it.
pub struct Connection {
    // The session uses the socket: it is dropped first.
    session: Session,
    socket: TcpStream,
    phase: Phase,
    deadline: Instant,
    frames: Frames,
    /// To be sent, and how much of the first of them is.
    waiting: VecDeque<Vec<u8>>,
    written: usize,
    /// Bytes in all that wait.
    size: usize,
    last: u64,
}

impl std::fmt::Debug for Connection {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Connection").field("socket", &self.socket).finish_non_exhaustive()
    }
}

impl Connection {
    /// Starts connecting to a remote executor.
    ///
    /// # Errors
    /// Fails if no socket can be created or the TLS library is missing. Other errors are reported later.
    pub fn connect(to: SocketAddr, key: &Arc<PresharedKey>) -> Result<Self, ConnectionError> {
        Self::new(TcpStream::connect(to)?, End::Client, Phase::Connecting, key)
    }

    /// Creates the server side of a TLS connection from an accepted TCP socket.
    ///
    /// # Errors
    /// Fails if the TLS library is missing.
    pub fn accepted(socket: TcpStream, key: &Arc<PresharedKey>) -> Result<Self, ConnectionError> {
        Self::new(socket, End::Server, Phase::Handshake, key)
    }

    fn new(
        socket: TcpStream,
        end: End,
        phase: Phase,
        key: &Arc<PresharedKey>,
    ) -> Result<Self, ConnectionError> {
        Ok(Self {
            session: Session::new(end, socket.as_raw_fd(), key)?,
            socket,
            phase,
            deadline: Instant::now() + HANDSHAKE_TIME,
            frames: Frames::new(),
            waiting: VecDeque::new(),
            written: 0,
            size: 0,
            last: 0,
        })
    }

    /// Whether the TLS handshake has completed, which proves that the peer has the key.
    #[must_use]
    pub fn is_open(&self) -> bool {
        self.phase == Phase::Open
    }

    /// The peer's address.
    ///
    /// # Errors
    /// When there is no peer.
    pub fn peer(&self) -> io::Result<SocketAddr> {
        self.socket.peer_addr()
    }

    /// The longest time to wait for readiness; `None` means no limit.
    #[must_use]
    pub fn wait_time(&self) -> Option<Duration> {
        let left = || self.deadline.saturating_duration_since(Instant::now());
        (!self.is_open()).then(left)
    }

    /// Sends a message, or queues it until the connection is writable.
    ///
    /// # Errors
    /// Fails if the send queue is full or the connection has failed.
    pub fn send(&mut self, text: &str) -> Result<(), ConnectionError> {
        if self.size + text.len() > MAX_WAITING {
            return Err(ConnectionError::Overloaded(self.size));
        }
        self.last += 1;
        let mut header = frame(self.last, text);
        self.size += header.len();
        // A record of its own: classic peers read no more than the header at first, and what else has
        // come with it they do not see until something follows.
        let text = header.split_off(HEADER);
        self.waiting.extend([header, text]);
        self.advance()?;
        Ok(())
    }

    /// Returns the next message, or `None` until the connection is ready again.
    ///
    /// # Errors
    /// Fails if the connection has failed or was closed.
    pub fn receive(&mut self) -> Result<Option<String>, ConnectionError> {
        if !self.advance()? {
            return Ok(None);
        }
        let mut bytes = [0; 16 << 10];
        loop {
            if let Some(text) = self.frames.next_text()? {
                return Ok(Some(text));
            }
            match self.session.read(&mut bytes)? {
                None => return Ok(None),
                Some(0) => return Err(ConnectionError::Closed),
                Some(count) => self.frames.push(&bytes[..count]),
            }
        }
    }

    /// Connects, shakes hands and sends as far as that goes; true when the connection is open.
    fn advance(&mut self) -> Result<bool, ConnectionError> {
        if self.phase == Phase::Connecting {
            if let Some(error) = self.socket.take_error()? {
                return Err(error.into());
            }
            match self.socket.peer_addr() {
                Ok(_) => {
                    self.socket.set_nodelay(true)?;
                    self.phase = Phase::Handshake;
                }
                Err(error) if error.kind() == io::ErrorKind::NotConnected => {}
                Err(error) => return Err(error.into()),
            }
        }
        if self.phase == Phase::Handshake && self.session.handshake()? {
            self.phase = Phase::Open;
        }
        if self.phase != Phase::Open {
            let is_late = Instant::now() >= self.deadline;
            return if is_late { Err(ConnectionError::TooSlow) } else { Ok(false) };
        }
        while let Some(first) = self.waiting.front() {
            let Some(count) = self.session.write(&first[self.written..])? else { break };
            (self.written, self.size) = (self.written + count, self.size - count);
            if self.written == first.len() {
                self.waiting.pop_front();
                self.written = 0;
            }
        }
        Ok(true)
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        if self.is_open() {
            self.session.close();
        }
    }
}

impl Source for Connection {
    fn register(&mut self, to: &Registry, token: Token, interests: Interest) -> io::Result<()> {
        self.socket.register(to, token, interests)
    }

    fn reregister(&mut self, to: &Registry, token: Token, interests: Interest) -> io::Result<()> {
        self.socket.reregister(to, token, interests)
    }

    fn deregister(&mut self, from: &Registry) -> io::Result<()> {
        self.socket.deregister(from)
    }
}
