//! The state of a manager, and the dispatch of its inputs.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use cluster_types::log;
use cluster_types::{NodeId, Now};

use super::answers::{Held, Owed, Unstable};
use super::in_sync::InSync;
use super::interface::{Health, Host, Input, Output, Settings};
use super::local_changes::Tracker;
use super::message::{CibError, CibPeer, CibUpdate, Interest};
use super::quorate_version::QuorateVersion;
use super::shared::SharedPatch;
use super::synchronisation::Questions;
use super::{changes, compressed, update};
use crate::CibVersion;
use crate::{Document, Element, digest};

/// Time without changes after which the primary compares the digests of all replicas.
pub(super) const QUIET: Duration = Duration::from_secs(5);

/// The maximum number of requests that one node may have in flight. Further requests are rejected.
#[doc(alias = "in flight")]
pub const MAX_IN_FLIGHT: usize = 100_000;

/// Who is told of changes.
pub(super) struct Subscriber {
    pub(super) interest: Interest,
    /// It knows that what it asked for last is outdated.
    pub(super) outdated: bool,
}

/// The CIB manager of one node, the equivalent of `pacemaker-based`. See the [module](super).
#[doc(alias = "based")]
pub struct Manager<H: Host> {
    pub(super) settings: Settings,
    pub(super) host: H,
    /// Its histories may be packed.
    pub(super) document: Arc<Document>,
    /// What [`Manager::document`] has given since the last change.
    pub(super) unpacked: OnceLock<Arc<Document>>,
    /// The replica is known to conform to its schema.
    pub(super) conforms: bool,
    /// A former replica, whose memory the next one takes over.
    pub(super) former: Option<Arc<Document>>,
    /// How many messages of this node were delivered, and how many of them all members are known to have.
    pub(super) own: u64,
    pub(super) stable: u64,
    /// Changes that other members may not have yet.
    pub(super) unstable: VecDeque<Unstable>,
    /// How many CIBs the store was given, and how many of them are durable.
    pub(super) saves: u64,
    pub(super) kept: u64,
    pub(super) health: Health,
    /// Clients that are answered when so many of them are durable.
    pub(super) held: VecDeque<Held>,
    pub(super) owed: VecDeque<Owed>,
    /// The requests that succeed with this node's disk alone; see [`Host::needs_copies`].
    pub(super) without_copies: BTreeSet<u64>,
    /// Clients know that the disk may not take what they change.
    pub(super) disk_doubted: bool,
    /// Clients whose changes a join may yet undo, and the changes.
    pub(super) open: Vec<(u64, Vec<CibUpdate>)>,
    pub(super) primary: bool,
    pub(super) in_sync: InSync,
    pub(super) quorate_version: QuorateVersion,
    /// The replica is the cluster's: there was quorum ever since it was so.
    pub(super) certified: bool,
    pub(super) local: Tracker,
    /// Questions for whole CIBs, and who is to send them.
    pub(super) awaited: BTreeMap<u64, NodeId>,
    pub(super) questions: Questions,
    /// Synchronisations that wait for their place in the order before a CIB is asked for, with source node and ring.
    pub(super) perhaps_needless: BTreeMap<u64, (NodeId, u64)>,
    /// Who is told of which changes.
    pub(super) subscribers: BTreeMap<H::Client, Subscriber>,
    pub(super) next_number: u64,
    pub(super) in_flight: BTreeMap<u64, (H::Client, u64)>,
    /// When there will have been no change for a while.
    pub(super) quiet_at: Option<Duration>,
    pub(super) pings: u64,
    pub(super) pinged: Option<(u64, String)>,
    pub(super) applied: u64,
    pub(super) outputs: VecDeque<Output<H::Client>>,
}

impl<H: Host> std::fmt::Debug for Manager<H> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Manager").finish_non_exhaustive()
    }
}

impl<H: Host> Manager<H> {
    /// Creates a manager from a stored CIB, discarding its status section. If no CIB is stored, pass
    /// [`empty_cib`](crate::operation::empty_cib) and the default [`QuorateVersion`].
    pub fn new(
        settings: Settings,
        host: H,
        mut document: Document,
        quorate_version: QuorateVersion,
    ) -> Manager<H> {
        remove_status(&mut document);
        prepare_stored(&mut document);
        let checked = changes::check(&document, None);
        if let Err(error) = &checked {
            log::error!(
                "cib: the stored configuration is invalid: {error}; the next change must make it valid"
            );
        }
        Manager {
            settings,
            host,
            document: Arc::new(document),
            unpacked: OnceLock::new(),
            conforms: checked.is_ok(),
            former: None,
            own: 0,
            stable: 0,
            unstable: VecDeque::new(),
            saves: 0,
            kept: 0,
            health: Health::Well,
            held: VecDeque::new(),
            owed: VecDeque::new(),
            without_copies: BTreeSet::new(),
            disk_doubted: false,
            open: Vec::new(),
            primary: false,
            in_sync: InSync::default(),
            quorate_version,
            certified: false,
            local: Tracker::default(),
            awaited: BTreeMap::new(),
            questions: Questions::default(),
            perhaps_needless: BTreeMap::new(),
            subscribers: BTreeMap::new(),
            next_number: 1,
            in_flight: BTreeMap::new(),
            quiet_at: None,
            pings: 0,
            pinged: None,
            applied: 0,
            outputs: VecDeque::new(),
        }
    }

