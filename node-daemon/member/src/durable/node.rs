//! A Raft node that uses real sockets, the system clock and a disk, and runs on the caller's thread.

use std::fmt;
use std::net::SocketAddr;
use std::ops::Deref;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, RawFd};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use rustix::time::{ClockId, clock_gettime};

use super::background::Snapshots;
use super::backup::{self, Backup};
use super::core::{CONNECTION_CHECKS, Core, Settings};
use super::machine::encode_command;

use super::request::{Reply, Request};
use super::resolver::Resolver;
use super::roster::{Change, MAX_NODES};
use super::storage::{Directory, Disk, LOG, RESTORED};
use super::transport::{self, SharedTransport};
use super::{Error, Event, FencingToken, Pending, RequestError, StateMachine, Status, replicated};
use crate::{Cluster, Unusable};

/// Least bytes of log between two snapshots. Each node adds up to half, so that they do not all write one at once.
const COMPACTION: usize = 8 << 20;

/// A lease must expire while the host is suspended, which `Instant` does not count.
pub(super) fn now() -> Duration {
    Duration::try_from(clock_gettime(ClockId::Boottime)).unwrap_or_default()
}

/// What a new cluster starts with.
enum Origin<'a, S> {
    State(S),
    Backup(&'a Path),
}

/// One node of a cluster, with its copy of the replicated state.
///
/// Call [`Node::turn`] at least every tenth of the failure timeout ([`Cluster::token`]); it blocks while it syncs the
/// log to disk. Meanwhile a helper thread keeps the node reachable, for up to two minutes. In an event loop, wait until
/// the node's file descriptor is readable or [`Node::timeout`] has passed, then call `turn` with a timeout of zero.
pub struct Node<S: StateMachine> {
    pub(super) core: Core<S>,
    pub(super) transport: SharedTransport,
    snapshots: Snapshots,
    resolver: Resolver,
    backup: Option<Backup>,
    next_maintenance: Duration,
    has_requests: bool,
    failure: Option<Error>,
}

impl<S: StateMachine> Node<S> {
    /// Opens node `me`, which listens on TCP at its address in `cluster` and keeps its log in `directory`.
    ///
    /// A new cluster is created once all nodes of `cluster` run, with the `initial` state of the lowest id. After that
    /// the state and the membership come from the log.
    ///
    /// # Errors
    /// When `cluster` is invalid, the address or the directory is in use, or the log cannot be read or written.
    pub fn open(
        cluster: &Cluster,
        me: u32,
        directory: impl AsRef<Path>,
        initial: S,
    ) -> Result<Node<S>, Error> {
        Node::start(cluster, me, directory.as_ref(), Origin::State(initial))
    }

    /// Opens node `me` of a new cluster that starts with the state in `backup`, and has higher fencing tokens than the
    /// cluster that wrote it. `backup` is a file from [`Node::backup`], or a stopped node's state directory.
    ///
    /// Call it on the node with the lowest id; the others may call it or [`Node::open`]. The nodes and the key need not be
    /// the old ones. The backup is copied to `directory`, and later starts use `open`.
    ///
    /// # Errors
    /// As [`Node::open`], and when the backup is damaged or `directory` already belongs to a cluster.
    pub fn restore(
        cluster: &Cluster,
        me: u32,
        directory: impl AsRef<Path>,
        backup: impl AsRef<Path>,
    ) -> Result<Node<S>, Error> {
        let backup = backup.as_ref();
        let file = if backup.is_dir() { &backup.join(LOG) } else { backup };
        Node::start(cluster, me, directory.as_ref(), Origin::Backup(file))
    }

    fn start(
        cluster: &Cluster,
        me: u32,
        directory: &Path,
        origin: Origin<'_, S>,
    ) -> Result<Node<S>, Error> {
        cluster.check(me)?;
        let listed = cluster.sorted_nodes();
        if listed.len() > MAX_NODES {
            return Err(Unusable::Votes(format!("a cluster has at most {MAX_NODES} nodes")).into());
        }
        let disk = Arc::new(Directory::lock(directory)?);
        let read =
            |path: &Path| backup::read(path).map(|(state, position)| (state, Some(position)));
        let ((initial, backup), to_store) = match origin {
            Origin::Backup(path) => (read(path)?, Some(path)),
            Origin::State(_) if disk.open(RESTORED)?.is_some() => {
                (read(&directory.join(RESTORED))?, None)
            }
            Origin::State(state) => ((state, None), None),
        };
        let listener = transport::listen(&cluster.listening_addresses(me))?;
        let seed = getrandom::u64()
            .map_err(|_| Error::system(std::io::Error::other("failed to get random numbers")))?;
        let (timeout, compaction) =
            (cluster.timeout(), COMPACTION + seed as usize % (COMPACTION / 2));
        let clock = UNIX_EPOCH.elapsed().map_or(0, |time| time.as_millis() as u64);
        let first_term = backup::first_term(clock, backup);
        let settings = Settings { id: me, listed, timeout, compaction, first_term, backup, seed };
        let core = Core::open(settings, disk.clone(), initial, now)?;
        if let Some(path) = to_store {
            if core.has_cluster() {
                let reason = "the state directory already belongs to a cluster; open it, or use an empty one";
                return Err(Error::Restore(reason.to_owned()));
            }
            backup::store(path, &*disk)?;
        }
        let transport = SharedTransport::new(listener, cluster.secret(), core.instance(), timeout)
            .map_err(Error::system)?;
        let mut node = Node {
            core,
            transport,
            snapshots: Snapshots::default(),
            resolver: Resolver::default(),
            backup: None,
            next_maintenance: Duration::ZERO,
            has_requests: false,
            failure: None,
        };
        node.wait_for_input(Some(Duration::ZERO))?;
        node.handle_input()?;
        Ok(node)
    }

