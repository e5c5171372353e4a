//! Blocking calls for one member of one group.

mod worker;

use crate::driver::{Driver, DriverError, FIRST_FREE_TOKEN};
use crate::endpoint::EndpointConfiguration;
use crate::group::{Event, GroupName, Inbox, MAX_MESSAGE, NameTooLong, Overrun};
use crate::identity::NodeId;
use crate::link::{LinkAddress, Peer};
use crate::ring::Timing;
use crate::security::{Cipher, Key, KeyError, Keyring};
use bytes::Bytes;
use mio::{Token, Waker};
use std::collections::{BTreeMap, VecDeque};
use std::net::{SocketAddr, ToSocketAddrs};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::thread::{self, JoinHandle};
use std::time::Duration;
use std::{fmt, io};

/// Messages that wait for space in the ring's own send queue.
const OUTBOX_MESSAGES: usize = 64;

/// A member of a process group, connected to the other members over encrypted UDP.
///
/// A background thread runs the ring, so the caller may be busy for any time. Threads can share a channel.
///
/// - A message goes to the members of the current view, including its sender. Each partition of the network continues
///   as a group of its own, and members that join later get no earlier messages.
/// - **Every member must receive, even one that only sends.** With more than 16 MiB of unread events it leaves the group,
///   and gets [`ChannelError::Overrun`] after the queued events. It never sees a gap.
/// - A silent node is removed after the token timeout: 3 s, plus 650 ms for each node beyond two, or that of
///   [`Channel::join_hosts`].
/// - Dropping the channel [closes](Channel::close) it.
/// - Nothing is stored on disk. A restarted process joins again with the same id.
///
/// For redundant links or several groups on one port, use a [`Driver`].
///
/// ```
/// # let address = || std::net::SocketAddr::from(([127, 0, 0, 1], cluster_lab::reserve_port()));
/// # let (peers, key) = ([(1, address()), (2, address())], [7; 128]);
/// let anna = cpg::Channel::join("accounts", 1, &peers, key)?;
/// let bert = cpg::Channel::join("accounts", 2, &peers, key)?;
/// anna.wait_for_members(2, std::time::Duration::from_secs(60))?;
/// anna.send("credit 5")?;
/// let message = loop {
///     if let cpg::Event::Message(message) = bert.recv()? {
///         break message;
///     }
/// };
/// assert_eq!(message.payload, "credit 5");
/// # Ok::<(), cpg::ChannelError>(())
/// ```
pub struct Channel {
    group: GroupName,
    node: NodeId,
    shared: Arc<Shared>,
    waker: Waker,
    worker: Mutex<Option<JoinHandle<()>>>,
}

/// Why a call of [`Channel`] failed.
#[derive(Debug, Clone, thiserror::Error)]
#[non_exhaustive]
pub enum ChannelError {
    /// The group's name is too long.
    #[error(transparent)]
    Name(#[from] NameTooLong),
    /// The key is too short or too long.
    #[error(transparent)]
    Key(#[from] KeyError),
    /// The list of peers is invalid.
    #[error("invalid list of peers: node {node} {reason}")]
    #[non_exhaustive]
    Peers {
        /// The id of the node whose entry is wrong or missing.
        node: u32,
        /// The fault, for display.
        reason: &'static str,
    },
    /// A message of this many bytes exceeds [`MAX_MESSAGE`]. The channel remains usable.
    #[error("message too large: {0} bytes (limit {MAX_MESSAGE})")]
    TooBig(usize),
    /// Too few members joined in time. The channel remains usable.
    #[error(
        "timed out with {present} of {wanted} members; check their addresses, key and group name"
    )]
    #[non_exhaustive]
    TooFewMembers {
        /// The number of members in the latest view.
        present: usize,
        /// The number of members that was waited for.
        wanted: usize,
    },
    /// Events were read too slowly, so this member has left the group.
    #[error(transparent)]
    Overrun(#[from] Overrun),
    /// The ring could not start or has stopped, for example because the port is in use.
    #[error(transparent)]
    Driver(Arc<DriverError>),
    /// A peer's address is malformed, or its host name does not resolve.
    #[error("failed to resolve the address of node {node}: {cause}")]
    #[non_exhaustive]
    Resolve {
        /// The id of that peer.
        node: u32,
        /// The resolver's error.
        cause: Arc<io::Error>,
    },
    /// This token timeout is out of range.
    #[error("invalid token timeout {0:?}: expected 100 ms to one hour")]
    TokenTimeout(Duration),
    /// [`Channel::close`] was called.
    #[error("the channel is closed")]
    Closed,
}

fn failed(error: impl Into<DriverError>) -> ChannelError {
    ChannelError::Driver(Arc::new(error.into()))
}

#[derive(Default)]
struct Shared {
    state: Mutex<State>,
    changed: Condvar,
}

#[derive(Default)]
struct State {
    inbox: Inbox,
    outbox: VecDeque<Bytes>,
    members: usize,
    /// The number of views so far.
    views: u64,
    /// For each size of the group, the value of `views` when it last had that size.
    last_view_of_size: BTreeMap<usize, u64>,
    failure: Option<ChannelError>,
}

impl State {
    fn record_view(&mut self, members: usize) {
        self.members = members;
        self.views += 1;
        self.last_view_of_size.insert(members, self.views);
    }

