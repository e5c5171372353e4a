//! A cluster member on real sockets and the system clock.

use std::collections::{BTreeMap, VecDeque};
use std::fs;
use std::io;
use std::net::SocketAddr;
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, RawFd};
use std::path::{Path, PathBuf};
use std::time::Duration;

use bytes::Bytes;
use cpg::driver::{Driver, DriverConfiguration, DriverError};
use cpg::group::{ClientId, GroupName, ProcessId, Refusal};
use cpg::{Guarantee, NodeId, Time};

use crate::assembly::{Assembly, Event, MAX_MESSAGE, Standing};
use crate::cluster::{Cluster, Unusable};
use crate::list_store;
use crate::node_lists::Lists;

/// Most messages that wait for the ring before others are refused.
const MOST_WAITING: usize = 4096;
/// Most nodes that are taken into the ring although the node list lacks them.
const MOST_UNLISTED: usize = 32;

/// Why a member failed to start, to keep running, or to send a message.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The cluster configuration is invalid.
    #[error(transparent)]
    Cluster(#[from] Unusable),
    /// The state directory cannot be created or read.
    #[error("failed to access {0}: {1}")]
    Directory(String, io::Error),
    /// The underlying ring protocol failed to start or to continue.
    #[error(transparent)]
    Ring(#[from] DriverError),
    /// A message is longer than [`MAX_MESSAGE`].
    #[error("message too large: {0} bytes (limit {MAX_MESSAGE})")]
    TooLong(usize),
    /// The send queue is full; call [`Member::turn`] and retry.
    #[error("the send queue is full ({MOST_WAITING} messages); try again later")]
    Busy,
}

/// One member of a cluster, with membership, leader election and totally ordered multicast. See the [crate].
pub struct Member {
    me: NodeId,
    driver: Driver,
    client: Option<ClientId>,
    assembly: Assembly,
    waiting: VecDeque<Bytes>,
    /// When a datagram was refused of which was told.
    refused: Option<Time>,
    cluster: Cluster,
    unlisted: BTreeMap<u32, SocketAddr>,
    lists_file: PathBuf,
}

impl std::fmt::Debug for Member {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Member")
            .field("id", &self.me)
            .field("standing", self.standing())
            .finish_non_exhaustive()
    }
}

impl Member {
    /// Starts node `me`. `state` is its private directory, created if missing, which stores the last ring sequence
    /// number and the node lists under which the member had quorum.
    ///
    /// # Errors
    /// When the cluster configuration is invalid, or the address is in use.
    pub fn start(cluster: &Cluster, me: u32, state: impl AsRef<Path>) -> Result<Member, Error> {
        cluster.check(me)?;
        let votes = cluster.votes(me)?;
        let state = state.as_ref();
        let configuration = DriverConfiguration::new(cluster.endpoint(me)?, state);
        let node = configuration.endpoint.ring.node;
        fs::create_dir_all(state)
            .map_err(|error| Error::Directory(state.display().to_string(), error))?;
        let lists_file = state.join(list_store::NAME);
        let stored = list_store::load(&lists_file)
            .map_err(|error| Error::Directory(lists_file.display().to_string(), error))?;
        let lists = Lists { configured: cluster.ids().collect(), stored, is_starting: true };
        let mut driver = Driver::start(configuration)?;
        driver.act_on_endpoint(|endpoint, _| endpoint.report_unlisted())?;
        let mut member = Member {
            me: node,
            driver,
            client: None,
            assembly: Assembly::new(node, votes).with_lists(lists),
            waiting: VecDeque::new(),
            refused: None,
            cluster: cluster.clone(),
            unlisted: BTreeMap::new(),
            lists_file,
        };
        member.pump()?;
        Ok(member)
    }

    /// The id of this node.
    pub fn id(&self) -> NodeId {
        self.me
    }

    /// Runs one event loop iteration: waits up to `longest` for network input or a timer, and handles it.
    ///
    /// # Errors
    /// When the ring protocol fails.
    pub fn turn(&mut self, longest: Option<Duration>) -> Result<(), Error> {
        let due = self.assembly.poll_timeout().map(|at| at.saturating_sub(self.clock()));
        let longest = [longest, due].into_iter().flatten().min();
        self.driver.turn(longest)?;
        self.assembly.handle_timeout(self.clock());
        if let Some(refused) = self.driver.endpoint().refused()
            && self.refused != Some(refused.at)
        {
            self.refused = Some(refused.at);
            self.assembly.trouble(refused.to_string());
        }
        self.admit_unlisted()?;
        self.pump()
    }

