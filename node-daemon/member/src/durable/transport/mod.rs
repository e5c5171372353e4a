//! Encrypted TCP connections between nodes, multiplexed on one `mio` poll.
//!
//! Each node connects to the addresses that it knows, and accepts any peer that has the shared key. The two oldest
//! connections with a peer carry the two lanes, whichever side opened them, so a node can answer a peer whose address it
//! does not know yet.
//!
//! After an outage, TCP retransmits only when its doubling backoff has expired. So a node keeps dialling a peer that has
//! fallen silent, and the first connection that succeeds replaces the silent ones.

mod connection;
mod shared;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use mio::net::{TcpListener, TcpStream};
use mio::{Events, Interest, Poll, Token, Waker};

use self::connection::{Connection, Credentials, Failure, Origin};
pub(super) use self::shared::SharedTransport;
use super::Error;
use super::core::{CONNECTION_CHECKS, Network};
use super::message::Lane;
use super::roster::Instance;

/// Longest message, in bytes.
const MAX_MESSAGE: usize = 1 << 30;
const LISTENER: Token = Token(0);
const WAKER: Token = Token(1);
/// Beyond this many accepted connections that have not proven the key, the oldest is closed.
const MAX_HANDSHAKES: usize = 64;
const MAX_CONNECTIONS: usize = 256;
/// Checks without a keepalive after which a peer is dialled again. It sends one at every second check.
const MISSED_CHECKS: u32 = 5;
/// Beyond this many bytes of messages that the node has not taken, more are dropped; the protocol repeats them.
const MAX_INBOX: usize = 16 << 20;

