//! One accepted TCP connection, which starts in clear and continues with TLS.

use std::io::{self, Read, Write};

use mio::net::TcpStream;
use rustls::ServerConnection;

use super::{Closure, Identity, NATIVE_PROTOCOL, sni};
use crate::device::net::socket::{flush, open, seal};

/// Bytes that may wait to be sent.
const MAX_OUTGOING: usize = 1 << 16;

/// The result of one read.
#[derive(Default)]
pub(super) struct Received {
    /// If the TLS handshake completed: the client's certificate, and whether the client is Understudy's.
    pub peer: Option<(Vec<u8>, bool)>,
    pub plaintext: Vec<u8>,
    pub closure: Option<Closure>,
}

pub(super) struct Connection {
    stream: TcpStream,
    tls: Option<Box<ServerConnection>>,
    /// The beginning of a TLS record, while the handshake lasts.
    partial_record: Vec<u8>,
    outgoing: Vec<u8>,
}

impl Connection {
    pub fn new(stream: TcpStream) -> Connection {
        Connection { stream, tls: None, partial_record: Vec::new(), outgoing: Vec::new() }
    }

    /// Reads once; `None` if nothing has arrived.
    pub fn read(&mut self) -> io::Result<Option<Received>> {
        let mut buffer = [0; 4096];
        match self.stream.read(&mut buffer) {
            Ok(0) => {
                Ok(Some(Received { closure: Some(Closure::EndOfFile), ..Received::default() }))
            }
            Ok(length) => self.decode(&buffer[..length]).map(Some),
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => Ok(None),
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {
                Ok(Some(Received::default()))
            }
            Err(error) => Err(error),
        }
    }

    /// Starts TLS with the bytes that followed the request for it.
    pub fn secure(&mut self, identity: &Identity, bytes: &[u8]) -> io::Result<()> {
        self.tls = Some(Box::new(identity.accept()?));
        // The handshake cannot complete before the server has replied.
        self.decode(bytes).and_then(|_| self.flush())
    }

    fn decode(&mut self, bytes: &[u8]) -> io::Result<Received> {
        let Some(tls) = &mut self.tls else {
            return Ok(Received { plaintext: bytes.to_vec(), ..Received::default() });
        };
        let was_handshaking = tls.is_handshaking();
        self.partial_record.extend(bytes);
        let records = match was_handshaking {
            true => sni::mask(&mut self.partial_record),
            false => std::mem::take(&mut self.partial_record),
        };
        let (mut rest, mut received) = (&records[..], Received::default());
        while !rest.is_empty() {
            received.plaintext.extend(open(tls, &mut rest)?);
        }
        if was_handshaking && !tls.is_handshaking() {
            let certificate = tls.peer_certificates().and_then(<[_]>::first);
            let native = tls.alpn_protocol() == Some(NATIVE_PROTOCOL);
            received.peer = certificate.map(|certificate| (certificate.to_vec(), native));
        }
        if tls.process_new_packets().is_ok_and(|state| state.peer_has_closed()) {
            received.closure = Some(Closure::Notified);
        }
        Ok(received)
    }

    pub fn send(&mut self, bytes: &[u8]) -> io::Result<()> {
        match &mut self.tls {
            Some(tls) => tls.writer().write_all(bytes)?,
            None => self.outgoing.extend(bytes),
        }
        self.flush()
    }

    pub fn flush(&mut self) -> io::Result<()> {
        if let Some(tls) = &mut self.tls {
            seal(tls, &mut self.outgoing)?;
        }
        match flush(&mut self.stream, &mut self.outgoing) {
            // The client has closed. Reading continues to the end, since its `close_notify` may still be unread.
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => self.outgoing.clear(),
            result => result?,
        }
        if self.outgoing.len() > MAX_OUTGOING {
            return Err(io::Error::other("send queue full: the client is not reading"));
        }
        Ok(())
    }

    /// Sends what is pending, such as a TLS alert, if that does not block.
    pub fn close(mut self) {
        if let Some(tls) = &mut self.tls {
            tls.send_close_notify();
        }
        let _ = self.flush();
    }
}
