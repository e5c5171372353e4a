//! The member's side: issues tokens, and accepts connections while one of them is valid.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use rustls::{ServerConnection, StreamOwned};
use socket2::{Domain, Type};
use subtle::ConstantTimeEq;

use crate::join_channel::channel::Socket;
use crate::join_channel::token::{Secret, expiry, random};
use crate::join_channel::{Channel, Error, Hello, Kind, Scope, Token, tls};

/// Tokens that may be valid at once.
pub const MAX_TOKENS: usize = 384;
/// Connections that have not presented a token yet.
pub(crate) const MAX_UNAUTHENTICATED: usize = 64;
/// For the handshake and the first message together.
const HELLO_TIMEOUT: Duration = Duration::from_secs(10);
/// The longest first message, in bytes.
const MAX_HELLO: usize = 1024;
const BACKLOG: usize = 256;

type Handler = dyn Fn(&mut Session<'_>) -> Result<(), Error> + Send + Sync;

/// Issues tokens and serves their holders, one at a time. Call [`Listener::poll`] regularly.
pub struct Listener {
    address: SocketAddr,
    shared: Arc<Shared>,
    connections: u64,
    threads: Vec<JoinHandle<()>>,
}

struct Shared {
    key: tls::ServerKey,
    handler: Box<Handler>,
    /// Held during a session.
    turn: Mutex<()>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    tokens: Vec<Issued>,
    /// Open only while a token is valid.
    port: Option<TcpListener>,
    /// By order of arrival.
    unauthenticated: BTreeMap<u64, (IpAddr, TcpStream)>,
}

struct Issued {
    secret: Secret,
    expires: Instant,
    scope: Scope,
    /// How many more hosts it admits.
    hosts: u16,
    /// Of a pre-shared token.
    key: Option<tls::ServerKey>,
    is_revoked: bool,
}

/// A connection whose peer has a valid token.
pub struct Session<'l> {
    /// The connection.
    pub channel: Channel,
    /// What the peer wants to become.
    pub kind: Kind,
    /// What its token permits.
    pub scope: Scope,
    secret: Vec<u8>,
    shared: &'l Shared,
}

impl Session<'_> {
    /// Counts one use of the token. Call it before sending a secret or changing anything; without it the token stays valid.
    ///
    /// # Errors
    /// If the token has expired or was revoked during the session.
    pub fn spend(&mut self) -> Result<(), Error> {
        let mut state = self.shared.state();
        state.find(&self.secret)?.hosts -= 1;
        state.close_if_unused();
        Ok(())
    }
}

impl Listener {
    /// A listener without tokens, whose port is still closed. The address `::` includes IPv4, and with port 0 the system
    /// chooses one. An error of `handler` is sent to the peer as a refusal.
    ///
    /// # Errors
    /// If no key can be generated.
    pub fn new(
        address: SocketAddr,
        handler: impl Fn(&mut Session<'_>) -> Result<(), Error> + Send + Sync + 'static,
    ) -> io::Result<Listener> {
        let key = tls::ServerKey::new(random()?).map_err(io::Error::other)?;
        let (turn, state) = Default::default();
        let shared = Arc::new(Shared { key, handler: Box::new(handler), turn, state });
        Ok(Listener { address, shared, connections: 0, threads: Vec::new() })
    }

    /// Creates tokens, and opens the port if it is closed.
    ///
    /// # Errors
    /// If the port cannot be opened, or more than [`MAX_TOKENS`] would be valid.
    pub fn issue(
        &mut self,
        count: usize,
        lifetime: Duration,
        scope: &Scope,
    ) -> io::Result<Vec<Token>> {
        let (mut state, port) = self.open(count)?;
        let (expires, key_hash) = (Instant::now() + lifetime, self.shared.key.hash);
        let issue = |_| {
            let (secret, scope) = (random()?, scope.clone());
            state.tokens.push(Issued {
                secret,
                expires,
                scope,
                hosts: 1,
                key: None,
                is_revoked: false,
            });
            Ok(Token { port, expires: expiry(lifetime), key_hash, secret, preshared: None })
        };
        (0..count).map(issue).collect()
    }

    /// Makes a pre-shared token valid until it expires, but for at most `limit`. A known token stays as it is.
    ///
    /// # Errors
    /// As [`Listener::issue`], and for any other token.
    pub fn accept(&mut self, token: &Token, limit: Duration) -> io::Result<()> {
        let preshared = token.preshared.ok_or(io::Error::other("the token is not pre-shared"))?;
        let (mut state, _) = self.open(1)?;
        if state.tokens.iter().all(|known| known.secret != token.secret) {
            state.tokens.push(Issued {
                secret: token.secret,
                expires: Instant::now() + token.time_left().unwrap_or_default().min(limit),
                scope: if preshared.is_for_arbiter { Scope::Arbiter } else { Scope::Any },
                hosts: preshared.hosts,
                key: Some(token.server_key().map_err(io::Error::other)?),
                is_revoked: false,
            });
        }
        Ok(())
    }

    /// Prepares for `count` more tokens, and returns the port.
    fn open(&self, count: usize) -> io::Result<(MutexGuard<'_, State>, u16)> {
        let mut state = self.shared.state();
        if state.valid().saturating_add(count) > MAX_TOKENS {
            return Err(io::Error::other(format!("at most {MAX_TOKENS} tokens can be valid")));
        }
        if state.tokens.len() > 2 * MAX_TOKENS {
            state.tokens.retain(|token| token.fault().is_none());
        }
        let socket = state.port.take().map_or_else(|| bind(self.address), Ok)?;
        let port = socket.local_addr()?.port();
        state.port = Some(socket);
        Ok((state, port))
    }

    /// Invalidates all tokens and closes the port. Returns how many were valid.
    pub fn revoke(&mut self) -> usize {
        let mut state = self.shared.state();
        let count = state.valid();
        for token in state.tokens.iter_mut().filter(|token| token.fault().is_none()) {
            token.is_revoked = true;
        }
        state.close_if_unused();
        count
    }

    /// Accepts the waiting connections, without blocking. Returns whether a token is valid or a connection is open.
    pub fn poll(&mut self) -> bool {
        self.threads.retain(|thread| !thread.is_finished());
        let mut state = self.shared.state();
        state.close_if_unused();
        for _ in 0..BACKLOG {
            let Some(Ok((stream, peer))) = state.port.as_ref().map(TcpListener::accept) else {
                break;
            };
            let Ok(handle) = stream.try_clone() else { continue };
            self.connections += 1;
            let (number, shared) = (self.connections, Arc::clone(&self.shared));
            if let Ok(thread) = thread::Builder::new().spawn(move || shared.serve(number, stream)) {
                self.threads.push(thread);
                state.unauthenticated.insert(number, (peer.ip(), handle));
                state.evict();
            }
        }
        state.port.is_some() || !self.threads.is_empty()
    }
}

impl Shared {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn serve(&self, number: u64, stream: TcpStream) {
        let greeted = self.greet(stream);
        self.state().unauthenticated.remove(&number);
        let Ok((channel, Hello { secret, kind })) = greeted else { return };
        let mut session =
            Session { channel, kind, scope: Scope::Any, secret: secret.0, shared: self };
        if let Err(reason) = self.run(&mut session) {
            session.channel.refuse(&reason);
        }
    }

