//! The server side: listening sockets, and one connection per client.
//!
//! [`Transport`] does not interpret messages. Its owner runs a `mio` loop: it registers the transport, passes it the
//! readiness events, calls [`Transport::turn`] and then drains [`Transport::poll`]. By default messages go over
//! datagram sockets, which all libqb clients support; no memory is shared, so clients cannot corrupt any. With
//! [`Transport::sharing_memory`] they go over shared-memory ring buffers, as corosync's clients require; their contents
//! are validated, and copied before use.

mod accept;
mod admission;
mod authority;
mod connection;
mod datagrams;
mod directory;
mod outbox;
mod rings;

pub use authority::{Authority, CLUSTER_USER, groups_of};

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::net::UnixListener;
use std::time::Duration;

use cluster_types::log;
use mio::event::Event;
use mio::unix::SourceFd;
use mio::{Interest, Registry, Token};
use nix::unistd::Gid;

pub use self::accept::keep_descriptor_limit;
use self::accept::{listen, raise_descriptor_limit};
use self::admission::{Admission, Class};
use self::connection::{Connection, Road, Sight, Told};
use crate::endpoint::Place;
use crate::memory::MAX_SHARING;
use crate::{Channel, Credentials, Packet};

/// The maximum number of concurrent connections. Users other than root and the cluster user get a small share of them.
pub const MAX_CONNECTIONS: usize = 4_096;
/// Most bytes that wait for one client that shares memory: it may have to do something else for a while, and the others
/// are not held up.
const MAX_WAITING: usize = 256 << 20;
/// After which time a client that has read nothing is looked at again, at first and at the most.
const LOOK: [Duration; 2] = [Duration::from_millis(1), Duration::from_millis(64)];
/// Tokens of one connection.
const STRIDE: usize = 4;

/// Identifies a connection. Ids are never reused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ConnectionId(usize);

impl ConnectionId {
    /// The connection id as a number, unique among all connections of one server.
    pub fn number(self) -> u64 {
        self.0 as u64
    }
}

/// An event on a client connection.
#[doc(alias = "event")]
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum News {
    /// A client requests admission; answer with [`Transport::admit`] or [`Transport::refuse`].
    Asks {
        /// The connection that waits for the decision.
        id: ConnectionId,
        /// Name of the endpoint.
        endpoint: &'static str,
        /// The client's credentials, as the kernel reports them.
        client: Credentials,
    },
    /// The client may have sent messages; read them with [`Transport::receive`].
    Speaks(ConnectionId),
    /// The connection has closed. Also reported for clients that were disconnected for a protocol violation.
    Gone(ConnectionId),
}

/// An IPC server's listeners and connections. See the [module](self).
pub struct Transport {
    first_token: usize,
    registry: Option<Registry>,
    listeners: Vec<(&'static str, UnixListener)>,
    connections: BTreeMap<ConnectionId, Connection>,
    admission: Admission,
    /// See [`Transport::with_candidates`].
    candidates: Option<Gid>,
    /// No refusal is logged before this time.
    log_again: Duration,
    next: usize,
    /// To be looked at in the next turn.
    ready: BTreeSet<ConnectionId>,
    /// To be looked at in this turn.
    due: BTreeSet<ConnectionId>,
    gone: VecDeque<ConnectionId>,
    /// Messages are received through it.
    buffer: Vec<u8>,
    accept: bool,
    accept_again: Option<Duration>,
    road: Road,
    /// Clients in shared memory that are to be told of what is new.
    untold: BTreeSet<ConnectionId>,
    /// Those that have to read before they can be told more, with when to look at them again and after how long.
    behind: BTreeMap<ConnectionId, (Duration, Duration)>,
    now: Duration,
}

impl std::fmt::Debug for Transport {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Transport").finish_non_exhaustive()
    }
}

