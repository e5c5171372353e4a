//! The Unix socket in the node's state directory over which subsystems and observers in other processes exchange framed
//! envelopes.
//!
//! The messaging loop reads the socket itself: envelopes for other nodes enter the ring without a thread handoff, and
//! local ones are forwarded undecoded. Each turn reads a bounded amount, so that the ring is not delayed. The client
//! side is a [`connection`](crate::transport::connection).

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::os::fd::{AsRawFd, OwnedFd};
use std::os::unix::fs::PermissionsExt;
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use cluster_messages::{Address, NodeId, Parcel, Sealed, SubsystemId, decode};
use cluster_types::log;
use mio::unix::SourceFd;
use mio::{Interest, Registry, Token};
use rustix::net::sockopt::socket_peercred;
use rustix::process::{Pid, PidfdFlags, Signal, kill_process, pidfd_open, pidfd_send_signal};

use crate::transport::incoming::Incoming;
use crate::transport::mailbox::{Mailbox, Mailboxes};
use crate::transport::markers::Markers;
use crate::transport::outgoing::Outgoing;

/// The socket's name in a state directory.
pub const SOCKET: &str = "hub.socket";
/// Bytes that are taken from one connection before it is another's turn.
const TURN: usize = 256 << 10;
/// Most connections: subsystems, observers, and some that do not say who they are.
const MAX_CONNECTIONS: usize = 64;

/// Where the socket of a node is.
pub fn socket(state: &Path) -> PathBuf {
    state.join(SOCKET)
}

/// The path of the file that holds a subsystem's process id while the subsystem is connected or, for messaging,
/// running.
pub fn marker(state: &Path, subsystem: SubsystemId) -> PathBuf {
    state.join("rooms").join(subsystem.name())
}

/// An event on the subsystem socket, for messaging to handle.
#[derive(Debug)]
pub enum News {
    /// A subsystem has connected.
    Came(SubsystemId),
    /// A subsystem has disconnected.
    Gone(SubsystemId),
    /// An envelope for other nodes.
    Mail(Sealed),
}

/// One that has connected.
struct Caller {
    stream: UnixStream,
    incoming: Incoming,
    /// Who it is, once it has said so.
    known: Option<Known>,
}

struct Known {
    subsystem: SubsystemId,
    outgoing: Arc<Outgoing>,
    pid: Pid,
    /// The process itself, whatever has its number by now. None of one that has ended already.
    process: Option<OwnedFd>,
}

/// See the [module](self).
pub struct SubsystemSocket {
    me: NodeId,
    state: PathBuf,
    listener: UnixListener,
    registry: Registry,
    door: Token,
    callers: BTreeMap<Token, Caller>,
    next: usize,
    /// Those from which there may be more to read.
    ready: BTreeSet<Token>,
    news: VecDeque<News>,
    markers: Vec<Markers>,
}

