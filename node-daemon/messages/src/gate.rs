//! The start gate's part in the messaging layer.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use cluster_tenure::{
    Claim, Holder, Output, Refusal, Replica, Request, Requires, Role, Stamp, State, StoredClaims,
    Summary,
};
use cluster_types::log;

use crate::tenure::{HolderListing, TenureRequest};
use crate::{
    Address, Addressed, Body, Envelope, ExecutorPlace, Membership, NodeId, NodeName, Now,
    SubsystemId, Target, ToController, ToExecutor, ToFencer, ToMessaging, decode, encode,
};

/// What the messaging layer has to do for a [`StartGate`], in sequence.
#[derive(Debug)]
pub enum GateOutput {
    /// Deliver this like any other envelope.
    Deliver(Box<Envelope>),
    /// Pass a message to [`StartGate::receive`] on all members, including this one, in one total order.
    Broadcast {
        /// The message.
        bytes: Vec<u8>,
        /// Whether to deliver it only when all members have it, or after [`StartGate::suspend`].
        is_safe: bool,
    },
    /// Save this for [`StartGate::new`]. It must survive a restart of the process, and should not survive a reboot.
    Store(Vec<u8>),
    /// The node must stop, for this reason.
    Failed(String),
}

/// Whether this node may start tasks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TaskLeaseState {
    /// It has a lease, and those of all absent nodes have ended.
    Held,
    /// That is about to be so. Requests wait.
    Awaited,
    /// Requests are refused.
    Missing,
}

/// Keeps the executor from starting a resource that may still run on another node.
///
/// The messaging layer of each node runs one, and gives it the envelopes that local subsystems address to
/// [`SubsystemId::Messaging`]. Drain [`StartGate::poll_output`] after each call. There are no timers.
#[derive(Debug)]
pub struct StartGate {
    me: NodeId,
    replica: Replica,
    membership: Membership,
    /// The nodes of the CIB, which may have left the node list.
    listed: Vec<NodeName>,
    attached: BTreeSet<SubsystemId>,
    /// The transition keys of open requests, by id.
    requests: BTreeMap<u64, String>,
    last_request: u64,
    /// The controller's latest `Sync`.
    sync: Option<u64>,
    reported: Summary,
    discarded_confirmations: Vec<NodeId>,
    task_lease: TaskLeaseState,
    /// Requests that wait for it, with their transition keys.
    waiting_tasks: Vec<(String, Request)>,
    progress: Stamp,
    /// Something happened since the replica's outputs were last taken.
    is_dirty: bool,
    outputs: VecDeque<GateOutput>,
}

impl StartGate {
    /// The gate of node `me`. `stored` is the last [`GateOutput::Store`] since the host booted, or empty.
    pub fn new(me: NodeId, stored: &[u8]) -> StartGate {
        let claims = decode(stored).unwrap_or_else(|error| {
            if !stored.is_empty() {
                log::error!(
                    "messaging: failed to read this node's stored claims: {error}; \
                     resources that it left running are unknown until they are probed"
                );
            }
            StoredClaims::default()
        });
        let (members, configured) = Default::default();
        StartGate {
            me,
            replica: Replica::new(me, &[], claims),
            membership: Membership {
                sequence: 0,
                members,
                quorate: false,
                settled: false,
                configured,
            },
            listed: Vec::new(),
            attached: BTreeSet::new(),
            requests: BTreeMap::new(),
            last_request: 0,
            sync: None,
            reported: Summary::default(),
            discarded_confirmations: Vec::new(),
            task_lease: TaskLeaseState::Missing,
            waiting_tasks: Vec::new(),
            progress: Stamp::default(),
            is_dirty: false,
            outputs: VecDeque::new(),
        }
    }

    /// Sets when this node last entered a membership with other nodes before this process started, as [`Now::wall`];
    /// zero if never. Without it, a node that was confirmed, fenced or shut down before this one brought quorum is
    /// fenced again.
    pub fn set_last_membership(&mut self, wall: Duration) {
        self.replica.set_forgotten(wall);
    }

