//! The joining side of a connection.

use std::io;
use std::net::{TcpStream, ToSocketAddrs};
use std::time::Duration;

use crate::join_channel::channel::Socket;
use crate::join_channel::{Bytes, Channel, Error, Hello, Kind, Token, tls};

/// For each address, and again for the handshake.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// The listener serves one session at a time.
const QUEUE_TIMEOUT: Duration = Duration::from_secs(600);
/// Addresses of a name that are tried.
const MAX_ADDRESSES: usize = 8;

/// Connects to the host that issued the token, and waits until its listener begins the session.
///
/// # Errors
/// If the host is unreachable, is not the issuer, or refuses the token.
pub fn connect(host: &str, token: &Token, kind: Kind) -> Result<Channel, Error> {
    // Any holder of a pre-shared token can pose as its listener, so both sides enforce its expiry.
    if token.is_preshared() && token.time_left().is_none() {
        return Err(Error::Expired);
    }
    let mut socket = Socket::new(open(host, token)?, CONNECT_TIMEOUT);
    let mut connection = tls::client(token.key_hash).map_err(io::Error::other)?;
    while connection.is_handshaking() {
        connection.complete_io(&mut socket).map_err(|error| match tls::is_wrong_key(&error) {
            true => Error::WrongHost(host.to_owned()),
            false => error.into(),
        })?;
    }
    let mut channel = Channel::new(rustls::StreamOwned::new(connection, socket))?;
    channel.send(&Hello { secret: Bytes(token.secret.to_vec()), kind })?;
    channel.receive::<()>(QUEUE_TIMEOUT)?;
    Ok(channel)
}

fn open(host: &str, token: &Token) -> Result<TcpStream, Error> {
    let port = token.port;
    let failed = |source, advice| Error::Connect { host: host.to_owned(), port, source, advice };
    let bare = host.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')).unwrap_or(host);
    let addresses = (bare, port).to_socket_addrs();
    let addresses =
        addresses.map_err(|error| failed(error, "Give the member's address instead"))?;
    let mut last = io::Error::from(io::ErrorKind::AddrNotAvailable);
    for address in addresses.take(MAX_ADDRESSES) {
        match TcpStream::connect_timeout(&address, CONNECT_TIMEOUT) {
            Ok(stream) => return Ok(stream),
            Err(error) => last = error,
        }
    }
    let advice = if token.time_left().is_none() {
        "The token has expired; `understudy token` on a member prints a new one"
    } else if token.is_preshared() {
        "Check that `init` has run there with this token, that the token is not used up or revoked, \
         and that no firewall blocks the port"
    } else if last.kind() == io::ErrorKind::ConnectionRefused {
        "The token has been used or revoked, another host issued it, or a firewall rejects the \
         port; `understudy token` on a member prints a new one"
    } else {
        "Check the address, and that no firewall blocks the port"
    };
    Err(failed(last, advice))
}
