//! Encrypted TCP connections between nodes, multiplexed on one `mio` poll.
//!
//! Each node connects to the addresses that it knows, and accepts any peer that has the shared key. The two oldest
//! connections with a peer carry the two lanes, whichever side opened them, so a node can answer a peer whose address it
//! does not know yet.

mod connection;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use mio::net::{TcpListener, TcpStream};
use mio::{Events, Interest, Poll, Token, Waker};

use self::connection::{Connection, Credentials, Failure};
use super::Error;
use super::core::Network;
use super::message::Lane;
use super::roster::Instance;

/// Longest message, in bytes. Only snapshots of protocol 1 come near it.
pub(super) const MAX_MESSAGE: usize = 1 << 30;
const LISTENER: Token = Token(0);
const WAKER: Token = Token(1);
/// Beyond this many accepted connections that have not proven the key, the oldest is closed.
const MAX_HANDSHAKES: usize = 64;
const MAX_CONNECTIONS: usize = 256;

pub(super) struct Transport {
    poll: Poll,
    pub waker: Arc<Waker>,
    ready: Events,
    listener: TcpListener,
    credentials: Credentials,
    timeout: Duration,
    /// Tokens rise, so the order is that of age.
    connections: BTreeMap<usize, Connection>,
    last_token: usize,
    /// When each address may be dialled again.
    redial: BTreeMap<SocketAddr, Duration>,
    pub warnings: Vec<String>,
}

/// Listens on the first of `addresses`, or on the next if the host lacks that kind.
pub(super) fn listen(addresses: &[SocketAddr]) -> Result<TcpListener, Error> {
    match TcpListener::bind(addresses[0]) {
        Err(error) if addresses.len() > 1 && error.kind() != io::ErrorKind::AddrInUse => {
            listen(&addresses[1..])
        }
        result => result.map_err(|error| Error::Listen(addresses[0], Arc::new(error))),
    }
}

impl Transport {
    pub fn new(
        mut listener: TcpListener,
        secret: &[u8],
        me: Instance,
        timeout: Duration,
    ) -> io::Result<Transport> {
        let poll = Poll::new()?;
        poll.registry().register(&mut listener, LISTENER, Interest::READABLE)?;
        Ok(Transport {
            waker: Arc::new(Waker::new(poll.registry(), WAKER)?),
            poll,
            ready: Events::with_capacity(2 * MAX_CONNECTIONS),
            listener,
            credentials: Credentials::new(secret, me),
            timeout,
            connections: BTreeMap::new(),
            last_token: 1,
            redial: BTreeMap::new(),
            warnings: Vec::new(),
        })
    }

    pub fn registry(&self) -> &mio::Registry {
        self.poll.registry()
    }

    fn with(&self, peer: Instance) -> impl Iterator<Item = usize> {
        self.connections
            .iter()
            .filter(move |(_, one)| one.peer() == Some(peer))
            .map(|(token, _)| *token)
    }

    /// Data has the oldest connection, so that it keeps its order when the second one opens.
    fn route(&self, to: Instance, lane: Lane) -> Option<usize> {
        self.with(to).take(if lane == Lane::Data { 1 } else { 2 }).last()
    }

    /// Whether an address has no connection, or only one with a peer that does not dial back.
    fn needs_connection(&self, address: SocketAddr) -> bool {
        let mut dialled =
            self.connections.values().filter(|one| one.is_outgoing && one.address == address);
        dialled.all(|one| one.peer().is_some_and(|peer| self.with(peer).count() < 2))
    }

    /// Whether a socket still has unread input for which the edge-triggered `mio` poll will not report another event.
    pub fn has_unread(&self) -> bool {
        self.connections.values().any(|connection| connection.is_readable)
    }

    pub fn wait(&mut self, longest: Duration) -> io::Result<()> {
        match self.poll.poll(&mut self.ready, Some(longest)) {
            Err(error) if error.kind() == io::ErrorKind::Interrupted => Ok(()),
            result => result,
        }
    }

    /// The messages that have arrived.
    pub fn receive(&mut self, now: Duration) -> Vec<(Instance, Bytes)> {
        let mut has_callers = false;
        for event in &self.ready {
            has_callers |= event.token() == LISTENER;
            if let Some(connection) = self.connections.get_mut(&event.token().0) {
                connection.is_readable |= event.is_readable() || event.is_error();
                connection.is_writable |= event.is_writable();
            }
        }
        self.ready.clear();
        if has_callers {
            self.accept(now);
        }
        let mut messages = Vec::new();
        self.retain(|connection, credentials| connection.read(now, credentials, &mut messages));
        messages
    }