    fn greet(&self, stream: TcpStream) -> Result<(Channel, Hello), Error> {
        let mut keys = vec![self.key.clone()];
        keys.extend(self.state().tokens.iter().filter_map(|token| token.key.clone()));
        let connection =
            tls::server(keys).and_then(ServerConnection::new).map_err(io::Error::other)?;
        let socket = Socket::new(stream, HELLO_TIMEOUT);
        let mut channel = Channel::new(StreamOwned::new(connection, socket))?;
        let hello = channel.receive_at_most(MAX_HELLO, HELLO_TIMEOUT)?;
        Ok((channel, hello))
    }

    fn run(&self, session: &mut Session<'_>) -> Result<(), Error> {
        session.scope = self.state().find(&session.secret)?.scope.clone();
        let refusal = |purpose| Err(Error::Refused(format!("the token is only for {purpose}")));
        match (&session.scope, session.kind) {
            (Scope::Arbiter, Kind::Node) => return refusal("an arbiter"),
            (Scope::Replacement(_), Kind::Arbiter) => return refusal("a node"),
            _ => {}
        }
        let _turn = self.turn.lock().unwrap_or_else(PoisonError::into_inner);
        // The previous session may have used the same token.
        self.state().find(&session.secret)?;
        session.channel.send(&())?;
        (self.handler)(session)
    }
}

impl Issued {
    fn fault(&self) -> Option<&'static str> {
        let faults = [
            (self.hosts == 0, "has already been used"),
            (self.is_revoked, "has been revoked"),
            (Instant::now() >= self.expires, "has expired"),
        ];
        faults.into_iter().find_map(|(applies, fault)| applies.then_some(fault))
    }
}

impl State {
    fn valid(&self) -> usize {
        self.tokens.iter().filter(|token| token.fault().is_none()).count()
    }

    fn find(&mut self, secret: &[u8]) -> Result<&mut Issued, Error> {
        let refusal = |fault: &str| {
            Error::Refused(format!(
                "the token {fault}; `understudy token` on a member prints a new one"
            ))
        };
        let token = self.tokens.iter_mut().find(|token| token.secret[..].ct_eq(secret).into());
        let token = token.ok_or_else(|| refusal("is unknown"))?;
        token.fault().map_or(Ok(token), |fault| Err(refusal(fault)))
    }

    fn close_if_unused(&mut self) {
        if self.valid() == 0 {
            self.port = None;
        }
    }

    /// Drops the oldest connection of the host that has the most, so that one host cannot crowd out the others.
    fn evict(&mut self) {
        if self.unauthenticated.len() <= MAX_UNAUTHENTICATED {
            return;
        }
        let open = &self.unauthenticated;
        let share = |host: &IpAddr| open.values().filter(|(other, _)| other == host).count();
        let oldest = open.iter().min_by_key(|(_, (host, _))| Reverse(share(host)));
        let number = oldest.map(|(number, _)| *number);
        if let Some((_, stream)) = number.and_then(|number| self.unauthenticated.remove(&number)) {
            // It fails only if the peer has gone already.
            let _ = stream.shutdown(Shutdown::Both);
        }
    }
}

/// A non-blocking listening socket. `[::]` stands for all IPv4 and IPv6 addresses.
///
/// # Errors
/// If the address cannot be bound.
pub fn bind(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = match socket2::Socket::new(Domain::for_address(address), Type::STREAM, None) {
        // The kernel has no IPv6.
        Err(_) if address.is_ipv6() && address.ip().is_unspecified() => {
            return bind((Ipv4Addr::UNSPECIFIED, address.port()).into());
        }
        socket => socket?,
    };
    if address.is_ipv6() {
        socket.set_only_v6(false)?;
    }
    socket.set_reuse_address(true)?;
    socket.set_nonblocking(true)?;
    socket.bind(&address.into())?;
    socket.listen(BACKLOG as i32)?;
    Ok(socket.into())
}
