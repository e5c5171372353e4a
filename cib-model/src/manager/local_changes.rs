//! Protects configuration changes that this node acknowledged while it was not in a majority partition.
//!
//! Rejoining the cluster may overwrite this node's CIB replica. The local changes are then merged into the cluster's
//! configuration as an ordinary CIB change, so the status section and the choice of CIB during a join are unaffected. If
//! both sides have changed the same thing, the local configuration is also passed to the caller to be saved.

use std::collections::VecDeque;

use cluster_types::Now;
use cluster_types::log;

use super::answers::Unstable;
use super::interface::{Host, Output};
use super::merge::{self, Merge};
use super::message::{CibError, CibPeer, CibUpdate};
use super::shared::SharedDocument;
use super::state::Manager;
use super::update;
use crate::Document;

/// The client name under which local changes are applied again.
const CLIENT: &str = "local-changes";

/// A disk operation that the caller must perform to protect CIB changes acknowledged without a majority of the nodes;
/// see [`Manager::protect_local_changes`].
#[derive(Debug, Clone)]
#[non_exhaustive]
pub enum LocalChanges {
    /// Persist this record of the CIB changes made without a majority, replacing any previous record.
    Record(SharedDocument),
    /// The cluster's CIB now includes the changes made without a majority, so their persisted record can be removed.
    Confirmed,
    /// Some changes made without a majority cannot be reapplied, because the cluster has changed the same elements.
    /// Save this CIB for the administrator, then remove the persisted record of the changes.
    Superseded(SharedDocument),
}

#[derive(Default)]
pub(super) struct Tracker {
    enabled: bool,
    /// The configuration before the first change that no majority is known to have.
    base: Option<Document>,
    pending: Option<Pending>,
    /// Other nodes have had the changes with quorum, so the cluster may have reverted them by the next join.
    is_shared: bool,
    operations: VecDeque<LocalChanges>,
    /// Requests whose changes were displaced before they were answered. The answer depends on whether they return.
    pub(super) unanswered: Vec<(u64, Vec<CibUpdate>)>,
}

impl Tracker {
    pub(super) fn is_displaced(&self) -> bool {
        matches!(self.pending, Some(Pending::Displaced(_) | Pending::Restoring { .. }))
    }
}

/// Where the acknowledged changes are.
enum Pending {
    InReplica,
    /// In a replica that a majority shares. The record stays until so many own messages are stable and so many saves
    /// are durable.
    Confirming {
        own: u64,
        saves: u64,
    },
    /// Only in this copy: a join has replaced the replica.
    Displaced(Document),
    /// The same, and the change with this number is in flight to apply them to this version.
    Restoring {
        local: Document,
        number: u64,
        onto: Box<Document>,
    },
}

impl<H: Host> Manager<H> {
    /// Keeps configuration changes that were acknowledged without a majority from being lost in a join. Call it
    /// before any input, with the last [`LocalChanges::Record`] if the store still has it. From then on, drain
    /// [`Manager::poll_local_changes`] before each [`Manager::poll_output`].
    pub fn protect_local_changes(&mut self, record: Option<&Document>) {
        self.local.enabled = true;
        let part = |name| Some(Document::from_subtree(record?.root().child(name)?.child("cib")?));
        let Some(local) = part("local") else { return };
        self.local.base = part("base");
        self.local.is_shared =
            record.is_some_and(|it| it.root().attribute("shared") != Some("false"));
        let is_in_replica = merge::is_same(&local, &self.document);
        self.local.pending =
            Some(if is_in_replica { Pending::InReplica } else { Pending::Displaced(local) });
    }

    /// The next disk operation needed to protect changes made without a majority. It must be durable no later than the
    /// [`Output::Save`] that follows it.
    pub fn poll_local_changes(&mut self) -> Option<LocalChanges> {
        self.local.operations.pop_front()
    }

    /// Called before the configuration changes.
    pub(super) fn note_base(&mut self) {
        // A change from just before the ring split would become part of the base, and be dropped in the merge.
        let has_unanswered =
            !self.open.is_empty() || self.unstable.iter().any(Unstable::is_durable);
        let Tracker { enabled, base, pending, .. } = &mut self.local;
        let is_first = base.is_none() && pending.is_none() && !has_unanswered;
        if *enabled && is_first && !self.in_sync.is_majority() {
            *base = Some(merge::configuration_of(&self.document));
        }
    }

    /// Called before a change is acknowledged. True if the answer must wait for a new record.
    pub(super) fn record_local_change(&mut self) -> bool {
        if !self.local.enabled || self.in_sync.is_majority() {
            return false;
        }
        match self.local.pending.replace(Pending::InReplica) {
            // There is one record, and the new change was not made on top of the displaced ones.
            Some(Pending::Displaced(local) | Pending::Restoring { local, .. }) => {
                self.supersede(local)
            }
            None => self.local.is_shared = false,
            Some(_) => {}
        }
        self.write_record();
        true
    }

