//! One client connection: its setup socket, and its message channels once it is admitted.

use std::io::{self, Read, Write};
use std::os::fd::AsRawFd;
use std::os::unix::net::UnixStream;
use std::time::Duration;

use mio::unix::SourceFd;
use mio::{Interest, Registry, Token};
use rustix::net::sockopt;

use super::admission::Class;
use super::datagrams::Datagrams;
use super::rings::Rings;
use crate::handshake::{Answer, REQUEST_LENGTH, Request};
use crate::ring::portable_size;
use crate::{Channel, Credentials, Packet};

/// Bytes of the smallest and the largest message that travel through shared memory.
const SMALLEST: u32 = 12_328;
const LARGEST: u32 = 1 << 20;

/// How far a client is.
enum State {
    /// It has not said all of its opening.
    Opening { said: Vec<u8>, deadline: Duration },
    /// It waits to be let in.
    Asking { request: Request },
    /// It has its sockets.
    Open(Box<Datagrams>),
    /// It has its rings.
    Sharing(Box<Rings>),
}

/// How messages travel to and from the clients of a transport.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Road {
    /// Through datagram sockets.
    Sockets,
    /// Through shared memory; a client is cut off when more bytes wait for it.
    Memory { most: usize },
}

/// What came of looking at a client.
pub(super) enum Sight {
    /// Nothing to be done.
    Nothing,
    /// It wants to be let in.
    Asks(Credentials),
    /// It may have sent something.
    Speaks,
    /// The same, and there is more to look at.
    Babbles,
    /// It has disconnected.
    Gone,
}

/// See the [module](self).
pub(super) struct Connection {
    pub endpoint: usize,
    pub class: Class,
    client: Credentials,
    pub setup: UnixStream,
    registered: bool,
    state: State,
}

impl Connection {
    /// Creates the state of a newly accepted client connection. The `setup` socket must be non-blocking.
    pub fn new(
        endpoint: usize,
        setup: UnixStream,
        (client, class): (Credentials, Class),
        deadline: Duration,
    ) -> Connection {
        let state = State::Opening { said: Vec::new(), deadline };
        Connection { endpoint, class, client, setup, registered: false, state }
    }

    /// The deadline for the client's handshake request.
    pub fn deadline(&self) -> Option<Duration> {
        match &self.state {
            State::Opening { deadline, .. } => Some(*deadline),
            State::Asking { .. } | State::Open(_) | State::Sharing(_) => None,
        }
    }

    /// Reads from the client's setup socket, and flushes queued output.
    ///
    /// # Errors
    /// On a protocol violation or an I/O error; the connection must then be closed.
    pub fn look(&mut self, registry: &Registry, token: Token) -> io::Result<Sight> {
        if !self.registered {
            registry.register(&mut SourceFd(&self.setup.as_raw_fd()), token, Interest::READABLE)?;
            self.registered = true;
        }
        match &mut self.state {
            State::Opening { said, .. } => {
                let mut buffer = [0; REQUEST_LENGTH];
                while said.len() < REQUEST_LENGTH {
                    let rest = REQUEST_LENGTH - said.len();
                    match self.setup.read(&mut buffer[..rest]) {
                        Ok(0) => return Ok(Sight::Gone),
                        Ok(length) => said.extend_from_slice(&buffer[..length]),
                        Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                        Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                            return Ok(Sight::Nothing);
                        }
                        Err(error) => return Err(error),
                    }
                }
                buffer.copy_from_slice(said);
                let request = Request::decode(&buffer).map_err(io::Error::other)?;
                self.state = State::Asking { request };
                Ok(Sight::Asks(self.client))
            }
            State::Asking { .. } => Ok(Sight::Nothing),
            State::Sharing(_) => read_notes(&mut self.setup),
            State::Open(channels) => {
                if is_hung_up(&mut self.setup)? {
                    return Ok(Sight::Gone);
                }
                channels.flush()?;
                channels.attend(registry, next(token))?;
                Ok(Sight::Speaks)
            }
        }
    }

    /// Admits the client. Returns the maximum message size.
    pub fn admit(
        &mut self,
        (endpoint, road): (&str, Road),
        group: Option<nix::unistd::Gid>,
        registry: &Registry,
        token: Token,
    ) -> io::Result<usize> {
        let State::Asking { request } = self.state else {
            return Err(io::Error::other("the client is not waiting for admission"));
        };
        let (client, number) = (self.client, self.setup.as_raw_fd());
        if let Road::Memory { most } = road {
            let size = portable_size(request.message_size.clamp(SMALLEST, LARGEST));
            let rings = Rings::open(endpoint, (client, number), size, most)?;
            let answer = rings.answer().encode();
            self.state = State::Sharing(Box::new(rings));
            self.setup.write_all(&answer)?;
            return Ok(size as usize);
        }
        let size = request.agreed_size();
        let channels = Datagrams::open(endpoint, (client, number), group, size)?;
        channels.register(registry, next(token))?;
        let answer = channels.answer().encode();
        self.state = State::Open(Box::new(channels));
        // The socket's buffer is empty and larger than the answer.
        self.setup.write_all(&answer)?;
        Ok(size as usize)
    }

    /// Rejects the client with this errno.
    pub fn refuse(&mut self, errno: i32) -> io::Result<()> {
        self.setup.write_all(&Answer::refusal(errno))
    }

    /// Reads the client's next message into `buffer`, and returns its length; `None` if no message is waiting.
    pub fn receive(&mut self, buffer: &mut Vec<u8>) -> io::Result<Option<usize>> {
        match &mut self.state {
            State::Open(channels) => channels.receive(buffer),
            State::Sharing(rings) => Ok(rings.receive()?.map(|message| {
                *buffer = message;
                buffer.len()
            })),
            State::Opening { .. } | State::Asking { .. } => Ok(None),
        }
    }

    /// Sends messages to the client, or queues them. A shared-memory client is notified only by the next
    /// [`Connection::tell`].
    ///
    /// # Errors
    /// When the client has disconnected, or has too much unread data.
    pub fn send(
        &mut self,
        (channel, packets): (Channel, impl Iterator<Item = Packet>),
        registry: &Registry,
        token: Token,
    ) -> io::Result<()> {
        match &mut self.state {
            State::Open(channels) => {
                let whole = |packet: Packet| match packet.body.is_empty() {
                    true => packet.head,
                    false => [&packet.head[..], &packet.body].concat(),
                };
                channels.send(channel, packets.map(whole).collect())?;
                channels.attend(registry, next(token))
            }
            State::Sharing(rings) => rings.send(channel, packets),
            State::Opening { .. } | State::Asking { .. } => Ok(()),
        }
    }

    /// For a shared-memory client, writes the queued messages to its ring buffers and notifies it of new events.
    /// Returns whether all, some or none of the queued messages could be written.
    ///
    /// # Errors
    /// When the client has disconnected.
    pub fn tell(&mut self) -> io::Result<Told> {
        match &mut self.state {
            State::Sharing(rings) => rings.tell(&mut self.setup),
            State::Open(_) | State::Opening { .. } | State::Asking { .. } => Ok(Told::All),
        }
    }

    /// The number of bytes queued for the client that it has not read yet.
    pub fn held(&self) -> usize {
        match &self.state {
            State::Open(channels) => channels.held(),
            State::Sharing(rings) => rings.held(),
            State::Opening { .. } | State::Asking { .. } => 0,
        }
    }

    /// Shuts down the connection and wakes the client so that it notices. Errors are ignored: they mean that the client
    /// is gone, or has unread events that will wake it anyway.
    pub fn hang_up(&mut self) {
        let _ = self.setup.shutdown(std::net::Shutdown::Both);
        if let State::Open(channels) = &mut self.state {
            let _ = channels.send(Channel::Event, vec![Vec::new()]);
        }
    }

    /// Deregisters the connection's sockets from the `mio` registry.
    pub fn deregister(&self, registry: &Registry) {
        // Closing them would do the same.
        let _ = registry.deregister(&mut SourceFd(&self.setup.as_raw_fd()));
        if let State::Open(channels) = &self.state {
            channels.deregister(registry);
        }
    }
}

