//! The Unix socket on which a node takes calls. A connection carries one [`Request`] and one [`Answer`], each ended by
//! the end of its stream.

use std::io::{self, ErrorKind, Read, Write};
use std::net::Shutdown;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::time::Duration;

use cluster_mailbox::{decode, encode};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::{Answer, CallError, MAX_PAYLOAD, MAX_TIMEOUT, Request};

pub use cluster_control::calls::TRANSIT;
/// For reading or writing one message.
const IO_TIMEOUT: Duration = Duration::from_secs(10);
/// The payload, and room for what surrounds it.
const MAX_MESSAGE: u64 = MAX_PAYLOAD as u64 + 4096;

/// The socket of a node's state directory.
pub fn path(state: &Path) -> PathBuf {
    state.join("ring").join("calls")
}

/// Makes a call through the node with this state directory.
///
/// # Errors
/// See [`CallError`].
pub fn call(state: &Path, request: &Request) -> Answer {
    if request.payload.len() > MAX_PAYLOAD {
        return Err(CallError::TooLarge);
    }
    let exchange = || {
        let stream = UnixStream::connect(path(state))?;
        // A node that refuses the connection answers without reading.
        let _ = send(&stream, request);
        receive_within(&stream, request.timeout.min(MAX_TIMEOUT) + TRANSIT + IO_TIMEOUT)
    };
    exchange().unwrap_or_else(|error| {
        Err(match error.kind() {
            ErrorKind::PermissionDenied => CallError::PermissionDenied,
            ErrorKind::WouldBlock | ErrorKind::TimedOut => CallError::Timeout,
            ErrorKind::NotFound | ErrorKind::ConnectionRefused | ErrorKind::UnexpectedEof => {
                CallError::NoLocalNode
            }
            _ => CallError::Failed(format!("{}: {error}", path(state).display())),
        })
    })
}

/// Writes the one message of this side.
///
/// # Errors
/// When the other side is gone or does not read.
pub fn send(mut stream: &UnixStream, message: &impl Serialize) -> io::Result<()> {
    stream.set_write_timeout(Some(IO_TIMEOUT))?;
    stream.write_all(&encode(message).map_err(io::Error::other)?)?;
    stream.shutdown(Shutdown::Write)
}

/// Reads the request of a new connection.
///
/// # Errors
/// When it is late, too long or invalid.
pub fn receive(stream: &UnixStream) -> io::Result<Request> {
    receive_within(stream, IO_TIMEOUT)
}

fn receive_within<T: DeserializeOwned>(stream: &UnixStream, timeout: Duration) -> io::Result<T> {
    stream.set_read_timeout(Some(timeout))?;
    let mut bytes = Vec::new();
    match stream.take(MAX_MESSAGE).read_to_end(&mut bytes) {
        // It follows the answer when the other side closes with unread input.
        Err(error) if error.kind() == ErrorKind::ConnectionReset => {}
        other => drop(other?),
    }
    if bytes.is_empty() {
        return Err(ErrorKind::UnexpectedEof.into());
    }
    decode(&bytes).map_err(io::Error::other)
}