    /// A copy of the CIB with only its configuration section. It does not decompress the operation history.
    pub fn configuration(&self) -> Document {
        let mut copy = Document::new("cib");
        if let Some(configuration) = self.document.root().child("configuration") {
            copy.copy_subtree(copy.root_id(), configuration);
        }
        copy
    }

    /// This node's replica of the CIB. Above [`Settings::pack_above`] nodes, the first call after a change makes a copy.
    pub fn document(&self) -> &Document {
        if self.document.has_packed() {
            self.unpacked.get_or_init(|| self.whole())
        } else {
            &self.document
        }
    }

    /// The replica with nothing packed.
    pub(super) fn whole(&self) -> Arc<Document> {
        match self.document.unpacked() {
            Cow::Borrowed(_) => self.document.clone(),
            Cow::Owned(whole) => Arc::new(whole),
        }
    }

    /// The number of broadcast changes applied so far.
    pub fn applied(&self) -> u64 {
        self.applied
    }

    /// Mutable access to the [`Host`] callbacks that were passed to [`Manager::new`].
    pub fn host_mut(&mut self) -> &mut H {
        &mut self.host
    }

    /// Sets [`Settings::pack_above`]. The new value affects only resource histories that change afterwards.
    pub fn pack_above(&mut self, nodes: usize) {
        self.settings.pack_above = nodes;
    }

    /// Whether the caller may delay passing in other nodes' changes, provided that the order of inputs is preserved.
    /// True if the cluster has more than [`Settings::pack_above`] nodes, this manager is not the primary, and no local
    /// client subscribes to status changes.
    pub fn may_lag(&self) -> bool {
        self.in_sync.configured() > self.settings.pack_above && !self.primary && !self.is_watched()
    }

    /// Whether a subscriber is told of changes of the status.
    pub(super) fn is_watched(&self) -> bool {
        let mut interests = self.subscribers.values().map(|subscriber| subscriber.interest);
        interests.any(|interest| matches!(interest, Interest::Leading | Interest::All))
    }

    /// Processes one input. Drain [`Manager::poll_output`] afterwards.
    pub fn handle(&mut self, now: Now, input: Input<H::Client>) {
        match input {
            Input::Request(client, request) => self.request(now, client, request),
            Input::Delivered(sender, message) => self.delivered(now, sender, message),
            Input::DeliveredFromClient(client, mut message) => {
                if let CibPeer::Apply { number, .. } = &mut message {
                    *number = self.number(client, *number);
                }
                self.delivered(now, self.settings.node, message);
            }
            Input::Stable(messages) => {
                self.stable += messages;
                self.consider_stable(now);
            }
            Input::Group { members, left } => {
                self.give_up_on(&left);
                self.reopen_held(&left);
                self.questions.forget(&left);
                self.in_sync.take_view(&members, &left);
                self.update_in_sync(now);
            }
            Input::Ring(ring) => {
                self.in_sync.take_ring(&ring);
                self.update_in_sync(now);
            }
            Input::Disk { kept, health } => {
                (self.kept, self.health) = (kept, health);
                self.answer_held(now);
            }
            Input::Timeout => self.expire(now),
        }
        self.reconcile_local_changes(now);
    }

    /// Returns the next action for the caller to perform, if any.
    pub fn poll_output(&mut self) -> Option<Output<H::Client>> {
        self.outputs.pop_front()
    }

    /// The deadline for passing [`Input::Timeout`], on the clock of [`Now::elapsed`].
    pub fn poll_timeout(&self) -> Option<Duration> {
        self.quiet_at.into_iter().chain(self.disk_timeout()).min()
    }

    pub(super) fn emit(&mut self, output: Output<H::Client>) {
        self.outputs.push_back(output);
    }

    pub(super) fn broadcast(&mut self, message: CibPeer) {
        self.emit(Output::Broadcast(message));
    }

    pub(super) fn save(&mut self, patch: Option<SharedPatch>) {
        self.saves += 1;
        let (document, quorate_version) = (self.document.clone(), self.quorate_version);
        self.emit(Output::Save { document, patch, quorate_version });
    }

