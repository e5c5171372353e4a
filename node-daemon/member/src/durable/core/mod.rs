//! The replication protocol of one node, built on the `raft` crate. The caller passes in the time, and supplies the
//! network and the disk through traits.
//!
//! Pass in messages and requests, then call [`Core::process`], and call it again by [`Core::deadline`] at the latest.
//! After an error the core must not be used again, because its in-memory state may be ahead of its disk.

mod addresses;
mod compaction;
mod diagnosis;
mod election;
mod membership;
mod peers;
mod proposals;
mod replication;
mod transfer;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use raft::RawNode;

use self::compaction::Compaction;
pub(super) use self::compaction::{SnapshotJob, UncheckedSnapshot};
use self::diagnosis::Reported;
use self::election::Election;
pub(super) use self::election::{Lease, Task};
use self::peers::Peer;
use self::proposals::Proposals;
use self::replication::start_raft;
use self::transfer::Transfers;
use super::message::{Body, Hello, Lane, Message, Position, to_bytes};
use super::replicated::Replicated;
use super::request::{Request, Requests};
use super::roster::{Instance, Roster};
use super::storage::{Disk, File, Image, Log};
use super::{Error, Event, Pending, RequestError, StateMachine};
use crate::cluster::Address;

/// Heartbeats per failure timeout.
const HEARTBEATS: u32 = 10;
/// How often per failure timeout the connections are checked, and a silent peer is dialled.
pub(super) const CONNECTION_CHECKS: u32 = 20;
const DEFAULT_REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// Delivers a message at most once. Messages of one lane usually keep their order.
pub(super) trait Network {
    fn send(&mut self, to: Instance, lane: Lane, message: Bytes);
    /// The bytes that wait in the data lane to a node.
    fn backlog(&self, to: Instance) -> usize;
    /// To every connected node, in the control lane.
    fn broadcast(&mut self, message: Bytes);
    /// Starts to transmit what was sent so far.
    fn flush(&mut self);
}

#[derive(Clone)]
pub(super) struct Settings {
    pub id: u32,
    /// The ids and addresses of the nodes in the `Cluster` configuration, by ascending id.
    pub listed: Vec<(u32, Address)>,
    /// The failure timeout, after which a silent node counts as dead.
    pub timeout: Duration,
    /// The minimum number of bytes written to the Raft log between two snapshots, and the size of its cache.
    pub compaction: usize,
    /// The initial Raft term if this node creates a new cluster; at least 1.
    pub first_term: u64,
    /// The position of the backup that the initial state comes from.
    pub backup: Option<Position>,
    pub seed: u64,
}

pub(super) struct Core<S: StateMachine> {
    me: Instance,
    settings: Settings,
    pub request_timeout: Duration,
    /// The singleton task that has yet to stop. Set it after each publication of the lease, and before the next `process`.
    pub task: Option<Task>,
    /// Whether this node would run a singleton task if it led.
    pub offers_task: bool,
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
    /// The last entry that Raft has released to the state machine.
    applicable: u64,
    proposals: Proposals,
    transfers: Transfers,
    compaction: Compaction,
    /// The nodes whose last greeting was that of a release which is too old.
    refused: BTreeSet<Instance>,
    resolved: BTreeMap<String, Vec<SocketAddr>>,
    pending_move: Option<Pending<()>>,
    /// A peer has reported that this node was removed.
    is_removed: bool,
    reported: Reported,
    events: VecDeque<Event>,
}

