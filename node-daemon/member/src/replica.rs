//! In-memory replicated state on real sockets and the system clock.

use std::os::fd::{AsFd, AsRawFd, BorrowedFd, RawFd};
use std::path::Path;
use std::time::Duration;

use crate::assembly::Event;
use crate::cluster::Cluster;
use crate::member::{Error, Member};
use crate::progress_file::ProgressFile;
use crate::replication::{MAX_CHANGE, Replication, State, Ticket};

/// A member with its copy of the replicated state. See [`replication`](crate::replication) for the guarantees.
///
/// The state is in memory only. New code should use [`durable::Node`](crate::durable::Node).
///
/// ```no_run
/// # #![allow(deprecated)]
/// use cluster_member::{Cluster, NodeId, Replica, State};
///
/// /// The last word that anybody said.
/// #[derive(Default)]
/// struct LastWord(String);
///
/// impl State for LastWord {
///     fn apply(&mut self, from: NodeId, change: &[u8]) {
///         self.0 = format!("{from}: {}", String::from_utf8_lossy(change));
///     }
///     fn snapshot(&self) -> Vec<u8> {
///         self.0.clone().into_bytes()
///     }
///     fn restore(&mut self, snapshot: &[u8]) {
///         self.0 = String::from_utf8_lossy(snapshot).into_owned();
///     }
/// }
///
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// let cluster = Cluster::new(&[7; 128]).node(1, "127.0.0.1:7401".parse()?);
/// let mut replica = Replica::start(&cluster, 1, "/tmp/words-1", LastWord::default())?;
/// let ticket = replica.propose(b"hello")?;
/// while !replica.is_done(ticket) {
///     replica.turn(None)?;
/// }
/// assert_eq!(replica.state().0, "1: hello");
/// # Ok(())
/// # }
/// ```
pub struct Replica<S> {
    member: Member,
    replication: Replication<S>,
    trouble: Option<String>,
    progress: Option<ProgressFile>,
}

impl<S> std::fmt::Debug for Replica<S> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Replica").field("member", &self.member).finish_non_exhaustive()
    }
}

impl<S: State> Replica<S> {
    /// Starts node `me`, with `state` as the initial state of a new cluster; see [`Member::start`].
    ///
    /// After a restart of all nodes, the cluster adopts the `state` of the node that had applied the most changes. A
    /// program that saves its state can therefore pass the saved state; a power cut can still lose acknowledged
    /// changes.
    ///
    /// # Errors
    /// As [`Member::start`].
    #[deprecated(since = "0.2.0", note = "the state is in memory only; use `durable::Node::open`")]
    pub fn start(
        cluster: &Cluster,
        me: u32,
        directory: impl AsRef<Path>,
        state: S,
    ) -> Result<Replica<S>, Error> {
        let mut replica = Replica::start_unsaved(cluster, me, &directory, state)?;
        let path = directory.as_ref().join("progress");
        let file = ProgressFile::open(&path)
            .map_err(|error| Error::Directory(path.display().to_string(), error))?;
        (replica.replication.earlier, replica.progress) = (file.last, Some(file));
        Ok(replica)
    }

    /// Like [`Replica::start`], for a program that never saves its state. After a restart of all nodes, the cluster
    /// adopts the state of the node with the lowest id.
    #[doc(hidden)]
    pub fn start_unsaved(
        cluster: &Cluster,
        me: u32,
        directory: impl AsRef<Path>,
        state: S,
    ) -> Result<Replica<S>, Error> {
        let member = Member::start(cluster, me, directory)?;
        let replication = Replication::new(member.id(), cluster.size(), state, fastrand::u64(..));
        let mut replica = Replica { member, replication, trouble: None, progress: None };
        replica.pump()?;
        Ok(replica)
    }

    /// Runs one event loop iteration: waits up to `longest` for network input or a timer, and handles it.
    ///
    /// # Errors
    /// When the ring protocol fails.
    pub fn turn(&mut self, longest: Option<Duration>) -> Result<(), Error> {
        self.member.turn(longest)?;
        self.pump()
    }

    /// How long an event loop may wait for this replica's file descriptor to become readable before it must call
    /// [`Replica::turn`].
    pub fn timeout(&self) -> Option<Duration> {
        self.member.timeout()
    }

    /// This member's copy of the replicated state. Even while [`Replica::is_current`] is true, it can lack a change
    /// that another member has just seen committed. To read the latest state, propose a no-op change and wait for it to
    /// commit.
    pub fn state(&self) -> &S {
        self.replication.state()
    }

    /// Whether this member's copy of the state is up to date.
    pub fn is_current(&self) -> bool {
        self.replication.is_current() && self.member.may_act()
    }

    /// Proposes a change, which is applied on all members or on none. It stays pending while the cluster has no quorum.
    ///
    /// # Errors
    /// When the change is too long, or too many are in flight.
    pub fn propose(&mut self, change: &[u8]) -> Result<Ticket, Error> {
        if change.len() > MAX_CHANGE {
            return Err(Error::TooLong(change.len()));
        }
        let ticket = self.replication.propose(change).ok_or(Error::Busy)?;
        self.pump()?;
        Ok(ticket)
    }

    /// Whether a change is committed, so that it survives the loss of any minority of the nodes.
    pub fn is_done(&self, ticket: Ticket) -> bool {
        self.replication.is_done(ticket)
    }

    /// Takes the latest operator warning ([`Event::Trouble`]) since the last call, such as a node with a different key.
    pub fn take_trouble(&mut self) -> Option<String> {
        self.trouble.take()
    }

    /// The underlying member, for membership and leadership.
    pub fn member(&self) -> &Member {
        &self.member
    }

    fn pump(&mut self) -> Result<(), Error> {
        loop {
            while let Some(event) = self.member.next_event() {
                match event {
                    Event::Trouble(text) => self.trouble = Some(text),
                    event => self.replication.handle(event),
                }
            }
            self.member.is_behind = !self.replication.is_current();
            self.trouble = self.replication.trouble.take().or(self.trouble.take());
            if let Some((file, progress)) = self.progress.as_mut().zip(self.replication.progress())
            {
                file.record(progress);
            }
            let Some(word) = self.replication.poll_word() else { return Ok(()) };
            self.member.send_always(&word)?;
        }
    }
}

impl<S> AsRawFd for Replica<S> {
    fn as_raw_fd(&self) -> RawFd {
        self.member.as_raw_fd()
    }
}

impl<S> AsFd for Replica<S> {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.member.as_fd()
    }
}