    /// Reports that a local subsystem has started, before it gets any other envelope.
    pub fn attach(&mut self, subsystem: SubsystemId) {
        self.attached.insert(subsystem);
        match subsystem {
            SubsystemId::Controller => {
                self.sync = None;
                self.notify(ToController::Tenures(self.reported.clone()));
            }
            SubsystemId::Fencer => self.notify(ToFencer::Tenures(self.reported.clone())),
            SubsystemId::Executor => self.notify(ToExecutor::Progress(self.progress)),
            _ => {}
        }
    }

    /// Reports that a local subsystem has exited.
    pub fn detach(&mut self, subsystem: SubsystemId) {
        self.attached.remove(&subsystem);
    }

    /// Reports that a membership change has begun, so broadcasts may no longer reach all members.
    pub fn suspend(&mut self) {
        self.replica.suspend();
        self.task_lease = TaskLeaseState::Awaited;
        for (key, _) in std::mem::take(&mut self.waiting_tasks) {
            self.notify(ToExecutor::Decided { key, refusal: Some(Refusal::MembershipChanged) });
        }
    }

    /// Takes the state of the lease in the current ring. Until then, tasks are refused.
    pub fn set_task_lease(&mut self, state: TaskLeaseState) {
        if std::mem::replace(&mut self.task_lease, state) == state {
            return;
        }
        if state == TaskLeaseState::Held && self.membership.members.first() == Some(&self.me) {
            self.replica.release_expired_tasks();
        }
        for (key, request) in std::mem::take(&mut self.waiting_tasks) {
            self.claim(key, request);
        }
        self.is_dirty = true;
    }

    /// See [`Replica::may_run_task`].
    pub fn may_run_task(&self, node: NodeId) -> bool {
        self.replica.may_run_task(node)
    }

    /// No grant so far has a higher fencing token.
    pub fn last_token(&self) -> u64 {
        self.replica.table().stamp().number().unwrap_or(u64::MAX)
    }

    /// Reports the nodes whose gates get the broadcasts from here on in their order. `ring` must increase on each node,
    /// even across restarts; while it is unchanged, nodes may only be added. Follow it with
    /// [`StartGate::set_membership`].
    pub fn install(&mut self, now: Now, ring: u64, group: &[NodeId]) {
        self.replica.set_time(now.wall);
        self.replica.install(ring, group);
        self.is_dirty = true;
    }

    /// Takes each [`Membership`] that the subsystems get.
    pub fn set_membership(&mut self, membership: &Membership) {
        if self.membership != *membership {
            self.membership = membership.clone();
        }
        let nodes = Vec::from_iter(membership.configured.iter().map(|node| node.id));
        self.replica.set_nodes(&nodes);
        self.replica.set_quorate(membership.settled && membership.quorate);
        self.is_dirty = true;
    }

    /// Takes a [`GateOutput::Broadcast`].
    pub fn receive(&mut self, from: NodeId, bytes: &[u8]) {
        match decode(bytes) {
            Ok(message) => self.replica.receive(from, message),
            Err(error) => log::error!("messaging: ignoring claims from node {from}: {error}"),
        }
        self.is_dirty = true;
    }

    /// Takes a message of a local subsystem.
    pub fn handle_message(&mut self, now: Now, message: ToMessaging) {
        match message {
            ToMessaging::Tenure(request) => {
                self.replica.set_time(now.wall);
                self.is_dirty = true;
                self.request(request);
            }
            ToMessaging::ListedNodes(nodes) => self.listed = nodes,
            ToMessaging::Events(_) => {}
        }
    }

