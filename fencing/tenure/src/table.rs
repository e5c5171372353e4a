//! The table that records each node's state and the resources that it may be running, and the rules for updating it.

use std::collections::BTreeMap;

use cluster_types::NodeId;
use serde::{Deserialize, Serialize};

use crate::claim::{Claim, Holder, Refusal, Request, Requires, Role};
use crate::rule::Rule;

/// A logical timestamp that orders the changes to a [`Table`].
#[derive(
    Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct Stamp {
    pub(crate) ring: u64,
    /// Tells apart the views of one ring, which only grow.
    pub(crate) members: u32,
    pub(crate) change: u64,
}

impl Stamp {
    /// The stamp of a grant as a number of the same order; `None` from ring 2^42 on, or after 2^23 changes in one ring.
    ///
    /// The members are left out, because only the last view of a ring grants claims.
    pub fn number(self) -> Option<u64> {
        // The numbers of successive rings differ by at least 4, so the changes may carry into two of their bits.
        (self.ring < (1 << 42) - 4 && self.change < 1 << 23)
            .then(|| (self.ring << 21) + self.change)
    }
}

/// The state of a cluster node's latest *tenure*: a period during which the node may start resources. A tenure is open
/// until the node stops cleanly or is fenced.
#[derive(
    Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[non_exhaustive]
pub enum State {
    /// The node's state is unknown, so it may be running any resource.
    #[default]
    Unknown,
    /// The node may start resources.
    Open,
    /// The node has stopped cleanly and starts no more resources. Resources that it left running stay claimed by it.
    Closed,
    /// The node was fenced, and runs nothing.
    Fenced,
}

impl State {
    /// Whether the node is known to have stopped cleanly or been fenced.
    pub fn has_ended(self) -> bool {
        matches!(self, State::Closed | State::Fenced)
    }
}

/// Identifies the target of a fencing operation and its current tenure, so that a late fencing result is not applied to
/// a node that has since rejoined. Take the ticket before the fence agent runs.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Ticket {
    pub(crate) holder: Holder,
    /// When the tenure of a cluster node began; for a remote node, when the ticket was taken.
    pub(crate) tenure: Stamp,
    /// See `Replica::epoch`.
    pub(crate) epoch: Stamp,
}

/// The resources that the local node may be running (its claims), to be saved across process restarts until the host
/// reboots.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct StoredClaims(Vec<(Claim, Option<Holder>)>);

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct Held {
    pub since: Stamp,
    /// The source of a migration that may still be in flight.
    pub from: Option<Holder>,
}

/// The greatest entry of a cluster node is its latest. The tenure comes first because a view without the node assigns
/// only open ones, while any partition may raise the version.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct Entry {
    /// When the node's current tenure began.
    pub tenure: Stamp,
    pub version: Stamp,
    pub state: State,
    /// The resource in which a guest node runs.
    pub machine: Option<String>,
    pub claims: BTreeMap<Claim, Held>,
}

impl Entry {
    pub fn restored(stored: StoredClaims) -> Entry {
        let held = |(claim, from)| (claim, Held { since: Stamp::default(), from });
        let claims = stored.0.into_iter().map(held).collect();
        Entry { state: State::Closed, claims, ..Entry::default() }
    }

    pub fn stored(&self) -> StoredClaims {
        let lasting = self.claims.iter().filter(|(claim, _)| claim.task_id().is_none());
        StoredClaims(lasting.map(|(claim, held)| (claim.clone(), held.from.clone())).collect())
    }

    /// The claims that count against the same limit as `claim`.
    fn rivals<'e>(&'e self, claim: &'e Claim) -> impl Iterator<Item = (&'e Claim, &'e Held)> {
        let name = if claim.role == Role::Promoted { claim.base() } else { &claim.resource };
        let similar = self.claims.range(Claim::new(name, claim.role)..);
        similar
            .take_while(move |(other, _)| {
                other.role == claim.role && other.resource.starts_with(name)
            })
            .filter(move |(other, _)| {
                other.resource == name || claim.role == Role::Promoted && other.base() == name
            })
    }
}

/// Records each node's [`State`] and the resources that it may be running (its [`Claim`]s). The table is deterministic:
/// the same calls in the same order produce the same table on every node.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Table {
    pub(crate) clock: Stamp,
    pub(crate) entries: BTreeMap<Holder, Entry>,
}