    /// Nodes that have the key form one ring whatever their lists, so that they can compare those.
    fn admit_unlisted(&mut self) -> Result<(), Error> {
        let caller = self.driver.act_on_endpoint(|endpoint, _| endpoint.take_unlisted())?;
        let Some((node, address)) = caller.filter(|_| self.unlisted.len() < MOST_UNLISTED) else {
            return Ok(());
        };
        let mut unlisted = self.unlisted.clone();
        unlisted.insert(node.get(), address);
        let wider = unlisted.iter().fold(self.cluster.clone(), |all, (id, at)| all.node(*id, *at));
        // An id or address that is taken stays refused, which the ring has reported.
        if wider.check(self.me.get()).is_ok() {
            let DriverConfiguration { endpoint, binds, .. } =
                DriverConfiguration::new(wider.endpoint(self.me.get())?, Path::new(""));
            self.driver.reconfigure(endpoint.ring, endpoint.links, &binds)?;
            self.unlisted = unlisted;
        }
        Ok(())
    }

    fn store_lists(&mut self) {
        let Some(lists) = self.assembly.take_unstored() else { return };
        match list_store::store(&self.lists_file, &lists) {
            Ok(()) => self.assembly.stored(lists),
            Err(error) => self.assembly.trouble(format!(
                "failed to write {}: {error}; do not change the node list until this is fixed",
                self.lists_file.display()
            )),
        }
    }

    /// How long an event loop may wait for this member's file descriptor to become readable before it must call
    /// [`Member::turn`].
    pub fn timeout(&self) -> Option<Duration> {
        // Sending can deliver at once, and the descriptor does not show that.
        if self.assembly.has_events() {
            return Some(Duration::ZERO);
        }
        let own = self.assembly.poll_timeout().map(|at| at.saturating_sub(self.clock()));
        [own, self.driver.timeout()].into_iter().flatten().min()
    }

    /// The next queued event.
    pub fn next_event(&mut self) -> Option<Event> {
        self.assembly.poll_event()
    }

    /// The last known membership, quorum state and leader.
    pub fn standing(&self) -> &Standing {
        self.assembly.standing()
    }

    /// Whether this member is in the quorate partition. Check it before each action: it becomes false before the other
    /// nodes can have formed a ring without this member.
    pub fn may_act(&self) -> bool {
        let protocol = self.driver.endpoint().node().protocol();
        let standing = self.assembly.standing();
        let is_present = protocol.ring().is_some_and(|(ring, _)| ring.sequence == standing.ring);
        let holds = protocol.token_deadline().is_some_and(|until| until > self.driver.now());
        standing.quorate && is_present && holds
    }

    /// Whether this member is the leader and [may act](Member::may_act).
    pub fn leads(&self) -> bool {
        self.standing().leader == Some(self.me) && self.may_act()
    }

    /// Multicasts a message to all members, including this one, which receive it as [`Event::Message`].
    ///
    /// # Errors
    /// When the message is too long, or the send queue is full.
    pub fn send(&mut self, payload: &[u8]) -> Result<(), Error> {
        if self.waiting.len() >= MOST_WAITING {
            return Err(Error::Busy);
        }
        if !self.assembly.send(payload) {
            return Err(Error::TooLong(payload.len()));
        }
        self.pump()
    }

    /// Leaves the cluster gracefully, so that the other members continue without waiting for a timeout.
    ///
    /// # Errors
    /// When the ring protocol fails to announce the departure.
    pub fn leave(mut self) -> Result<(), Error> {
        self.driver.act(|node, now| node.shut_down(now))?;
        Ok(())
    }

    fn clock(&self) -> Duration {
        self.driver.now().since(Time::ZERO)
    }

    /// Hands over what the ring says and what the ring is to say, until there is nothing more.
    fn pump(&mut self) -> Result<(), Error> {
        loop {
            while let Some(event) = self.driver.poll_event() {
                let now = self.clock();
                self.assembly.handle(now, &event);
            }
            self.store_lists();
            while let Some(word) = self.assembly.poll_word() {
                self.waiting.push_back(word);
            }
            self.connect()?;
            self.speak()?;
            if !self.driver.has_events() {
                return Ok(());
            }
        }
    }

    fn connect(&mut self) -> Result<(), Error> {
        if self.client.is_some() || !self.driver.endpoint().node().is_ready() {
            return Ok(());
        }
        self.client = self.driver.act(|node, now| {
            let client = node.connect(ProcessId(1)).ok()?;
            let group = GroupName::new("members").ok()?;
            match node.join(client, group, now) {
                Ok(()) => Some(client),
                Err(_) => {
                    node.close(client, now);
                    None
                }
            }
        })?;
        Ok(())
    }

    fn speak(&mut self) -> Result<(), Error> {
        let Some(client) = self.client else { return Ok(()) };
        while let Some(word) = self.waiting.front().cloned() {
            let said =
                self.driver.act(|node, now| node.multicast(client, Guarantee::Safe, word, now))?;
            match said {
                Err(Refusal::TryAgain | Refusal::Busy) => break,
                Err(refusal) => log::error!(
                    "member: failed to multicast a message: {refusal}; the message is dropped"
                ),
                Ok(()) => {}
            }
            self.waiting.pop_front();
        }
        Ok(())
    }
}

impl AsRawFd for Member {
    fn as_raw_fd(&self) -> RawFd {
        self.driver.as_raw_fd()
    }
}

impl AsFd for Member {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.driver.as_fd()
    }
}
