//! This node's replica of tenures and claims: its process group, and the requests of the other subsystems.
//!
//! It lives here because messaging outlives the crash of every other subsystem. A member of the ring that is not in the
//! group runs an older release and requests no claims, so claims are then recorded but not enforced.

use std::collections::{BTreeMap, VecDeque};
use std::io;

use bytes::Bytes;
use cluster_mailbox::tenure::{
    GatedAction, HolderListing, Listing, TenureEvent, TenureRequest, Terms,
};
use cluster_mailbox::{
    Address, Envelope, ExecutorPlace, Extension, NodeId, Room, Target, decode, encode,
};
use cluster_tenure::{
    Claim, Holder, Output, Refusal, Replica, Request, Role, Stamp, State, StoredClaims, Summary,
};
use cpg::protocol::{Configuration, ConfigurationKind};

use super::{Messaging, split};

type Store = Box<dyn FnMut(&[u8]) -> io::Result<()> + Send>;

pub(super) struct Tenures {
    replica: Replica,
    store: Option<Store>,
    /// Pieces of the replica's messages that wait for the ring.
    pub outbox: VecDeque<Bytes>,
    /// The sequence number and members of the ring; `None` between two rings.
    ring: Option<(u64, Vec<NodeId>)>,
    pub group: Vec<NodeId>,
    /// Members of the last ring with a quorum result that are not in the group.
    not_upgraded: Vec<NodeId>,
    /// The transition keys of open requests, by id.
    requests: BTreeMap<u64, String>,
    last_request: u64,
    /// The latest `Sync` of each subsystem.
    syncs: BTreeMap<Room, u64>,
    reported: Summary,
    progress: Stamp,
    /// Something happened since the replica's outputs were last taken.
    is_dirty: bool,
}

impl Tenures {
    pub fn new(me: NodeId) -> Tenures {
        Tenures {
            replica: Replica::new(me, &[], StoredClaims::default()),
            store: None,
            outbox: VecDeque::new(),
            ring: None,
            group: Vec::new(),
            not_upgraded: Vec::new(),
            requests: BTreeMap::new(),
            last_request: 0,
            syncs: BTreeMap::new(),
            reported: Summary::default(),
            progress: Stamp::default(),
            is_dirty: false,
        }
    }

    pub fn is_waiting(&self) -> bool {
        self.is_dirty || !self.outbox.is_empty()
    }
}

impl Messaging {
    /// Keeps this node's claims across a restart of messaging. `stored` is what `store` was last given since the machine
    /// booted, or empty. `store` must not wait for a disk.
    #[must_use]
    pub fn with_stored_claims(
        mut self,
        stored: &[u8],
        store: impl FnMut(&[u8]) -> io::Result<()> + Send + 'static,
    ) -> Messaging {
        match decode(stored) {
            Ok(claims) => self.tenures.replica = Replica::new(self.me, &[], claims),
            Err(_) if stored.is_empty() => {}
            Err(error) => log::error!(
                "messaging: failed to read this node's stored claims: {error}; \
                 resources that it left running are unknown until they are probed"
            ),
        }
        self.tenures.store = Some(Box::new(store));
        self
    }

    pub(super) fn greet_with_tenures(&mut self, room: Room) {
        self.tenures.syncs.remove(&room);
        match room {
            Room::Controller | Room::Fencer => {
                self.tell(room, TenureEvent::Tenures(self.tenures.reported.clone()));
            }
            Room::Executor => self.tell(room, TenureEvent::Progress(self.tenures.progress)),
            _ => {}
        }
    }

    pub(super) fn tenure_ring_changed(&mut self, configuration: &Configuration) {
        let members: Vec<NodeId> = configuration.members.iter().map(|id| (*id).into()).collect();
        if configuration.kind == ConfigurationKind::Transitional {
            self.tenures.group.retain(|node| members.contains(node));
            self.tenures.ring = None;
            self.tenures.replica.suspend();
        } else {
            self.tenures.ring = Some((configuration.ring.sequence, members));
            self.install_view();
        }
    }

    pub(super) fn tenure_group_changed(&mut self, members: Vec<NodeId>) {
        self.tenures.group = members;
        self.install_view();
    }

    fn install_view(&mut self) {
        let Tenures { replica, ring, group, .. } = &mut self.tenures;
        if let Some((ring, members)) = ring.as_ref().filter(|_| group.contains(&self.me)) {
            group.retain(|node| members.contains(node));
            replica.install(*ring, group);
            self.update_tenure_quorum();
        }
    }

