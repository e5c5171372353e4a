//! The claims of remote nodes across membership changes. Unlike a cluster node, a remote node is not fenced with the
//! partition that has used it.

use std::collections::{BTreeMap, BTreeSet};

use super::Replica;
use crate::claim::{Claim, Holder};
use crate::message::Change;
use crate::rule::Rule;
use crate::table::Stamp;

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct Remotes {
    /// The stamp that the last merge has given to all remote claims.
    renewed: Stamp,
    /// When each of those was really granted, if this replica has missed no grant.
    granted: BTreeMap<(Holder, Claim), Stamp>,
    /// The claims that were held in the last quorate view and at every view change since, so other partitions know them.
    shared: BTreeSet<(Holder, Claim)>,
    /// The nodes to which this one last connected with quorum, so no other partition has reached them meanwhile.
    connected: BTreeSet<Holder>,
    /// The claims of nodes whose connection has moved without quorum. The partition of the former host may restart them.
    contested: BTreeSet<Claim>,
    /// Whether this view has had quorum. It matters only with a connection.
    had_quorum: bool,
}

impl Replica {
    /// Reports that this node is about to connect to a remote node; `machine` is as in [`Replica::set_machine`].
    pub fn connect(&mut self, name: String, machine: Option<String>) {
        self.remotes.connected.remove(&Holder::Remote(name.clone()));
        self.pending.push_back(Change::Guest { name, machine });
    }

    pub(super) fn note_connection(&mut self, remote: Holder, is_own: bool) {
        let is_next = |change: &Change| matches!(change, Change::Guest { name, .. } if Holder::Remote(name.clone()) == remote);
        let is_quorate = self.has_quorum() && self.is_merged();
        if !is_quorate
            && !self.table.runs_on_any(&remote, self.members())
            && Rule::FrozenConnections.applies()
        {
            let claims = self.table.remote_claims().filter(|(holder, ..)| **holder == remote);
            self.remotes.contested.extend(claims.map(|(_, claim, _)| claim.clone()));
        }
        if is_own && is_quorate && !self.pending.iter().any(is_next) {
            self.remotes.connected.insert(remote);
        } else {
            self.remotes.connected.remove(&remote);
        }
    }

    pub(super) fn note_quorum(&mut self) {
        if self.has_quorum() && self.is_merged() {
            self.remotes.had_quorum |= !self.remotes.connected.is_empty();
            self.remotes.contested.clear();
            self.remotes.shared.clear();
        }
    }

    /// Called before the view changes.
    pub(super) fn carry_remote_claims(&mut self) {
        let old = std::mem::take(&mut self.remotes);
        let mut new = Remotes {
            renewed: old.renewed,
            connected: old.connected,
            contested: old.contested,
            ..Remotes::default()
        };
        for (holder, claim, held) in self.table.remote_claims().filter(|_| self.misses_no_grant()) {
            let key = (holder.clone(), claim.clone());
            if (old.had_quorum || old.shared.contains(&key)) && !self.is_in_doubt(claim) {
                new.shared.insert(key.clone());
            }
            let since =
                if held.since == old.renewed { old.granted.get(&key) } else { Some(&held.since) };
            new.granted.extend(since.map(|since| (key, *since)));
        }
        self.remotes = new;
    }

    /// Called when the view has merged.
    pub(super) fn renew_remote_claims(&mut self) {
        if Rule::RemoteResultsInView.applies() {
            self.table.renew_remote_claims();
            self.remotes.renewed = self.table.clock;
        }
    }

    /// Lets a result or ticket from before the last merge count, if nothing was granted after it.
    pub(super) fn restamp(&self, change: &mut Change) {
        let Remotes { renewed, granted, .. } = &self.remotes;
        let (remote, only, stamp) = match change {
            Change::Release { holder, claim, began } => (&*holder, Some(&*claim), began),
            Change::Fenced(ticket) => (&ticket.holder, None, &mut ticket.tenure),
            _ => return,
        };
        let is_older = |(holder, claim, _): (&Holder, &Claim, _)| {
            holder != remote
                || only.is_some_and(|only| only != claim)
                || granted
                    .get(&(holder.clone(), claim.clone()))
                    .is_some_and(|since| *since <= *stamp)
        };
        if matches!(remote, Holder::Remote(_))
            && *stamp < *renewed
            && self.table.remote_claims().all(is_older)
        {
            *stamp = *renewed;
        }
    }

    /// Whether a quorate partition elsewhere would stop or fence this holder before it starts the resource.
    pub(super) fn is_accounted_for(&self, holder: &Holder, claim: &Claim) -> bool {
        if self.remotes.contested.contains(claim) {
            return false;
        }
        let is_shared = || self.remotes.shared.contains(&(holder.clone(), claim.clone()));
        self.table.runs_on_any(holder, self.members())
            || (is_shared() || !Rule::FrozenRemoteClaims.applies())
                && (self.remotes.connected.contains(holder) || !Rule::FrozenConnections.applies())
    }
}