/// What came of telling a client what there is for it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Told {
    /// It knows of everything.
    All,
    /// More was written, and more waits.
    More,
    /// It has read nothing since.
    Nothing,
}

pub(super) fn credentials(stream: &UnixStream) -> io::Result<Credentials> {
    let peer = sockopt::socket_peercred(stream)?;
    let (uid, gid) = (peer.uid.as_raw(), peer.gid.as_raw());
    Ok(Credentials { pid: peer.pid.as_raw_nonzero().get(), uid, gid })
}

/// Whether the peer had this supplementary group when it connected. False if it had more than 1,024.
#[allow(unsafe_code)]
pub(super) fn has_group(stream: &UnixStream, group: u32) -> bool {
    let mut groups = [0; 1024];
    let mut length = size_of_val(&groups) as libc::socklen_t;
    // SAFETY: the kernel writes at most `length` bytes to the array. No safe crate wraps this option.
    let result = unsafe {
        let (socket, list) = (std::os::fd::AsRawFd::as_raw_fd(stream), groups.as_mut_ptr().cast());
        libc::getsockopt(socket, libc::SOL_SOCKET, libc::SO_PEERGROUPS, list, &raw mut length)
    };
    result == 0 && groups.iter().take(length as usize / size_of::<u32>()).any(|own| *own == group)
}

/// The tokens after that of the setup socket are those of the channels.
fn next(token: Token) -> Token {
    Token(token.0 + 1)
}

/// Reads the bytes by which a client says that it has written something into shared memory.
fn read_notes(setup: &mut UnixStream) -> io::Result<Sight> {
    let mut buffer = [0; 4096];
    for _ in 0..16 {
        match setup.read(&mut buffer) {
            Ok(0) => return Ok(Sight::Gone),
            Ok(_) => {}
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Ok(Sight::Speaks),
            Err(error) if error.kind() == io::ErrorKind::ConnectionReset => return Ok(Sight::Gone),
            Err(error) => return Err(error),
        }
    }
    Ok(Sight::Babbles)
}

/// Whether the client is gone. What it writes on the setup socket means nothing here.
fn is_hung_up(setup: &mut UnixStream) -> io::Result<bool> {
    let mut buffer = [0; 64];
    for _ in 0..16 {
        match setup.read(&mut buffer) {
            Ok(0) => return Ok(true),
            Ok(_) => {}
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Ok(false),
            Err(error) if error.kind() == io::ErrorKind::ConnectionReset => return Ok(true),
            Err(error) => return Err(error),
        }
    }
    Err(io::Error::other("the client is flooding its setup socket"))
}