    fn write_record(&mut self) {
        self.local.is_shared |= self.in_sync.is_shared_with_quorum();
        let mut record = Document::new("local_changes");
        record.set_attribute(record.root_id(), "shared", &self.local.is_shared.to_string());
        let local = merge::configuration_of(&self.document);
        for (name, cib) in [("base", self.local.base.as_ref()), ("local", Some(&local))] {
            let Some(cib) = cib else { continue };
            let part = record.append_element(record.root_id(), name);
            record.copy_subtree(part, cib.root());
        }
        self.store_local(LocalChanges::Record(record.into()));
    }

    /// Called before another node's CIB replaces the replica.
    pub(super) fn displace_local_changes(&mut self) {
        match self.local.pending {
            None => self.local.base = None,
            Some(Pending::InReplica | Pending::Confirming { .. }) => {
                let local = merge::configuration_of(&self.document);
                self.local.pending = Some(Pending::Displaced(local));
            }
            Some(Pending::Displaced(_) | Pending::Restoring { .. }) => {}
        }
    }

    /// Called with the result of each change that this node sent.
    pub(super) fn own_change_applied(&mut self, applied: u64, result: &Result<(), CibError>) {
        let is_it = |pending: &mut Pending| matches!(pending, Pending::Restoring { number, .. } if *number == applied);
        let Some(Pending::Restoring { local, onto, .. }) = self.local.pending.take_if(is_it) else {
            return;
        };
        match result {
            Ok(()) => {
                log::info!("cib: reapplied configuration changes that were made without quorum");
                (self.local.base, self.local.pending) = (Some(*onto), Some(Pending::InReplica));
            }
            // Another change came first, so the comparison is out of date.
            Err(_) if merge::guard(&onto) != merge::guard(&self.document) => {
                self.local.pending = Some(Pending::Displaced(local));
            }
            Err(error) => {
                log::warn!("cib: failed to reapply changes that were made without quorum: {error}");
                self.supersede(local);
            }
        }
    }

    /// Called after every input.
    pub(super) fn reconcile_local_changes(&mut self, now: Now) {
        self.advance(now);
        if self.local.unanswered.is_empty() || self.local.is_displaced() {
            return;
        }
        for (number, updates) in std::mem::take(&mut self.local.unanswered) {
            if update::is_done(&self.document, &updates) {
                self.open.push((number, updates));
            } else {
                self.conclude(number, Err(CibError::NotConnected));
            }
        }
        self.update_in_sync(now);
    }

    fn advance(&mut self, now: Now) {
        if self.local.base.is_none() && self.local.pending.is_none() {
            return;
        }
        let is_majority = self.in_sync.is_majority();
        let is_in_replica = matches!(self.local.pending, Some(Pending::InReplica));
        if is_in_replica && !self.local.is_shared && self.in_sync.is_shared_with_quorum() {
            self.write_record();
        }
        match self.local.pending.take() {
            None if is_majority => self.local.base = None,
            Some(Pending::Displaced(local)) if self.in_sync.is_whole() => self.restore(now, local),
            Some(Pending::InReplica) if is_majority => {
                self.local.pending = Some(Pending::Confirming { own: self.own, saves: self.saves });
                self.emit(Output::Flush);
            }
            Some(Pending::Confirming { .. }) if !is_majority => {
                self.local.pending = Some(Pending::InReplica);
            }
            Some(Pending::Confirming { own, saves })
                if own <= self.stable && saves <= self.kept =>
            {
                self.local.base = None;
                self.store_local(LocalChanges::Confirmed);
            }
            unchanged => self.local.pending = unchanged,
        }
    }

    fn restore(&mut self, now: Now, local: Document) {
        match merge::merge(self.local.base.as_ref(), &local, &self.document, self.local.is_shared) {
            Merge::Contained => {
                self.local.is_shared = true;
                self.local.pending = Some(Pending::InReplica);
                self.advance(now);
            }
            Merge::Conflict => self.supersede(local),
            Merge::Apply { updates, is_partial } => {
                if is_partial {
                    self.store_local(LocalChanges::Superseded(local.clone().into()));
                }
                let (number, onto) =
                    (self.next_number, Box::new(merge::configuration_of(&self.document)));
                self.next_number += 1;
                self.local.pending = Some(Pending::Restoring { local, number, onto });
                let origin = self.origin(now, CLIENT.to_owned(), None);
                self.broadcast(CibPeer::Apply { number, origin, updates, dry_run: false });
            }
        }
    }

    fn supersede(&mut self, local: Document) {
        self.local.base = None;
        self.store_local(LocalChanges::Superseded(local.into()));
    }

    fn store_local(&mut self, operation: LocalChanges) {
        self.local.operations.push_back(operation);
        self.save(None);
        self.emit(Output::Flush);
    }
}
