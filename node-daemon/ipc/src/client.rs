//! The client side of an IPC connection to a cluster daemon, as the CLI tools use it.

use std::io::{self, Read, Write};
use std::os::fd::AsRawFd;
use std::os::unix::net::{UnixDatagram, UnixStream};
use std::time::{Duration, Instant};

use mio::unix::SourceFd;
use mio::{Events, Interest, Poll, Token};
use nix::unistd::Uid;
use rustix::net::sockopt;
use thiserror::Error;

use crate::endpoint::{Endpoint, Place};
use crate::frame::{Layout, flag};
use crate::handshake::{ANSWER_LENGTH, Answer, HandshakeError, MESSAGE_SIZE, Request};
use crate::parts::{Assembly, Message, MessageError, frames};

/// How long a server may take to answer a handshake.
pub(crate) const HANDSHAKE: Duration = Duration::from_secs(5);

/// Why a connection or a request failed.
#[derive(Debug, Error)]
pub enum ClientError {
    /// No daemon listens at this endpoint.
    #[error("IPC endpoint {endpoint} is unreachable: {error}")]
    Unreachable {
        /// Name of the endpoint.
        endpoint: String,
        /// The I/O error.
        error: io::Error,
    },
    /// The server runs as a user other than root, the cluster user or the client's own user.
    #[error("IPC endpoint {endpoint} is served by untrusted user {uid}")]
    Untrusted {
        /// Name of the endpoint.
        endpoint: String,
        /// User that the process at the endpoint runs as.
        uid: u32,
    },
    /// The daemon has refused the connection, or its first answer is not understood.
    #[error(transparent)]
    Handshake(#[from] HandshakeError),
    /// A message is malformed or too long.
    #[error(transparent)]
    Message(#[from] MessageError),
    /// The server closed the connection.
    #[error("the server has closed the connection")]
    Closed,
    /// The server did not answer within this timeout.
    #[error("timed out: no answer within {} s", .0.as_secs())]
    Timeout(Duration),
    /// Reading or writing failed.
    #[error(transparent)]
    Io(#[from] io::Error),
}

const SETUP: Token = Token(0);
const RESPONSE: Token = Token(1);
const EVENT: Token = Token(2);

/// A client's IPC connection to one endpoint of a cluster daemon.
#[derive(Debug)]
pub struct Client {
    poll: Poll,
    setup: UnixStream,
    response: UnixDatagram,
    event: UnixDatagram,
    responses: Assembly,
    events: Assembly,
    buffer: Vec<u8>,
    layout: Layout,
    next: i32,
    gone: bool,
}

impl Client {
    /// Connects to an endpoint.
    ///
    /// # Errors
    /// When no server is listening, the server's user is untrusted, or the handshake fails.
    pub fn connect(place: &Place, endpoint: Endpoint) -> Result<Client, ClientError> {
        Client::connect_to(place, endpoint.name())
    }

    /// Connects to an endpoint by name, which need not be one of [`Endpoint`].
    ///
    /// # Errors
    /// As [`Client::connect`].
    pub fn connect_to(place: &Place, endpoint: &str) -> Result<Client, ClientError> {
        let unreachable = |error| ClientError::Unreachable { endpoint: endpoint.to_owned(), error };
        let address = place.named(endpoint).map_err(unreachable)?;
        let mut setup = UnixStream::connect_addr(&address).map_err(unreachable)?;
        let server = sockopt::socket_peercred(&setup).map_err(io::Error::from)?.uid.as_raw();
        if !is_trusted(server) {
            return Err(ClientError::Untrusted { endpoint: endpoint.to_owned(), uid: server });
        }
        setup.set_read_timeout(Some(HANDSHAKE))?;
        setup.write_all(&Request { message_size: MESSAGE_SIZE }.encode())?;
        let mut bytes = [0; ANSWER_LENGTH];
        setup.read_exact(&mut bytes).map_err(unreachable)?;
        let answer = Answer::decode(&bytes)?;
        setup.set_nonblocking(true)?;
        let response = datagram(&answer.base, "response", "request")?;
        let event = datagram(&answer.base, "event", "event-tx")?;
        let poll = Poll::new()?;
        let readable = Interest::READABLE;
        poll.registry().register(&mut SourceFd(&setup.as_raw_fd()), SETUP, readable)?;
        poll.registry().register(&mut SourceFd(&response.as_raw_fd()), RESPONSE, readable)?;
        poll.registry().register(&mut SourceFd(&event.as_raw_fd()), EVENT, readable)?;
        Ok(Client {
            poll,
            setup,
            response,
            event,
            responses: Assembly::default(),
            events: Assembly::default(),
            buffer: vec![0; answer.message_size as usize],
            layout: Layout::New,
            next: 1,
            gone: false,
        })
    }

    /// Makes the client use this frame header layout instead of the newest, for servers that support only the older
    /// layout.
    #[must_use]
    pub fn speaking(self, layout: Layout) -> Client {
        Client { layout, ..self }
    }

    /// Sends a request.
    ///
    /// # Errors
    /// When the connection is closed, or sending times out.
    pub fn send(
        &mut self,
        text: &str,
        response_wanted: bool,
        timeout: Duration,
    ) -> Result<i32, ClientError> {
        let end = Instant::now() + timeout;
        let id = self.next;
        self.next = self.next.checked_add(1).unwrap_or(1);
        let flags = if response_wanted { flag::RESPONSE_WANTED } else { 0 };
        for frame in frames(id, flags, self.layout, text, self.buffer.len())? {
            loop {
                match self.response.send(&frame) {
                    Ok(_) => break,
                    Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                    Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                        self.wait_to_send(end, timeout)?
                    }
                    Err(error) if error.kind() == io::ErrorKind::ConnectionRefused => {
                        return Err(ClientError::Closed);
                    }
                    Err(error) => return Err(error.into()),
                }
            }
        }
        Ok(id)
    }

    /// Waits for the response to a request.
    ///
    /// # Errors
    /// When the connection is closed, or the timeout expires.
    pub fn response(&mut self, id: i32, timeout: Duration) -> Result<String, ClientError> {
        let end = Instant::now() + timeout;
        loop {
            match receive(&self.response, &mut self.responses, &mut self.buffer)? {
                Received::Message(message) if message.id == id => return Ok(message.text),
                Received::Message(_) | Received::Part => {}
                Received::Nothing => self.wait(end, timeout)?,
            }
        }
    }

    /// Waits for the next event.
    ///
    /// # Errors
    /// When the connection is closed, or the timeout expires.
    pub fn event(&mut self, timeout: Duration) -> Result<String, ClientError> {
        let end = Instant::now() + timeout;
        loop {
            match receive(&self.event, &mut self.events, &mut self.buffer)? {
                Received::Message(message) => return Ok(message.text),
                Received::Part => {}
                Received::Nothing => self.wait(end, timeout)?,
            }
        }
    }

    /// Sends a request and waits for its response.
    ///
    /// # Errors
    /// When the connection is closed, or the timeout expires.
    pub fn ask(&mut self, text: &str, timeout: Duration) -> Result<String, ClientError> {
        let id = self.send(text, true, timeout)?;
        self.response(id, timeout)
    }

    /// Waits until a request can be sent. Only then is it of interest that the server reads.
    fn wait_to_send(&mut self, end: Instant, timeout: Duration) -> Result<(), ClientError> {
        let descriptor = self.response.as_raw_fd();
        let (mut source, readable) = (SourceFd(&descriptor), Interest::READABLE);
        self.poll.registry().reregister(&mut source, RESPONSE, readable | Interest::WRITABLE)?;
        let waited = self.wait(end, timeout);
        self.poll.registry().reregister(&mut source, RESPONSE, readable)?;
        waited
    }

    /// Waits until something can be read, or the server is gone.
    fn wait(&mut self, end: Instant, timeout: Duration) -> Result<(), ClientError> {
        if self.gone {
            return Err(ClientError::Closed);
        }
        let rest = end.saturating_duration_since(Instant::now());
        if rest.is_zero() {
            return Err(ClientError::Timeout(timeout));
        }
        let mut events = Events::with_capacity(4);
        match self.poll.poll(&mut events, Some(rest)) {
            Err(error) if error.kind() == io::ErrorKind::Interrupted => return Ok(()),
            other => other?,
        }
        // What was sent before the end is still to be read.
        let setup = events.iter().any(|event| event.token() == SETUP);
        self.gone =
            setup && !matches!(self.setup.read(&mut [0; 16]), Err(error) if is_waiting(&error));
        Ok(())
    }
}

pub(crate) fn is_waiting(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::WouldBlock | io::ErrorKind::Interrupted)
}

fn datagram(base: &str, own: &str, peer: &str) -> io::Result<UnixDatagram> {
    let socket = UnixDatagram::bind_addr(&Place::datagram(base, own)?)?;
    socket.connect_addr(&Place::datagram(base, peer)?)?;
    socket.set_nonblocking(true)?;
    sockopt::set_socket_send_buffer_size(&socket, 2 * MESSAGE_SIZE as usize)?;
    Ok(socket)
}

enum Received {
    Message(Message),
    Part,
    Nothing,
}

fn receive(
    socket: &UnixDatagram,
    assembly: &mut Assembly,
    buffer: &mut [u8],
) -> Result<Received, ClientError> {
    loop {
        return match socket.recv(buffer) {
            // The server has hung up, which the setup socket reports.
            Ok(0) => continue,
            Ok(length) => {
                Ok(assembly.take(&buffer[..length])?.map_or(Received::Part, Received::Message))
            }
            Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => Ok(Received::Nothing),
            Err(error) => Err(error.into()),
        };
    }
}

fn is_trusted(uid: u32) -> bool {
    let uid = Uid::from_raw(uid);
    uid.is_root()
        || uid == Uid::effective()
        || crate::accounts::cluster_user().is_some_and(|(own, _)| own == uid.as_raw())
}