impl<S: StateMachine> Core<S> {
    /// Opens a node's protocol state from its disk. `initial` is the application state of a new cluster, and of this
    /// node until it has joined a cluster.
    pub fn open(
        settings: Settings,
        disk: Arc<dyn Disk>,
        initial: S,
        clock: impl FnOnce() -> Duration,
    ) -> Result<Core<S>, Error> {
        let mut random = fastrand::Rng::with_seed(settings.seed);
        let (mut log, torn) = Log::open(disk, Instance::new(settings.id, random.u32(..)))?;
        let replicated = match log.applied {
            0 => Replicated::initial(initial)?,
            _ => Replicated::from_image(log.image())?,
        };
        log.configuration = replicated.roster.conf_state();
        log.meta.boot += 1;
        log.append(Vec::new())?;
        // Replaying the log may have taken long.
        let now = clock();
        // The previous process may have granted a lease just before it ended.
        let promised = if log.meta.cluster.is_some() { now + settings.timeout } else { now };
        let mut core = Core {
            me: log.instance(),
            settings,
            request_timeout: DEFAULT_REQUEST_TIMEOUT,
            task: None,
            offers_task: false,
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
            applicable: 0,
            proposals: Proposals::default(),
            transfers: Transfers::default(),
            compaction: Compaction::default(),
            refused: BTreeSet::new(),
            resolved: BTreeMap::new(),
            pending_move: None,
            is_removed: false,
            reported: Reported::default(),
            events: VecDeque::new(),
        };
        core.schedule_first_campaign();
        if torn > 0 {
            core.warn(format!(
                "dropped {torn} bytes of an interrupted write at the end of the log"
            ));
        }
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

    pub fn has_cluster(&self) -> bool {
        self.log().meta.cluster.is_some()
    }

    pub fn applied(&self) -> u64 {
        self.log().applied
    }

    /// The image of the applied state.
    pub fn image(&self) -> Image {
        self.log().image()
    }

    pub fn take_replaced_file(&mut self) -> Option<Arc<dyn File>> {
        self.raft.mut_store().replaced.take()
    }

    pub fn submit(&mut self, now: Duration, request: Request<S::Output>) {
        match request {
            request if self.was_removed() => request.fail(RequestError::Removed),
            Request::Change(change, reply) => match self.admit(change) {
                Ok(change) => self.requests.push(now, Request::Change(change, reply)),
                Err(reason) => reply.send(Err(RequestError::Refused(reason))),
            },
            request => self.requests.push(now, request),
        }
    }

    pub fn fail_requests(&mut self, error: &RequestError) {
        self.requests.fail_until(Duration::MAX, |_| error.clone());
    }

    /// Handles a message from another node; an empty one is a keepalive. `now` must have been read from the clock after
    /// the message arrived.
    pub fn receive(&mut self, now: Duration, from: Instance, bytes: &[u8]) -> Result<(), Error> {
        self.advance_clock(now);
        if bytes.is_empty() {
            self.note_peer(from);
            return Ok(());
        }
        let Ok(Message { cluster, body }) = postcard::from_bytes(bytes) else {
            if Hello::is_start_of(bytes) {
                self.refuse(from);
            } else if !self.refused.contains(&from) {
                let node = from.node();
                self.warn(format!(
                    "ignoring a message from node {node}, which runs a later release"
                ));
            }
            return Ok(());
        };
        if self.refused.contains(&from) && !matches!(body, Body::Hello(_)) {
            return Ok(());
        }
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
            Body::Piece { term, transfer, number, piece } => {
                self.on_piece(from, term, (transfer, number), piece)?;
            }
            Body::PiecesReceived { transfer, count } => {
                self.on_pieces_received(from, transfer, count)
            }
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
        if self.compaction.is_copying() {
            return self.now;
        }
        let timers =
            [self.election_deadline(), self.next_peer_timeout(), self.proposals.announce_at];
        timers.into_iter().flatten().fold(self.next_heartbeat, Duration::min)
    }

    /// Handles expired timers, then writes pending log entries, sends pending messages and applies committed entries.
    pub fn process(&mut self, now: Duration, network: &mut impl Network) -> Result<(), Error> {
        self.advance_clock(now);
        let is_heartbeat = now >= self.next_heartbeat;
        self.bootstrap()?;
        self.forget_silent_peers();
        if is_heartbeat {
            self.next_heartbeat = now + self.settings.timeout / HEARTBEATS;
            network.broadcast(self.encode(self.hello()));
            self.expire_requests();
            self.store_new_address();
            self.drop_abandoned_image()?;
        }
        self.run_election_timers(is_heartbeat);
        let mut repeat_reads = is_heartbeat;
        loop {
            self.apply_committed()?;
            self.track_leadership();
            self.reconcile();
            self.send_requests(network, std::mem::take(&mut repeat_reads));
            self.announce_commit();
            for (to, body) in std::mem::take(&mut self.outbox) {
                self.send(network, to, body);
            }
            if !self.raft.has_ready() {
                break;
            }
            self.handle_ready(network)?;
        }
        self.log().read_error.get().cloned().map_or(Ok(()), Err)?;
        self.send_images(network)?;
        network.flush();
        self.limit_appends(network);
        self.complete_requests();
        if is_heartbeat {
            let commit = self.log().meta.commit;
            if std::mem::replace(&mut self.earlier_commit, commit) == commit {
                self.store_commit()?;
            }
        }
        self.continue_compaction()?;
        self.report();
        Ok(())
    }

    /// Writes the Raft commit index to disk. Normally it is stored with the next log entries; an idle node stores it
    /// separately, so that after a restart it can replay all committed entries without a leader.
    pub fn store_commit(&mut self) -> Result<(), Error> {
        let log = self.raft.mut_store();
        if log.meta.commit > log.stored_commit() { log.append(Vec::new()) } else { Ok(()) }
    }

    fn encode(&self, body: Body) -> Bytes {
        to_bytes(&Message { cluster: self.log().meta.cluster, body }).into()
    }

    fn send(&self, network: &mut impl Network, to: Instance, body: Body) {
        network.send(to, body.lane(), self.encode(body));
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