    fn check(&self) -> Result<(), ChannelError> {
        self.failure.clone().map_or(Ok(()), Err)
    }
}

impl Shared {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Also returns when the channel fails.
    fn wait_until(
        &self,
        timeout: Duration,
        is_met: impl Fn(&State) -> bool,
    ) -> MutexGuard<'_, State> {
        let must_wait = |state: &mut State| state.failure.is_none() && !is_met(state);
        let waited = self.changed.wait_timeout_while(self.lock(), timeout, must_wait);
        waited.unwrap_or_else(PoisonError::into_inner).0
    }
}

impl Channel {
    /// Joins `group` as node `me`, without waiting for other members.
    ///
    /// `peers` has the id (from 1) and the UDP address of every node, including this one. `key` is 128 to 4096 secret
    /// random bytes. Both must be the same on all nodes; only listed nodes with the key are admitted.
    pub fn join(
        group: &str,
        me: u32,
        peers: &[(u32, SocketAddr)],
        key: impl AsRef<[u8]>,
    ) -> Result<Channel, ChannelError> {
        Channel::start(group, me, peers, key.as_ref(), Timing::for_nodes(peers.len()).token)
    }

    /// As [`Channel::join`], with addresses such as `"anna.example:7401"`, and the token timeout after which a silent
    /// node is removed. The timeout is at least 100 ms and at most an hour, and must be the same on all nodes.
    ///
    /// Names are resolved once, by this call. Of several addresses the lowest is used, and IPv4 if every node has it.
    pub fn join_hosts(
        group: &str,
        me: u32,
        peers: &[(u32, impl ToSocketAddrs)],
        key: impl AsRef<[u8]>,
        timeout: Duration,
    ) -> Result<Channel, ChannelError> {
        if !(Duration::from_millis(100)..=Duration::from_secs(3600)).contains(&timeout) {
            return Err(ChannelError::TokenTimeout(timeout));
        }
        Channel::start(group, me, &resolved(peers)?, key.as_ref(), timeout)
    }

    fn start(
        group: &str,
        me: u32,
        peers: &[(u32, SocketAddr)],
        key: &[u8],
        token: Duration,
    ) -> Result<Channel, ChannelError> {
        let (group, peers) = (GroupName::new(group)?, checked(peers)?);
        let node = peers.iter().map(|peer| peer.node).find(|node| node.get() == me);
        let node = node.ok_or(ChannelError::Peers { node: me, reason: "is not listed" })?;
        let keyring = Keyring::new(Key::new(key, Cipher::default())?);
        let endpoint = EndpointConfiguration::new(node, peers, token, Some(keyring));
        let driver = Driver::start_without_store(endpoint).map_err(failed)?;
        let waker = Waker::new(driver.registry(), Token(FIRST_FREE_TOKEN)).map_err(failed)?;
        let shared = Arc::<Shared>::default();
        let worker = worker::Worker::new(driver, group.clone(), shared.clone())?;
        let worker = thread::Builder::new().name("cpg-channel".to_owned()).spawn(|| worker.run());
        let worker = Mutex::new(Some(worker.map_err(failed)?));
        Ok(Channel { group, node, shared, waker, worker })
    }

    /// Waits until the group has at least `count` members, including this one. Consumes no events.
    pub fn wait_for_members(&self, count: usize, timeout: Duration) -> Result<(), ChannelError> {
        // A member may join and leave again before this thread wakes.
        let current = self.shared.lock().views;
        let is_reached = |state: &State| {
            count == 0 || state.last_view_of_size.range(count..).any(|(_, view)| *view >= current)
        };
        let state = self.shared.wait_until(timeout, is_reached);
        state.check()?;
        if !is_reached(&state) {
            return Err(ChannelError::TooFewMembers { present: state.members, wanted: count });
        }
        Ok(())
    }

