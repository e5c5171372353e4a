//! The replication protocol of one node, built on the `raft` crate. The caller passes in the time, and supplies the
//! network and the disk through traits.
//!
//! Pass in messages and requests, then call [`Core::process`], and call it again by [`Core::deadline`] at the latest.
//! After an error the core must not be used again, because its in-memory state may be ahead of its disk.

mod diagnosis;
mod election;
mod membership;
mod peers;
mod replication;

use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use raft::RawNode;

use self::diagnosis::Reported;
use self::election::Election;
pub(super) use self::election::Lease;
use self::peers::Peer;
use super::message::{Body, Message, to_bytes};
use super::replicated::Replicated;
use super::request::{Request, Requests};
use super::roster::{Instance, Roster};
use super::storage::{Disk, Log};
use super::{Error, Event, RequestError, StateMachine};

/// Heartbeats per failure timeout.
const HEARTBEATS: u32 = 10;
const DEFAULT_REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// Delivers messages in order or drops them, and never duplicates one.
pub(super) trait Network {
    fn send(&mut self, to: Instance, message: Bytes);
    /// To every connected node.
    fn broadcast(&mut self, message: Bytes);
    /// Starts to transmit what was sent so far.
    fn flush(&mut self);
}

#[derive(Clone)]
pub(super) struct Settings {
    pub id: u32,
    /// The ids and addresses of the nodes in the `Cluster` configuration, by ascending id.
    pub listed: Vec<(u32, SocketAddr)>,
    /// The failure timeout, after which a silent node counts as dead.
    pub timeout: Duration,
    /// The minimum number of bytes written to the Raft log between two snapshots.
    pub compaction: usize,
    /// The initial Raft term if this node creates a new cluster; at least 1.
    pub first_term: u64,
    pub seed: u64,
}

pub(super) struct Core<S: StateMachine> {
    me: Instance,
    settings: Settings,
    pub request_timeout: Duration,
    random: fastrand::Rng,
    raft: RawNode<Log>,
    pub replicated: Replicated<S>,
    requests: Requests<S::Output>,
    election: Election,
    peers: BTreeMap<Instance, Peer>,
    /// Messages that depend on nothing unwritten.
    outbox: Vec<(Instance, Body)>,
    now: Duration,
    next_heartbeat: Duration,
    /// The commit index at the last heartbeat.
    earlier_commit: u64,
    /// Term and leader to which requests were last sent.
    route: (u64, u64),
    /// The oldest write in flight, and since when it has been that.
    oldest_write: (u64, Duration),
    /// A peer has reported that this node was removed.
    is_removed: bool,
    reported: Reported,
    events: VecDeque<Event>,
}

fn start_raft(log: Log) -> Result<RawNode<Log>, Error> {
    let config = raft::Config {
        id: log.instance().0,
        applied: log.applied,
        pre_vote: true,
        max_size_per_msg: 512 << 10,
        max_inflight_msgs: 32,
        max_uncommitted_size: 64 << 20,
        ..raft::Config::default()
    };
    RawNode::new(&config, log, &slog::Logger::root(slog::Discard, slog::o!()))
        .map_err(|error| Error::Corrupt(error.to_string()))
}

impl<S: StateMachine> Core<S> {
    /// Opens a node's protocol state from its disk. `initial` is the application state of a new cluster, and of this
    /// node until it has joined a cluster.
    pub fn open(
        settings: Settings,
        disk: &mut impl Disk,
        initial: S,
        now: Duration,
    ) -> Result<Core<S>, Error> {
        let mut random = fastrand::Rng::with_seed(settings.seed);
        let (mut log, snapshot) = Log::open(disk, Instance::new(settings.id, random.u32(..)))?;
        let mut replicated = Replicated::new(initial);
        // A state that cannot be read back must fail now, not after it has replaced the log.
        let data = snapshot.map_or_else(|| replicated.snapshot(), |stored| Ok(stored.data))?;
        replicated.restore(&data)?;
        log.configuration = replicated.roster.conf_state();
        log.meta.boot += 1;
        log.append(disk, Vec::new())?;
        // The previous process may have granted a lease just before it ended.
        let promised = if log.meta.cluster.is_some() { now + settings.timeout } else { now };
        let mut core = Core {
            me: log.instance(),
            settings,
            request_timeout: DEFAULT_REQUEST_TIMEOUT,
            random,
            raft: start_raft(log)?,
            replicated,
            requests: Requests::new(),
            election: Election::new(promised),
            peers: BTreeMap::new(),
            outbox: Vec::new(),
            now,
            next_heartbeat: now,
            earlier_commit: 0,
            route: (0, 0),
            oldest_write: (0, now),
            is_removed: false,
            reported: Reported::default(),
            events: VecDeque::new(),
        };
        core.schedule_first_campaign();
        Ok(core)
    }

