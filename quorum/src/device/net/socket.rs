//! Non-blocking writes and TLS records, for both the client and the server.

use std::io::{self, Read, Write};

use mio::net::TcpStream;
use rustls::ConnectionCommon;

/// Writes as much of `outgoing` as the socket accepts, and removes that.
pub(super) fn flush(stream: &mut TcpStream, outgoing: &mut Vec<u8>) -> io::Result<()> {
    while !outgoing.is_empty() {
        match stream.write(outgoing) {
            Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
            Ok(length) => drop(outgoing.drain(..length)),
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => break,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

/// Appends the pending TLS records to `outgoing`.
pub(super) fn seal<D>(tls: &mut ConnectionCommon<D>, outgoing: &mut Vec<u8>) -> io::Result<()> {
    while tls.wants_write() {
        tls.write_tls(outgoing)?;
    }
    Ok(())
}

/// Consumes at least one of the received `bytes`, and returns the plaintext that is complete.
pub(super) fn open<D>(tls: &mut ConnectionCommon<D>, bytes: &mut &[u8]) -> io::Result<Vec<u8>> {
    if tls.read_tls(bytes)? == 0 {
        return Err(io::Error::other("received data after the end of the TLS session"));
    }
    let state = tls.process_new_packets().map_err(io::Error::other)?;
    let mut clear = vec![0; state.plaintext_bytes_to_read()];
    tls.reader().read_exact(&mut clear)?;
    Ok(clear)
}