impl Transport {
    /// Listens on the named endpoints, using `mio` tokens from `first_token` upwards.
    ///
    /// # Errors
    /// When an address is in use, for example by another daemon, or listening fails.
    pub fn open(
        place: &Place,
        endpoints: impl IntoIterator<Item = &'static str>,
        first_token: usize,
    ) -> io::Result<Transport> {
        let capacity = raise_descriptor_limit();
        let listen = |endpoint| {
            let listener = listen(place, endpoint).map_err(|error| {
                io::Error::new(error.kind(), format!("endpoint {endpoint}: {error}"))
            })?;
            Ok((endpoint, listener))
        };
        Ok(Transport {
            first_token,
            registry: None,
            listeners: endpoints.into_iter().map(listen).collect::<io::Result<_>>()?,
            connections: BTreeMap::new(),
            admission: Admission::new(Authority::of_system(), capacity),
            candidates: None,
            log_again: Duration::ZERO,
            next: 0,
            ready: BTreeSet::new(),
            due: BTreeSet::new(),
            gone: VecDeque::new(),
            buffer: Vec::new(),
            accept: true,
            accept_again: None,
            road: Road::Sockets,
            untold: BTreeSet::new(),
            behind: BTreeMap::new(),
            now: Duration::ZERO,
        })
    }

    /// Uses shared-memory ring buffers instead of datagram sockets. Each client owns the files of its buffers. Call
    /// [`Transport::settle`] after sending messages.
    #[must_use]
    pub fn sharing_memory(mut self) -> Transport {
        self.admission.limit(MAX_SHARING);
        directory::clear();
        Transport { road: Road::Memory { most: MAX_WAITING }, ..self }
    }

    /// For a caller that has to look users up: [`Transport::turn_for`] also lets through the processes that have this
    /// group, and a few connections of any other user.
    #[must_use]
    pub fn with_candidates(self, group: Option<Gid>) -> Transport {
        Transport { candidates: group, ..self }
    }

    /// Whether a client's process has the group of [`Transport::with_candidates`].
    pub fn has_group(&self, id: ConnectionId) -> bool {
        let found = self.connections.get(&id).zip(self.candidates);
        found.is_some_and(|(client, group)| connection::has_group(&client.setup, group.as_raw()))
    }

    /// Registers the listeners with `mio`. No client is accepted before this call.
    ///
    /// # Errors
    /// When a system call fails.
    pub fn register(&mut self, registry: &Registry) -> io::Result<()> {
        for (index, (_, listener)) in self.listeners.iter().enumerate() {
            let token = Token(self.first_token + index);
            registry.register(&mut SourceFd(&listener.as_raw_fd()), token, Interest::READABLE)?;
        }
        self.registry = Some(registry.try_clone()?);
        Ok(())
    }

    /// Records a readiness event, which the next [`Transport::turn`] processes.
    pub fn note(&mut self, event: &Event) {
        self.note_token(event.token());
    }

    /// Like [`Transport::note`], given only the event's token.
    pub fn note_token(&mut self, token: Token) {
        let Some(own) = token.0.checked_sub(self.first_token) else { return };
        match own.checked_sub(self.listeners.len()) {
            None => self.accept = true,
            Some(own) => drop(self.ready.insert(ConnectionId(own / STRIDE))),
        }
    }

    /// How many clients are connected.
    pub fn connections(&self) -> usize {
        self.connections.len()
    }

    /// Accepts new connections, and closes those whose handshake has timed out.
    pub fn turn(&mut self, now: Duration) {
        self.turn_for(now, &|_| true);
    }

    /// As [`Transport::turn`], but refuses the clients that `is_allowed` rejects as soon as they connect. They are
    /// never reported as [`News::Asks`], and cannot use up the connections of other clients.
    pub fn turn_for(&mut self, now: Duration, is_allowed: &dyn Fn(Credentials) -> bool) {
        self.now = now;
        let due = self.behind.iter().filter(|(_, (at, _))| *at <= now).map(|(id, _)| *id);
        self.untold.extend(due);
        self.settle();
        let again = self.accept_again.take_if(|at| *at <= now).is_some();
        if std::mem::take(&mut self.accept) || again {
            self.accept(is_allowed);
        }
        let is_late =
            |connection: &Connection| connection.deadline().is_some_and(|deadline| deadline <= now);
        let late = self.connections.iter().filter(|(_, connection)| is_late(connection));
        for id in late.map(|(id, _)| *id).collect::<Vec<_>>() {
            self.lose(id);
        }
        self.due.append(&mut self.ready);
    }