impl SubsystemSocket {
    /// Listens, for the owner of the state directory only. Reserves all poll tokens from `door` upwards.
    ///
    /// # Errors
    /// When the socket cannot be created.
    pub fn open(
        me: NodeId,
        state: &Path,
        registry: &Registry,
        door: Token,
    ) -> io::Result<SubsystemSocket> {
        let path = socket(state);
        let markers = vec![Markers::start(state)?];
        match std::fs::remove_file(&path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => {}
        }
        let listener = UnixListener::bind(&path)?;
        std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o600))?;
        listener.set_nonblocking(true)?;
        let registry = registry.try_clone()?;
        registry.register(&mut SourceFd(&listener.as_raw_fd()), door, Interest::READABLE)?;
        Ok(SubsystemSocket {
            me,
            state: state.to_owned(),
            listener,
            registry,
            door,
            callers: BTreeMap::new(),
            next: 1,
            ready: BTreeSet::new(),
            news: VecDeque::new(),
            markers,
        })
    }

    /// Also writes the markers below a directory in memory. Older supervisors read those in the state directory.
    ///
    /// # Errors
    /// When the directory cannot be created.
    pub fn marking_in(mut self, runtime: &Path) -> io::Result<SubsystemSocket> {
        if runtime != self.state {
            self.markers.push(Markers::start(runtime)?);
        }
        Ok(self)
    }

    /// Reads a bounded amount of input and forwards local envelopes. `ready` lists the ready poll tokens.
    pub fn turn(&mut self, ready: &[Token], mailboxes: &Mailboxes) {
        if ready.contains(&self.door) {
            self.accept();
        }
        self.ready.extend(ready.iter().filter(|token| self.callers.contains_key(token)));
        for token in std::mem::take(&mut self.ready) {
            match self.read(token, mailboxes) {
                Ok(true) => drop(self.ready.insert(token)),
                Ok(false) => {}
                Err(error) => self.hang_up(token, &error, mailboxes),
            }
        }
    }

    /// Whether there may be more to read; [`SubsystemSocket::turn`] is to be called again without waiting.
    pub fn is_behind(&self) -> bool {
        !self.ready.is_empty()
    }

    /// The next event; drain after every turn.
    pub fn poll_news(&mut self) -> Option<News> {
        self.news.pop_front()
    }

    fn accept(&mut self) {
        loop {
            match self.listener.accept() {
                Ok((stream, _)) if self.callers.len() < MAX_CONNECTIONS => {
                    if let Err(error) = self.admit(stream) {
                        log::error!("subsystem socket: failed to accept a connection: {error}");
                    }
                }
                Ok(_) => {
                    log::warn!(
                        "subsystem socket: rejected a connection: the limit of {MAX_CONNECTIONS} is reached"
                    )
                }
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => {
                    return log::error!("subsystem socket: failed to accept a connection: {error}");
                }
            }
        }
    }

    fn admit(&mut self, stream: UnixStream) -> io::Result<()> {
        let token = Token(self.door.0 + self.next);
        self.next += 1;
        let incoming = Incoming::new(stream.try_clone()?);
        incoming.register(&self.registry, token)?;
        self.callers.insert(token, Caller { stream, incoming, known: None });
        self.ready.insert(token);
        Ok(())
    }

    /// True if its turn was over before there was nothing left.
    fn read(&mut self, token: Token, mailboxes: &Mailboxes) -> io::Result<bool> {
        let Some(caller) = self.callers.get_mut(&token) else { return Ok(false) };
        let mut taken = 0;
        while taken < TURN {
            let Some(bytes) = caller.incoming.next_frame()? else { return Ok(false) };
            taken += bytes.len();
            let Some(Known { subsystem, .. }) = caller.known else {
                let subsystem: SubsystemId = decode(bytes).map_err(io::Error::other)?;
                if subsystem == SubsystemId::Messaging || mailboxes.has(subsystem) {
                    return Err(io::Error::other(format!(
                        "subsystem {subsystem} is already connected"
                    )));
                }
                let outgoing =
                    Outgoing::new(caller.stream.try_clone()?, &format!("to {subsystem}"))?;
                mailboxes.enter(subsystem, Mailbox::There(outgoing.clone()));
                let pid = socket_peercred(&caller.stream)?.pid;
                let process = pidfd_open(pid, PidfdFlags::empty()).ok();
                caller.known = Some(Known { subsystem, outgoing, pid, process });
                let number = u32::try_from(pid.as_raw_nonzero().get()).ok();
                self.markers.iter().for_each(|markers| markers.mark(subsystem, number));
                self.news.push_back(News::Came(subsystem));
                continue;
            };
            // Whoever is connected speaks for itself only.
            let from = Address { node: self.me, subsystem };
            let sealed = Sealed { from, ..Sealed::read(bytes).map_err(io::Error::other)? };
            if mailboxes.is_for_ring(sealed.to) {
                self.news.push_back(News::Mail(sealed));
            } else {
                mailboxes.pass_on(Parcel::Sealed(sealed));
            }
        }
        Ok(true)
    }

    fn find(&self, subsystem: SubsystemId) -> Option<(Token, &Known)> {
        let known = self.callers.iter().filter_map(|(token, c)| Some((*token, c.known.as_ref()?)));
        known.into_iter().find(|(_, known)| known.subsystem == subsystem)
    }

    /// The process of a subsystem that is connected.
    pub fn process(&self, subsystem: SubsystemId) -> Option<Pid> {
        self.find(subsystem).map(|(_, known)| known.pid)
    }

    /// Kills a subsystem and disconnects it immediately, however long its process takes to exit. Returns false if it is
    /// not a separate process.
    pub fn end(&mut self, subsystem: SubsystemId, mailboxes: &Mailboxes) -> bool {
        let Some((token, known)) = self.find(subsystem) else { return false };
        let killed = match &known.process {
            Some(process) => pidfd_send_signal(process, Signal::KILL),
            // Linux has pidfds since 5.3.
            None => kill_process(known.pid, Signal::KILL),
        };
        if let Err(error) = killed {
            log::error!("subsystem socket: failed to kill {subsystem}: {error}");
        }
        self.hang_up(token, &io::ErrorKind::ConnectionReset.into(), mailboxes);
        true
    }

    fn hang_up(&mut self, token: Token, error: &io::Error, mailboxes: &Mailboxes) {
        use io::ErrorKind::{BrokenPipe, ConnectionReset, UnexpectedEof};
        if !matches!(error.kind(), UnexpectedEof | ConnectionReset | BrokenPipe) {
            log::warn!("subsystem socket: closing a connection after an error: {error}");
        }
        let Some(caller) = self.callers.remove(&token) else { return };
        // Closing it would do the same.
        let _ = self.registry.deregister(&mut SourceFd(&caller.stream.as_raw_fd()));
        if let Some(Known { subsystem, outgoing, .. }) = caller.known {
            outgoing.close();
            mailboxes.leave(subsystem);
            self.markers.iter().for_each(|markers| markers.mark(subsystem, None));
            self.news.push_back(News::Gone(subsystem));
        }
    }
}