    /// Opens missing connections to `addresses`, sends keepalives on idle connections and closes dead ones. Call it at
    /// each heartbeat.
    pub fn maintain(&mut self, now: Duration, addresses: &BTreeSet<SocketAddr>) {
        // An earlier accept may have failed for lack of descriptors.
        self.accept(now);
        let silence = self.timeout * 3;
        self.retain(|connection, _| {
            // TCP would back off for minutes, and so delay the recovery from a partition.
            let is_unwanted = connection.is_outgoing && !addresses.contains(&connection.address);
            if is_unwanted || now > connection.heard + silence {
                return Err(Failure::Closed);
            }
            connection.keep_alive();
            Ok(())
        });
        self.redial.retain(|address, at| addresses.contains(address) && now < *at);
        for address in addresses {
            if !self.redial.contains_key(address) && self.needs_connection(*address) {
                match TcpStream::connect(*address) {
                    Ok(stream) => self.add(stream, *address, true, now),
                    Err(error) => log::debug!("member: failed to connect to {address}: {error}"),
                }
            }
        }
    }

    fn accept(&mut self, now: Duration) {
        for _ in 0..MAX_CONNECTIONS {
            match self.listener.accept() {
                Ok((stream, address)) => self.add(stream, address, false, now),
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return,
                Err(error) => {
                    return self.warnings.push(format!("failed to accept a connection: {error}"));
                }
            }
        }
    }

    fn add(
        &mut self,
        mut stream: TcpStream,
        address: SocketAddr,
        is_outgoing: bool,
        now: Duration,
    ) {
        let unproven =
            self.connections.iter().filter(|(_, c)| !c.is_outgoing && c.peer().is_none());
        let unproven: Vec<usize> = unproven.map(|(token, _)| *token).collect();
        if unproven.len() >= MAX_HANDSHAKES {
            self.connections.remove(&unproven[0]);
        }
        if self.connections.len() >= MAX_CONNECTIONS {
            return self.warnings.push(format!("more than {MAX_CONNECTIONS} connections"));
        }
        self.last_token += 1;
        let interest = Interest::READABLE | Interest::WRITABLE;
        let registered =
            self.poll.registry().register(&mut stream, Token(self.last_token), interest);
        let connection = registered
            .and_then(|()| Connection::new(stream, address, is_outgoing, &self.credentials, now));
        match connection {
            Ok(connection) => _ = self.connections.insert(self.last_token, connection),
            Err(error) => log::debug!("member: dropping the connection with {address}: {error}"),
        }
    }

    /// Closes the connections for which `action` fails.
    fn retain(
        &mut self,
        mut action: impl FnMut(&mut Connection, &Credentials) -> Result<(), Failure>,
    ) {
        self.connections.retain(|_, connection| {
            let Err(failure) = action(connection, &self.credentials) else { return true };
            if let Failure::Rejected(reason) = failure {
                // The port of a caller differs each time, and would defeat the rate limit.
                let peer = match connection.is_outgoing {
                    true => format!("to {}", connection.address),
                    false => format!("from {}", connection.address.ip()),
                };
                self.warnings.push(format!("closed the connection {peer}: {reason}"));
                if connection.is_outgoing {
                    self.redial.insert(connection.address, connection.heard + self.timeout);
                }
            }
            false
        });
    }
}

impl Network for Transport {
    fn send(&mut self, to: Instance, lane: Lane, message: Bytes) {
        if let Some(connection) =
            self.route(to, lane).and_then(|token| self.connections.get_mut(&token))
        {
            connection.queue(message);
        }
    }

    fn backlog(&self, to: Instance) -> usize {
        self.route(to, Lane::Data).map_or(0, |token| self.connections[&token].queued)
    }

    fn broadcast(&mut self, message: Bytes) {
        let peers: BTreeSet<_> = self.connections.values().filter_map(Connection::peer).collect();
        peers.into_iter().for_each(|peer| self.send(peer, Lane::Control, message.clone()));
    }

    fn flush(&mut self) {
        self.retain(|connection, _| connection.write());
    }
}
