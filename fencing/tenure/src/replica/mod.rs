//! One node's copy of the table: `views` merges it with the others, and `changes` applies their messages.

mod changes;
mod views;

use std::collections::{BTreeMap, VecDeque};

use cluster_types::NodeId;

use crate::claim::{Claim, Holder, Refusal, Request};
use crate::message::{Change, Content, Message};
use crate::rule::Rule;
use crate::summary::Summary;
use crate::table::{Entry, Stamp, StoredClaims, Table, Ticket};

use views::View;

/// An action that the caller must perform for a [`Replica`].
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Output {
    /// Store these claims until the next reboot, for [`Replica::new`]. They need not survive a power loss.
    Store(StoredClaims),
    /// Send this to all members, this one included.
    Send(Message),
    /// The request of this id is granted: the agent may run.
    Granted(u64),
    /// The request of this id is refused.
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

/// One node's copy of the [`Table`], kept by group messaging with extended virtual synchrony.
///
/// The transport must deliver messages in one total order with the *safe* guarantee: a message reaches
/// [`Replica::receive`] only when all members have it, or after [`Replica::suspend`]. After every call, carry out all of
/// [`Replica::poll_output`] in order. There are no timers. Each call queues at most one change, until it is delivered.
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
    /// The replica of node `me` among the configured `nodes`, with the claims that were stored since the last reboot.
    /// Its tenure is closed until [`Replica::open`].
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

    /// This replica's copy of the table. Its stamp is the `began` argument of [`Replica::release`].
    pub fn table(&self) -> &Table {
        &self.table
    }

    /// The tenures of all nodes. Take the ticket for a fence operation from it.
    pub fn summary(&self) -> Summary {
        let members = self.view.as_ref().map(|view| view.members.clone()).unwrap_or_default();
        let mut summary = Summary { members, epoch: self.epoch, ..Summary::default() };
        for (holder, entry) in &self.table.entries {
            match holder {
                Holder::Node(node) => {
                    _ = summary.tenures.insert(*node, (entry.state, entry.tenure))
                }
                Holder::Remote(_) => summary.remotes = summary.remotes.max(entry.version),
            }
        }
        summary
    }

    /// The latest change of the claims that this node may release: its own, and those of remote nodes. It serves as
    /// `began` like [`Table::stamp`], and changes less often.
    pub fn local_stamp(&self) -> Stamp {
        let entries = self.table.entries.iter().filter(|(holder, _)| self.acts_for(holder));
        entries.map(|(_, entry)| entry.version).max().unwrap_or_default()
    }

    /// Whether all members have exchanged their tables in the present view.
    pub fn is_merged(&self) -> bool {
        self.view.as_ref().is_some_and(|view| view.is_merged() && view.is_stable)
    }

    /// Whether this replica has seen every grant since it last passed the barrier with quorum. The claims of remote
    /// nodes are known only as long as some replica is current; otherwise probe or fence those nodes first.
    pub fn is_current(&self) -> bool {
        self.is_current
    }

    /// Whether the tables are merged, and all of this node's changes are applied.
    pub fn is_idle(&self) -> bool {
        self.is_merged() && self.pending.is_empty()
    }

    /// Opens this node's tenure, unless it is open.
    pub fn open(&mut self) {
        self.submit(Change::Open);
    }

    /// Closes this node's tenure; its claims stay. It may leave unfenced once [`Replica::is_idle`].
    pub fn close(&mut self) {
        self.submit(Change::Close { only_if_idle: false });
    }

    /// Closes this node's tenure if it holds no claim.
    pub fn close_if_idle(&mut self) {
        self.submit(Change::Close { only_if_idle: true });
    }

    /// Reports that a migration has succeeded; call it before releasing [`Role::Migrating`](crate::Role::Migrating).
    /// The target may have been fenced and have rebooted before the resource arrived, so it gets the claim again, and
    /// an absent one a new tenure that no earlier fence operation ends.
    pub fn arrived(&mut self, target: Holder, claim: Claim) {
        self.submit(Change::Arrived { target, claim });
    }

    /// Requests a claim for this node or a remote node. Exactly one [`Output::Granted`] or [`Output::Refused`] with
    /// this id follows.
    pub fn request(&mut self, id: u64, request: Request) {
        match (&request.holder, self.view.as_ref().is_some_and(|view| view.is_stable)) {
            (Holder::Node(node), _) if *node != self.me => {
                self.outputs.push_back(Output::Refused(id, Refusal::NotOpen(*node)));
            }
            (_, true) => self.submit(Change::Request { id, request }),
            (_, false) => self.outputs.push_back(Output::Refused(id, Refusal::MembershipChanged)),
        }
    }

    /// Records that a probe found a resource; see [`Table::observe`]. Sends nothing if the claim is already held.
    pub fn observe(&mut self, holder: Holder, claim: Claim) {
        if self.table.held(&holder, &claim).is_none() || self.is_in_doubt(&claim) {
            self.submit(Change::Observe { holder, claim });
        }
    }

    /// Releases a claim after a stop, demotion or negative probe; see [`Table::release`]. Sends nothing if the claim is
    /// not held.
    pub fn release(&mut self, holder: Holder, claim: Claim, began: Stamp) {
        if self.table.held(&holder, &claim).is_some() || self.is_in_doubt(&claim) {
            self.submit(Change::Release { holder, claim, began });
        }
    }

    /// Removes a claim at an administrator's request. An absent node reasserts it when it rejoins.
    pub fn revoke(&mut self, holder: Holder, claim: Claim) {
        self.submit(Change::Revoke { holder, claim, until: self.table.clock });
    }

    /// Reports that a fence operation succeeded.
    pub fn fenced(&mut self, ticket: Ticket) {
        self.submit(Change::Fenced(ticket));
    }

    /// Declares that a remote node is a guest node hosted by the resource `machine`, or with `None` that it is not a
    /// guest. A guest's claims are released when no node holds that resource.
    pub fn set_machine(&mut self, name: String, machine: Option<String>) {
        let entry = self.table.entries.get(&Holder::Remote(name.clone()));
        if entry.and_then(|entry| entry.machine.as_ref()) != machine.as_ref() {
            self.submit(Change::Guest { name, machine });
        }
    }

    /// Opens or closes the tenure of a node that has no replica, such as one of an older release. Nothing is
    /// guaranteed of that node. It has no effect on a member.
    pub fn vouch(&mut self, node: NodeId, is_open: bool) {
        self.submit(Change::Vouch { node, is_open });
    }

    /// The next output.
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
        let content = Content::Change(self.pending.get(self.sent)?.clone());
        self.sent += 1;
        Some(Output::Send(Message { view, content }))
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