#[cfg(test)]
mod tests {
    use std::thread;
    use std::time::{Duration, Instant};

    use cluster_messages::{Body, Envelope, Target};
    use mio::{Events, Poll};

    use super::*;
    use crate::transport::connection::Connection;
    use crate::transport::mailbox::Outbox;
    use crate::transport::outgoing::MAX_WAITING;

    fn until(what: &str, reached: impl Fn() -> bool) {
        let end = Instant::now() + Duration::from_secs(60);
        while !reached() {
            assert!(Instant::now() < end, "{what}");
            thread::sleep(Duration::from_millis(5));
        }
    }

    #[test]
    fn a_subsystem_that_does_not_read_is_cut_off_and_may_come_back() {
        let state = tempfile::tempdir().unwrap();
        let me = NodeId::new(1).unwrap();
        let mut poll = Poll::new().unwrap();
        let mut subsystem_socket =
            SubsystemSocket::open(me, state.path(), poll.registry(), Token(3)).unwrap();
        let mailboxes = Mailboxes::new(me);
        let inside = mailboxes.clone();
        thread::spawn(move || {
            let mut events = Events::with_capacity(16);
            loop {
                poll.poll(&mut events, None).unwrap();
                let ready: Vec<Token> = events.iter().map(|event| event.token()).collect();
                subsystem_socket.turn(&ready, &inside);
            }
        });
        let subsystem = SubsystemId::Scheduler;
        let mut lazy = Connection::open(state.path(), subsystem).unwrap();
        until("it is there", || mailboxes.has(subsystem));
        let address = Address { node: me, subsystem: SubsystemId::Messaging };
        let envelope = || Envelope { from: address, to: Target::Here(subsystem), body: Body::Stop };
        // More than may wait, beside what the socket itself takes.
        let mut posted = 0;
        while mailboxes.has(subsystem) {
            assert!(posted < 10 * MAX_WAITING, "{posted} messages, and it is still there");
            (0..1000).for_each(|_| mailboxes.post(envelope()));
            posted += 1000;
        }
        assert!(posted >= MAX_WAITING, "cut off after {posted} messages");
        while lazy.receive().is_ok() {}
        let mut eager = Connection::open(state.path(), subsystem).unwrap();
        until("it is there again", || mailboxes.has(subsystem));
        mailboxes.post(envelope());
        assert!(matches!(eager.receive().unwrap().body, Body::Stop));
    }
}