impl Table {
    /// Whether the node may start resources, has stopped cleanly, was fenced, or is in an unknown state.
    pub fn state(&self, node: NodeId) -> State {
        self.entries.get(&Holder::Node(node)).map_or(State::Unknown, |entry| entry.state)
    }

    /// Iterates over every [`Claim`] together with the node that holds it.
    pub fn claims(&self) -> impl Iterator<Item = (&Holder, &Claim)> {
        let entries = self.entries.iter();
        entries.flat_map(|(holder, entry)| entry.claims.keys().map(move |claim| (holder, claim)))
    }

    /// The logical timestamp of the latest change to this table.
    pub fn stamp(&self) -> Stamp {
        self.clock
    }

    /// Allows a node to start resources, by beginning a new tenure. Resources that the node claimed earlier stay
    /// claimed until they are released.
    pub fn open(&mut self, node: NodeId) {
        let entry = self.change(&Holder::Node(node));
        (entry.state, entry.tenure) = (State::Open, entry.version);
    }

    /// Records that a node has stopped cleanly and will start no more resources.
    pub fn close(&mut self, node: NodeId) {
        let entry = self.change(&Holder::Node(node));
        if entry.state != State::Fenced {
            entry.state = State::Closed;
        }
    }

    /// Returns the [`Ticket`] to take before fencing a node and to pass to [`Table::fenced`] on success.
    pub fn ticket(&self, holder: Holder) -> Ticket {
        let tenure = match &holder {
            Holder::Node(_) => self.entries.get(&holder).map(|entry| entry.tenure),
            Holder::Remote(_) => Some(self.clock),
        };
        Ticket { holder, tenure: tenure.unwrap_or_default(), epoch: Stamp::default() }
    }

    /// Records that the node named in `ticket` was fenced, and releases its resources. Returns `false`, changing
    /// nothing, if the node has been [opened](Table::open) again since the ticket was taken.
    pub fn fenced(&mut self, ticket: &Ticket) -> bool {
        let by_name = !Rule::FenceByTenure.applies();
        if let Holder::Remote(_) = ticket.holder {
            let entry = self.change(&ticket.holder);
            entry.claims.retain(|_, held| held.since > ticket.tenure && !by_name);
        } else if by_name || self.ticket(ticket.holder.clone()).tenure == ticket.tenure {
            let entry = self.change(&ticket.holder);
            entry.state = State::Fenced;
            entry.claims.clear();
        } else {
            return false;
        }
        self.release_stopped_guests();
        true
    }

    /// Grants a request to run a resource. `nodes` lists all configured nodes and `members` the nodes in this
    /// partition. The caller must have checked quorum.
    ///
    /// # Errors
    /// Fails, leaving the table unchanged, if the resource may be running elsewhere.
    pub fn request(
        &mut self,
        request: &Request,
        nodes: &[NodeId],
        members: &[NodeId],
    ) -> Result<(), Refusal> {
        self.check_barrier(request.requires, nodes, members)?;
        self.check_exclusion(request, members)?;
        self.grant(request);
        Ok(())
    }

    /// Records that a probe found a resource running on `holder`. This always succeeds, even if the resource then runs
    /// on more nodes than allowed.
    pub fn observe(&mut self, holder: &Holder, claim: Claim) {
        let entry = self.change(holder);
        entry.claims.entry(claim).or_insert(Held { since: entry.version, from: None });
    }

    /// Records a claim that no earlier result or ticket releases.
    pub(crate) fn renew(&mut self, holder: &Holder, claim: Claim) {
        let from = self.held(holder, &claim).and_then(|held| held.from.clone());
        let entry = self.change(holder);
        entry.claims.insert(claim, Held { since: entry.version, from });
    }

    /// Records that `holder` no longer runs a resource in the claimed role, after a stop, a demotion or a probe that
    /// found it stopped. `began` is the [`Table::stamp`] taken before that operation started. The claim is kept if it
    /// was granted after `began`, or if `holder` is the target of a live migration that may still be in flight.
    pub fn release(&mut self, holder: &Holder, claim: &Claim, began: Stamp) {
        let Some(held) = self.held(holder, claim) else { return };
        if held.from.is_none() || !Rule::KeepInbound.applies() {
            self.revoke(holder, claim, began);
        }
    }

    /// Removes a node's [`Claim`] on a resource, unless it was granted after `until`. Use it at an administrator's
    /// request, or when a granted claim was never used.
    pub fn revoke(&mut self, holder: &Holder, claim: &Claim, until: Stamp) {
        let is_old = |held: &Held| held.since <= until || !Rule::ReleaseInOrder.applies();
        if self.held(holder, claim).is_some_and(is_old) {
            self.change(holder).claims.remove(claim);
            self.release_stopped_guests();
        }
    }

