//! DC elections, and the handling of join offers.

use cluster_messages::mutation::{Mutation, planted};
use cluster_messages::{ControllerPeer, ElectionBallot, Ending, NodeId};
use cluster_types::log;
use quorum::election::{Input, Output};

use super::Controller;
use crate::joiner::{Offer, compatible, tell_feature_set};
use crate::leader::Leader;
use crate::resources::Confirmation;
use crate::role::{Pending, Role};
use crate::state::State;
use crate::summary;

impl Controller {
    fn tell_election(&mut self, input: Input) {
        if let Err(error) = self.election.handle(self.cx.now.elapsed, self.cx.now.cpu, input) {
            log::debug!("controller: election input ignored: {error}");
        }
    }

    /// Votes cross, so the loser of an election does not know the winner until its join offer arrives.
    pub(super) fn may_be_dc(&self, node: NodeId) -> bool {
        self.cx.dc == Some(node)
            || matches!(&self.role, Role::Pending(pending) if pending.awaits_winner)
    }

    /// Tells the election who came and went.
    pub(super) fn elect_among(&mut self, changed: &[(NodeId, bool)]) {
        for (node, online) in changed {
            let input = if *online {
                Input::Joined((*node).into())
            } else {
                Input::Left { node: (*node).into(), was_controller: self.may_be_dc(*node) }
            };
            self.tell_election(input);
        }
    }

    pub(super) fn start_election(&mut self) {
        if !self.role.takes_part() {
            return;
        }
        self.cx.dc = None;
        match &mut self.role {
            Role::Leader(leader) => leader.contest(&mut self.cx),
            _ => self.take_role(Role::Candidate),
        }
        self.tell_election(Input::Start);
        self.drain_election();
    }

    pub(super) fn ballot(&mut self, from: NodeId, ballot: &ElectionBallot) {
        let ballot = match ballot.read() {
            Ok(ballot) => ballot,
            Err(error) => {
                return log::warn!(
                    "controller: ignoring an invalid election ballot from node {from}: {error}"
                );
            }
        };
        let eligible = self.role.takes_part();
        self.tell_election(Input::Eligible(eligible));
        self.tell_election(Input::Ballot { from: from.into(), ballot });
        self.check_election();
    }

    /// Sees whether the election is won by the votes that are in. Offers before the verdict on the ring would have
    /// to be made again.
    pub(super) fn check_election(&mut self) {
        if self.state() == State::Election && self.cx.is_ring_settled() {
            self.tell_election(Input::Check);
        }
        self.drain_election();
    }

    pub(super) fn election_timeout(&mut self) {
        if self.election.poll_timeout().is_some_and(|at| at <= self.cx.now.elapsed) {
            self.tell_election(Input::Timeout);
            self.drain_election();
            self.proceed();
        }
    }

    fn drain_election(&mut self) {
        while let Some(output) = self.election.poll_output() {
            match output {
                Output::Broadcast(ballot) => {
                    self.cx.tell_all(ControllerPeer::Ballot(ElectionBallot::new(&ballot)));
                }
                Output::Send { to, ballot } => {
                    let ballot = ControllerPeer::Ballot(ElectionBallot::new(&ballot));
                    self.cx.tell_node(to.into(), ballot);
                }
                Output::Restart => self.start_election(),
                Output::Lost => self.election_lost(),
                Output::Won => self.take_over(),
                Output::Storm => log::warn!(
                    "controller: election storm: the DC election keeps restarting; check the network and the load of the nodes"
                ),
            }
        }
    }

    fn election_lost(&mut self) {
        self.cx.dc = None;
        if self.role.takes_part() {
            self.take_role(Role::Pending(Pending::after_election(&self.cx)));
        }
    }

    fn take_over(&mut self) {
        if self.state() == State::Election {
            self.early_offer = None;
            // Not by `take_role`: a DC that is elected again releases nothing.
            let previous = match std::mem::replace(&mut self.role, Role::Candidate) {
                Role::Leader(leader) => Some(*leader),
                _ => None,
            };
            self.role = Role::Leader(Box::new(Leader::take_over(&mut self.cx, previous)));
        }
    }

    /// Calls an election before `dc-deadtime` is over, if waiting is of no use.
    pub(super) fn consider_election(&mut self) {
        if matches!(&self.role, Role::Pending(pending) if pending.may_elect_at_once(&self.cx)) {
            log::info!("controller: all nodes are online and there is no DC; starting an election");
            self.start_election();
        }
    }

