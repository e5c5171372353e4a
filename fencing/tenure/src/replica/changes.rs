//! Applies the changes to the claim table that replicas broadcast to each other.
//!
//! All members record the same claims. Members may disagree on quorum, the list of configured nodes and the state of
//! absent nodes. Only the requesting node checks these three, and it revokes the new claims if a check fails.

use cluster_types::NodeId;

use super::{Grant, Output, Replica};
use crate::claim::{Claim, Holder, Refusal, Request, Requires, Role};
use crate::message::{Change, Content, Message};
use crate::rule::Rule;
use crate::table::State;

impl Replica {
    /// Processes a replica's broadcast message on delivery. This node's own broadcasts must be passed in too.
    pub fn receive(&mut self, from: NodeId, message: Message) {
        if self.view.as_ref().is_none_or(|view| view.id != message.view) {
            return;
        }
        match message.content {
            Content::Hello { is_current, entries } => self.hello(from, is_current, entries),
            Content::Forgotten(last_view) => self.forgotten_reported(from, last_view),
            Content::Change(change) => {
                if from == self.me && self.sent > 0 {
                    self.pending.pop_front();
                    self.sent -= 1;
                }
                self.apply(from, change);
            }
        }
        self.check_current();
        self.restate_departures();
    }

    fn apply(&mut self, from: NodeId, change: Change) {
        match change {
            Change::Open if self.table.state(from) != State::Open => {
                self.interrupted.remove(&from);
                self.table.open(from);
            }
            Change::Open => {}
            Change::Close { only_if_idle } => {
                if !only_if_idle || self.table.is_idle(from) {
                    self.interrupted.remove(&from);
                    self.table.close(from);
                }
            }
            Change::Request { id, request } => self.requested(from, id, request),
            Change::Accept { source, id, request } => self.accepted(source, id, &request),
            Change::Decline { source, id } => {
                if source == self.me
                    && let Some(grant) = self.unaccepted.remove(&id)
                {
                    self.withdraw(id, grant, Refusal::NoQuorum);
                }
            }
            Change::Observe { holder, claim } => self.table.observe(&holder, claim),
            Change::Arrived { target, claim } => self.apply_arrived(from, &target, claim),
            Change::Release { holder, claim, began } => {
                self.table.release(&holder, &claim, began);
                // A guest that has stopped may have been the source of a migration.
                if claim.role == Role::Migrating || self.table.is_machine(&claim.resource) {
                    self.finish_migrations();
                }
            }
            Change::Revoke { holder, claim, until } => {
                self.table.revoke(&holder, &claim, until);
                self.finish_migrations();
            }
            Change::FinishMigration { target, claim, since } => {
                self.table.finish_migration(&target, &claim, since);
                // The claim may have been granted again meanwhile.
                self.finish_migrations();
            }
            Change::Fenced(ticket) => {
                self.apply_fenced(&ticket);
                self.finish_migrations();
            }
            Change::Guest { name, machine } => {
                let remote = Holder::Remote(name);
                self.table.change(&remote).machine = machine;
                self.note_connection(remote, from == self.me);
            }
            Change::Vouch { node, is_open } => self.vouched(node, is_open),
            Change::Quorate => self.begin_epoch(),
        }
    }

    pub(super) fn members(&self) -> &[NodeId] {
        self.view.as_ref().map_or(&[], |view| &view.members)
    }

    fn requested(&mut self, from: NodeId, id: u64, request: Request) {
        if let Err(refusal) = self.table.check_exclusion(&request, self.members()) {
            if from == self.me {
                let refusal = self.check_locally(&request).err().unwrap_or(refusal);
                self.outputs.push_back(Output::Refused(id, refusal));
            }
            return;
        }
        self.is_assumed_current |= request.requires == Requires::FencingOfKnownNodes
            && self.table.state(self.me) == State::Open
            && self.has_quorum()
            && self.check_locally(&request).is_ok();
        let new_claims = self.table.grant(&request);
        let target = match request.target() {
            Some(Holder::Node(node)) if Rule::TargetAccepts.applies() => Some(*node),
            _ => None,
        };
        if target == Some(self.me) {
            self.submit(if self.may_run_unnoticed(&request) {
                Change::Decline { source: from, id }
            } else {
                Change::Accept { source: from, id, request: request.clone() }
            });
        }
        if from == self.me {
            let grant = Grant { request, at: self.table.clock, new_claims };
            match target {
                Some(_) => _ = self.unaccepted.insert(id, grant),
                None => self.decide(id, grant),
            }
        }
    }

