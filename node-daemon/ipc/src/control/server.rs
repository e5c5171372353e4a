//! A Unix socket that takes one request per connection, answers it and hangs up, without ever blocking.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind, Read, Write};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use cluster_types::log;
use mio::net::{UnixListener, UnixStream};
use mio::{Interest, Registry, Token};
use nix::sys::socket::{getsockopt, sockopt};

/// For a client to send its request, and again to read the answer.
const CLIENT_TIMEOUT: Duration = Duration::from_secs(10);
/// Connections accepted in one turn of the event loop.
const ACCEPT_BATCH: usize = 8;

/// Where a request ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Framing {
    /// When the client shuts down its side.
    EndOfFile,
    /// Also at a newline.
    Line,
}

/// The bounds of a [`Server`].
#[derive(Debug, Clone, Copy)]
pub struct Limits {
    /// A further connection replaces the slowest client's. It is refused if all clients wait for the server.
    pub connections: usize,
    /// Reading stops when a request has more bytes.
    pub request: usize,
}

impl Limits {
    /// Without [`Server::with_limits`].
    pub const DEFAULT: Limits = Limits { connections: 16, request: 4096 };
}

/// Identifies the client connection that sent a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Caller(pub u64);

enum Phase {
    Reading { request: Vec<u8>, since: Instant },
    Pending,
    Writing { answer: Vec<u8>, sent: usize, since: Instant },
}

struct Connection {
    stream: UnixStream,
    token: Token,
    phase: Phase,
}

impl Connection {
    /// Since when the server has waited for the client.
    fn waiting_since(&self) -> Option<Instant> {
        match self.phase {
            Phase::Reading { since, .. } | Phase::Writing { since, .. } => Some(since),
            Phase::Pending => None,
        }
    }

    /// Returns the complete request, or `None` when the answer is sent.
    fn transfer(&mut self, framing: Framing, limit: usize) -> io::Result<Option<Vec<u8>>> {
        match &mut self.phase {
            Phase::Reading { request, .. } => {
                let room = (limit + 1 - request.len()) as u64;
                let read = (&self.stream).take(room).read_to_end(request);
                if !(framing == Framing::Line && request.contains(&b'\n')) {
                    read?;
                }
                let request = std::mem::take(request);
                self.phase = Phase::Pending;
                Ok(Some(request))
            }
            // An empty write fails if the client has gone.
            Phase::Pending => self.stream.write(&[]).and(Err(ErrorKind::WouldBlock.into())),
            Phase::Writing { answer, sent, .. } => {
                while *sent < answer.len() {
                    *sent += self.stream.write(&answer[*sent..])?;
                }
                Ok(None)
            }
        }
    }
}

/// The listening socket with its connections. Dropping it removes the socket file.
pub struct Server {
    listener: UnixListener,
    path: PathBuf,
    framing: Framing,
    limits: Limits,
    registry: Registry,
    token: Token,
    connections: BTreeMap<Caller, Connection>,
    next: u64,
}

impl Server {
    /// Listens at `path`, replacing a stale socket. It uses `token`, and one following token per connection.
    ///
    /// # Errors
    /// When the socket cannot be created.
    pub fn open(
        path: &Path,
        framing: Framing,
        registry: &Registry,
        token: Token,
    ) -> io::Result<Server> {
        match std::fs::remove_file(path) {
            Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
            _ => {}
        }
        let mut listener = UnixListener::bind(path)?;
        let (path, registry) = (path.to_owned(), registry.try_clone()?);
        registry.register(&mut listener, token, Interest::READABLE)?;
        let (limits, connections) = (Limits::DEFAULT, BTreeMap::new());
        Ok(Server { listener, path, framing, limits, registry, token, connections, next: 0 })
    }

    /// Replaces [`Limits::DEFAULT`].
    #[must_use]
    pub fn with_limits(mut self, limits: Limits) -> Server {
        self.limits = limits;
        self
    }

