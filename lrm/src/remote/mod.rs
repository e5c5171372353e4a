//! Pacemaker Remote: the executor protocol over TLS with a pre-shared key.
//!
//! A cluster node is the client: [`RemoteExecutor`]. The remote daemon listens ([`listen`]) and serves each
//! [`Connection`]. Both sides prove that they have the [`PresharedKey`] before any of their data is processed. Nothing
//! here blocks; connections are `mio` event sources.
//!
//! TLS is provided by GnuTLS, which is loaded from the system when the first connection is made.
#![allow(clippy::disallowed_methods, clippy::disallowed_types)]

mod connection;
mod gnutls;
mod key;

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use mio::event::Source;
use mio::net::TcpListener;
use mio::{Interest, Registry, Token};
use thiserror::Error;

pub use connection::{Connection, ConnectionError, HANDSHAKE_TIME};
pub use key::{KEY_FILE, KeyError, PresharedKey};

use crate::protocol::{ClientMessage, Numbered, ProtocolError, ServerMessage};

/// A TLS error.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum TlsError {
    /// GnuTLS is not installed.
    #[error("GnuTLS is needed and cannot be loaded ({0}); install libgnutls30")]
    NoLibrary(String),
    /// GnuTLS reported this error.
    #[error("TLS: {0}")]
    Refused(String),
}

/// Listens for connections from cluster nodes, on one address or on all local addresses.
///
/// # Errors
/// Fails if the address or port cannot be bound.
pub fn listen(address: Option<IpAddr>, port: u16) -> io::Result<TcpListener> {
    let bind = |address| TcpListener::bind(SocketAddr::new(address, port));
    match address {
        Some(address) => bind(address),
        // The IPv6 one takes IPv4, too; a machine without IPv6 has the other.
        None => bind(Ipv6Addr::UNSPECIFIED.into()).or_else(|_| bind(Ipv4Addr::UNSPECIFIED.into())),
    }
}

/// A cluster node's connection to the executor on a remote node.
///
/// Use it like a [`Connection`]: register it, and drain its messages whenever it is ready or its wait time has passed.
pub struct RemoteExecutor {
    connection: Connection,
    last: u32,
}

impl std::fmt::Debug for RemoteExecutor {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("RemoteExecutor")
            .field("connection", &self.connection)
            .finish_non_exhaustive()
    }
}

impl RemoteExecutor {
    /// Starts connecting to the executor on a remote node. Messages can be sent immediately; they are queued until the
    /// TLS handshake completes.
    ///
    /// # Errors
    /// Fails if no socket can be created or the TLS library is missing.
    pub fn connect(to: SocketAddr, key: &Arc<PresharedKey>) -> Result<Self, ConnectionError> {
        Ok(Self { connection: Connection::connect(to, key)?, last: 0 })
    }

    /// Whether the TLS handshake has completed, which proves that the peer has the key.
    #[must_use]
    pub fn is_open(&self) -> bool {
        self.connection.is_open()
    }

    /// The longest time to wait for readiness; `None` means no limit.
    #[must_use]
    pub fn wait_time(&self) -> Option<Duration> {
        self.connection.wait_time()
    }

    /// Sends a message and returns its sequence number, which the reply repeats.
    ///
    /// # Errors
    /// Fails if the connection has failed or was closed.
    pub fn send(&mut self, message: ClientMessage) -> Result<u32, ConnectionError> {
        self.last = self.last.checked_add(1).filter(|n| *n <= 0x7fff_ffff).unwrap_or(1);
        self.connection.send(&Numbered::with(self.last, message).to_xml())?;
        Ok(self.last)
    }

    /// Returns the next message, or `None` until the connection is ready again. A message that cannot be parsed is
    /// returned as an inner error, and the connection stays usable.
    ///
    /// # Errors
    /// Fails if the connection has failed or was closed.
    pub fn receive(
        &mut self,
    ) -> Result<Option<Result<Numbered<ServerMessage>, ProtocolError>>, ConnectionError> {
        let text = self.connection.receive()?;
        Ok(text.map(|text| Numbered::<ServerMessage>::from_xml(&text)))
    }
}

impl Source for RemoteExecutor {
    fn register(&mut self, to: &Registry, token: Token, interests: Interest) -> io::Result<()> {
        self.connection.register(to, token, interests)
    }

    fn reregister(&mut self, to: &Registry, token: Token, interests: Interest) -> io::Result<()> {
        self.connection.reregister(to, token, interests)
    }

    fn deregister(&mut self, from: &Registry) -> io::Result<()> {
        self.connection.deregister(from)
    }
}
