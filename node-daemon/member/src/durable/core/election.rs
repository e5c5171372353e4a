//! Raft election timing, the leader's lease, and stepping down.
//!
//! This module runs its own timers instead of ticking the `raft` crate, whose ticks are not real time, as a lease
//! requires, and whose random timeouts cannot be seeded. A node that grants the leader a lease neither votes nor
//! campaigns until the lease has expired, so no new leader can be elected while a majority's grants are valid.

use std::collections::BTreeMap;
use std::time::Duration;

use raft::eraftpb::{Message, MessageType};
use raft::{CAMPAIGN_TRANSFER, INVALID_ID, StateRole};

use super::Core;
use crate::durable::message::Body;
use crate::durable::roster::Instance;
use crate::durable::{FencingToken, StateMachine};

/// The leader may act until `until`, on its own clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::durable) struct Lease {
    token: FencingToken,
    until: Duration,
}

impl Lease {
    pub fn token_at(self, now: Duration) -> Option<FencingToken> {
        (now < self.until).then_some(self.token)
    }

    pub fn remaining_at(self, now: Duration) -> Duration {
        self.until.saturating_sub(now)
    }
}

/// The kind of a singleton task.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Task {
    /// It is not polled again once its lease has ended, although its owner may be late to drop it.
    Future,
    /// It works until it returns.
    Thread,
}

pub(super) struct Election {
    /// This node votes for nobody before then.
    promised: Duration,
    campaign_at: Duration,
    /// When the leader was last heard from.
    contact: Duration,
    term: Option<LeaderTerm>,
}

struct LeaderTerm {
    number: u64,
    /// The start of the term, or the latest end of a lease. A change of the voters can move that end back.
    confirmed_until: Duration,
    /// When the grant of each node expires.
    grants: BTreeMap<Instance, Duration>,
    resignation: Option<Resignation>,
}

/// The lease ends with the first phase, so that its end is published before a successor is asked to campaign. That phase
/// lasts while a singleton task runs, and the grants are renewed meanwhile.
#[derive(Clone, Copy)]
enum Resignation {
    Announced { at: Duration },
    Transferring { until: Duration },
}

impl Election {
    pub fn new(promised: Duration) -> Election {
        Election { promised, campaign_at: promised, contact: Duration::ZERO, term: None }
    }
}

/// Allows for clocks whose rates differ by a tenth, and leaves another tenth for a singleton task to stop.
fn usable(duration: Duration) -> Duration {
    duration - duration / 5
}

impl<S: StateMachine> Core<S> {
    pub(super) fn is_leader(&self) -> bool {
        self.raft.raft.state == StateRole::Leader
    }

    fn own_term(&self) -> Option<&LeaderTerm> {
        let is_current = |term: &&LeaderTerm| term.number == self.raft.raft.term;
        self.election.term.as_ref().filter(is_current).filter(|_| self.is_leader())
    }

    /// When the grants of a majority expire.
    fn granted_until(&self) -> Option<Duration> {
        let grants = &self.own_term()?.grants;
        let until = |voter| grants.get(&voter).copied().unwrap_or_default();
        let mut times: Vec<Duration> = self.roster().voters().map(until).collect();
        times.sort_unstable_by(|a, b| b.cmp(a));
        times.get(times.len() / 2).copied()
    }

    /// Whether a member's grant has not expired.
    pub(super) fn has_granted(&self, member: Instance) -> bool {
        self.own_term().and_then(|term| term.grants.get(&member)).is_some_and(|at| self.now < *at)
    }

    /// This node's leader lease, the period in which no other leader can be elected. A leader has one only after it has
    /// applied a log entry of its own term, and so all earlier entries.
    pub fn lease(&self) -> Option<Lease> {
        let term = self.own_term().filter(|term| term.resignation.is_none())?;
        let lease = Lease { token: FencingToken(term.number), until: self.granted_until()? };
        (self.log().applied_position().term == term.number).then_some(lease)
    }

    /// The leader, if it has been in contact within the failure timeout.
    pub(super) fn leader(&self) -> Option<Instance> {
        let alive_until = match self.granted_until() {
            Some(until) => until,
            None => self.election.contact + self.settings.timeout,
        };
        let leader = self.raft.raft.leader_id;
        (leader != INVALID_ID && self.now < alive_until).then_some(Instance(leader))
    }

    /// For messages that only a leader sends. A former leader that has restarted still sends others.
    pub(super) fn note_leader(&mut self, term: u64) {
        if term == self.raft.raft.term {
            self.election.contact = self.now;
            self.wait_for_leader();
        }
    }

    pub(super) fn wait_for_leader(&mut self) {
        self.election.campaign_at = self.now + self.settings.timeout + self.stagger();
    }

    pub(super) fn schedule_first_campaign(&mut self) {
        self.election.campaign_at = self.election.promised + self.stagger();
    }

    /// Voters campaign one after the other, which avoids split votes without a long random wait.
    fn stagger(&mut self) -> Duration {
        let is_ahead = |voter: &Instance| *voter < self.me && voter.0 != self.raft.raft.leader_id;
        let rank = self.roster().voters().filter(is_ahead).count() as u32;
        let slot = self.settings.timeout / 20;
        slot * rank + slot.mul_f64(0.25 + self.random.f64() / 2.0)
    }