    pub fn instance(&self) -> Instance {
        self.me
    }

    pub fn failure_timeout(&self) -> Duration {
        self.settings.timeout
    }

    fn log(&self) -> &Log {
        self.raft.store()
    }

    fn roster(&self) -> &Roster {
        &self.replicated.roster
    }

    pub fn applied(&self) -> u64 {
        self.log().applied
    }

    pub fn submit(&mut self, now: Duration, request: Request<S::Output>) {
        match self.refusal(&request) {
            Some(error) => request.fail(error),
            None => self.requests.push(now, request),
        }
    }

    pub fn fail_requests(&mut self, error: &RequestError) {
        self.requests.fail_until(Duration::MAX, |_| error.clone());
    }

    /// Handles a message from another node. `now` must have been read from the clock after the message arrived.
    pub fn receive(&mut self, now: Duration, from: Instance, bytes: &[u8]) -> Result<(), Error> {
        self.advance_clock(now);
        let Ok(Message { cluster, body }) = postcard::from_bytes(bytes) else {
            let node = from.node();
            self.warn(format!("ignoring a message from node {node}, which runs a later release"));
            return Ok(());
        };
        // Only the nodes of a cluster that has this instance as a member send it Raft messages.
        if matches!(body, Body::Raft(_)) && self.log().meta.cluster.is_none() {
            self.raft.mut_store().meta.cluster = cluster;
        }
        let is_ours = cluster.is_some() && cluster == self.log().meta.cluster;
        match body {
            Body::Hello(hello) => self.on_hello(from, cluster, hello),
            _ if !is_ours => {}
            Body::Raft(message) => self.on_raft(from, message)?,
            Body::Propose(batch) => self.on_forwarded(from, batch),
            Body::LeaseRequest { term, sent } => self.on_lease_request(from, term, sent),
            Body::LeaseGrant { term, sent, duration } => {
                self.on_lease_grant(from, term, sent, duration);
            }
        }
        self.note_peer(from);
        Ok(())
    }

    /// When to call [`Core::process`] at the latest.
    pub fn deadline(&self) -> Duration {
        self.election_deadline().map_or(self.next_heartbeat, |at| at.min(self.next_heartbeat))
    }

    /// Handles expired timers, then writes pending log entries, sends pending messages and applies committed entries.
    pub fn process(
        &mut self,
        now: Duration,
        network: &mut impl Network,
        disk: &mut impl Disk,
    ) -> Result<(), Error> {
        self.advance_clock(now);
        let is_heartbeat = now >= self.next_heartbeat;
        self.bootstrap(disk)?;
        if is_heartbeat {
            self.next_heartbeat = now + self.settings.timeout / HEARTBEATS;
            self.forget_silent_peers();
            network.broadcast(self.encode(self.hello()));
            self.expire_requests();
        }
        self.run_election_timers(is_heartbeat);
        let mut repeat_reads = is_heartbeat;
        loop {
            self.track_leadership();
            self.reconcile();
            self.send_requests(std::mem::take(&mut repeat_reads));
            for (to, body) in std::mem::take(&mut self.outbox) {
                network.send(to, self.encode(body));
            }
            if !self.raft.has_ready() {
                break;
            }
            self.handle_ready(network, disk)?;
        }
        network.flush();
        self.complete_requests();
        if is_heartbeat {
            let commit = self.log().meta.commit;
            if std::mem::replace(&mut self.earlier_commit, commit) == commit {
                self.store_commit(disk)?;
            }
        }
        if self.log().needs_compaction(self.settings.compaction) {
            let snapshot = self.snapshot()?;
            self.raft.mut_store().compact(disk, snapshot)?;
        }
        self.report();
        Ok(())
    }

    /// Writes the Raft commit index to disk. Normally it is stored with the next log entries; an idle node stores it
    /// separately, so that after a restart it can replay all committed entries without a leader.
    pub fn store_commit(&mut self, disk: &mut impl Disk) -> Result<(), Error> {
        let log = self.raft.mut_store();
        if log.meta.commit > log.stored_commit { log.append(disk, Vec::new()) } else { Ok(()) }
    }

    fn encode(&self, body: Body) -> Bytes {
        to_bytes(&Message { cluster: self.log().meta.cluster, body }).into()
    }

    fn expire_requests(&mut self) {
        let Some(cutoff) = self.now.checked_sub(self.request_timeout) else { return };
        let mut requests = std::mem::replace(&mut self.requests, Requests::new());
        requests.fail_until(cutoff, |change| RequestError::Timeout(self.explain_timeout(change)));
        self.requests = requests;
    }

    fn complete_requests(&mut self) {
        self.requests.complete(self.applied(), &self.replicated.roster);
        if self.was_removed() {
            self.requests.complete_removal(self.me.node());
            self.fail_requests(&RequestError::Removed);
        }
    }
}