    /// Follows a change of `self.membership`.
    pub(super) fn update_tenure_quorum(&mut self) {
        let membership = &self.membership;
        // Nodes join the group before they vote, so it is complete once quorum is known.
        if membership.settled {
            let mut old = membership.members.clone();
            old.retain(|node| !self.tenures.group.contains(node));
            if old != self.tenures.not_upgraded {
                self.log_gate(&old);
                self.tenures.not_upgraded = old;
            }
        }
        let nodes = self.configured.iter().map(|node| node.id);
        let nodes: Vec<_> = nodes.filter(|id| !self.tenures.not_upgraded.contains(id)).collect();
        self.tenures.replica.set_nodes(&nodes);
        self.tenures.replica.set_quorate(self.membership.settled && self.membership.quorate);
        self.tenures.is_dirty = true;
    }

    /// A node that was not listed until now and has no vote has never had quorum, so it runs nothing and needs no
    /// fencing.
    pub(super) fn expect_newcomer(&mut self, node: NodeId) {
        if self.tenures.replica.table().state(node) == State::Unknown {
            self.tenures.replica.vouch(node, false);
            self.tenures.is_dirty = true;
        }
    }

    pub(super) fn runs_older_release(&self, node: NodeId) -> bool {
        self.tenures.not_upgraded.contains(&node)
    }

    fn log_gate(&self, not_upgraded: &[NodeId]) {
        if not_upgraded.is_empty() {
            return log::info!("messaging: the start gate is on: all members enforce claims");
        }
        log::warn!(
            "messaging: the start gate is off until all nodes are upgraded (older release on {})",
            self.names_of(not_upgraded).join(", ")
        );
    }

    fn names_of(&self, nodes: &[NodeId]) -> Vec<String> {
        nodes.iter().map(|node| self.name_of(node.get())).collect()
    }

    pub(super) fn tenure_received(&mut self, from: NodeId, piece: &[u8]) {
        let Some(bytes) = self.fragments.accept(Room::Messaging, from, piece) else { return };
        match decode(&bytes) {
            Ok(message) => self.tenures.replica.receive(from, message),
            Err(error) => log::error!("messaging: ignoring claims from node {from}: {error}"),
        }
        self.tenures.is_dirty = true;
    }

    pub(super) fn tenure_request(&mut self, from: Room, request: TenureRequest) {
        self.tenures.is_dirty = true;
        match request {
            TenureRequest::Claim { key, place, resource, action, terms } => {
                let request = self.claim_request(place, resource, action, terms);
                self.claim(key, request);
            }
            TenureRequest::Result { place, resource, observed, released, began } => {
                let (holder, replica) = (self.holder_at(place), &mut self.tenures.replica);
                for role in observed {
                    replica.observe(holder.clone(), Claim::new(&*resource, role));
                }
                for role in released {
                    replica.release(holder.clone(), Claim::new(&*resource, role), began);
                }
            }
            // An older target would never release the claim.
            TenureRequest::Arrived { target, resource } if self.tenures.not_upgraded.is_empty() => {
                let target = self.holder_named(target);
                self.tenures.replica.arrived(target, Claim::active(resource));
            }
            TenureRequest::Machine { remote, machine } => {
                self.tenures.replica.set_machine(remote, machine);
            }
            TenureRequest::Open => self.tenures.replica.open(),
            TenureRequest::Close { only_if_idle: true } => self.tenures.replica.close_if_idle(),
            TenureRequest::Close { only_if_idle: false } => self.tenures.replica.close(),
            TenureRequest::Fenced(ticket) => self.tenures.replica.fenced(ticket),
            TenureRequest::Vouch { node, is_open } => self.tenures.replica.vouch(node, is_open),
            TenureRequest::Revoke { node, resource } => self.revoke(node, &resource),
            TenureRequest::Sync(token) => _ = self.tenures.syncs.insert(from, token),
            TenureRequest::List => self.tell(from, TenureEvent::Listing(self.listing())),
            _ => {}
        }
    }

    fn revoke(&mut self, node: String, resource: &str) {
        log::warn!("messaging: forcing the release of all claims of {node} on {resource}");
        let holder = self.holder_named(node);
        for role in [Role::Active, Role::Promoted, Role::Migrating] {
            self.tenures.replica.revoke(holder.clone(), Claim::new(resource, role));
        }
        if let Holder::Node(node) = holder {
            let from = Address { node: self.me, room: Room::Messaging };
            let body = Extension::ClaimsRevoked(node).into();
            self.send(&Envelope { from, to: Target::All(Room::Controller), body });
        }
    }

    fn holder_at(&self, place: ExecutorPlace) -> Holder {
        match place {
            ExecutorPlace::Here => Holder::Node(self.me),
            ExecutorPlace::Remote(name) => Holder::Remote(name),
        }
    }