    pub(super) fn election_deadline(&self) -> Option<Duration> {
        if self.is_leader() {
            return match self.own_term()?.resignation? {
                Resignation::Announced { at } => match self.task {
                    None => Some(self.now),
                    Some(Task::Future) => Some(at.saturating_add(self.request_timeout)),
                    Some(Task::Thread) => None,
                },
                Resignation::Transferring { until } => Some(until),
            };
        }
        let may_campaign = self.roster().votes(self.me) && !self.was_removed();
        may_campaign.then(|| self.election.campaign_at.max(self.election.promised))
    }

    pub(super) fn run_election_timers(&mut self, is_heartbeat: bool) {
        let is_due = self.election_deadline().is_some_and(|at| at <= self.now);
        let timeout = self.settings.timeout;
        let Some(term) = self.own_term() else {
            if is_due {
                // This starts with a pre-vote, which disturbs nobody and so can be repeated soon.
                drop(self.raft.campaign());
                self.election.campaign_at = self.now + timeout / 4 + self.stagger();
            }
            return;
        };
        let (resignation, confirmed_until) = (term.resignation, term.confirmed_until);
        if let (Some(Resignation::Announced { at }), Some(_)) = (resignation, self.task)
            && self.now >= at.saturating_add(self.request_timeout)
        {
            self.warn("the singleton task has not stopped within the request timeout".to_owned());
        }
        let last_majority = self.granted_until().unwrap_or_default().max(confirmed_until);
        self.election.term.iter_mut().for_each(|term| term.confirmed_until = last_majority);
        match resignation {
            Some(Resignation::Announced { .. }) if is_due => self.transfer(),
            Some(Resignation::Transferring { .. }) if is_due => self.abdicate(),
            _ if self.now > last_majority + timeout => self.abdicate(),
            _ if is_heartbeat => {
                self.raft.ping();
                self.request_lease();
                // A leader without a singleton task would keep the others from running theirs.
                if !self.offers_task && self.successor().is_some_and(|it| self.has_offered_task(it))
                {
                    self.resign();
                }
            }
            _ => {}
        }
    }

    /// Follows Raft's changes of role.
    pub(super) fn track_leadership(&mut self) {
        if self.is_leader() && !self.roster().votes(self.me) {
            self.abdicate();
        }
        if !self.is_leader() {
            if self.election.term.take().is_some() {
                self.wait_for_leader();
            }
        } else if self.own_term().is_none() {
            let (number, grants) = (self.raft.raft.term, BTreeMap::new());
            self.election.term =
                Some(LeaderTerm { number, confirmed_until: self.now, grants, resignation: None });
            self.request_lease();
        }
    }

    fn request_lease(&mut self) {
        let (term, sent) = (self.raft.raft.term, self.now);
        let others = self.replicated.roster.members.keys().filter(|member| **member != self.me);
        self.outbox.extend(others.map(|member| (*member, Body::LeaseRequest { term, sent })));
        self.election.promised = sent + self.settings.timeout;
        self.on_lease_grant(self.me, term, sent, self.settings.timeout);
    }

    pub(super) fn on_lease_request(&mut self, from: Instance, term: u64, sent: Duration) {
        if term != self.raft.raft.term || self.is_leader() {
            return;
        }
        if self.raft.raft.leader_id != from.0 {
            // This ends a pre-vote, whose success would make this node vote for itself.
            self.raft.raft.become_follower(term, from.0);
        }
        self.note_leader(term);
        let duration = self.settings.timeout;
        self.election.promised = self.now + duration;
        self.outbox.push((from, Body::LeaseGrant { term, sent, duration }));
    }

    pub(super) fn on_lease_grant(
        &mut self,
        from: Instance,
        term: u64,
        sent: Duration,
        duration: Duration,
    ) {
        if let Some(own) = self.election.term.as_mut().filter(|own| own.number == term) {
            let until = sent.min(self.now) + usable(duration.min(self.settings.timeout));
            let known = own.grants.entry(from).or_default();
            *known = until.max(*known);
        }
    }

    /// Whether a lease forbids answering this message. A leader that transfers has given up its lease.
    pub(super) fn is_barred_by_lease(&self, message: &Message) -> bool {
        matches!(message.msg_type, MessageType::MsgRequestPreVote | MessageType::MsgRequestVote)
            && message.context != CAMPAIGN_TRANSFER
            && self.now < self.election.promised
    }

    /// Gives up leadership, if this node has it.
    pub fn resign(&mut self) {
        if let Some(term) = &mut self.election.term {
            term.resignation.get_or_insert(Resignation::Announced { at: self.now });
        }
    }

    /// Whether this node has resigned and still waits for its successor.
    pub fn is_resigning(&self) -> bool {
        self.own_term().is_some_and(|term| term.resignation.is_some())
    }

    /// The reachable voter with the longest log that is to stay; if possible, one that would run a singleton task.
    pub(super) fn successor(&self) -> Option<Instance> {
        let fits = |voter: &Instance| {
            *voter != self.me && self.is_reachable(*voter) && self.roster().is_wanted(*voter)
        };
        self.roster()
            .voters()
            .filter(fits)
            .max_by_key(|voter| (self.has_offered_task(*voter), self.matched(*voter)))
    }

    fn transfer(&mut self) {
        let Some(successor) = self.successor() else { return self.abdicate() };
        self.raft.transfer_leader(successor.0);
        if let Some(term) = &mut self.election.term {
            let until = self.now + self.settings.timeout / 2;
            term.resignation = Some(Resignation::Transferring { until });
        }
    }

    fn abdicate(&mut self) {
        let term = self.raft.raft.term;
        self.raft.raft.become_follower(term, INVALID_ID);
        self.election.term = None;
        // The others campaign first.
        self.election.campaign_at = self.now + self.settings.timeout * 3 / 2;
    }
}