    fn request(&mut self, request: TenureRequest) {
        match request {
            TenureRequest::Claim { key, place, resource, action, terms } => {
                let named = |name: &str| Some(self.holder_named(name));
                self.claim(key, action.request(self.holder_at(place), &resource, terms, named));
            }
            TenureRequest::Result { place, resource, observed, released, began } => {
                let holder = self.holder_at(place);
                for role in observed {
                    self.replica.observe(holder.clone(), Claim::new(&*resource, role));
                }
                for role in released {
                    self.replica.release(holder.clone(), Claim::new(&*resource, role), began);
                }
            }
            TenureRequest::Arrived { target, resource } => {
                self.replica.arrived(self.holder_named(&target), Claim::active(resource));
            }
            TenureRequest::Machine { remote, machine } => self.replica.connect(remote, machine),
            TenureRequest::Open => self.replica.open(),
            TenureRequest::Close { only_if_idle: true } => self.replica.close_if_idle(),
            TenureRequest::Close { only_if_idle: false } => self.replica.close(),
            TenureRequest::Fenced(ticket) => self.replica.fenced(ticket),
            TenureRequest::Confirmed(ticket) => self.replica.confirm(&ticket),
            TenureRequest::Vouch { node, is_open } => self.replica.vouch(node, is_open),
            TenureRequest::Purge(node) => self.purge(node),
            TenureRequest::Revoke { node, resource } => self.revoke(&node, &resource),
            TenureRequest::Sync(token) => self.sync = Some(token),
            TenureRequest::Reserved => {}
        }
    }

    fn claim(&mut self, key: String, mut request: Request) {
        if !self.membership.settled {
            let refusal = Some(Refusal::MembershipChanged);
            return self.notify(ToExecutor::Decided { key, refusal });
        }
        if request.claim.task_id().is_some() {
            // Whatever the DC has asked for.
            (request.requires, request.needs_quorum) = (Requires::Nothing, true);
            match self.task_lease {
                TaskLeaseState::Held => {}
                TaskLeaseState::Awaited => return self.waiting_tasks.push((key, request)),
                TaskLeaseState::Missing => {
                    return self
                        .notify(ToExecutor::Decided { key, refusal: Some(Refusal::NoQuorum) });
                }
            }
        }
        self.last_request += 1;
        self.requests.insert(self.last_request, key);
        self.replica.request(self.last_request, request);
    }

    fn purge(&mut self, node: NodeId) {
        if !self.replica.purge(node) {
            let name = self.name_of(node);
            log::warn!(
                "messaging: {name} was purged, but is still in the node list and may run resources; \
                 they start elsewhere only after fencing or `stonith_admin --confirm {name}`"
            );
        }
    }

    fn revoke(&mut self, node: &str, resource: &str) {
        log::warn!("messaging: forcing the release of all claims of {node} on {resource}");
        let holder = self.holder_named(node);
        for role in [Role::Active, Role::Promoted, Role::Migrating] {
            self.replica.revoke(holder.clone(), Claim::new(resource, role));
        }
        self.replica.revoke(holder.clone(), Claim::task(resource));
        if let Holder::Node(node) = holder {
            self.deliver(Target::All(SubsystemId::Controller), ToController::ClaimsRevoked(node));
        }
    }

    fn holder_at(&self, place: ExecutorPlace) -> Holder {
        match place {
            ExecutorPlace::Here => Holder::Node(self.me),
            ExecutorPlace::Remote(name) => Holder::Remote(name),
        }
    }

    fn names(&self) -> impl Iterator<Item = &NodeName> {
        self.membership.configured.iter().chain(&self.listed)
    }

    fn holder_named(&self, name: &str) -> Holder {
        crate::tenure::holder_named(self.names(), name)
    }

    fn name_of(&self, id: NodeId) -> String {
        self.names()
            .find(|node| node.id == id)
            .map_or_else(|| id.to_string(), |node| node.name.clone())
    }

    /// The next thing to do.
    pub fn poll_output(&mut self) -> Option<GateOutput> {
        if std::mem::take(&mut self.is_dirty) {
            self.drain_replica();
        }
        self.outputs.pop_front()
    }

