//! One connection of a health check. It can be left open, so that a late answer is still seen.

use std::io::{self, ErrorKind, Read, Write};
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use cib_text::health_check::Target;
use mio::net::TcpStream;
use rustix::event::{PollFd, PollFlags, poll};

/// The most bytes that are read of a response.
const RESPONSE_LIMIT: usize = 16 * 1024;
/// For how long the rest of a response is discarded.
const DRAIN: Duration = Duration::from_millis(200);

#[derive(Debug)]
pub(super) struct Exchange {
    stream: TcpStream,
    #[cfg(feature = "https")]
    tls: Option<Box<rustls::ClientConnection>>,
    /// The addresses to try if this connection fails, and the error of an earlier one. `None` once it is established.
    connecting: Option<(std::vec::IntoIter<SocketAddr>, Option<io::Error>)>,
    /// What is left to send of the request; `None` if a connection suffices.
    unsent: Option<Vec<u8>>,
    received: Vec<u8>,
}

/// Whether an error says nothing about the service, because this host could not ask it.
pub(super) fn is_local(error: &io::Error) -> bool {
    use ErrorKind::{
        BrokenPipe, ConnectionAborted, ConnectionRefused, ConnectionReset, HostUnreachable,
        InvalidData, NotConnected, TimedOut, UnexpectedEof,
    };
    !matches!(
        error.kind(),
        BrokenPipe
            | ConnectionAborted
            | ConnectionRefused
            | ConnectionReset
            | HostUnreachable
            | InvalidData
            | NotConnected
            | TimedOut
            | UnexpectedEof
    )
}

fn wrong_response(text: impl Into<String>) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, text.into())
}

/// A refusal at one address outranks the lack of a route to another.
fn more_telling(earlier: Option<io::Error>, later: io::Error) -> io::Error {
    earlier.filter(|error| !is_local(error)).unwrap_or(later)
}

fn connect(
    addresses: &mut impl Iterator<Item = SocketAddr>,
    error: &mut Option<io::Error>,
) -> io::Result<TcpStream> {
    for address in addresses {
        match TcpStream::connect(address) {
            Ok(stream) => return Ok(stream),
            Err(failure) => *error = Some(more_telling(error.take(), failure)),
        }
    }
    Err(error.take().unwrap_or_else(|| io::Error::other("the name has no address")))
}

impl Exchange {
    pub(super) fn open(target: &Target, addresses: Vec<SocketAddr>) -> io::Result<Exchange> {
        if target.has_tls && cfg!(not(feature = "https")) {
            return Err(io::Error::other("this program was built without the feature `https`"));
        }
        let (mut addresses, mut error) = (addresses.into_iter(), None);
        let stream = connect(&mut addresses, &mut error)?;
        let unsent = target.path.as_ref().map(|path| {
            format!(
                "GET {path} HTTP/1.1\r\nHost: {target}\r\nUser-Agent: understudy\r\nAccept: */*\r\nConnection: close\r\n\r\n"
            )
            .into_bytes()
        });
        #[cfg(feature = "https")]
        let tls =
            target.has_tls.then(|| super::tls::client(&target.host)).transpose()?.map(Box::new);
        Ok(Exchange {
            stream,
            #[cfg(feature = "https")]
            tls,
            connecting: Some((addresses, error)),
            unsent,
            received: Vec::new(),
        })
    }

    /// True if the service has given a healthy answer, and false if it has given none by the deadline.
    pub(super) fn wait(&mut self, deadline: Instant) -> io::Result<bool> {
        loop {
            match self.advance() {
                Err(error) if error.kind() == ErrorKind::WouldBlock => {}
                result => return result.map(|()| true),
            }
            if !self.sleep(deadline) {
                return Ok(false);
            }
        }
    }

    /// Waits for the socket. Returns false if the deadline has passed.
    fn sleep(&self, deadline: Instant) -> bool {
        let left = deadline.saturating_duration_since(Instant::now());
        let is_reading = self.connecting.is_none() && !self.wants_write();
        let interest = if is_reading { PollFlags::IN } else { PollFlags::OUT };
        // The caller tries again after an interruption.
        let _ = poll(&mut [PollFd::new(&self.stream, interest)], left.try_into().ok().as_ref());
        !left.is_zero()
    }

    fn wants_write(&self) -> bool {
        #[cfg(feature = "https")]
        if let Some(tls) = &self.tls {
            return tls.wants_write();
        }
        !self.unsent.as_ref().is_some_and(Vec::is_empty)
    }

    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        #[cfg(feature = "https")]
        if let Some(tls) = &mut self.tls {
            return rustls::Stream::new(&mut **tls, &mut self.stream).read(buffer);
        }
        self.stream.read(buffer)
    }

    fn advance(&mut self) -> io::Result<()> {
        while let Some((addresses, error)) = &mut self.connecting {
            if let Some(failure) = self.stream.take_error()? {
                *error = Some(more_telling(error.take(), failure));
                self.stream = connect(addresses, error)?;
            } else {
                self.stream.peer_addr().map_err(|_| ErrorKind::WouldBlock)?;
                self.connecting = None;
            }
        }
        let Some(unsent) = &mut self.unsent else { return Ok(()) };
        #[cfg(feature = "https")]
        if let Some(tls) = &mut self.tls {
            // This only buffers; reading sends it.
            tls.writer().write_all(&std::mem::take(unsent))?;
        }
        while !unsent.is_empty() {
            let count = self.stream.write(unsent)?;
            unsent.drain(..count);
        }
        let mut buffer = [0; 4096];
        let status = loop {
            let count = self.read(&mut buffer)?;
            self.received.extend(&buffer[..count]);
            match final_status(&self.received)? {
                Some(status) => break status,
                None if count == 0 || self.received.len() >= RESPONSE_LIMIT => {
                    return Err(wrong_response("no HTTP response"));
                }
                None => {}
            }
        };
        // Closing with unread data resets the connection, which servers log as an error.
        let until = Instant::now() + DRAIN;
        while self.sleep(until) && self.stream.read(&mut buffer).is_ok_and(|count| count > 0) {}
        if status < 400 { Ok(()) } else { Err(wrong_response(format!("HTTP status {status}"))) }
    }
}

/// Skips informational responses. `None` if more bytes are needed.
fn final_status(mut bytes: &[u8]) -> io::Result<Option<u16>> {
    loop {
        let mut headers = [httparse::EMPTY_HEADER; 32];
        let mut response = httparse::Response::new(&mut headers);
        match (response.parse(bytes), response.code) {
            (_, Some(status @ 200..)) => return Ok(Some(status)),
            (Ok(httparse::Status::Complete(length)), _) => bytes = &bytes[length..],
            (Ok(httparse::Status::Partial), _) => return Ok(None),
            (Err(_), _) => return Err(wrong_response("the response is not HTTP")),
        }
    }
}