    /// Tells all whom this controller follows.
    pub(super) fn greet(&mut self) {
        let dc = if self.leads() { Some(self.cx.me) } else { self.cx.dc };
        let pending = matches!(self.role, Role::Pending(_) | Role::Candidate);
        self.cx.tell_all(ControllerPeer::Hello { dc, pending, unused: 0 });
    }

    pub(super) fn greeted(&mut self, from: NodeId, dc: Option<NodeId>, pending: bool) {
        self.cx.peers.entry(from).hello = Some((dc, pending));
        if self.leads() && from != self.cx.me {
            if dc == Some(from) && !planted(Mutation::IgnoreOtherDc) {
                log::warn!(
                    "controller: {} also claims to be DC, as after a split brain; starting an election",
                    self.cx.peers.name(from)
                );
                return self.start_election();
            }
            if pending {
                self.as_leader(|leader, cx| leader.announced(cx, from));
            }
        }
        self.consider_election();
    }

    /// A DC offers to let this node in.
    pub(super) fn offered(&mut self, from: NodeId, round: u32, feature_set: &str) {
        if !self.role.takes_part() {
            return;
        }
        if self.leads() && from != self.cx.me && planted(Mutation::IgnoreOtherDc) {
            return;
        }
        if self.leads() && from != self.cx.me {
            log::warn!(
                "controller: {} also claims to be DC, as after a split brain; starting an election",
                self.cx.peers.name(from)
            );
            return self.start_election();
        }
        if !compatible(feature_set, &self.cx.feature_set) {
            log::error!(
                "controller: cannot join: the DC's feature set {feature_set} is not compatible with this node's ({})",
                self.cx.feature_set
            );
            return self.cx.out.end(Ending::Fatal);
        }
        let takes_summary = feature_set.ends_with(summary::WELCOME);
        self.early_offer = Some(Offer { dc: from, round, takes_summary });
        self.accept_offer();
    }

    /// An offer can overtake the news of the ring in which it was made, and the DC does not repeat it.
    pub(super) fn accept_offer(&mut self) {
        let Some(offer) = self.early_offer.take_if(|offer| self.cx.peers.is_active(offer.dc))
        else {
            return;
        };
        if !self.leads() {
            self.cx.handover.follow_other_dc();
            self.take_role(Role::Pending(Pending::new(&self.cx)));
        }
        if let Some(joiner) = self.role.joiner() {
            joiner.accept(&mut self.cx, offer);
        }
    }

    /// The executor has accepted all that was ordered before this node was let in: it can tell what it has.
    pub(super) fn confirm_join(&mut self, round: u32) {
        let Some(dc) = self.role.joiner().and_then(|joiner| joiner.echoed(&self.cx, round)) else {
            return;
        };
        self.cx.confirmed = Some((dc, round));
        if let Some(standby) = self.starts_in_standby.take().filter(|_| !self.cx.shutting_down) {
            log::info!("controller: setting standby={standby}, as PCMK_node_start_state says");
            let (id, name) = (self.cx.me.to_string(), self.cx.name.clone());
            let updates = crate::start_state::updates(&id, &[("uname", &name)], standby);
            self.cx.write(updates.into(), crate::context::Call::Write { what: "start state" });
        }
        crate::reports::joined(&mut self.cx);
        let confirmation = self.resources.confirm(&self.cx);
        if let Role::Leader(leader) = &mut self.role {
            // A message to itself could be overtaken by a result, which would then be written over.
            leader.confirmed(&mut self.cx, dc, round, confirmation);
        } else {
            self.confirm_to(dc, round, confirmation);
        }
    }

    fn confirm_to(&mut self, dc: NodeId, round: u32, confirmation: Confirmation) {
        let Confirmation { mut state, remote, connected } = confirmation;
        if self.role.joiner().is_some_and(|joiner| joiner.summarises) {
            if remote.is_empty() && connected.is_empty() && !self.resources.is_busy() {
                state = summary::of(&state, &self.cx.understood).into();
            } else {
                tell_feature_set(&mut self.cx);
            }
        }
        self.cx.tell_node(dc, ControllerPeer::JoinConfirm { round, state, remote, connected });
        self.take_role(Role::Follower);
    }
}