    /// The next client event; `None` when this turn has no more.
    pub fn poll(&mut self) -> Option<News> {
        loop {
            if let Some(id) = self.gone.pop_front() {
                return Some(News::Gone(id));
            }
            let registry = self.registry.as_ref()?;
            let id = self.due.pop_first()?;
            let token = self.token(id);
            let Some(connection) = self.connections.get_mut(&id) else { continue };
            let endpoint = self.listeners[connection.endpoint].0;
            match connection.look(registry, token) {
                Ok(Sight::Nothing) => {}
                Ok(Sight::Asks(client)) => match connection.class {
                    Class::Refused { errno } => self.refuse(id, errno),
                    _ => return Some(News::Asks { id, endpoint, client }),
                },
                Ok(Sight::Speaks) => return Some(News::Speaks(id)),
                Ok(Sight::Babbles) => {
                    self.ready.insert(id);
                    return Some(News::Speaks(id));
                }
                Ok(Sight::Gone) => self.lose(id),
                Err(error) => self.fail(id, &error),
            }
        }
    }

    /// When to call [`Transport::turn`] at the latest.
    pub fn poll_timeout(&self) -> Option<Duration> {
        if self.accept || !self.ready.is_empty() || !self.gone.is_empty() {
            return Some(Duration::ZERO);
        }
        let unknown = self.connections.values().filter_map(Connection::deadline);
        let behind = self.behind.values().map(|(at, _)| *at);
        unknown.chain(self.accept_again).chain(behind).min()
    }

    /// Admits a client, and returns its maximum message size in bytes. Unless the client is root, members of `group`
    /// also get access to the connection's files.
    pub fn admit(&mut self, id: ConnectionId, group: Option<Gid>) -> Option<usize> {
        let token = self.token(id);
        let (connection, registry) = (self.connections.get_mut(&id)?, self.registry.as_ref()?);
        let endpoint = self.listeners[connection.endpoint].0;
        match connection.admit((endpoint, self.road), group, registry, token) {
            Ok(size) => {
                self.ready.insert(id);
                Some(size)
            }
            Err(error) => {
                self.fail(id, &error);
                None
            }
        }
    }

    /// Rejects a client with this errno.
    pub fn refuse(&mut self, id: ConnectionId, errno: i32) {
        if let Some(connection) = self.connections.get_mut(&id)
            && let Err(error) = connection.refuse(errno)
        {
            log::debug!("ipc: failed to send the rejection to a client: {error}");
        }
        self.close(id);
    }

    /// The next message from a client, if there is one. If you stop reading before this returns `None`, call
    /// [`Transport::again`].
    pub fn receive(&mut self, id: ConnectionId) -> Option<&[u8]> {
        match self.connections.get_mut(&id)?.receive(&mut self.buffer) {
            Ok(length) => length.map(|length| &self.buffer[..length]),
            Err(error) => {
                self.fail(id, &error);
                None
            }
        }
    }

    /// Marks a connection as possibly having unread messages, so that the next turn reports it again.
    pub fn again(&mut self, id: ConnectionId) {
        self.ready.insert(id);
    }

    /// Like [`Transport::receive`], but returns an owned message.
    pub fn take(&mut self, id: ConnectionId) -> Option<Vec<u8>> {
        let length = self.receive(id)?.len();
        match self.road {
            Road::Sockets => Some(self.buffer[..length].to_vec()),
            Road::Memory { .. } => Some(std::mem::take(&mut self.buffer)),
        }
    }