    /// The id of this node.
    pub fn id(&self) -> u32 {
        self.core.instance().node()
    }

    /// The failure timeout that the node was opened with: [`Cluster::token`].
    pub fn failure_timeout(&self) -> Duration {
        self.core.failure_timeout()
    }

    /// Sets how long a request may take; 10 s by default. With `Duration::MAX` requests wait for ever.
    pub fn set_request_timeout(&mut self, timeout: Duration) {
        self.core.request_timeout = timeout;
    }

    /// Serializes snapshots on another thread, so that the node keeps its leadership and its connections however long
    /// that takes. Otherwise [`Node::turn`] blocks meanwhile. `Node::spawn` does this for you.
    pub fn serialize_in_background(&mut self)
    where
        S: Send + Sync + 'static,
    {
        self.snapshots.share(self.core.replicated.state.clone());
    }

    /// How long an event loop may wait for this node's file descriptor to become readable before it must call
    /// [`Node::turn`].
    pub fn timeout(&self) -> Duration {
        if self.has_requests || self.transport.lock().has_unread() {
            return Duration::ZERO;
        }
        self.core.deadline().min(self.next_maintenance).saturating_sub(now())
    }

    /// Runs one event loop iteration: waits up to `longest` for network input or a timer, and handles it.
    ///
    /// # Errors
    /// When the node cannot go on, for example because the disk is full. All requests and later calls then fail too.
    pub fn turn(&mut self, longest: Option<Duration>) -> Result<(), Error> {
        self.wait_for_input(longest)?;
        self.process()
    }

    pub(super) fn wait_for_input(&mut self, longest: Option<Duration>) -> Result<(), Error> {
        self.unless_failed(|node| {
            let wait = node.timeout().min(longest.unwrap_or(Duration::MAX));
            node.transport.lock().wait(wait).map_err(Error::system)
        })
    }

    pub(super) fn process(&mut self) -> Result<(), Error> {
        let _busy = self.transport.busy();
        self.unless_failed(|node| {
            node.transport.start_thread().map_err(Error::system)?;
            node.handle_input()
        })
    }

    fn handle_input(&mut self) -> Result<(), Error> {
        let messages = self.transport.lock().receive(now());
        let now = now();
        for (from, message) in messages {
            self.core.receive(now, from, &message)?;
        }
        if now >= self.next_maintenance {
            self.next_maintenance = now + self.core.failure_timeout() / CONNECTION_CHECKS;
            self.resolver.advance(now, &mut self.core, &self.transport.waker);
            let mut transport = self.transport.lock();
            transport.addresses = self.core.addresses();
            transport.maintain(now);
        }
        self.has_requests = false;
        self.snapshots.advance(&mut self.core, &self.transport.waker);
        self.core.process(now, &mut self.transport)?;
        self.backup =
            self.backup.take().and_then(|it| it.advance(&self.core, &self.transport.waker));
        let warnings = self.transport.lock().take_warnings();
        warnings.into_iter().for_each(|warning| self.core.warn(warning));
        Ok(())
    }

    fn unless_failed(
        &mut self,
        action: impl FnOnce(&mut Self) -> Result<(), Error>,
    ) -> Result<(), Error> {
        if self.failure.is_none()
            && let Err(error) = action(self)
        {
            log::error!("member: {error}; the node has stopped");
            self.core.report_failure(&error);
            self.core.fail_requests(&RequestError::Failed(error.clone()));
            if let Some(backup) = self.backup.take() {
                backup.reply.send(Err(RequestError::Failed(error.clone())));
            }
            self.failure = Some(error);
        }
        self.failure.clone().map_or(Ok(()), Err)
    }

    pub(super) fn submit<T>(&mut self, (request, pending): (Request<S::Output>, T)) -> T {
        match &self.failure {
            Some(error) => request.fail(RequestError::Failed(error.clone())),
            None => self.core.submit(now(), request),
        }
        self.has_requests = true;
        pending
    }

    /// Submits a command. The result is that of [`StateMachine::apply`], once a majority has the command on disk.
    ///
    /// Commands of one node are applied in the order of submission, and each at most once.
    pub fn propose(&mut self, command: &S::Command) -> Pending<S::Output> {
        match encode_command::<S>(command) {
            Ok(bytes) => self.submit(Request::command(bytes)),
            Err(error) => Pending::failed(error),
        }
    }