pub(super) struct Transport {
    poll: Poll,
    waker: Arc<Waker>,
    ready: Events,
    listener: TcpListener,
    has_callers: bool,
    credentials: Credentials,
    timeout: Duration,
    /// Tokens rise, so the order is that of age.
    connections: BTreeMap<usize, Connection>,
    last_token: usize,
    /// When each address may be dialled again.
    redial: BTreeMap<SocketAddr, Duration>,
    /// The addresses to stay connected to.
    pub addresses: BTreeSet<SocketAddr>,
    inbox: Vec<(Instance, Bytes)>,
    inbox_size: usize,
    warnings: BTreeSet<String>,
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
    fn new(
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
            has_callers: false,
            credentials: Credentials::new(secret, me),
            timeout,
            connections: BTreeMap::new(),
            last_token: 1,
            redial: BTreeMap::new(),
            addresses: BTreeSet::new(),
            inbox: Vec::new(),
            inbox_size: 0,
            warnings: BTreeSet::new(),
        })
    }

    pub fn take_warnings(&mut self) -> BTreeSet<String> {
        std::mem::take(&mut self.warnings)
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

    fn dialled(&self, address: SocketAddr) -> impl Iterator<Item = &Connection> {
        self.connections.values().filter(move |one| one.is_outgoing() && one.address == address)
    }

    /// Whether an address has no connection, or only one with a peer that does not dial back.
    fn needs_connection(&self, address: SocketAddr) -> bool {
        self.dialled(address).all(|one| one.peer().is_some_and(|peer| self.with(peer).count() < 2))
    }

    /// Whether a socket still has unread input for which the edge-triggered `mio` poll will not report another event.
    pub fn has_unread(&self) -> bool {
        self.connections.values().any(|connection| connection.is_readable)
    }

    pub fn wait(&mut self, longest: Duration) -> io::Result<()> {
        match self.poll.poll(&mut self.ready, Some(longest)) {
            Err(error) if error.kind() == io::ErrorKind::Interrupted => return Ok(()),
            result => result?,
        }
        for event in &self.ready {
            self.has_callers |= event.token() == LISTENER;
            if let Some(connection) = self.connections.get_mut(&event.token().0) {
                connection.is_readable |= event.is_readable() || event.is_error();
                connection.is_writable |= event.is_writable();
            }
        }
        Ok(())
    }

    /// The messages that have arrived. An empty one shows only that its sender is alive.
    pub fn receive(&mut self, now: Duration) -> Vec<(Instance, Bytes)> {
        self.read(now);
        self.inbox_size = 0;
        std::mem::take(&mut self.inbox)
    }

    fn read(&mut self, now: Duration) {
        if std::mem::take(&mut self.has_callers) {
            self.accept(now);
        }
        let mut messages = Vec::new();
        self.retain(|connection, credentials| connection.read(now, credentials, &mut messages));
        if self.inbox_size < MAX_INBOX {
            let size = |message: &(_, Bytes)| size_of_val(message) + message.1.len();
            self.inbox_size += messages.iter().map(size).sum::<usize>();
            self.inbox.append(&mut messages);
        }
    }

    /// Opens missing connections, sends keepalives on idle ones and closes dead ones. Call it [`CONNECTION_CHECKS`] times
    /// per failure timeout.
    pub fn maintain(&mut self, now: Duration) {
        // An earlier accept may have failed for lack of descriptors.
        self.accept(now);
        self.adopt_replacements();
        let (timeout, addresses) = (self.timeout, self.addresses.clone());
        self.retain(|connection, _| {
            let is_unwanted = connection.is_outgoing() && !addresses.contains(&connection.address);
            // TCP would back off for minutes, and so delay the recovery from a partition.
            let silence =
                if connection.origin == Origin::Replacement { timeout / 2 } else { timeout * 3 };
            if is_unwanted || now > connection.heard + silence {
                return Err(Failure::Closed);
            }
            connection.keep_alive();
            Ok(())
        });
        self.redial.retain(|address, at| addresses.contains(address) && now < *at);
        for address in addresses {
            let origin = if self.redial.contains_key(&address) {
                continue;
            } else if self.needs_replacement(address, now) {
                Origin::Replacement
            } else if self.needs_connection(address) {
                Origin::Dialled
            } else {
                continue;
            };
            match TcpStream::connect(address) {
                Ok(stream) => self.add(stream, address, origin, now),
                Err(error) => log::debug!("member: failed to connect to {address}: {error}"),
            }
        }
    }

    /// Whether the peer at an address has missed its keepalives on all connections. A congested data lane is not enough.
    fn needs_replacement(&self, address: SocketAddr, now: Duration) -> bool {
        let silence = self.timeout * MISSED_CHECKS / CONNECTION_CHECKS;
        let is_silent =
            |peer| self.with(peer).all(|token| now > self.connections[&token].heard + silence);
        let attempts = self.dialled(address).filter(|one| one.origin == Origin::Replacement);
        // The attempts to reach many silent peers must leave room for the connections of others.
        (self.connections.len() < MAX_CONNECTIONS / 2 || attempts.count() == 0)
            && self.dialled(address).filter_map(Connection::peer).any(is_silent)
    }

    /// Ends the attempts at each address at which one has succeeded, and the connections that were silent meanwhile.
    fn adopt_replacements(&mut self) {
        let succeeded = |(token, one): (&usize, &Connection)| {
            let peer = one.peer().filter(|_| one.origin == Origin::Replacement)?;
            Some((*token, peer, one.address, one.opened))
        };
        while let Some((token, peer, address, opened)) = self.connections.iter().find_map(succeeded)
        {
            let mut replacement = self.connections.remove(&token).expect("it was just found");
            self.connections.retain(|_, one| {
                let is_replaced = match one.origin {
                    Origin::Replacement => one.address == address,
                    _ => one.peer() == Some(peer) && one.heard < opened,
                };
                if is_replaced {
                    one.reset_on_drop();
                }
                !is_replaced
            });
            if self.dialled(address).all(|one| one.peer() != Some(peer)) {
                replacement.origin = Origin::Dialled;
                self.connections.insert(token, replacement);
            }
        }
    }

    fn accept(&mut self, now: Duration) {
        for _ in 0..MAX_CONNECTIONS {
            match self.listener.accept() {
                Ok((stream, address)) => self.add(stream, address, Origin::Accepted, now),
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return,
                Err(error) => {
                    self.warnings.insert(format!("failed to accept a connection: {error}"));
                    return;
                }
            }
        }
    }

    fn add(&mut self, mut stream: TcpStream, address: SocketAddr, origin: Origin, now: Duration) {
        let unproven =
            self.connections.iter().filter(|(_, c)| !c.is_outgoing() && c.peer().is_none());
        let unproven: Vec<usize> = unproven.map(|(token, _)| *token).collect();
        if unproven.len() >= MAX_HANDSHAKES {
            self.connections.remove(&unproven[0]);
        }
        if self.connections.len() >= MAX_CONNECTIONS {
            self.warnings.insert(format!("more than {MAX_CONNECTIONS} connections"));
            return;
        }
        self.last_token += 1;
        let interest = Interest::READABLE | Interest::WRITABLE;
        let registered =
            self.poll.registry().register(&mut stream, Token(self.last_token), interest);
        let connection = registered
            .and_then(|()| Connection::new(stream, address, origin, &self.credentials, now));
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
                let peer = match connection.is_outgoing() {
                    true => format!("to {}", connection.address),
                    false => format!("from {}", connection.address.ip()),
                };
                if self.warnings.len() < MAX_CONNECTIONS {
                    self.warnings.insert(format!("closed the connection {peer}: {reason}"));
                }
                if connection.is_outgoing() {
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
        self.retain(|connection, credentials| connection.write(credentials));
    }
}