    /// Sends messages, or queues them if they cannot be sent now. A client that does not read is disconnected.
    pub fn send(&mut self, id: ConnectionId, channel: Channel, messages: Vec<Vec<u8>>) {
        self.send_all(id, channel, messages.into_iter().map(Packet::from));
    }

    /// Sends a message, as [`Transport::send`] does.
    pub fn send_packet(&mut self, id: ConnectionId, channel: Channel, packet: Packet) {
        self.send_all(id, channel, std::iter::once(packet));
    }

    fn send_all(
        &mut self,
        id: ConnectionId,
        channel: Channel,
        packets: impl Iterator<Item = Packet>,
    ) {
        let token = self.token(id);
        let Some(connection) = self.connections.get_mut(&id) else { return };
        let Some(registry) = &self.registry else { return };
        if let Err(error) = connection.send((channel, packets), registry, token) {
            self.fail(id, &error);
        } else if self.road != Road::Sockets {
            self.untold.insert(id);
        }
    }

    /// Notifies shared-memory clients of the messages sent since the last call.
    pub fn settle(&mut self) {
        while let Some(id) = self.untold.pop_first() {
            let Some(connection) = self.connections.get_mut(&id) else { continue };
            match connection.tell() {
                Ok(Told::All) => drop(self.behind.remove(&id)),
                Ok(Told::More) => drop(self.behind.insert(id, (self.now + LOOK[0], LOOK[0]))),
                Ok(Told::Nothing) => {
                    let (at, after) = self.behind.entry(id).or_insert((self.now, LOOK[0]));
                    if *at <= self.now {
                        (*at, *after) = (self.now + *after, (*after * 2).min(LOOK[1]));
                    }
                }
                Err(error) => self.fail(id, &error),
            }
        }
    }

    /// Disconnects clients, largest backlog first, until at most `most` bytes are queued for all clients together.
    /// Clients of unprivileged users are disconnected before any others.
    pub fn relieve(&mut self, most: usize) {
        let rank = |id: &ConnectionId| {
            let connection = self.connections.get(id)?;
            Some((connection.class != Class::Privileged, connection.held(), *id))
        };
        let mut waiting: Vec<_> = self.behind.keys().filter_map(rank).collect();
        waiting.sort_unstable();
        let mut total: usize = waiting.iter().map(|(_, held, _)| held).sum();
        while let Some((_, held, id)) = waiting.pop().filter(|_| total > most) {
            total -= held;
            self.fail(id, &io::Error::other("the data queued for all clients exceeds the limit"));
        }
    }

    /// The number of bytes queued for the client that it has not read yet.
    pub fn held(&self, id: ConnectionId) -> usize {
        self.connections.get(&id).map_or(0, Connection::held)
    }

    /// Closes a connection. No further events are reported for it.
    pub fn close(&mut self, id: ConnectionId) {
        let Some(connection) = self.connections.remove(&id) else { return };
        self.admission.leave(id, connection.class);
        self.ready.remove(&id);
        self.due.remove(&id);
        self.untold.remove(&id);
        self.behind.remove(&id);
        if let Some(registry) = &self.registry {
            connection.deregister(registry);
        }
    }

    /// Closes a connection and wakes its client. Without the wake-up, a libqb client that uses datagram sockets would
    /// notice only at its next request.
    pub fn hang_up(&mut self, id: ConnectionId) {
        if let Some(connection) = self.connections.get_mut(&id) {
            connection.hang_up();
        }
        self.close(id);
    }

    fn token(&self, id: ConnectionId) -> Token {
        Token(self.first_token + self.listeners.len() + id.0 * STRIDE)
    }

    /// A connection has ended without its owner's doing.
    fn lose(&mut self, id: ConnectionId) {
        self.close(id);
        self.gone.push_back(id);
    }

    fn fail(&mut self, id: ConnectionId, error: &io::Error) {
        if let Some(connection) = self.connections.get(&id) {
            log::info!(
                "ipc: {}: closing a client connection: {error}",
                self.listeners[connection.endpoint].0
            );
        }
        self.lose(id);
    }
}
