//! Handles changes of the cluster membership and of the controllers' process group.

use std::time::Duration;

use cluster_messages::{
    Ending, FenceRequest, FenceVerb, FencerNotice, FencingTask, GroupView, Membership, NodeId,
    SubsystemId,
};
use cluster_types::log;

use super::{Controller, Timer};
use crate::context::Phase;
use crate::state::State;
use crate::{alerts, remote, status};

/// How long after a node has come the fencers exchange their histories.
const ACQUAINTED: Duration = Duration::from_secs(5);

impl Controller {
    pub(super) fn ring_changed(&mut self, membership: Membership) {
        let changed = self.cx.peers.take_membership(&membership, self.cx.now.epoch());
        let was_settled = self.cx.is_ring_settled();
        self.cx.membership = Some(membership);
        self.cx.project();
        for (node, member) in changed {
            self.as_leader(|_, cx| log_member(cx.peers.name(node), member));
            alerts::node(&mut self.cx, node, member);
            self.await_controller(node);
            if member {
                if !self.cx.peers.is_active(node) {
                    self.cx.booting.insert(node, self.cx.now.elapsed);
                }
                self.as_leader(|_, cx| status::write_node_state(cx, node));
            } else {
                self.node_lost(node);
            }
        }
        self.accept_offer();
        if self.cx.is_ring_settled() {
            let since = self.cx.quorate_since.unwrap_or(self.cx.now.elapsed);
            self.cx.quorate_since = self.cx.is_quorate().then_some(since);
            if !self.cx.is_quorate() {
                self.cx.inquorate_since.get_or_insert(self.cx.now.elapsed);
            }
            if self.cx.is_quorate() {
                self.cx.first_quorum.get_or_insert(self.cx.now.elapsed);
                // What a node has seen while it was cut off is not true of the cluster.
                if let Some(since) = self.cx.inquorate_since.take() {
                    self.cx.deliveries.forget_summaries_since(since);
                }
            } else if self.cx.first_quorum.is_some() && self.panics_without_quorum {
                log::error!(
                    "controller: quorum lost with no-quorum-policy=fence and a watchdog; self-fencing this node"
                );
                return self.cx.out.end(Ending::Panic);
            }
            self.as_leader(|leader, cx| {
                leader.tell_quorum(cx);
                leader.let_in_waiting(cx);
            });
            self.begin();
            if !was_settled {
                self.check_election();
                self.consider_election();
            }
        }
    }

    pub(super) fn group_changed(&mut self, view: GroupView) {
        let here = view.members.contains(&self.cx.me);
        let was_here = self.cx.peers.get(self.cx.me).is_some_and(|me| me.online);
        if was_here && !here && !self.role.has_left() {
            log::error!(
                "controller: this node was removed from the controllers' process group; restarting the controller"
            );
            return self.cx.out.end(Ending::Failed);
        }
        let changed = self.cx.peers.take_group(&view.members, self.cx.now.epoch());
        self.cx.project();
        self.elect_among(&changed);
        for (node, online) in &changed {
            self.await_controller(*node);
            if *online {
                self.cx.booting.remove(node);
                self.as_leader(|_, cx| status::write_node_state(cx, *node));
            } else {
                self.node_lost(*node);
                // Not in `node_lost`: the ring reports a lost DC once more, during the election of its successor.
                if self.may_be_dc(*node) {
                    self.start_election();
                }
            }
        }
        self.begin();
        if changed.iter().any(|(_, online)| *online) && self.state() != State::Starting {
            remote::tell_connections(&mut self.cx);
            self.greet();
            if let Some(report) = self.cx.load.last_report() {
                self.cx.tell_all(report);
            }
            if self.leads() || self.cx.dc.is_none() {
                self.timers.arm(Timer::FencingHistory, self.cx.now.elapsed + ACQUAINTED);
            }
        }
        if self.state() == State::Election && changed.iter().any(|(_, online)| *online) {
            // Whoever came has not heard the vote, and its word is needed.
            self.start_election();
        }
        self.check_election();
        self.consider_election();
    }

    /// Follows a change of the tenures.
    pub(super) fn expectations_changed(&mut self) {
        for node in self.cx.project() {
            self.as_leader(|leader, cx| leader.expectation_changed(cx, node));
        }
    }

    /// A node's controller, or the node itself, is gone.
    fn node_lost(&mut self, node: NodeId) {
        if node == self.cx.me {
            return;
        }
        self.early_offer.take_if(|offer| offer.dc == node);
        self.cx.booting.remove(&node);
        self.cx.peers.entry(node).phase = Phase::None;
        self.cx.remotes.host_lost(node, self.cx.now.elapsed);
        if self.cx.dc == Some(node) {
            self.cx.dc = None;
            self.start_election();
        }
        self.as_leader(|leader, cx| leader.member_lost(cx, node));
    }

    /// A member without a controller is fenced after a time, if it is configured so.
    fn await_controller(&mut self, node: NodeId) {
        let timeout = self.cx.options.node_pending_timeout;
        let waits = self.cx.peers.get(node).is_some_and(|peer| peer.member && !peer.online);
        if waits && !timeout.is_zero() {
            self.timers.arm(Timer::NodePending(node), self.cx.now.elapsed + timeout);
        } else {
            self.timers.cancel(&Timer::NodePending(node));
        }
    }

    /// Has all fencers tell each other what was fenced.
    pub(super) fn share_fencing_history(&mut self) {
        let (client, task) = ("controller".to_owned(), FencingTask::SynchroniseHistory);
        self.cx.out.here(SubsystemId::Fencer, FenceRequest { token: 0, client, task });
    }

    /// Takes news of fencing, which the controllers of all nodes get.
    pub(super) fn fencing_notice(&mut self, notice: &FencerNotice) {
        alerts::fencing(&mut self.cx, notice);
        if FenceVerb::from_name(&notice.action) == Some(FenceVerb::On) {
            return;
        }
        let target = self.cx.peers.by_name(&notice.target);
        log::log!(
            if notice.result.ok { log::Level::Info } else { log::Level::Error },
            node = &*notice.target;
            "controller: {} was{} terminated ({}) by {} on behalf of {}",
            notice.target,
            if notice.result.ok { "" } else { " not" },
            notice.action,
            notice.delegate.as_deref().unwrap_or("the cluster"),
            notice.client,
        );
        if notice.result.ok && target == Some(self.cx.me) {
            log::error!(
                "controller: the cluster reports that it fenced this node, which is still running; shutting down"
            );
            return self.cx.out.end(if self.cx.options.panic_when_fenced {
                Ending::Panic
            } else {
                Ending::Fatal
            });
        }
        if notice.result.ok {
            self.resources.remote_fenced(&mut self.cx, &notice.target);
        }
        if !notice.result.ok && !self.leads() {
            // For the case that this node becomes DC.
            *self.cx.fence_failures.entry(notice.target.clone()).or_default() += 1;
        }
        if notice.result.ok {
            self.cx.fence_failures.remove(&notice.target);
            self.as_leader(|leader, cx| leader.fencing_notice(cx, notice));
        }
    }
}

/// In the words by which `crm history` finds what became of a node.
fn log_member(name: &str, member: bool) {
    if member {
        log::info!(node = name; "crmd: new: node {name} is a member");
    } else {
        log::info!(node = name; "crmd: lost: node {name} has left the cluster");
    }
}
