//! Runs the remote node's state machine on real sockets, processes and clocks.

use std::collections::BTreeMap;
use std::io;
use std::net::IpAddr;
use std::os::fd::AsRawFd;
use std::sync::Arc;
use std::time::Duration;

use cluster_ipc::Place;
use cluster_messages::{
    Address, Body, Envelope, NodeId, Now, Outputs, Subsystem, SubsystemId, Target,
};
use cluster_types::log;
use fencing::watchdog::{WatchdogMismatch, check_own_watchdog};
use lrm::driver::run_first;
use lrm::remote::{Connection, PresharedKey, listen};
use mio::net::TcpListener;
use mio::unix::SourceFd;
use mio::{Events, Interest, Poll, Token, Waker};

use super::{Output, RemoteNode};
use crate::clients::Server;
use crate::executor::RealExecutor;

const EXECUTOR: Token = Token(0);
const LISTENER: Token = Token(1);
const STOP: Token = Token(2);
/// Of connections from cluster nodes.
const FIRST_PEER: usize = 16;
/// First token for connections of local clients.
const FIRST_CLIENT: usize = 1 << 20;
/// Most connections from cluster nodes, those that have not shown the key included. One node is connected
/// at a time, another while it takes over.
const MAX_PEERS: usize = 64;
/// Most messages of one cluster node before it is another's turn.
const TURN: usize = 64;
/// How long to wait when the system is out of descriptors.
const EXHAUSTED: Duration = Duration::from_millis(100);

/// A connection from a cluster node.
struct Peer {
    connection: Connection,
    is_authenticated: bool,
}

/// The settings of a [`Driver`].
pub struct Settings {
    /// The key that cluster nodes must have.
    pub key: Arc<PresharedKey>,
    /// Where local clients connect.
    pub place: Place,
    /// The address to listen on; `None` for all.
    pub address: Option<IpAddr>,
    /// The TCP port.
    pub port: u16,
    /// The value of `PCMK_node_start_state`, unless it is the default.
    pub start_state: Option<String>,
    /// It must count from the same instant as the executor's.
    pub clock: Box<dyn Fn() -> Now>,
    /// Looks up the timeout of this host's watchdog.
    pub watchdog_timeout: fn() -> Option<Duration>,
}

/// See the [module](self).
pub struct Driver {
    poll: Poll,
    clock: Box<dyn Fn() -> Now>,
    watchdog_timeout: fn() -> Option<Duration>,
    key: Arc<PresharedKey>,
    node: RemoteNode<RealExecutor>,
    clients: Server,
    listener: Option<TcpListener>,
    peers: BTreeMap<u64, Peer>,
    next_peer: u64,
    /// A peer may have unread messages.
    more: bool,
    /// The sender of answers to local clients.
    executor: Address,
}

impl Driver {
    /// Listens for cluster nodes and local clients.
    ///
    /// # Errors
    /// When an address is in use, or a system call fails.
    pub fn new(local: RealExecutor, settings: Settings) -> io::Result<Driver> {
        let Settings { key, place, address, port, start_state, clock, watchdog_timeout } = settings;
        let poll = Poll::new()?;
        let registry = poll.registry();
        registry.register(&mut SourceFd(&local.as_raw_fd()), EXECUTOR, Interest::READABLE)?;
        let name = rustix::system::uname().nodename().to_string_lossy().into_owned();
        // A remote node has no id, and its envelopes stay in this process.
        let node = NodeId::new(1).ok_or_else(|| io::Error::other("node id 1 is invalid"))?;
        let mut clients = Server::new(node, &name, &place, FIRST_CLIENT)?.on_remote_node();
        clients.register(registry)?;
        let mut listener = listen(address, port).map_err(|error| {
            io::Error::new(error.kind(), format!("failed to listen on port {}: {error}", port))
        })?;
        registry.register(&mut listener, LISTENER, Interest::READABLE)?;
        log::info!(
            "remote: {name} is listening for cluster connections on {}",
            listener.local_addr()?
        );
        Ok(Driver {
            node: RemoteNode::new(clock(), local, start_state, fastrand::u64(..)),
            poll,
            clock,
            watchdog_timeout,
            key,
            clients,
            listener: Some(listener),
            peers: BTreeMap::new(),
            next_peer: 1,
            more: false,
            executor: Address { node, subsystem: SubsystemId::Executor },
        })
    }

    /// A waker that requests the shutdown. Call it at most once.
    ///
    /// # Errors
    /// When a system call fails.
    pub fn stopper(&self) -> io::Result<Waker> {
        Waker::new(self.poll.registry(), STOP)
    }

    /// Runs until a shutdown is requested and the cluster has stopped this node's resources.
    ///
    /// # Errors
    /// When polling fails, or the host lacks a facility that the cluster relies on.
    pub fn run(mut self) -> io::Result<()> {
        if let Err(error) = run_first() {
            log::warn!("remote: failed to raise the executor's scheduling priority: {error}");
        }
        let mut out = Outputs::default();
        self.clients.start((self.clock)(), &mut out);
        let mut events = Events::with_capacity(256);
        loop {
            if self.drain(&mut out)? {
                return Ok(());
            }
            let wait = self.wait_time();
            match self.poll.poll(&mut events, wait) {
                Err(error) if error.kind() != io::ErrorKind::Interrupted => return Err(error),
                _ => {}
            }
            for event in &events {
                match event.token() {
                    LISTENER => self.accept(),
                    STOP => self.node.stop(),
                    Token(FIRST_CLIENT..) => self.clients.note(event),
                    _ => {}
                }
            }
            self.read_peers();
            let now = (self.clock)();
            self.node.turn(now);
            self.clients.handle_timeout(now, &mut out);
        }
    }

