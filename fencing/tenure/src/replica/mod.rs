//! One node's replica of the [`Table`] that records which node may run which resource. The `views` submodule handles
//! membership changes, and `changes` applies broadcast updates.

mod changes;
mod departures;
mod remotes;
mod tasks;
mod views;

use std::collections::{BTreeMap, VecDeque};

use cluster_types::NodeId;

use crate::claim::{Claim, Holder, Refusal, Request};
use crate::message::{Change, Content, Message};
use crate::rule::Rule;
use crate::summary::Summary;
use crate::table::{Entry, Stamp, State, StoredClaims, Table, Ticket};

use departures::Departures;
use remotes::Remotes;
use views::View;

/// An action that the caller must perform for a [`Replica`].
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Output {
    /// Save the list of resources that this node may be running, and pass it to [`Replica::new`] after a process
    /// restart. It need not survive a reboot or power loss.
    Store(StoredClaims),
    /// Broadcast this message to all members, including this node.
    Send(Message),
    /// The [`Replica::request`] with this id was granted, so the resource agent may be run.
    Granted(u64),
    /// The [`Replica::request`] with this id was refused for the given reason.
    Refused(u64, Refusal),
}

/// A grant that the caller has not been given yet.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
struct Grant {
    request: Request,
    at: Stamp,
    /// To be revoked if the request is refused after all.
    new_claims: Vec<(Holder, Claim)>,
}

/// One node's replica of the [`Table`] that records which node may run which resource. Replicas stay consistent through
/// group messaging with extended virtual synchrony.
///
/// The transport must deliver messages in one total order with the *safe* guarantee: a message reaches
/// [`Replica::receive`] only when all members have it, or after [`Replica::suspend`]. After every call, drain
/// [`Replica::poll_output`] and perform the outputs in sequence. There are no timers. Each call queues at most one
/// change, which stays queued until it is delivered.
///
/// ```
/// use cluster_tenure::{Claim, Holder, NodeId, Output, Replica, Request, StoredClaims};
///
/// let me = NodeId::new(1).unwrap();
/// let mut replica = Replica::new(me, &[me], StoredClaims::default());
/// replica.install(4, &[me]);
/// replica.set_quorate(true);
/// replica.open();
/// replica.request(7, Request::new(Holder::Node(me), Claim::active("db")));
/// let mut granted = Vec::new();
/// while let Some(output) = replica.poll_output() {
///     match output {
///         Output::Send(message) => replica.receive(me, message), // a group of one
///         Output::Granted(id) => granted.push(id),
///         _ => {}
///     }
/// }
/// assert_eq!(granted, [7]);
/// ```
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Replica {
    me: NodeId,
    nodes: Vec<NodeId>,
    table: Table,
    view: Option<View>,
    is_quorate: bool,
    /// This node's tenure was open in a quorate view that passed the barrier. No view without this node can pass it
    /// before that tenure ends, so the table misses no grant. Any other replica may have missed a whole tenure.
    is_current: bool,
    /// The same, if unknown nodes run nothing, as `startup-fencing=false` assumes.
    is_assumed_current: bool,
    /// Nodes that restarted with an open tenure and have not opened or closed one since, with their new tenure.
    interrupted: BTreeMap<NodeId, Stamp>,
    departures: Departures,
    remotes: Remotes,
    /// When the view began or last gained quorum. The target of an older ticket may have begun a tenure unseen.
    epoch: Stamp,
    /// This node's undelivered changes, of which the first `sent` were sent in this view.
    pending: VecDeque<Change>,
    sent: usize,
    /// Migrations that wait for their target to accept.
    unaccepted: BTreeMap<u64, Grant>,
    /// Claims of absent nodes to which this node has migrated a resource.
    unstored: Vec<(NodeId, Claim)>,
    stored: StoredClaims,
    /// The version of this node's entry that `stored` was compared with.
    stored_version: Stamp,
    outputs: VecDeque<Output>,
}