    /// Gives a request the number by which this manager finds the client that waits for it.
    pub(super) fn number(&mut self, client: H::Client, token: u64) -> u64 {
        let number = self.next_number;
        self.next_number += 1;
        if token != 0 {
            self.in_flight.insert(number, (client, token));
        }
        number
    }

    fn expire(&mut self, now: Now) {
        self.answer_held(now);
        if self.quiet_at.take_if(|at| *at <= now.elapsed).is_some() {
            self.former = None;
            if self.primary {
                self.pings += 1;
                self.broadcast(CibPeer::Ping { number: self.pings });
            }
        }
    }

    fn delivered(&mut self, now: Now, sender: NodeId, message: CibPeer) {
        let me = self.settings.node;
        self.own += u64::from(sender == me);
        match message {
            CibPeer::Apply { number, origin, updates, dry_run } => {
                if sender == me
                    && let Some((from, ring)) = self.perhaps_needless.remove(&number)
                {
                    return self.synchronise_if_needed(number, from, ring);
                }
                let (applied, saves) = (self.applied, self.saves);
                if !dry_run {
                    self.questions.change(&origin, &updates);
                }
                let result = self.apply(now, &origin, &updates, dry_run);
                if let Err(error) = &result {
                    log::debug!(
                        "cib: change by {} on {} failed: {error}",
                        origin.client,
                        origin.node_name
                    );
                }
                if sender == me {
                    self.own_change_applied(number, &result);
                    // What changes nothing rests on what is not durable yet, as the change itself does.
                    let status_only = if self.applied > applied {
                        self.saves == saves
                    } else {
                        updates.iter().all(|update| update::is_of_status(&self.document, update))
                    };
                    if result.is_err() || dry_run {
                        self.conclude(number, result.map(|()| None));
                    } else {
                        if !status_only && self.applied == applied {
                            self.note_base();
                        }
                        if !H::needs_copies(&origin) && self.in_flight.contains_key(&number) {
                            self.without_copies.insert(number);
                        }
                        self.hold(now, number, (!status_only).then_some(updates));
                    }
                }
            }
            CibPeer::SendYours { from, number, asked_by, ring } => {
                // One that is not for the ring this node knows may be for the next one.
                let group = self.in_sync.group().clone();
                let is_of_same = self.in_sync.is_in_sync_with(from);
                self.questions.ask(
                    asked_by,
                    number,
                    ring,
                    self.document.clone(),
                    is_of_same,
                    group,
                );
                if ring == self.in_sync.ring() && from == me {
                    self.send_whole(now, number, asked_by, None);
                } else if ring != self.in_sync.ring() && asked_by == me {
                    self.conclude(number, Err(CibError::NotConnected));
                }
            }
            CibPeer::Whole { document, digest, number, asked_by, only, ring, origin } => {
                let result = match only {
                    Some(node) if node != me => return,
                    _ if ring != self.in_sync.ring() => Err(CibError::NotConnected),
                    Some(_) => self.install(now, document, &digest, origin),
                    None => {
                        let which = (asked_by, number);
                        let result = self.synchronise(now, which, document, &digest, origin);
                        self.update_in_sync(now);
                        result
                    }
                };
                if asked_by == me && number != 0 {
                    self.conclude(number, result.map(|()| None));
                }
            }
            CibPeer::Ping { number } => {
                let digest = digest::on_wire(self.document.root());
                if sender == me {
                    self.pinged = Some((number, digest));
                } else {
                    self.emit(Output::Send(sender, CibPeer::Pong { number, digest }));
                }
            }
            CibPeer::Pong { number: compressed::NO_PING, .. } => self.in_sync.may_lack_cib(sender),
            CibPeer::Pong { number, digest } => self.compare(now, sender, number, &digest),
            CibPeer::Persist { .. } if sender == me => {}
            CibPeer::Persist { number } => self.persist_for(now, sender, number),
            CibPeer::Persisted { number, is_durable } => {
                self.persisted_by(now, sender, number, is_durable)
            }
        }
    }
}

fn remove_status(document: &mut Document) {
    while let Some(status) = document.root().child("status").map(Element::id) {
        document.remove(status);
    }
}

/// Gives a CIB from disk a status section and a version if it lacks them, and forgets its DC.
fn prepare_stored(document: &mut Document) {
    let root = document.root_id();
    if document.root().child("status").is_none() {
        document.append_element(root, "status");
    }
    document.remove_attribute(root, "dc-uuid");
    for name in CibVersion::ATTRIBUTES {
        if document.root().attribute(name).is_none() {
            document.set_attribute(root, name, "0");
        }
    }
}