    /// Marks a live migration as finished if its source node is in `nodes` and no longer holds [`Role::Migrating`]. A
    /// later stop or probe can then release the resource on the target node. Call it after releasing that role and
    /// after fencing.
    pub fn finish_migrations(&mut self, nodes: &[NodeId]) {
        let owned =
            |(target, claim, since): (&Holder, &Claim, _)| (target.clone(), claim.clone(), since);
        for (target, claim, since) in self.finished_migrations(nodes).map(owned).collect::<Vec<_>>()
        {
            self.finish_migration(&target, &claim, since);
        }
    }

    pub(crate) fn held(&self, holder: &Holder, claim: &Claim) -> Option<&Held> {
        self.entries.get(holder)?.claims.get(claim)
    }

    /// Tasks do not count: they end with the lease, whatever the tenure.
    pub(crate) fn is_idle(&self, node: NodeId) -> bool {
        self.entries
            .get(&Holder::Node(node))
            .is_none_or(|entry| entry.claims.keys().all(|it| it.task_id().is_some()))
    }

    pub(crate) fn remote_claims(&self) -> impl Iterator<Item = (&Holder, &Claim, &Held)> {
        let entries = self.entries.range(Holder::Remote(String::new())..);
        entries.flat_map(|(holder, entry)| {
            entry.claims.iter().map(move |(claim, held)| (holder, claim, held))
        })
    }

    /// Whether the holder is one of these nodes, or a guest on one.
    pub(crate) fn runs_on_any(&self, holder: &Holder, nodes: &[NodeId]) -> bool {
        let machine =
            self.entries.get(holder).and_then(|it| it.machine.as_ref()).map(Claim::active);
        nodes.iter().map(|node| Holder::Node(*node)).any(|node| {
            node == *holder || machine.as_ref().is_some_and(|it| self.held(&node, it).is_some())
        })
    }

    pub(crate) fn change(&mut self, holder: &Holder) -> &mut Entry {
        self.clock.change += 1;
        let entry = self.entries.entry(holder.clone()).or_default();
        entry.version = self.clock;
        entry
    }

    pub(crate) fn check_barrier(
        &self,
        requires: Requires,
        nodes: &[NodeId],
        members: &[NodeId],
    ) -> Result<(), Refusal> {
        let blocks = |node: &&NodeId| match self.state(**node) {
            State::Open => matches!(requires, Requires::Fencing | Requires::FencingOfKnownNodes),
            State::Unknown => requires == Requires::Fencing && Rule::UnknownIsOpen.applies(),
            State::Closed | State::Fenced => false,
        };
        let mut absent = nodes.iter().filter(|node| !members.contains(node));
        match absent.find(blocks) {
            Some(node) if Rule::Barrier.applies() => Err(Refusal::Unfenced(*node)),
            _ => Ok(()),
        }
    }

    /// Depends only on what all members of a view agree on, so that all reach the same decision.
    pub(crate) fn check_exclusion(
        &self,
        request: &Request,
        members: &[NodeId],
    ) -> Result<(), Refusal> {
        for holder in [Some(&request.holder), request.target()].into_iter().flatten() {
            if let Holder::Node(node) = holder
                && !(members.contains(node) && self.state(*node) == State::Open)
            {
                return Err(Refusal::NotOpen(*node));
            }
        }
        let Some(limit) = request.limit.filter(|_| Rule::Exclusion.applies()) else {
            return Ok(());
        };
        let counts = |holder: &Holder| match holder {
            Holder::Node(node) => request.requires != Requires::Nothing || members.contains(node),
            Holder::Remote(_) => true,
        };
        let entries = self.entries.iter().filter(|(holder, _)| counts(holder));
        let mut rivals = entries
            .flat_map(|(holder, entry)| entry.rivals(&request.claim).map(move |one| (holder, one)))
            .filter(|(holder, (claim, _))| !(request.involves(holder) && **claim == request.claim));
        match rivals.nth((limit as usize).saturating_sub(1)) {
            Some((holder, (claim, held))) => Err(self.refusal(holder, claim, held)),
            None => Ok(()),
        }
    }

