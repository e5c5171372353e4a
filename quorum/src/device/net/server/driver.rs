//! Runs the server on TCP sockets, driven by the caller's event loop.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use mio::net::{TcpListener, TcpStream};
use mio::{Interest, Registry, Token};

use super::connection::{Connection, Received};
use super::{Closure, ConnectionId, Identity, Input, NodeReport, Notice, Output, Server};

/// Connections accepted per turn, so that a flood cannot delay the connected nodes.
const ACCEPTS_PER_TURN: usize = 16;
/// The wait after a failure to accept, such as a lack of file descriptors.
const ACCEPT_RETRY: Duration = Duration::from_millis(200);

/// A [`Server`] with its sockets. Call [`turn`](Listener::turn) after each poll, which may wait for at most
/// [`timeout`](Listener::timeout).
pub struct Listener {
    server: Server,
    origin: Instant,
    identity: Identity,
    registry: Registry,
    socket: TcpListener,
    token: Token,
    /// When to accept connections that may be waiting.
    accept_at: Option<Duration>,
    connections: BTreeMap<ConnectionId, Connection>,
    /// The connections that may have unread data.
    ready: BTreeSet<ConnectionId>,
    last_id: usize,
    log: Box<dyn FnMut(Notice) + Send>,
}

impl std::fmt::Debug for Listener {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Listener").field("socket", &self.socket).finish_non_exhaustive()
    }
}

impl Listener {
    /// Serves on a listening socket. It uses `token` and all higher ones.
    ///
    /// # Errors
    /// Fails if the socket cannot be registered.
    pub fn new(
        socket: std::net::TcpListener,
        identity: Identity,
        registry: &Registry,
        token: Token,
        log: impl FnMut(Notice) + Send + 'static,
    ) -> io::Result<Listener> {
        socket.set_nonblocking(true)?;
        let mut socket = TcpListener::from_std(socket);
        registry.register(&mut socket, token, Interest::READABLE)?;
        Ok(Listener {
            server: Server::new(Duration::ZERO),
            origin: Instant::now(),
            identity,
            registry: registry.try_clone()?,
            socket,
            token,
            accept_at: None,
            connections: BTreeMap::new(),
            ready: BTreeSet::new(),
            last_id: token.0,
            log: Box::new(log),
        })
    }

    /// See [`Server::enroll`].
    pub fn enroll(&mut self, clusters: BTreeMap<String, Vec<u8>>) {
        self.server.enroll(self.origin.elapsed(), clusters);
        self.perform_outputs();
    }

    /// The connected nodes.
    #[must_use]
    pub fn nodes(&self) -> Vec<NodeReport> {
        self.server.nodes()
    }

    /// The longest time until the next turn.
    #[must_use]
    pub fn timeout(&self) -> Option<Duration> {
        let unread = (!self.ready.is_empty()).then_some(Duration::ZERO);
        let next = [unread, self.accept_at, self.server.poll_timeout()].into_iter().flatten().min();
        next.map(|at| at.saturating_sub(self.origin.elapsed()))
    }

    /// Serves the sockets whose tokens are `ready`, and the timers.
    pub fn turn(&mut self, ready: &[Token]) {
        if ready.contains(&self.token) {
            self.accept_at.get_or_insert(Duration::ZERO);
        }
        self.ready.extend(ready.iter().map(|token| ConnectionId(token.0)));
        for id in std::mem::take(&mut self.ready) {
            self.serve(id);
        }
        if self.accept_at.is_some_and(|at| at <= self.origin.elapsed()) {
            self.accept();
        }
        self.server.expire(self.origin.elapsed());
        self.perform_outputs();
    }

    fn accept(&mut self) {
        for _ in 0..ACCEPTS_PER_TURN {
            match self.socket.accept().and_then(|(stream, peer)| self.add(stream, peer)) {
                Ok(()) => {}
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                    self.accept_at = None;
                    return;
                }
                Err(error) if error.kind() == io::ErrorKind::ConnectionAborted => {}
                Err(error) => {
                    self.accept_at = Some(self.origin.elapsed() + ACCEPT_RETRY);
                    return (self.log)(Notice::AcceptFailed(error.to_string()));
                }
            }
        }
    }

    fn add(&mut self, mut stream: TcpStream, peer: SocketAddr) -> io::Result<()> {
        let id = self.next_id();
        self.registry.register(
            &mut stream,
            Token(id.0),
            Interest::READABLE | Interest::WRITABLE,
        )?;
        // Only latency depends on it.
        let _ = stream.set_nodelay(true);
        self.connections.insert(id, Connection::new(stream));
        self.input(id, Input::Accepted(peer.ip().to_canonical()));
        Ok(())
    }

    /// The counter can wrap on a 32-bit host.
    fn next_id(&mut self) -> ConnectionId {
        loop {
            self.last_id = self.last_id.wrapping_add(1).max(self.token.0 + 1);
            if !self.connections.contains_key(&ConnectionId(self.last_id)) {
                return ConnectionId(self.last_id);
            }
        }
    }

    /// Reads once, so that every connection gets its share of a turn.
    fn serve(&mut self, id: ConnectionId) {
        let Some(connection) = self.connections.get_mut(&id) else { return };
        match connection.read().and_then(|received| connection.flush().map(|()| received)) {
            Ok(None) => {}
            Ok(Some(Received { peer, plaintext, closure })) => {
                self.ready.insert(id);
                if let Some((certificate, native)) = peer {
                    self.input(id, Input::Secured { certificate: &certificate, native });
                }
                if !plaintext.is_empty() {
                    self.input(id, Input::Received(&plaintext));
                }
                if let Some(closure) = closure {
                    self.input(id, Input::Closed(closure));
                }
            }
            Err(error) => self.input(id, Input::Closed(Closure::Failed(error.to_string()))),
        }
    }

    fn input(&mut self, id: ConnectionId, input: Input<'_>) {
        self.server.handle(self.origin.elapsed(), id, input);
        self.perform_outputs();
    }

    fn perform_outputs(&mut self) {
        while let Some(output) = self.server.poll_output() {
            let (id, result) = match output {
                Output::Send(id, bytes) => {
                    (id, self.connections.get_mut(&id).map(|c| c.send(&bytes)))
                }
                Output::Secure(id, bytes) => {
                    (id, self.connections.get_mut(&id).map(|c| c.secure(&self.identity, &bytes)))
                }
                Output::Close(id) => {
                    self.connections.remove(&id).into_iter().for_each(Connection::close);
                    continue;
                }
                Output::Notice(notice) => {
                    (self.log)(notice);
                    continue;
                }
            };
            if let Some(Err(error)) = result {
                let closure = Closure::Failed(error.to_string());
                self.server.handle(self.origin.elapsed(), id, Input::Closed(closure));
            }
        }
    }
}
