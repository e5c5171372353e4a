//! The Totem gather phase: nodes exchange join messages until all responding nodes agree on the membership.

use cluster_types::log;

use super::audience::Audience;
use super::{Candidates, JoinEffect, Reason};
use crate::environment::Environment;
use crate::identity::NodeId;
use crate::ordering::OldRing;
use crate::scale::is_large;
use crate::time::{Time, earliest};
use crate::wire::{CommitToken, Join, Packet};
use std::collections::BTreeSet;
use std::time::Duration;

#[derive(Debug)]
pub(crate) struct Gather {
    pub old: OldRing,
    pub candidates: Candidates,
    agreed: BTreeSet<NodeId>,
    resend: Time,
    consensus: Time,
    /// Until then, the consensus timeout excludes no member of the old ring.
    tolerated_until: Time,
    answered: Time,
    /// None for a small ring, where every join goes to everyone.
    audience: Option<Audience>,
}

/// What to do after an input.
#[derive(Debug)]
pub(crate) enum GatherStep {
    Stay,
    /// Start over with the sets as they are.
    Again(Reason),
    /// All agree and this node is the lowest: it forms the ring.
    Form,
    /// A matching commit token arrived.
    Commit(CommitToken),
}

impl Gather {
    pub(crate) fn enter(
        env: &mut Environment,
        old: OldRing,
        mut candidates: Candidates,
        reason: Reason,
        now: Time,
    ) -> Gather {
        log::debug!("entering GATHER state from {}({}).", reason as u8, reason.text());
        env.statistics.gather_entered += 1;
        if reason == Reason::ConsensusExpired {
            env.statistics.continuous_gather += 1;
        }
        if reason.is_failed_attempt() {
            env.attempt_failed();
        }
        candidates.consider.insert(env.me);
        candidates.exclude.remove(&env.me);
        let silent = env.silent.iter().filter(|node| candidates.consider.contains(node));
        let silent: Vec<NodeId> = silent.copied().collect();
        candidates.exclude.extend(silent);
        let timing = env.configuration.timing;
        let large = is_large(candidates.consider.len());
        let audience = large.then(|| Audience::new(env.me, &candidates, &timing, now));
        let mut gather = Gather {
            old,
            candidates,
            agreed: [env.me].into(),
            resend: now + timing.join,
            consensus: now + timing.consensus,
            // A transport that waits only for the token timeout leaves a shorter consensus timeout in force.
            tolerated_until: if env.tolerance > timing.token {
                now + env.tolerance + timing.join * 2
            } else {
                now
            },
            answered: now,
            audience,
        };
        if large {
            gather.rely_on_lower_nodes(env, now);
            gather.resend = now; // one join for all the news that is read before the timers run
        } else {
            gather.send_join(env, now);
        }
        gather
    }

    fn rely_on_lower_nodes(&mut self, env: &Environment, now: Time) {
        let timing = &env.configuration.timing;
        let later = self.audience.as_mut().and_then(|audience| audience.rely(timing, now));
        self.consensus = later.unwrap_or(self.consensus);
    }

    /// States this node's sets.
    fn send_join(&mut self, env: &mut Environment, now: Time) {
        if now < env.hushed_until {
            self.resend = env.hushed_until;
            return;
        }
        let join = Join {
            originator: env.me,
            proc: self.candidates.consider.clone(),
            fail: self.candidates.exclude.clone(),
            ring_sequence: env.adopted,
            highest_sequence: env.highest,
            leave: false,
            configuration: env.announced_digest(),
        };
        env.statistics.memb_join_tx += 1;
        let timing = &env.configuration.timing;
        let to = match &mut self.audience {
            Some(audience) => {
                env.others(audience.next(env.me, &self.candidates, &self.agreed, timing, now))
            }
            None => env.others(self.candidates.consider.iter().copied()),
        };
        if let Some(audience) = &mut self.audience {
            self.resend = audience.repeat_at(timing, now);
        }
        env.multicast(&to, Packet::Join(join).encode());
    }

    /// Everyone who is to be a member said exactly what this node says.
    pub(crate) fn is_agreed(&self) -> bool {
        self.candidates.members().iter().all(|node| self.agreed.contains(node))
    }