    fn drain_replica(&mut self) {
        // Before any grant: an operation that is queued after the start may release its claim.
        let progress = self.replica.local_stamp();
        if std::mem::replace(&mut self.progress, progress) != progress
            && self.attached.contains(&SubsystemId::Executor)
        {
            self.notify(ToExecutor::Progress(progress));
        }
        let failed = |error| GateOutput::Failed(format!("failed to encode claims: {error}"));
        while let Some(output) = self.replica.poll_output() {
            match output {
                Output::Store(claims) => {
                    self.outputs.push_back(encode(&claims).map_or_else(failed, GateOutput::Store))
                }
                Output::Send(message) => {
                    self.outputs.push_back(encode(&message).map_or_else(failed, |bytes| {
                        GateOutput::Broadcast { bytes, is_safe: message.needs_safe_delivery() }
                    }))
                }
                Output::Granted(id) => self.decided(id, None),
                Output::Refused(id, refusal) => self.decided(id, Some(refusal)),
                _ => {}
            }
        }
        if self.replica.is_merged() {
            self.report_tenures();
        }
        if self.replica.is_idle() {
            self.log_discarded_confirmations();
            if let Some(token) = self.sync.take() {
                self.notify(ToController::Synced(token));
            }
        }
    }

    fn log_discarded_confirmations(&mut self) {
        let nodes = self.replica.discarded_confirmations();
        for node in nodes.iter().filter(|node| !self.discarded_confirmations.contains(node)) {
            let name = self.name_of(*node);
            log::warn!(
                "messaging: {name} was confirmed down before quorum, but may have run since; \
                 if it is still off, repeat `stonith_admin --confirm {name}`"
            );
        }
        self.discarded_confirmations = nodes;
    }

    fn report_tenures(&mut self) {
        let summary = self.replica.summary();
        if summary != self.reported {
            if self.attached.contains(&SubsystemId::Fencer) {
                self.notify(ToFencer::Tenures(summary.clone()));
            }
            if self.attached.contains(&SubsystemId::Controller) {
                self.notify(ToController::Tenures(summary.clone()));
            }
            self.reported = summary;
        }
    }

    fn decided(&mut self, id: u64, mut refusal: Option<Refusal>) {
        if let Some(Refusal::Held { claim, .. }) = &mut refusal {
            *claim = by_id(claim);
        }
        if let Some(key) = self.requests.remove(&id) {
            self.notify(ToExecutor::Decided { key, refusal });
        }
    }

    fn notify<M: Addressed>(&mut self, message: M) {
        self.deliver(Target::Here(M::RECEIVER), message);
    }

    fn deliver(&mut self, to: Target, message: impl Into<Body>) {
        let body = message.into();
        let from = Address { node: self.me, subsystem: SubsystemId::Messaging };
        self.outputs.push_back(GateOutput::Deliver(Box::new(Envelope { from, to, body })));
    }

    /// Whether [`StartGate::poll_output`] may return something.
    pub fn has_work(&self) -> bool {
        self.is_dirty || !self.outputs.is_empty()
    }

    /// Whether all requests of this node have been applied.
    pub fn is_synced(&self) -> bool {
        self.replica.is_idle()
    }

    /// Whether this node's tenure is open.
    pub fn is_open(&self) -> bool {
        self.replica.table().state(self.me) == State::Open
    }

    /// A node that was not listed until now and has no vote has never had quorum, so it runs nothing and needs no
    /// fencing.
    pub fn expect_newcomer(&mut self, node: NodeId) {
        if self.replica.table().state(node) == State::Unknown {
            self.replica.vouch(node, false);
            self.is_dirty = true;
        }
    }

    /// All tenures and claims as this node has them.
    pub fn listing(&self) -> Vec<HolderListing> {
        let (configured, summary) = (self.membership.configured.iter(), self.replica.summary());
        let mut claims: BTreeMap<Holder, Vec<Claim>> =
            configured.map(|node| (Holder::Node(node.id), Vec::new())).collect();
        for (holder, claim) in self.replica.table().claims() {
            claims.entry(holder.clone()).or_default().push(by_id(claim));
        }
        let row = |(holder, claims): (Holder, Vec<Claim>)| match holder {
            Holder::Node(node) => {
                let tenure = Some((summary.state(node), self.membership.members.contains(&node)));
                HolderListing { name: self.name_of(node), tenure, claims }
            }
            remote => HolderListing { name: remote.to_string(), tenure: None, claims },
        };
        claims.into_iter().map(row).collect()
    }
}

/// The other subsystems know a task by its id.
fn by_id(claim: &Claim) -> Claim {
    claim.task_id().map_or_else(|| claim.clone(), Claim::active)
}