    /// A probe on the target of a migration releases nothing while the source may be migrating, so the source is named.
    fn refusal(&self, holder: &Holder, claim: &Claim, held: &Held) -> Refusal {
        let migrating = claim.with_role(Role::Migrating);
        match held.from.as_ref().filter(|source| self.held(source, &migrating).is_some()) {
            Some(source) => Refusal::Held { holder: source.clone(), claim: migrating },
            None => Refusal::Held { holder: holder.clone(), claim: claim.clone() },
        }
    }

    /// Records the claims of a request, and returns those that were not held before.
    pub(crate) fn grant(&mut self, request: &Request) -> Vec<(Holder, Claim)> {
        let Request { holder, claim, .. } = request;
        let mut claims = vec![(holder.clone(), claim.clone(), None)];
        if let Some(target) = request.target() {
            claims.push((target.clone(), claim.clone(), Some(holder.clone())));
            claims.push((holder.clone(), claim.with_role(Role::Migrating), None));
        }
        let mut new = Vec::new();
        for (holder, claim, from) in claims {
            // A request of the target must not make its claim releasable while the migration is in flight.
            let from = from.or_else(|| self.held(&holder, &claim)?.from.clone());
            let entry = self.change(&holder);
            if entry.claims.insert(claim.clone(), Held { since: entry.version, from }).is_none() {
                new.push((holder, claim));
            }
        }
        new
    }

    /// The claims of migration targets whose source can no longer be migrating.
    pub(crate) fn finished_migrations<'t>(
        &'t self,
        members: &'t [NodeId],
    ) -> impl Iterator<Item = (&'t Holder, &'t Claim, Stamp)> {
        let is_finished = move |claim: &Claim, source: &Holder| {
            let is_known = match source {
                Holder::Node(node) => members.contains(node) || self.state(*node).has_ended(),
                Holder::Remote(_) => true,
            };
            is_known && self.held(source, &claim.with_role(Role::Migrating)).is_none()
        };
        self.entries.iter().flat_map(move |(holder, entry)| {
            let inbound = entry.claims.iter().filter(move |(claim, held)| {
                held.from.as_ref().is_some_and(|source| is_finished(claim, source))
            });
            inbound.map(move |(claim, held)| (holder, claim, held.since))
        })
    }

    /// From now on a stop or a probe on the target releases the claim that a migration made at `since`.
    pub(crate) fn finish_migration(&mut self, target: &Holder, claim: &Claim, since: Stamp) {
        if self.held(target, claim).is_some_and(|held| held.since == since) {
            let entry = self.change(target);
            entry.claims.insert(claim.clone(), Held { since: entry.version, from: None });
        }
    }

    /// Whether a guest node runs in this resource.
    pub(crate) fn is_machine(&self, resource: &str) -> bool {
        self.entries.values().any(|entry| entry.machine.as_deref() == Some(resource))
    }

    /// The tenure of a guest node ends when nobody holds the resource in which it runs.
    pub(crate) fn release_stopped_guests(&mut self) {
        let is_stopped = |machine: &String| {
            let claim = Claim::active(machine);
            !self.entries.values().any(|entry| entry.claims.contains_key(&claim))
        };
        let guests = self.entries.iter().filter(|(_, entry)| !entry.claims.is_empty());
        let stopped = guests.filter(|(_, entry)| entry.machine.as_ref().is_some_and(is_stopped));
        for guest in stopped.map(|(guest, _)| guest.clone()).collect::<Vec<_>>() {
            self.change(&guest).claims.clear();
        }
    }

    /// Stamps of different partitions say nothing about the order of events, so a result or a ticket from before a
    /// merge must not release a remote node's claim.
    pub(crate) fn renew_remote_claims(&mut self) {
        self.clock.change += 1;
        for (_, entry) in self.entries.range_mut(Holder::Remote(String::new())..) {
            entry.version = self.clock;
            entry.claims.values_mut().for_each(|held| held.since = self.clock);
        }
    }

    /// Takes in another replica's entry. Any member may write that of a remote node, so none of its claims is dropped.
    pub(crate) fn merge(&mut self, holder: Holder, mut theirs: Entry) {
        let is_remote = matches!(holder, Holder::Remote(_));
        let ours = self.entries.entry(holder).or_default();
        if theirs > *ours {
            std::mem::swap(ours, &mut theirs);
        }
        if is_remote {
            for (claim, held) in theirs.claims {
                let kept = ours.claims.entry(claim).or_insert_with(|| held.clone());
                *kept = held.max(kept.clone());
            }
        }
    }
}