    /// The step that follows when agreement is complete.
    pub(crate) fn settle(&self, env: &Environment) -> GatherStep {
        if self.candidates.members().first() == Some(&env.me) && self.is_agreed() {
            GatherStep::Form
        } else {
            GatherStep::Stay
        }
    }

    /// Whether a join concerns the ring being formed: from a ring mate or someone considered
    /// already, or from a reachable node that wants this node and excludes nobody of ours.
    fn heeds(&self, env: &Environment, join: &Join) -> bool {
        let from = join.originator;
        let wants_us = || {
            join.proc.contains(&env.me)
                && env.reachable.contains(&from)
                && self.candidates.members().iter().all(|node| !join.fail.contains(node))
        };
        self.old.members.contains(&from) || self.candidates.consider.contains(&from) || wants_us()
    }

    /// Whether a join states this node's own sets.
    pub(crate) fn says_the_same(&self, join: &Join) -> bool {
        join.proc == self.candidates.consider && join.fail == self.candidates.exclude
    }

    pub(crate) fn on_join(&mut self, env: &mut Environment, join: &Join, now: Time) -> GatherStep {
        if !self.heeds(env, join) {
            return GatherStep::Stay;
        }
        if let Some(audience) = &mut self.audience {
            audience.heard(join.originator);
        }
        match self.candidates.learn(join, env.me, &self.old.members, &env.interrupted) {
            JoinEffect::Agrees => {
                if !join.leave {
                    self.agreed.insert(join.originator);
                    if join.originator < env.me {
                        self.rely_on_lower_nodes(env, now);
                    }
                }
                self.settle(env)
            }
            JoinEffect::Behind if self.audience.is_none() => {
                if now.since(self.answered) * 5 >= env.configuration.timing.join {
                    self.answered = now;
                    self.send_join(env, now);
                }
                GatherStep::Stay
            }
            JoinEffect::Behind | JoinEffect::Ignored => GatherStep::Stay,
            JoinEffect::Grew => {
                env.hush_if_excluded(join, now);
                GatherStep::Again(Reason::MergeDuringJoin)
            }
        }
    }

    pub(crate) fn on_commit_token(&mut self, env: &Environment, token: CommitToken) -> GatherStep {
        let matching = token.nodes().eq(self.candidates.members());
        if matching && token.ring.sequence > env.adopted && !token.is_complete() {
            GatherStep::Commit(token)
        } else {
            GatherStep::Stay
        }
    }

    /// The transport hears nothing of a node: it is excluded without waiting for consensus.
    pub(crate) fn on_silence(&mut self, node: NodeId) -> GatherStep {
        let concerned = self.candidates.consider.contains(&node);
        if concerned && self.candidates.exclude.insert(node) {
            // The nodes of a lost rack are not as many failed attempts.
            let large = self.audience.is_some();
            GatherStep::Again(if large {
                Reason::MergeDuringJoin
            } else {
                Reason::ConsensusTimeout
            })
        } else {
            GatherStep::Stay
        }
    }

    fn awaits_old_member(&self) -> bool {
        let is_awaited =
            |node| !self.agreed.contains(node) && !self.candidates.exclude.contains(node);
        self.old.members.iter().any(is_awaited)
    }

    /// This process stalled, so that time does not count against the other nodes.
    pub(crate) fn postpone(&mut self, stall: Duration) {
        self.consensus = self.consensus + stall;
        self.tolerated_until = self.tolerated_until + stall;
    }

    pub(crate) fn on_timeout(&mut self, env: &mut Environment, now: Time) -> GatherStep {
        if self.consensus <= now && self.awaits_old_member() {
            self.consensus = self.tolerated_until;
        }
        if self.consensus <= now {
            env.statistics.consensus_timeouts += 1;
            if self.is_agreed() {
                // Agreed, yet the representative sent no commit token.
                return GatherStep::Again(Reason::ConsensusExpired);
            }
            let silent: Vec<NodeId> = self
                .candidates
                .members()
                .into_iter()
                .filter(|node| !self.agreed.contains(node))
                .collect();
            self.candidates.exclude.extend(silent);
            return GatherStep::Again(Reason::ConsensusTimeout);
        }
        if self.resend <= now {
            self.resend = now + env.configuration.timing.join;
            self.send_join(env, now);
        }
        GatherStep::Stay
    }

    pub(crate) fn timeout(&self) -> Option<Time> {
        earliest(Some(self.resend), Some(self.consensus))
    }
}
