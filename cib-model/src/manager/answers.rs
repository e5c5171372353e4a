//! Decides when a CIB change is acknowledged to the client. All members must have received the change. If the client
//! requires durability, the change must also be on this node's disk and on enough others, and no node join may be able
//! to overwrite it.

use std::collections::BTreeSet;
use std::time::Duration;

use cluster_types::{NodeId, Now};

use super::interface::{Health, Host, Mutation, Output};
use super::message::{CibAnswer, CibError, CibPeer, CibUpdate};
use super::shared::SharedDocument;
use super::state::Manager;
use super::update;

/// How long a change that half of the nodes have on disk waits for one more.
const GRACE: Duration = Duration::from_secs(1);

/// A change that other members may not have yet.
pub(super) struct Unstable {
    /// Which of this node's messages it came with.
    own: u64,
    number: u64,
    /// The changes and how many CIBs the store was given with them; nothing of what the disk does not keep.
    kept: Option<(Vec<CibUpdate>, u64)>,
}

impl Unstable {
    /// Whether it changes the configuration.
    pub(super) fn is_durable(&self) -> bool {
        self.kept.is_some()
    }
}

/// An answer that waits for the disks.
pub(super) struct Held {
    saves: u64,
    number: u64,
    updates: Vec<CibUpdate>,
    since: Duration,
    /// The other nodes that have been asked to write the change, and have not replied.
    awaited: BTreeSet<NodeId>,
    /// How many other nodes have written it, and how many must have, so that every majority includes a copy.
    copies: usize,
    needed: usize,
}

/// Another node's request to write the replica.
pub(super) struct Owed {
    saves: u64,
    node: NodeId,
    number: u64,
}

impl<H: Host> Manager<H> {
    /// A change that this node asked for was made here. Without `updates` it need not be durable.
    pub(super) fn hold(&mut self, now: Now, number: u64, updates: Option<Vec<CibUpdate>>) {
        if !self.in_flight.contains_key(&number) {
            return;
        }
        if updates.is_some() {
            self.emit(Output::Flush);
        }
        let kept = updates.map(|updates| (updates, self.saves));
        self.unstable.push_back(Unstable { own: self.own, number, kept });
        if H::planted(Mutation::AcknowledgeEarly) {
            self.stable = self.own;
        }
        self.consider_stable(now);
    }

    /// A client is answered when its change is everywhere, durable, and cannot be undone by a join.
    pub(super) fn consider_stable(&mut self, now: Now) {
        while self.unstable.front().is_some_and(|unstable| unstable.own <= self.stable) {
            let Some(Unstable { number, kept, .. }) = self.unstable.pop_front() else { return };
            let open = self.is_open();
            match kept.filter(|_| self.must_be_durable(number)) {
                None => self.conclude(number, Ok(None)),
                Some((updates, _)) if open => self.open.push((number, updates)),
                Some((updates, saves)) => self.wait_for_disk(now, number, saves, updates),
            }
        }
        self.answer_held(now);
    }

    pub(super) fn wait_for_disk(
        &mut self,
        now: Now,
        number: u64,
        saves: u64,
        updates: Vec<CibUpdate>,
    ) {
        let saves = if self.record_local_change() { self.saves } else { saves };
        let awaited = BTreeSet::from_iter(self.peers_in_sync());
        if !awaited.is_empty() {
            self.broadcast(CibPeer::Persist { number });
        }
        self.held.push_back(Held {
            saves,
            number,
            updates,
            since: now.elapsed,
            awaited,
            copies: 0,
            needed: self.needed_copies(),
        });
    }

    fn peers_in_sync(&self) -> impl Iterator<Item = NodeId> {
        let is_peer = |node: &NodeId| *node != self.settings.node;
        self.in_sync.in_sync().filter(is_peer).filter(|_| !H::planted(Mutation::AcknowledgeEarly))
    }

    fn needed_copies(&self) -> usize {
        self.peers_in_sync().count().min(self.in_sync.configured().saturating_sub(1) / 2)
    }

    pub(super) fn persist_for(&mut self, now: Now, node: NodeId, number: u64) {
        self.owed.push_back(Owed { saves: self.saves, node, number });
        self.emit(Output::Flush);
        self.answer_held(now);
    }

    pub(super) fn persisted_by(&mut self, now: Now, node: NodeId, number: u64, is_durable: bool) {
        if let Some(held) = self.held.iter_mut().find(|held| held.number == number) {
            held.copies += usize::from(held.awaited.remove(&node) && is_durable);
        }
        self.answer_held(now);
    }

    /// The answers start over if they wait for a node that has left, or need more copies because nodes have joined.
    pub(super) fn reopen_held(&mut self, left: &[NodeId]) {
        let is_outdated = |held: &Held| {
            held.needed < self.needed_copies()
                || left.iter().any(|node| held.awaited.contains(node))
        };
        if self.held.iter().any(is_outdated) {
            self.open.extend(self.held.drain(..).map(|held| (held.number, held.updates)));
        }
    }

