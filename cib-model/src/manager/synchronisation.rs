//! Handles changes that are delivered while a CIB synchronisation is in flight.
//!
//! The synchronised CIB is a snapshot from the time of the request, so it lacks those changes. They were already
//! applied and acknowledged on delivery, so they are replayed on the snapshot when it arrives. The request, the changes
//! and the snapshot have the same order on every node, so every node gets the same result. A node whose CIB equalled
//! the sender's needs no replay.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cluster_types::log;
use cluster_types::{NodeId, Now};

use super::interface::{Host, Mutation, Output};
use super::message::{CibError, CibPeer, CibUpdate, UpdateOrigin};
use super::quorate_version::QuorateVersion;
use super::shared::SharedDocument;
use super::state::Manager;
use super::{compressed, history};
use crate::CibVersion;
use crate::patch::versioned;
use crate::{Document, digest};

/// Most changes that are remembered for one CIB; after more it comes too late.
const MAX_CHANGES: usize = 10_000;

/// A change that was ordered while a CIB was on its way.
pub(super) type Change = (UpdateOrigin, Vec<CibUpdate>);

/// A CIB was asked for.
pub(super) struct Question {
    ring: u64,
    /// What this node had then.
    pub(super) had: Arc<Document>,
    /// The node that was asked was known to have the same then.
    is_of_same: bool,
    /// What was ordered since; nothing if it was too much.
    pub(super) since: Option<Vec<Change>>,
    /// Whose managers were there then, and ever since.
    pub(super) group: BTreeSet<NodeId>,
}

/// The CIBs on their way, by who asked for them and under which number.
#[derive(Default)]
pub(super) struct Questions(BTreeMap<(NodeId, u64), Question>);

impl Questions {
    /// A CIB is asked for in a ring, at this place in the order. What was asked for in an earlier ring is not
    /// taken any more.
    pub(super) fn ask(
        &mut self,
        asked_by: NodeId,
        number: u64,
        ring: u64,
        had: Arc<Document>,
        is_of_same: bool,
        group: BTreeSet<NodeId>,
    ) {
        self.0.retain(|_, question| question.ring >= ring);
        let question = Question { ring, had, is_of_same, since: Some(Vec::new()), group };
        self.0.insert((asked_by, number), question);
    }

    /// Managers have left; whoever comes in their place has not heard the questions.
    pub(super) fn forget(&mut self, left: &[NodeId]) {
        for question in self.0.values_mut() {
            question.group.retain(|node| !left.contains(node));
        }
    }

    /// A change is ordered.
    pub(super) fn change(&mut self, origin: &UpdateOrigin, updates: &[CibUpdate]) {
        for question in self.0.values_mut() {
            match &mut question.since {
                Some(since) if since.len() < MAX_CHANGES => {
                    since.push((origin.clone(), updates.to_owned()));
                }
                since => *since = None,
            }
        }
    }

    /// The CIB has arrived.
    pub(super) fn answer(&mut self, asked_by: NodeId, number: u64) -> Option<Question> {
        self.0.remove(&(asked_by, number))
    }
}

impl<H: Host> Manager<H> {
    /// Has the CIB of a node sent to all. That of a large cluster is not sent if all have it, as after the loss of a
    /// DC: an empty change takes the question's place in the order, since a manager may be coming.
    pub(super) fn begin_synchronisation(
        &mut self,
        origin: UpdateOrigin,
        number: u64,
        from: NodeId,
        ring: u64,
    ) {
        let is_large = history::has_more_nodes(&self.document, self.settings.pack_above);
        if is_large && self.in_sync.is_beyond_doubt() {
            self.perhaps_needless.insert(number, (from, ring));
            self.broadcast(CibPeer::Apply { number, origin, updates: Vec::new(), dry_run: false });
        } else {
            self.ask_for_whole(number, from, ring);
        }
    }

    /// That empty change is delivered.
    pub(super) fn synchronise_if_needed(&mut self, number: u64, from: NodeId, ring: u64) {
        if ring == self.in_sync.ring() && self.in_sync.is_beyond_doubt() {
            self.conclude(number, Ok(None));
        } else if !self.in_sync.group().contains(&from) {
            self.conclude(number, Err(CibError::NotConnected));
        } else {
            self.ask_for_whole(number, from, ring);
        }
    }

    fn ask_for_whole(&mut self, number: u64, from: NodeId, ring: u64) {
        self.awaited.insert(number, from);
        self.broadcast(CibPeer::SendYours { from, number, asked_by: self.settings.node, ring });
    }