    fn holder_named(&self, name: String) -> Holder {
        let node = self.configured.iter().find(|node| node.name.eq_ignore_ascii_case(&name));
        node.map_or(Holder::Remote(name), |node| Holder::Node(node.id))
    }

    fn claim_request(
        &self,
        place: ExecutorPlace,
        resource: String,
        action: GatedAction,
        terms: Terms,
    ) -> Request {
        let mut request = Request::new(self.holder_at(place), Claim::new(resource, action.role()));
        request.limit = terms.limit;
        request.requires = terms.requires;
        request.needs_quorum = terms.needs_quorum;
        match action {
            GatedAction::Start | GatedAction::Promote => request,
            GatedAction::MigrateTo(target) => request.migrating_to(self.holder_named(target)),
            GatedAction::MigrateFrom(source) => request.migrating_from(self.holder_named(source)),
        }
    }

    fn claim(&mut self, key: String, request: Request) {
        let refusal = if !self.membership.settled {
            Some(Refusal::MembershipChanged)
        } else if self.tenures.not_upgraded.is_empty() {
            self.tenures.last_request += 1;
            self.tenures.requests.insert(self.tenures.last_request, key);
            return self.tenures.replica.request(self.tenures.last_request, request);
        } else {
            self.tenures.replica.observe(request.holder, request.claim);
            None
        };
        self.tell(Room::Executor, TenureEvent::Decided { key, refusal });
    }

    /// Carries out the replica's outputs, and reports what has changed.
    pub(super) fn drain_tenures(&mut self) {
        if !std::mem::take(&mut self.tenures.is_dirty) {
            return;
        }
        // Before any grant: an operation that is queued after the start may release its claim.
        let progress = self.tenures.replica.local_stamp();
        if std::mem::replace(&mut self.tenures.progress, progress) != progress {
            self.tell_if_attached(Room::Executor, TenureEvent::Progress(progress));
        }
        while let Some(output) = self.tenures.replica.poll_output() {
            match output {
                Output::Store(claims) => self.store_claims(&claims),
                Output::Send(message) => match encode(&message) {
                    Ok(bytes) => self.tenures.outbox.extend(split(bytes)),
                    Err(error) => self.failed = Some(format!("failed to send claims: {error}")),
                },
                Output::Granted(id) => self.decided(id, None),
                Output::Refused(id, refusal) => self.decided(id, Some(refusal)),
                _ => {}
            }
        }
        if self.tenures.replica.is_merged() {
            self.report_tenures();
        }
        if self.tenures.replica.is_idle() {
            for (room, token) in std::mem::take(&mut self.tenures.syncs) {
                self.tell(room, TenureEvent::Synced(token));
            }
        }
    }

    fn report_tenures(&mut self) {
        let summary = self.tenures.replica.summary();
        if summary != self.tenures.reported {
            for room in [Room::Fencer, Room::Controller] {
                self.tell_if_attached(room, TenureEvent::Tenures(summary.clone()));
            }
            self.tenures.reported = summary;
        }
    }

    fn tell_if_attached(&mut self, room: Room, event: TenureEvent) {
        if self.attached.contains(&room) {
            self.tell(room, event);
        }
    }

    fn decided(&mut self, id: u64, refusal: Option<Refusal>) {
        if let Some(key) = self.tenures.requests.remove(&id) {
            self.tell(Room::Executor, TenureEvent::Decided { key, refusal });
        }
    }

    fn store_claims(&mut self, claims: &StoredClaims) {
        let Some(store) = &mut self.tenures.store else { return };
        if let Err(error) = encode(claims).map_err(io::Error::other).and_then(|bytes| store(&bytes))
        {
            log::error!(
                "messaging: failed to store this node's claims: {error}; \
                 after a restart without a reboot, only probes will find what it runs"
            );
        }
    }

    /// All tenures and claims as this node has them.
    #[doc(hidden)]
    pub fn listing(&self) -> Listing {
        let table = self.tenures.replica.table();
        let mut claims: BTreeMap<Holder, Vec<Claim>> =
            self.configured.iter().map(|node| (Holder::Node(node.id), Vec::new())).collect();
        for (holder, claim) in table.claims() {
            claims.entry(holder.clone()).or_default().push(claim.clone());
        }
        let row = |(holder, claims): (Holder, Vec<Claim>)| match holder {
            Holder::Node(node) => {
                let tenure = Some((table.state(node), self.membership.members.contains(&node)));
                HolderListing { name: self.name_of(node.get()), tenure, claims }
            }
            remote => HolderListing { name: remote.to_string(), tenure: None, claims },
        };
        let holders = claims.into_iter().map(row).collect();
        Listing { not_upgraded: self.names_of(&self.tenures.not_upgraded), holders }
    }
}