impl Replica {
    /// Creates the replica for node `me`. `nodes` lists all configured nodes, and `stored` is the last
    /// [`Output::Store`] value since the host booted. The node may not start resources until [`Replica::open`] is
    /// called.
    pub fn new(me: NodeId, nodes: &[NodeId], stored: StoredClaims) -> Replica {
        let stored = if Rule::Restore.applies() { stored } else { StoredClaims::default() };
        let mut table = Table::default();
        table.entries.insert(Holder::Node(me), Entry::restored(stored.clone()));
        Replica {
            me,
            nodes: nodes.to_vec(),
            table,
            view: None,
            is_quorate: false,
            is_current: false,
            is_assumed_current: false,
            interrupted: BTreeMap::new(),
            departures: Departures::default(),
            remotes: Remotes::default(),
            epoch: Stamp::default(),
            pending: VecDeque::new(),
            sent: 0,
            unaccepted: BTreeMap::new(),
            unstored: Vec::new(),
            stored,
            stored_version: Stamp::default(),
            outputs: VecDeque::new(),
        }
    }

    /// This node's copy of the table of node states and resource claims. Its [`Table::stamp`] provides the `began`
    /// argument of [`Replica::release`].
    pub fn table(&self) -> &Table {
        &self.table
    }

    /// Returns a snapshot of every node's [state](crate::State). Call [`Summary::ticket`] on the snapshot before
    /// fencing a node. A node that has restarted without a clean shutdown still counts as open.
    pub fn summary(&self) -> Summary {
        let members = self.view.as_ref().map(|view| view.members.clone()).unwrap_or_default();
        let mut summary = Summary { members, epoch: self.epoch, ..Summary::default() };
        for (holder, entry) in &self.table.entries {
            match holder {
                Holder::Node(node) => {
                    _ = summary.tenures.insert(*node, (self.state_in(*node, entry), entry.tenure))
                }
                Holder::Remote(_) => summary.remotes = summary.remotes.max(entry.version),
            }
        }
        summary
    }

    /// The position of the latest change to the resource claims of this node or of any remote node. It can replace
    /// [`Table::stamp`] as the `began` argument of [`Replica::release`], and changes less often.
    pub fn local_stamp(&self) -> Stamp {
        let entries = self.table.entries.iter().filter(|(holder, _)| self.acts_for(holder));
        entries.map(|(_, entry)| entry.version).max().unwrap_or_default()
    }

    /// Whether all members have exchanged their copies of the [`Table`] since the last membership change.
    pub fn is_merged(&self) -> bool {
        self.view.as_ref().is_some_and(|view| view.is_merged() && view.is_stable)
    }

    /// Whether this replica is up to date: it was in a quorate partition with all absent nodes fenced or cleanly
    /// stopped, and has missed no granted request since. If no replica is up to date, the resources on remote nodes are
    /// unknown, and those nodes must be probed or fenced first.
    pub fn is_current(&self) -> bool {
        self.is_current
    }

    /// Whether the members have exchanged their state since the last membership change, and every change submitted by
    /// this node has been applied.
    pub fn is_idle(&self) -> bool {
        self.is_merged() && self.pending.is_empty()
    }

    /// Allows this node to start resources, by opening its [tenure](crate::State). Has no effect if the tenure is
    /// already open.
    pub fn open(&mut self) {
        if !(self.is_idle() && self.is_current && self.state(self.me) == State::Open) {
            self.submit(Change::Open);
        }
    }

    /// Announces that this node will start no more resources (closes its [tenure](crate::State)). Resources that it
    /// still runs stay claimed. Once [`Replica::is_idle`] is true, the node can leave without being fenced.
    pub fn close(&mut self) {
        self.submit(Change::Close { only_if_idle: false });
    }

    /// Calls [`Replica::close`] if this node holds no claim, except for tasks.
    pub fn close_if_idle(&mut self) {
        self.submit(Change::Close { only_if_idle: true });
    }

    /// Reports that a live migration to `target` succeeded. Call it before releasing
    /// [`Role::Migrating`](crate::Role::Migrating). The target may have been fenced and rebooted before the resource
    /// arrived, so the resource is recorded as running there again. If the target is absent, earlier fencing results no
    /// longer count for it.
    pub fn arrived(&mut self, target: Holder, claim: Claim) {
        self.submit(Change::Arrived { target, claim });
    }

    /// Requests permission to run a resource on this node or on a remote node. Exactly one [`Output::Granted`] or
    /// [`Output::Refused`] with the same `id` follows.
    pub fn request(&mut self, id: u64, request: Request) {
        match (&request.holder, self.view.as_ref().is_some_and(|view| view.is_stable)) {
            (Holder::Node(node), _) if *node != self.me => {
                self.outputs.push_back(Output::Refused(id, Refusal::NotOpen(*node)));
            }
            (_, true) => self.submit(Change::Request { id, request }),
            (_, false) => self.outputs.push_back(Output::Refused(id, Refusal::MembershipChanged)),
        }
    }

