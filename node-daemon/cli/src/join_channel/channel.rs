//! Messages over TLS. Each is a 32-bit big-endian length and the JSON of `Result<T, String>`; `Err` is a refusal.

use std::fmt;
use std::io::{self, Read, Write};
use std::net::{IpAddr, TcpStream};
use std::time::{Duration, Instant};

use data_encoding::BASE64;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::join_channel::Error;

/// The longest message, in bytes.
pub(crate) const MAX_MESSAGE: usize = 4 << 20;
const SEND_TIMEOUT: Duration = Duration::from_secs(30);

/// A socket with one deadline for many calls, so that a peer cannot extend it by sending slowly.
pub(crate) struct Socket {
    stream: TcpStream,
    deadline: Instant,
}

impl Socket {
    pub fn new(stream: TcpStream, timeout: Duration) -> Socket {
        Socket { stream, deadline: Instant::now() + timeout }
    }

    fn time_left(&self) -> io::Result<Duration> {
        let left = self.deadline.saturating_duration_since(Instant::now());
        if left.is_zero() { Err(io::ErrorKind::TimedOut.into()) } else { Ok(left) }
    }
}

impl Read for Socket {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.stream.set_read_timeout(Some(self.time_left()?))?;
        self.stream.read(buffer)
    }
}

impl Write for Socket {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.stream.set_write_timeout(Some(self.time_left()?))?;
        self.stream.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

pub(crate) trait TlsStream: Read + Write + Send {
    fn socket(&mut self) -> &mut Socket;
}

impl<C: Send> TlsStream for rustls::StreamOwned<C, Socket>
where
    Self: Read + Write,
{
    fn socket(&mut self) -> &mut Socket {
        &mut self.sock
    }
}

/// An encrypted connection between a member and a host that joins.
pub struct Channel {
    stream: Box<dyn TlsStream>,
    peer: IpAddr,
}

impl Channel {
    pub(crate) fn new(mut stream: impl TlsStream + 'static) -> io::Result<Channel> {
        let tcp = &stream.socket().stream;
        tcp.set_nodelay(true)?;
        let peer = tcp.peer_addr()?.ip().to_canonical();
        let stream = Box::new(stream);
        Ok(Channel { stream, peer })
    }

    /// The other host's address on the connection.
    pub fn peer_address(&self) -> IpAddr {
        self.peer
    }

    /// Sends a message.
    ///
    /// # Errors
    /// If it is too long, or the connection fails.
    pub fn send<T: Serialize>(&mut self, message: &T) -> Result<(), Error> {
        self.write(&Ok(message))
    }

    /// Makes the peer's next [`Channel::receive`] fail with this reason, if the peer is still there.
    pub fn refuse(&mut self, reason: &impl fmt::Display) {
        let _ = self.write::<()>(&Err(&reason.to_string()));
    }

    /// Waits for the next message.
    ///
    /// # Errors
    /// If the peer refuses, sends something else, or does not send all of it within `timeout`.
    pub fn receive<T: DeserializeOwned>(&mut self, timeout: Duration) -> Result<T, Error> {
        self.receive_at_most(MAX_MESSAGE, timeout)
    }

    pub(crate) fn receive_at_most<T: DeserializeOwned>(
        &mut self,
        limit: usize,
        timeout: Duration,
    ) -> Result<T, Error> {
        self.stream.socket().deadline = Instant::now() + timeout;
        let mut length = [0; 4];
        self.stream.read_exact(&mut length)?;
        let length = u32::from_be_bytes(length) as usize;
        check_length(length, limit)?;
        let mut json = vec![0; length];
        self.stream.read_exact(&mut json)?;
        // The parser's error would quote the message, which may hold a key.
        let message: Result<T, String> = serde_json::from_slice(&json).map_err(|_| {
            Error::Message("unexpected content; do both hosts run the same release?".to_owned())
        })?;
        message.map_err(Error::Refused)
    }

    fn write<T: Serialize>(&mut self, message: &Result<T, &str>) -> Result<(), Error> {
        let json = serde_json::to_vec(message).map_err(|e| Error::Message(e.to_string()))?;
        check_length(json.len(), MAX_MESSAGE)?;
        self.stream.socket().deadline = Instant::now() + SEND_TIMEOUT;
        self.stream.write_all(&[&(json.len() as u32).to_be_bytes()[..], &json].concat())?;
        Ok(self.stream.flush()?)
    }
}

fn check_length(length: usize, limit: usize) -> Result<(), Error> {
    match length <= limit {
        true => Ok(()),
        false => Err(Error::Message(format!("{length} bytes exceed the limit of {limit}"))),
    }
}

/// Binary content of a message, such as a key. It is sent as base64, and `Debug` hides it.
#[derive(Clone, PartialEq, Eq)]
pub struct Bytes(pub Vec<u8>);

impl fmt::Debug for Bytes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Bytes({} bytes)", self.0.len())
    }
}

impl Serialize for Bytes {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&BASE64.encode(&self.0))
    }
}

impl<'de> Deserialize<'de> for Bytes {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Bytes, D::Error> {
        let text = String::deserialize(deserializer)?;
        BASE64.decode(text.as_bytes()).map(Bytes).map_err(serde::de::Error::custom)
    }
}