    /// Serves the ready connections, closes overdue ones, and returns the requests that are complete or too long.
    pub fn take(&mut self, ready: &[Token]) -> Vec<(Caller, Vec<u8>)> {
        let callers = self.select(|connection| ready.contains(&connection.token));
        let mut requests: Vec<_> = callers.into_iter().filter_map(|it| self.advance(it)).collect();
        let is_overdue = |since: Instant| since.elapsed() > CLIENT_TIMEOUT;
        for caller in self.select(|connection| connection.waiting_since().is_some_and(is_overdue)) {
            self.hang_up(caller);
        }
        if ready.contains(&self.token) {
            match self.accept(&mut requests) {
                Err(error) if error.kind() != ErrorKind::WouldBlock => {
                    log::warn!("failed to accept a connection on {}: {error}", self.path.display());
                }
                _ => {}
            }
        }
        requests
    }

    /// Answers and hangs up. [`Server::take`] sends what does not fit into the socket's buffer.
    pub fn answer(&mut self, caller: Caller, answer: &[u8]) {
        let Some(connection) = self.connections.get_mut(&caller) else { return };
        connection.phase =
            Phase::Writing { answer: answer.to_vec(), sent: 0, since: Instant::now() };
        self.advance(caller);
    }

    /// Whether the connection is still open.
    pub fn is_connected(&self, caller: Caller) -> bool {
        self.connections.contains_key(&caller)
    }

    /// Whether the client connected as root, or as the user of this process.
    pub fn is_privileged(&self, caller: Caller) -> bool {
        let Some(connection) = self.connections.get(&caller) else { return false };
        let peer = getsockopt(&connection.stream, sockopt::PeerCredentials);
        peer.is_ok_and(|peer| [0, nix::unistd::geteuid().as_raw()].contains(&peer.uid()))
    }

    fn select(&self, wanted: impl Fn(&Connection) -> bool) -> Vec<Caller> {
        self.connections.iter().filter(|(_, it)| wanted(it)).map(|(caller, _)| *caller).collect()
    }

    fn accept(&mut self, requests: &mut Vec<(Caller, Vec<u8>)>) -> io::Result<()> {
        for _ in 0..ACCEPT_BATCH {
            let (mut stream, _) = self.listener.accept()?;
            let Some(token) = self.free_token() else { continue };
            self.registry.register(&mut stream, token, Interest::READABLE | Interest::WRITABLE)?;
            let caller = Caller(self.next);
            self.next += 1;
            let phase = Phase::Reading { request: Vec::new(), since: Instant::now() };
            self.connections.insert(caller, Connection { stream, token, phase });
            requests.extend(self.advance(caller));
        }
        // The next poll then reports the rest of the backlog.
        self.registry.reregister(&mut self.listener, self.token, Interest::READABLE)
    }

    fn free_token(&mut self) -> Option<Token> {
        if self.connections.len() >= self.limits.connections {
            let all = self.connections.iter();
            let (_, slowest) = all.filter_map(|(id, it)| Some((it.waiting_since()?, *id))).min()?;
            self.hang_up(slowest);
        }
        let used: BTreeSet<Token> = self.connections.values().map(|it| it.token).collect();
        (self.token.0 + 1..).map(Token).find(|token| !used.contains(token))
    }

    fn advance(&mut self, caller: Caller) -> Option<(Caller, Vec<u8>)> {
        match self.connections.get_mut(&caller)?.transfer(self.framing, self.limits.request) {
            Ok(Some(request)) => return Some((caller, request)),
            Err(error) if error.kind() == ErrorKind::WouldBlock => {}
            Ok(None) | Err(_) => self.hang_up(caller),
        }
        None
    }

    fn hang_up(&mut self, caller: Caller) {
        if let Some(mut connection) = self.connections.remove(&caller) {
            let _ = self.registry.deregister(&mut connection.stream);
        }
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = std::fs::remove_file(&self.path);
    }
}