    fn is_durable(&self, held: &Held) -> bool {
        held.saves <= self.kept
            && (held.copies >= held.needed || self.without_copies.contains(&held.number))
    }

    fn deadline(&self, held: &Held) -> Duration {
        held.since + if self.is_durable(held) { GRACE } else { self.settings.disk_timeout }
    }

    /// Whether a join may yet undo what is changed, or was.
    fn is_open(&self) -> bool {
        self.awaits_join() && !H::planted(Mutation::AcknowledgeOpen)
    }

    /// A certified replica wins a later join, so it need not wait for a manager that may stay stopped. Nor may
    /// it wait for a new node: its join waits for the running agents, and one of them may be the client.
    pub(super) fn awaits_join(&self) -> bool {
        let wins = self.in_sync.lacks_only_stopped() || self.in_sync.has_majority_in_sync();
        self.in_sync.is_open() && !(self.certified && wins)
    }

    fn must_be_durable(&self, number: u64) -> bool {
        self.in_flight.get(&number).is_some_and(|(from, _)| H::waits_for_disk(*from))
    }

    /// Another CIB has taken the place of this one's: whoever has changed something that is not in it is told
    /// that nothing is certain.
    pub(super) fn review_open(&mut self) {
        let document = self.document.clone();
        let is_undone = |updates: &[CibUpdate]| !update::is_done(&document, updates);
        let open = self.open.extract_if(.., |(_, updates)| is_undone(updates));
        let mut undone: Vec<_> = open.collect();
        self.held.retain(|held| {
            let stays = !is_undone(&held.updates);
            undone.extend((!stays).then(|| (held.number, held.updates.clone())));
            stays
        });
        for unstable in std::mem::take(&mut self.unstable) {
            match unstable.kept {
                Some((updates, _))
                    if self.must_be_durable(unstable.number) && is_undone(&updates) =>
                {
                    undone.push((unstable.number, updates));
                }
                _ => self.unstable.push_back(unstable),
            }
        }
        if self.local.is_displaced() {
            return self.local.unanswered.append(&mut undone);
        }
        for (number, _) in undone {
            self.conclude(number, Err(CibError::NotConnected));
        }
    }

    /// Answers those whose changes are durable, or will not be soon: the cluster has them in memory, and the disk
    /// may get them later.
    pub(super) fn answer_held(&mut self, now: Now) {
        let (kept, health) = (self.kept, self.health);
        while let Some(&Owed { saves, node, number }) = self.owed.front()
            && (saves <= kept || health == Health::Failing)
        {
            self.owed.pop_front();
            self.emit(Output::Send(node, CibPeer::Persisted { number, is_durable: saves <= kept }));
        }
        while let Some(held) = self.held.front() {
            let (is_kept, number) = (self.is_durable(held), held.number);
            let is_decided = match held.saves <= kept {
                true => {
                    held.awaited.is_empty() || 2 * (held.copies + 1) > self.in_sync.configured()
                }
                false => health == Health::Failing,
            };
            if !is_decided && now.elapsed < self.deadline(held) {
                break;
            }
            let Some(Held { updates, .. }) = self.held.pop_front() else { break };
            if is_kept && self.is_open() {
                // A minority may have made it, which has met a quorum since.
                self.open.push((number, updates));
                continue;
            }
            let result = if is_kept { Ok(None) } else { Err(CibError::Unusable) };
            self.conclude(number, result);
        }
        let doubted = health != Health::Well;
        if std::mem::replace(&mut self.disk_doubted, doubted) != doubted {
            self.emit(Output::DiskDoubted(doubted));
        }
    }

    /// When somebody has waited long enough for the disk.
    pub(super) fn disk_timeout(&self) -> Option<Duration> {
        self.held.front().map(|held| self.deadline(held))
    }

    pub(super) fn conclude(
        &mut self,
        number: u64,
        result: Result<Option<SharedDocument>, CibError>,
    ) {
        self.awaited.remove(&number);
        self.without_copies.remove(&number);
        if let Some((client, token)) = self.in_flight.remove(&number) {
            self.answer(client, token, result);
        }
    }

    /// Those that were to send their CIB and are gone will not.
    pub(super) fn give_up_on(&mut self, gone: &[NodeId]) {
        let lost = self.awaited.iter().filter(|(_, node)| gone.contains(node));
        let lost: Vec<u64> = lost.map(|(number, _)| *number).collect();
        for number in lost {
            self.conclude(number, Err(CibError::NotConnected));
        }
    }

    pub(super) fn answer(
        &mut self,
        to: H::Client,
        token: u64,
        result: Result<Option<SharedDocument>, CibError>,
    ) {
        if token != 0 {
            self.emit(Output::Answer(to, CibAnswer { token, result }));
        }
    }
}
