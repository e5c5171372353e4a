//! Runs the remote node's state machine on real sockets, processes and clocks.

use std::collections::BTreeMap;
use std::io;
use std::os::fd::AsRawFd;
use std::time::Duration;

use cluster_ipc::Place;
use cluster_mailbox::{Address, Body, Envelope, NodeId, Outputs, Room, Subsystem, Target};
use cluster_subsystems::clients::Server;
use cluster_subsystems::executor::RealExecutor;
use cluster_transport::make_private;
use fencing::watchdog::{WatchdogMismatch, check_own_watchdog};
use lrm::driver::{DriverConfig, run_first};
use lrm::remote::{Connection, PresharedKey, listen};
use mio::net::TcpListener;
use mio::unix::SourceFd;
use mio::{Events, Interest, Poll, Token, Waker};
use signal_hook::consts::{SIGINT, SIGTERM};

use super::RemoteArguments;
use super::node::{Output, RemoteNode};
use crate::wiring::Clock;
use crate::wiring::rooms::{alert_user, journal};

const EXECUTOR: Token = Token(0);
const LISTENER: Token = Token(1);
const STOP: Token = Token(2);
/// Of connections from cluster nodes.
const FIRST_PEER: usize = 16;
/// First token for connections of programs on this machine.
const FIRST_PROGRAM: usize = 1 << 20;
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
    is_known: bool,
}

/// See the [module](self).
pub(super) struct Daemon {
    poll: Poll,
    clock: Clock,
    key: std::sync::Arc<PresharedKey>,
    node: RemoteNode<RealExecutor>,
    programs: Server,
    listener: Option<TcpListener>,
    peers: BTreeMap<u64, Peer>,
    next_peer: u64,
    /// Peers that may have more to say than was taken.
    more: bool,
    /// Where the programs hear from.
    executor: Address,
}

impl Daemon {
    /// Listens for cluster nodes and local clients.
    ///
    /// # Errors
    /// When an address is in use, the key is missing, or a system call fails.
    pub fn new(arguments: &RemoteArguments) -> io::Result<Daemon> {
        let key = arguments.read_key().map_err(io::Error::other)?;
        let clock = Clock::start();
        let poll = Poll::new()?;
        make_private(&arguments.state)?;
        let place = arguments.place();
        let scratch = match &place {
            Place::Namespace => "/run/resource-agents".into(),
            Place::Directory(_) => arguments.state.join("agents"),
        };
        let mut environment = arguments.environment();
        if place != Place::Namespace {
            environment.push(("HA_RSCTMP".to_owned(), Some(scratch.clone().into_os_string())));
        }
        let config = DriverConfig {
            paths: lrm::driver::AgentPaths::below(arguments.ocf_root.clone()),
            environment,
            journal: Some(journal(&arguments.state, &place)),
            agent_directory: Some(scratch),
            secrets: Some(arguments.state.join("secrets")),
            alert_user: alert_user(),
            ..DriverConfig::default()
        };
        let local = RealExecutor::new(config, clock.began())?;
        let registry = poll.registry();
        registry.register(&mut SourceFd(&local.as_raw_fd()), EXECUTOR, Interest::READABLE)?;
        let name = rustix::system::uname().nodename().to_string_lossy().into_owned();
        // A remote node has no number; nobody else hears its envelopes.
        let node = NodeId::new(1).ok_or_else(|| io::Error::other("node id 1 is invalid"))?;
        let mut programs = Server::new(node, &name, &place, FIRST_PROGRAM)?.on_remote_node();
        programs.register(registry)?;
        let mut listener = listen(arguments.address, arguments.port).map_err(|error| {
            io::Error::new(
                error.kind(),
                format!("failed to listen on port {}: {error}", arguments.port),
            )
        })?;
        registry.register(&mut listener, LISTENER, Interest::READABLE)?;
        log::info!(
            "remote: {name} is listening for cluster connections on {}",
            listener.local_addr()?
        );
        let start_state = arguments.start_state.clone().filter(|state| state != "default");
        Ok(Daemon {
            node: RemoteNode::new(clock.now(), local, start_state, fastrand::u64(..)),
            poll,
            clock,
            key,
            programs,
            listener: Some(listener),
            peers: BTreeMap::new(),
            next_peer: 1,
            more: false,
            executor: Address { node, room: Room::Executor },
        })
    }