    pub(super) fn send_whole(
        &mut self,
        now: Now,
        number: u64,
        asked_by: NodeId,
        only: Option<NodeId>,
    ) {
        let origin = self.origin(now, "synchronisation".to_owned(), None);
        let digest = digest::on_wire(self.document.root());
        let document = if only.is_none() && self.document.has_packed() {
            compressed::of(&self.document)
        } else {
            self.whole().into()
        };
        let ring = self.in_sync.ring();
        self.broadcast(CibPeer::Whole { document, digest, number, asked_by, only, ring, origin });
    }

    /// Takes the CIB that all are to have, with what was ordered since it was asked for.
    pub(super) fn synchronise(
        &mut self,
        now: Now,
        (asked_by, number): (NodeId, u64),
        document: SharedDocument,
        digest: &str,
        origin: UpdateOrigin,
    ) -> Result<(), CibError> {
        let Some(question) = self.questions.answer(asked_by, number) else {
            // It was asked for before this manager came, so this one is another to those that were there.
            self.in_sync.unite(BTreeSet::new());
            self.install(now, document, digest, origin)?;
            self.review_open();
            return Ok(());
        };
        let Some(since) = question.since else { return Err(CibError::NotConnected) };
        if H::planted(Mutation::ForgetOvertaken) {
            self.in_sync.unite(question.group);
            return self.install(now, document, digest, origin);
        }
        // The digest of a large CIB takes long, and is compared anyway once the cluster is quiet.
        let has_it = question.is_of_same && compressed::has_version_of(&document, &question.had);
        if !has_it && digest::on_wire(question.had.root()) != digest {
            self.install(now, document, digest, origin)?;
            for (origin, updates) in since {
                if let Err(error) = self.apply(now, &origin, &updates, false) {
                    log::warn!(
                        "cib: dropped change by {} on {}: it does not apply to the synchronised CIB: {error}",
                        origin.client,
                        origin.node_name
                    );
                }
            }
            self.review_open();
        }
        self.in_sync.unite(question.group);
        Ok(())
    }

    /// Takes a whole CIB in place of this one's.
    pub(super) fn install(
        &mut self,
        now: Now,
        document: SharedDocument,
        digest: &str,
        origin: UpdateOrigin,
    ) -> Result<(), CibError> {
        let Some(document) =
            compressed::read(document).filter(|cib| digest::on_wire(cib.root()) == digest)
        else {
            return Err(CibError::PatchFailed("the digest of the CIB does not match".to_owned()));
        };
        let version = |document: &Document| CibVersion::of(document.root(), 0);
        if H::planted(Mutation::JoinByVersion) && version(&document) < version(&self.document) {
            return Ok(());
        }
        let Some(patch) = versioned(&self.document, &document) else { return Ok(()) };
        self.displace_local_changes();
        self.become_document(now, document.into_document(), patch, origin);
        Ok(())
    }

    pub(super) fn compare(&mut self, now: Now, sender: NodeId, number: u64, digest: &str) {
        // Until a join has settled whose CIB the cluster has, a DC of before may be the one that lacks something.
        let settled = self.primary && !self.in_sync.is_open();
        let current = settled && self.pinged.as_ref().is_some_and(|(last, _)| *last == number);
        let Some((_, mine)) = self.pinged.clone().filter(|_| current) else { return };
        if mine != digest {
            log::error!(
                "cib: replica on node {sender} has diverged (digest {digest}, local {mine}); resynchronising it"
            );
            self.send_whole(now, 0, self.settings.node, Some(sender));
        }
    }

    /// The attributes of the CIB, and the last quorate version.
    pub(super) fn generation(&self) -> Document {
        let mut generation = Document::new("generation_tuple");
        let root = generation.root_id();
        for (name, value) in self.document.root().attributes() {
            generation.set_attribute(root, name, value);
        }
        self.quorate_version.write(&mut generation);
        generation
    }

    fn renew_quorate_version(&mut self) {
        let quorate_version = QuorateVersion::new(self.in_sync.ring(), &self.document);
        if !self.certified || self.quorate_version.ring == quorate_version.ring {
            return;
        }
        self.quorate_version = quorate_version;
        self.save(None);
    }

    /// What happened to the ring, the group or the replica may have settled whose CIB the cluster has.
    pub(super) fn update_in_sync(&mut self, now: Now) {
        if self.in_sync.is_quorate() {
            // One that stood still may come into a later ring without having been in a minority.
            self.certified &= self.in_sync.has_kept_up();
            self.certified |= self.in_sync.is_whole();
            self.renew_quorate_version();
        } else if self.in_sync.is_minority() {
            self.certified = false;
        }
        self.reopen_held(&[]);
        if !self.awaits_join() {
            // The last quorate version that they rest on has to be durable, too.
            for (number, updates) in std::mem::take(&mut self.open) {
                self.wait_for_disk(now, number, self.saves, updates);
            }
            self.emit(Output::Flush);
        }
        self.answer_held(now);
    }
}