    /// Records that a probe found a resource running on `holder`; see [`Table::observe`]. Nothing is broadcast if this
    /// is already recorded.
    pub fn observe(&mut self, holder: Holder, claim: Claim) {
        if self.table.held(&holder, &claim).is_none() || self.is_in_doubt(&claim) {
            self.submit(Change::Observe { holder, claim });
        }
    }

    /// Records that `holder` no longer runs a resource in the claimed role, after a stop, a demotion or a probe that
    /// found it stopped; see [`Table::release`]. Nothing is broadcast if `holder` does not hold the claim.
    pub fn release(&mut self, holder: Holder, claim: Claim, began: Stamp) {
        if self.table.held(&holder, &claim).is_some() || self.is_in_doubt(&claim) {
            self.submit(Change::Release { holder, claim, began });
        }
    }

    /// Removes a node's [claim](crate::Claim) on a resource at an administrator's request. If that node is absent, the
    /// claim returns when the node rejoins.
    pub fn revoke(&mut self, holder: Holder, claim: Claim) {
        self.submit(Change::Revoke { holder, claim, until: self.table.clock });
    }

    /// Reports that a fence operation succeeded.
    pub fn fenced(&mut self, ticket: Ticket) {
        self.submit(Change::Fenced(ticket));
    }

    /// Declares that the remote node `name` is a guest node that runs in the resource `machine`, or with `None` that it
    /// is not a guest node. A guest node's resources count as stopped once no node holds a claim on `machine`.
    pub fn set_machine(&mut self, name: String, machine: Option<String>) {
        let entry = self.table.entries.get(&Holder::Remote(name.clone()));
        if entry.and_then(|entry| entry.machine.as_ref()) != machine.as_ref() {
            self.submit(Change::Guest { name, machine });
        }
    }

    /// Sets whether an absent node may be running resources
    /// (`is_open`) or has stopped cleanly. No safety guarantee applies to such a node. Has no effect if the node's
    /// replica is a current member.
    pub fn vouch(&mut self, node: NodeId, is_open: bool) {
        self.submit(Change::Vouch { node, is_open });
    }

    /// Reports that an administrator has purged an absent node from the CIB. Returns false if the node is still
    /// configured and may run resources, in which case nothing changes.
    pub fn purge(&mut self, node: NodeId) -> bool {
        let is_idle = self.table.is_idle(node)
            && (self.is_current && self.has_quorum() || self.table.state(node).has_ended());
        let is_purged = is_idle || !self.nodes.contains(&node) || !Rule::PurgeKeepsClaims.applies();
        if is_purged && !(is_idle && self.state(node).has_ended()) {
            self.vouch(node, false);
        }
        is_purged
    }

    /// Returns the next action for the caller to perform, or `None` if there is none.
    pub fn poll_output(&mut self) -> Option<Output> {
        // First, because grants and acceptances rely on it.
        let own = &self.table.entries[&Holder::Node(self.me)];
        if std::mem::replace(&mut self.stored_version, own.version) != own.version {
            let stored = own.stored();
            if stored != self.stored {
                self.stored = stored.clone();
                return Some(Output::Store(stored));
            }
        }
        if let Some(output) = self.outputs.pop_front() {
            return Some(output);
        }
        let view = self.view.as_ref().filter(|_| self.is_merged())?.id;
        let mut change = self.pending.get(self.sent)?.clone();
        self.restamp(&mut change);
        let content = Content::Change(change);
        self.sent += 1;
        Some(Output::Send(Message { view, content }))
    }

    fn state(&self, node: NodeId) -> State {
        self.table
            .entries
            .get(&Holder::Node(node))
            .map_or(State::Unknown, |entry| self.state_in(node, entry))
    }

    fn state_in(&self, node: NodeId, entry: &Entry) -> State {
        match entry.state {
            State::Closed if self.interrupted.get(&node) == Some(&entry.tenure) => State::Open,
            state => state,
        }
    }

    fn misses_no_grant(&self) -> bool {
        self.is_current || self.is_assumed_current
    }

    fn submit(&mut self, change: Change) {
        if self.pending.back() != Some(&change) {
            self.pending.push_back(change);
        }
    }

    fn acts_for(&self, holder: &Holder) -> bool {
        !matches!(holder, Holder::Node(node) if *node != self.me)
    }

    fn is_in_doubt(&self, claim: &Claim) -> bool {
        self.pending.iter().any(|change| change.may_affect(&claim.resource))
    }
}