    /// A read barrier: completes when [`Node::state`] includes every command that was acknowledged on any node before
    /// this call.
    pub fn barrier(&mut self) -> Pending<()> {
        self.submit(Request::barrier())
    }

    /// Adds a node to the cluster. Start the new node with an empty state directory; the request completes when it has
    /// caught up and become a voter.
    ///
    /// If the request times out, the cluster keeps waiting for the new node until that node is removed.
    pub fn add_node(&mut self, id: u32, address: SocketAddr) -> Pending<()> {
        self.submit(Request::change(Change::Add(id, address)))
    }

    /// Replaces node `id` with a process that has an empty state directory, at the same address or another.
    pub fn replace_node(&mut self, id: u32, address: SocketAddr) -> Pending<()> {
        self.submit(Request::change(Change::Replace(id, address)))
    }

    /// Undoes [`Node::replace_node`] before the new process votes: the old one stays, at its old address.
    pub fn cancel_replacement(&mut self, id: u32) -> Pending<()> {
        self.submit(Request::change(Change::CancelReplacement(id)))
    }

    /// Writes a backup for [`Node::restore`] while the node keeps serving. It has every command that was acknowledged on
    /// any node before this call. An existing file is replaced only by a complete one.
    pub fn backup(&mut self, path: impl AsRef<Path>) -> Pending<()> {
        let (reply, pending) = Reply::new();
        self.start_backup(path.as_ref().to_owned(), reply);
        pending
    }

    pub(super) fn start_backup(&mut self, path: PathBuf, reply: Reply<()>) {
        if self.backup.is_some() {
            return reply.send(Err(RequestError::Busy));
        }
        self.backup =
            Backup::new(path, self.barrier(), reply).advance(&self.core, &self.transport.waker);
    }

    /// Removes a node from the cluster; it may be dead, the leader, or this node. The removal is delayed for as long as
    /// it would cost the cluster its quorum.
    pub fn remove_node(&mut self, id: u32) -> Pending<()> {
        self.submit(Request::change(Change::Remove(id)))
    }

    /// Calls [`Node::turn`] until the `pending` request of this node completes, and returns its result.
    ///
    /// # Errors
    /// Those of the request.
    ///
    /// # Panics
    /// If the result was already taken.
    pub fn wait<T>(&mut self, mut pending: Pending<T>) -> Result<T, RequestError> {
        pending.assert_not_taken();
        loop {
            if let Some(result) = pending.take() {
                return result;
            }
            if let Err(error) = self.turn(None) {
                return pending.take().unwrap_or(Err(RequestError::Failed(error)));
            }
        }
    }

    /// A linearizable read: waits for a [`Node::barrier`], then calls `read`.
    ///
    /// # Errors
    /// When no leader confirms the read within the request timeout.
    pub fn read<T>(&mut self, read: impl FnOnce(&S) -> T) -> Result<T, RequestError> {
        let barrier = self.barrier();
        self.wait(barrier)?;
        Ok(read(&self.state()))
    }

    /// This node's copy of the replicated state. It can be arbitrarily stale; use [`Node::read`] for a linearizable
    /// read.
    pub fn state(&self) -> impl Deref<Target = S> {
        replicated::read(&self.core.replicated.state)
    }

    /// Returns the fencing token of the current leadership period, if this node is the leader at this instant. No two
    /// nodes have a token at the same time.
    ///
    /// The leader's state includes every command that was acknowledged before its election.
    pub fn leadership(&self) -> Option<FencingToken> {
        self.core.lease().filter(|_| self.failure.is_none())?.token_at(now())
    }

    /// Gives up leadership immediately. The following calls to [`Node::turn`] transfer it to another node.
    pub fn step_down(&mut self) {
        self.core.resign();
    }

    /// This node's view of the cluster, as of the last [`Node::turn`].
    pub fn status(&self) -> &Status {
        self.core.status()
    }

    /// The next queued event, such as a leader change. The node queues at most the latest 1,024 events.
    pub fn next_event(&mut self) -> Option<Event> {
        self.core.next_event()
    }

    /// Stops the node without removing it from the cluster. A leader first transfers leadership, so that the other
    /// nodes need not wait for a timeout.
    ///
    /// # Errors
    /// As [`Node::turn`].
    pub fn shutdown(mut self) -> Result<(), Error> {
        self.step_down();
        while self.core.is_resigning() {
            self.turn(None)?;
        }
        let _busy = self.transport.busy();
        self.unless_failed(|node| node.core.store_commit())
    }
}

impl<S: StateMachine> fmt::Debug for Node<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Node")
            .field("id", &self.id())
            .field("status", self.status())
            .finish_non_exhaustive()
    }
}

impl<S: StateMachine> AsFd for Node<S> {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.transport.as_fd()
    }
}

impl<S: StateMachine> AsRawFd for Node<S> {
    fn as_raw_fd(&self) -> RawFd {
        self.as_fd().as_raw_fd()
    }
}