    /// Queues a message for [agreed](crate::Guarantee::Agreed) delivery. Blocks while the ring's send queue of 4 MiB and
    /// 64 further messages are waiting, or while 64 are waiting for a new ring to form.
    pub fn send(&self, message: impl AsRef<[u8]>) -> Result<(), ChannelError> {
        let message = message.as_ref();
        if message.len() > MAX_MESSAGE {
            return Err(ChannelError::TooBig(message.len()));
        }
        let message = Bytes::copy_from_slice(message);
        let mut state =
            self.shared.wait_until(Duration::MAX, |state| state.outbox.len() < OUTBOX_MESSAGES);
        state.check()?;
        state.outbox.push_back(message);
        drop(state);
        self.waker.wake().map_err(failed)
    }

    /// Waits for the next event, which is an [`Event::Message`] or an [`Event::View`].
    pub fn recv(&self) -> Result<Event, ChannelError> {
        loop {
            if let Some(event) = self.recv_timeout(Duration::MAX)? {
                return Ok(event);
            }
        }
    }

    /// As [`Channel::recv`], but returns `None` after `timeout`.
    pub fn recv_timeout(&self, timeout: Duration) -> Result<Option<Event>, ChannelError> {
        let mut state = self.shared.wait_until(timeout, |state| state.inbox.waiting() > 0);
        match state.inbox.pop()? {
            None => state.check().map(|()| None),
            event => Ok(event),
        }
    }

    /// Waits until the remaining members have all messages of this one, leaves the group, and frees the port. After four
    /// token timeouts it logs a warning and leaves regardless. On a node that is cut off no other member remains, so its
    /// last messages may reach nobody.
    ///
    /// Blocked and later calls in all threads fail at once with [`ChannelError::Closed`], or with an earlier failure.
    /// Events that were already queued can still be received.
    pub fn close(&self) {
        self.shared.lock().failure.get_or_insert(ChannelError::Closed);
        self.shared.changed.notify_all();
        // If this fails, the ring's next timer wakes the thread.
        let _ = self.waker.wake();
        // Held during the join, so that a concurrent call also waits for the port.
        let mut worker = self.worker.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(worker) = worker.take() {
            let _ = worker.join();
        }
    }
}

impl Drop for Channel {
    fn drop(&mut self) {
        self.close();
    }
}

impl fmt::Debug for Channel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Channel")
            .field("group", &self.group)
            .field("node", &self.node)
            .finish_non_exhaustive()
    }
}

/// The choice must not depend on the resolver's order, which differs between hosts.
fn resolved(peers: &[(u32, impl ToSocketAddrs)]) -> Result<Vec<(u32, SocketAddr)>, ChannelError> {
    let mut candidates = Vec::new();
    for &(node, ref host) in peers {
        let found = host.to_socket_addrs();
        let found = found.map_err(|cause| ChannelError::Resolve { node, cause: cause.into() })?;
        candidates.push((node, Vec::from_iter(found)));
    }
    let is_ipv4 = candidates.iter().all(|(_, all)| all.iter().any(SocketAddr::is_ipv4));
    let is_local = candidates.iter().all(|(_, all)| all.iter().any(|it| it.ip().is_loopback()));
    let choose = |(node, all): (u32, Vec<SocketAddr>)| {
        let rank =
            |it: &SocketAddr| (it.is_ipv4() != is_ipv4, it.ip().is_loopback() != is_local, *it);
        let reason = match all.into_iter().min_by_key(rank) {
            // Debian's /etc/hosts maps a host's own name to 127.0.1.1.
            Some(address) if is_local || !address.ip().is_loopback() => return Ok((node, address)),
            Some(_) => "resolves to a loopback address, which the other hosts cannot reach",
            None => "has no address",
        };
        Err(ChannelError::Peers { node, reason })
    };
    candidates.into_iter().map(choose).collect()
}

fn checked(peers: &[(u32, SocketAddr)]) -> Result<Vec<Peer>, ChannelError> {
    let check = |(index, &(id, address)): (usize, &(u32, SocketAddr))| {
        let invalid = |reason| ChannelError::Peers { node: id, reason };
        let node = NodeId::new(id).ok_or(invalid("is not allowed; ids start at 1"))?;
        if peers[..index].iter().any(|&(other, taken)| other == id || taken == address) {
            return Err(invalid("repeats the id or address of another entry"));
        }
        if address.ip().is_unspecified() || address.ip().is_multicast() || address.port() == 0 {
            return Err(invalid("needs one host's address and a port"));
        }
        if address.is_ipv4() != peers[0].1.is_ipv4() {
            return Err(invalid("has a different IP version than the first entry"));
        }
        Ok(Peer { node, addresses: vec![LinkAddress { link: 0, address }] })
    };
    peers.iter().enumerate().map(check).collect()
}