    fn accepted(&mut self, source: NodeId, id: u64, request: &Request) {
        // The agent runs only now, so a probe that began since the request must release nothing.
        if self.table.check_exclusion(request, self.members()).is_ok()
            && Rule::GrantOnAccept.applies()
        {
            self.table.grant(request);
        }
        if source == self.me
            && let Some(grant) = self.unaccepted.remove(&id)
        {
            self.decide(id, Grant { at: self.table.clock, ..grant });
        }
    }

    fn check_locally(&self, request: &Request) -> Result<(), Refusal> {
        if !self.is_merged() {
            return Err(Refusal::MembershipChanged);
        }
        if request.needs_quorum && !self.has_quorum() && Rule::Quorum.applies() {
            return Err(Refusal::NoQuorum);
        }
        if self.may_run_unnoticed(request) {
            return Err(Refusal::NoQuorum);
        }
        self.table.check_barrier(request.requires, &self.nodes, self.members())?;
        self.check_other_kind(request)
    }

    /// The quorate partition may take a node that is not current for closed or fenced, and start the resource without
    /// fencing it. That does no harm to a claim without a limit.
    fn may_run_unnoticed(&self, request: &Request) -> bool {
        let mut holders = [Some(&request.holder), request.target()].into_iter().flatten();
        request.requires == Requires::NoKnownClaim
            && request.limit.is_some()
            && (!self.misses_no_grant() && Rule::FrozenNeedsCurrent.applies()
                || !holders.all(|holder| self.is_accounted_for(holder, &request.claim)))
    }

    fn decide(&mut self, id: u64, grant: Grant) {
        // A tenure may have ended while the target of a migration was accepting.
        let checked = self.check_locally(&grant.request);
        match checked.and_then(|()| self.table.check_exclusion(&grant.request, self.members())) {
            Ok(()) => self.outputs.push_back(Output::Granted(id)),
            Err(refusal) => self.withdraw(id, grant, refusal),
        }
    }

    pub(super) fn withdraw(&mut self, id: u64, grant: Grant, refusal: Refusal) {
        for (holder, claim) in grant.new_claims {
            self.submit(Change::Revoke { holder, claim, until: grant.at });
        }
        self.outputs.push_back(Output::Refused(id, refusal));
    }

    pub(super) fn finish_migrations(&mut self) {
        let finished = self.table.finished_migrations(self.members());
        let changes: Vec<Change> = finished
            .filter(|(target, ..)| self.acts_for(target))
            .map(|(target, claim, since)| Change::FinishMigration {
                target: target.clone(),
                claim: claim.clone(),
                since,
            })
            .filter(|change| !self.pending.contains(change))
            .collect();
        self.pending.extend(changes);
    }

    fn apply_arrived(&mut self, from: NodeId, target: &Holder, claim: Claim) {
        let is_present = |node: &NodeId| self.members().contains(node) && self.is_merged();
        let absent = match target {
            Holder::Node(node) if !is_present(node) => Some(*node),
            _ => None,
        };
        if let Some(node) = absent.filter(|_| from == self.me) {
            self.unstored.push((node, claim.clone()));
        }
        // Only the node itself opens a member's closed tenure.
        let may_open = |node: &NodeId| {
            !self.members().contains(node) || self.table.state(*node) == State::Open
        };
        if let Some(node) = absent.filter(may_open) {
            self.table.open(node);
        }
        self.table.renew(target, claim);
    }

    /// A node's own entry replaces ours when it joins, and lacks what arrived while it was absent.
    pub(super) fn restate_arrivals(&mut self, members: &[NodeId]) {
        for (node, claim) in std::mem::take(&mut self.unstored) {
            let target = Holder::Node(node);
            if self.table.held(&target, &claim).is_none() {
                continue;
            }
            if members.contains(&node) {
                self.pending.push_back(Change::Arrived { target, claim });
            } else {
                self.unstored.push((node, claim));
            }
        }
    }

    fn vouched(&mut self, node: NodeId, is_open: bool) {
        if self.members().contains(&node) {
            return;
        }
        if !is_open {
            self.interrupted.remove(&node);
            self.table.close(node);
            self.table.change(&Holder::Node(node)).claims.clear();
            self.finish_migrations();
        } else if self.table.state(node) != State::Open {
            self.table.open(node);
        }
    }
}