    fn wait_time(&self) -> Option<Duration> {
        if self.more {
            return Some(Duration::ZERO);
        }
        let now = (self.clock)().elapsed;
        let timers = [self.node.poll_timeout(), self.clients.poll_timeout()];
        let timers = timers.into_iter().flatten().map(|at| at.saturating_sub(now));
        let peers = self.peers.values().filter_map(|peer| peer.connection.wait_time());
        timers.chain(peers).min()
    }

    fn accept(&mut self) {
        let Some(listener) = &self.listener else { return };
        loop {
            let socket = match listener.accept() {
                Ok((socket, _)) if self.peers.len() < MAX_PEERS => socket,
                Ok((socket, from)) => {
                    // Evicting the oldest unauthenticated peer keeps such peers from locking the cluster out.
                    let oldest = self.peers.iter().find(|(_, peer)| !peer.is_authenticated);
                    let Some(oldest) = oldest.map(|(id, _)| *id) else {
                        log::warn!(
                            "remote: rejected connection from {from}: the limit of {MAX_PEERS} connected cluster nodes is reached"
                        );
                        continue;
                    };
                    self.peers.remove(&oldest);
                    socket
                }
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                Err(error) if error.kind() == io::ErrorKind::ConnectionAborted => continue,
                Err(error) => {
                    log::warn!("remote: failed to accept a connection: {error}; retrying");
                    std::thread::sleep(EXHAUSTED);
                    continue;
                }
            };
            let token = Token(FIRST_PEER + self.next_peer as usize % (FIRST_CLIENT - FIRST_PEER));
            let opened = Connection::accepted(socket, &self.key).map_err(io::Error::other);
            let registered = opened.and_then(|mut connection| {
                let both = Interest::READABLE | Interest::WRITABLE;
                self.poll.registry().register(&mut connection, token, both)?;
                Ok(connection)
            });
            match registered {
                Ok(connection) => {
                    self.peers.insert(self.next_peer, Peer { connection, is_authenticated: false });
                    self.next_peer += 1;
                }
                Err(error) => log::error!("remote: failed to set up a new connection: {error}"),
            }
        }
    }

    fn read_peers(&mut self) {
        self.more = false;
        let peers: Vec<u64> = self.peers.keys().copied().collect();
        for id in peers {
            for turn in 0.. {
                let Some(peer) = self.peers.get_mut(&id) else { break };
                let received = peer.connection.receive();
                if peer.connection.is_open() && !peer.is_authenticated {
                    peer.is_authenticated = true;
                    self.node.connected(id);
                }
                match received {
                    Ok(Some(text)) => self.node.received((self.clock)(), id, &text),
                    Ok(None) => break,
                    Err(error) => self.lose(id, &error),
                }
                if turn == TURN {
                    self.more = true;
                    break;
                }
            }
        }
    }

    fn lose(&mut self, id: u64, reason: &dyn std::fmt::Display) {
        let Some(mut peer) = self.peers.remove(&id) else { return };
        let from = peer.connection.peer().map(|peer| peer.to_string()).unwrap_or_default();
        log::info!("remote: closed connection from {from}: {reason}");
        if let Err(error) = self.poll.registry().deregister(&mut peer.connection) {
            log::debug!("remote: failed to deregister a closed connection: {error}");
        }
        if peer.is_authenticated {
            self.node.closed((self.clock)(), id);
        }
    }

    /// Returns true when the shutdown is complete.
    fn drain(&mut self, out: &mut Outputs) -> io::Result<bool> {
        loop {
            while let Some((_, body)) = out.envelopes.pop_front() {
                if let Body::RelayedClient(message) = body {
                    self.node.program((self.clock)(), message);
                }
            }
            let Some(output) = self.node.poll_output() else { return Ok(false) };
            match output {
                Output::Send(id, text) => {
                    let Some(peer) = self.peers.get_mut(&id) else { continue };
                    if let Err(error) = peer.connection.send(&text) {
                        self.lose(id, &error);
                    }
                }
                Output::Answer(answer) => {
                    let to = Target::Here(SubsystemId::Clients);
                    let envelope = Envelope { from: self.executor, to, body: answer.into() };
                    self.clients.handle((self.clock)(), envelope, out);
                }
                Output::Withdraw => {
                    if let Some(mut listener) = self.listener.take() {
                        self.poll.registry().deregister(&mut listener)?;
                    }
                }
                Output::End => return Ok(true),
                Output::Unfit(timeout) => check_watchdog(&timeout, self.watchdog_timeout)?,
            }
        }
    }
}

/// Checks that this host has the watchdog on which the cluster relies.
fn check_watchdog(timeout: &str, own: fn() -> Option<Duration>) -> io::Result<()> {
    let mut checked = check_own_watchdog(Some(timeout), None);
    if checked.is_err() {
        checked = check_own_watchdog(Some(timeout), own());
    }
    match checked {
        Err(mismatch @ WatchdogMismatch::TooShort { .. }) => {
            // Exiting would leave the resources here unmanaged.
            log::error!("remote: {mismatch}");
            Ok(())
        }
        checked => checked.map_err(io::Error::other),
    }
}