    /// Runs until a shutdown is requested and the cluster has stopped this node's resources.
    ///
    /// # Errors
    /// When polling fails, or the host lacks a facility that the cluster relies on.
    pub fn run(mut self) -> io::Result<()> {
        let waker = std::sync::Arc::new(Waker::new(self.poll.registry(), STOP)?);
        let mut signals = signal_hook::iterator::Signals::new([SIGTERM, SIGINT])?;
        std::thread::Builder::new().name("signals".to_owned()).spawn(move || {
            for _ in signals.forever() {
                if let Err(error) = waker.wake() {
                    log::error!("remote: failed to wake the event loop for shutdown: {error}");
                }
            }
        })?;
        if let Err(error) = run_first() {
            log::warn!("remote: failed to raise the executor's scheduling priority: {error}");
        }
        let mut out = Outputs::default();
        self.programs.start(self.clock.now(), &mut out);
        let mut events = Events::with_capacity(256);
        loop {
            if self.carry_out(&mut out)? {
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
                    Token(FIRST_PROGRAM..) => self.programs.note(event),
                    _ => {}
                }
            }
            self.hear_peers();
            let now = self.clock.now();
            self.node.turn(now);
            self.programs.handle_timeout(now, &mut out);
        }
    }

    fn wait_time(&self) -> Option<Duration> {
        if self.more {
            return Some(Duration::ZERO);
        }
        let now = self.clock.now().elapsed;
        let timers = [self.node.poll_timeout(), self.programs.poll_timeout()];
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
                    // Who has not shown the key for longest makes room: strangers cannot keep a cluster out.
                    let stranger = self.peers.iter().find(|(_, peer)| !peer.is_known);
                    let Some(stranger) = stranger.map(|(id, _)| *id) else {
                        log::warn!(
                            "remote: rejected connection from {from}: the limit of {MAX_PEERS} connected cluster nodes is reached"
                        );
                        continue;
                    };
                    self.peers.remove(&stranger);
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
            let token = Token(FIRST_PEER + self.next_peer as usize % (FIRST_PROGRAM - FIRST_PEER));
            let opened = Connection::accepted(socket, &self.key).map_err(io::Error::other);
            let registered = opened.and_then(|mut connection| {
                let both = Interest::READABLE | Interest::WRITABLE;
                self.poll.registry().register(&mut connection, token, both)?;
                Ok(connection)
            });
            match registered {
                Ok(connection) => {
                    self.peers.insert(self.next_peer, Peer { connection, is_known: false });
                    self.next_peer += 1;
                }
                Err(error) => log::error!("remote: failed to set up a new connection: {error}"),
            }
        }
    }

    /// Takes what cluster nodes have sent.
    fn hear_peers(&mut self) {
        self.more = false;
        let peers: Vec<u64> = self.peers.keys().copied().collect();
        for id in peers {
            for turn in 0.. {
                let Some(peer) = self.peers.get_mut(&id) else { break };
                let received = peer.connection.receive();
                if peer.connection.is_open() && !peer.is_known {
                    peer.is_known = true;
                    self.node.connected(id);
                }
                match received {
                    Ok(Some(text)) => self.node.received(self.clock.now(), id, &text),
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
        if peer.is_known {
            self.node.closed(self.clock.now(), id);
        }
    }

    /// Does what node and programs want done; true at the end.
    fn carry_out(&mut self, out: &mut Outputs) -> io::Result<bool> {
        loop {
            while let Some((_, body)) = out.envelopes.pop_front() {
                if let Body::RelayedClient(word) = body {
                    self.node.program(self.clock.now(), word);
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
                    let to = Target::Here(Room::Clients);
                    let envelope = Envelope { from: self.executor, to, body: answer.into() };
                    self.programs.handle(self.clock.now(), envelope, out);
                }
                Output::Withdraw => {
                    if let Some(mut listener) = self.listener.take() {
                        self.poll.registry().deregister(&mut listener)?;
                    }
                }
                Output::End => return Ok(true),
                Output::Unfit(timeout) => check_watchdog(&timeout)?,
            }
        }
    }
}

/// Sees that the watchdog on which the cluster relies is one that this machine has.
fn check_watchdog(timeout: &str) -> io::Result<()> {
    let mut checked = check_own_watchdog(Some(timeout), None);
    if checked.is_err() {
        checked = check_own_watchdog(Some(timeout), super::sbd::watchdog_timeout());
    }
    match checked {
        Err(mismatch @ WatchdogMismatch::TooShort { .. }) => {
            // Its end would leave the services here to themselves.
            log::error!("remote: {mismatch}");
            Ok(())
        }
        checked => checked.map_err(io::Error::other),
    }
}
