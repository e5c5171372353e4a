//! The DC's side of the join protocol: the DC sends offers, nodes accept, the newest CIB is synced to all, and each
//! node confirms with its operation history. A node's side is in `joiner`.

use std::collections::{BTreeMap, BTreeSet};

use cluster_messages::mutation::{Mutation, planted};
use cluster_messages::{
    CibError, CibOperation, ControllerPeer, JoinGeneration, NodeId, Scope, SharedDocument,
    ToController,
};
use cluster_types::log;

use super::run::Run;
use super::stage::{Integration, Planning, Stage};
use super::{Leader, Next, Timer};
use crate::context::{Call, Context, Peer, Phase};
use crate::joiner::compatible;
use crate::remote::removal_of_unheard_of;
use crate::resources::CRASHED;
use crate::resources::Confirmation;
use crate::status::modify_status;
use crate::{attributes, status, summary};

/// What the DC keeps of joins from one phase to the next.
#[derive(Debug, Default)]
pub(super) struct Join {
    /// Whether this node's CIB is already the one that the cluster uses.
    pub has_cib: bool,
    /// Nodes whose CIB could not be had.
    failed: Vec<NodeId>,
    /// Nodes whose confirmations are being written to the CIB, and whether a node has recorded something itself since
    /// it confirmed: its older confirmation is written over that.
    written: BTreeMap<NodeId, bool>,
    /// Nodes that have restarted after an unclean exit, and have not been fenced.
    interrupted: BTreeSet<NodeId>,
    /// The resources of the last [`Leader::probe_before_shutdown`].
    probed: BTreeSet<(String, String)>,
}

impl Leader {
    /// A new round: everybody joins again.
    pub(super) fn offer_to_all(&mut self, cx: &mut Context) {
        cx.round = cx.round.checked_add(1).unwrap_or(1);
        self.join.written.clear();
        self.join.has_cib = false;
        for (_, peer) in cx.peers.iter_mut() {
            peer.phase = Phase::None;
        }
        self.halt_transition();
        self.enter(cx, Stage::Integration(Integration::new(cx)));
        for node in cx.peers.active() {
            offer(cx, node);
        }
    }

    /// Handles a node's request for a join offer. Sends an offer to that node, and one to the DC itself so that the
    /// DC's operation history is refreshed too.
    pub fn announced(&mut self, cx: &mut Context, from: NodeId) {
        // A join waits for the current transition. Meanwhile, new offers keep the node from calling an election.
        let is_busy = self.run.as_ref().is_some_and(|run| !run.is_over());
        let waiting = cx.peers.get(from).is_some_and(|peer| {
            peer.phase <= Phase::None || peer.phase == Phase::Integrated && is_busy
        });
        // Whoever wins an election makes offers to all.
        if !cx.peers.is_active(from) || !waiting || matches!(self.stage, Stage::Contested) {
            return;
        }
        self.halt_transition();
        if !matches!(self.stage, Stage::Integration(_)) {
            self.enter(cx, Stage::Integration(Integration::new(cx)));
            // The choice of the CIB restarts, and theirs may be the best.
            let waiting = cx.peers.iter().filter(|(_, peer)| peer.phase == Phase::Integrated);
            for node in waiting.map(|(node, _)| node).collect::<Vec<_>>() {
                offer(cx, node);
            }
        }
        offer(cx, from);
        if from != cx.me && cx.peers.get(cx.me).is_some_and(|me| me.phase != Phase::Welcomed) {
            offer(cx, cx.me);
        }
    }

    /// Sends join offers to nodes that asked for one before the DC saw them as cluster members.
    pub fn let_in_waiting(&mut self, cx: &mut Context) {
        let waits = |peer: &Peer| peer.is_active() && matches!(peer.hello, Some((_, true)));
        let waiting = cx.peers.iter().filter(|(_, peer)| waits(peer)).map(|(node, _)| node);
        for node in waiting.collect::<Vec<_>>() {
            self.announced(cx, node);
        }
    }

    /// Handles a node's join request, its answer to the DC's join offer.
    pub fn requested(
        &mut self,
        cx: &mut Context,
        from: NodeId,
        round: u32,
        feature_set: &str,
        generation: JoinGeneration,
    ) {
        if round != cx.round {
            return;
        }
        let Stage::Integration(integration) = &mut self.stage else {
            // Late: it is let in by an offer of its own.
            cx.peers.entry(from).phase = Phase::None;
            return self.announced(cx, from);
        };
        if cx.peers.get(from).is_none_or(|peer| peer.phase != Phase::Welcomed) {
            return;
        }
        let refusal = if self.join.failed.contains(&from) {
            Some("its CIB could not be synced".to_owned())
        } else if !compatible(&cx.feature_set, feature_set) {
            Some(format!("its feature set {feature_set} is not compatible with {}", cx.feature_set))
        } else if !integration.weigh(cx, from, &generation) {
            let schema = generation.schema.as_deref().unwrap_or("none");
            Some(format!("its CIB is newer and has a schema that is unknown here ({schema})"))
        } else {
            (!cx.peers.is_active(from)).then(|| "it is not an active member".to_owned())
        };
        let peer = cx.peers.entry(from);
        if let Some(reason) = refusal {
            log::error!("controller: rejected join of {}: {reason}", peer.name);
            peer.phase = Phase::Refused;
        } else {
            peer.phase = Phase::Integrated;
        }
    }

    /// Takes the next step of the join if everybody has taken the last one.
    pub(super) fn check_join(&mut self, cx: &mut Context) {
        if self.stage.is_joined() {
            return;
        }
        let awaits_result = cx.peers.any_in(Phase::Integrated) || cx.peers.any_in(Phase::Refused);
        let is_quiet = cx.is_ring_settled() && self.run.as_ref().is_none_or(Run::is_over);
        match &mut self.stage {
            Stage::Integration(integration) if !cx.peers.any_in(Phase::Welcomed) => {
                if awaits_result {
                    let finalization = integration.finish(cx);
                    self.enter(cx, Stage::Finalization(finalization));
                    self.check_join(cx);
                } else if cx.peers.get(cx.me).is_some_and(|me| me.phase == Phase::Confirmed) {
                    // Whoever wanted in is gone again.
                    self.joined(cx);
                }
            }
            Stage::Finalization(finalization) if !finalization.synchronising => {
                if !awaits_result {
                    let open =
                        cx.peers.any_in(Phase::Welcomed) || cx.peers.any_in(Phase::Finalized);
                    if !open && !cx.calls.any_awaited() {
                        self.joined(cx);
                    }
                } else if is_quiet && finalization.is_outdated(cx) {
                    self.offer_to_all(cx);
                } else if let Some(until) = finalization.waits_until(cx) {
                    self.timers.arm(Timer::Unheard, until);
                } else if is_quiet {
                    finalization.synchronise(cx);
                }
            }
            _ => {}
        }
    }

    pub fn synchronised(
        &mut self,
        cx: &mut Context,
        round: u32,
        from: NodeId,
        error: Option<CibError>,
    ) {
        let Stage::Finalization(finalization) = &mut self.stage else { return };
        if round != cx.round {
            return;
        }
        finalization.synchronising = false;
        if let Some(error) = error {
            log::error!(
                "controller: failed to sync the CIB from node {from}: {error}; restarting the join"
            );
            if !matches!(error, CibError::NotConnected) {
                self.join.failed.push(from);
            }
            return self.offer_to_all(cx);
        }
        self.join.has_cib = true;
        // The chosen CIB may differ from an earlier one of the same version.
        self.rules = None;
        // Another node's CIB lacks the attributes that were written before that node started.
        if from != cx.me {
            attributes::write_anew(cx);
        }
        let mut answered = Vec::new();
        for (node, phase) in cx.peers.iter().map(|(n, p)| (n, p.phase)).collect::<Vec<_>>() {
            if !matches!(phase, Phase::Integrated | Phase::Refused) {
                continue;
            }
            answered.push(node);
            let accepted = phase == Phase::Integrated;
            if accepted {
                // Before the node opens its new tenure.
                self.join.interrupted.extend(cx.tenures.is_interrupted(node).then_some(node));
                cx.peers.entry(node).phase = Phase::Finalized;
            } else {
                cx.peers.entry(node).phase = Phase::None;
            }
            let leaving = cx.shutting_down;
            cx.tell_node(node, ControllerPeer::JoinResult { round, accepted, leaving });
        }
        let mut updates = status::former_entries(cx, &answered).to_vec();
        updates.push(status::node_entries(cx, &answered));
        cx.write(updates, Call::Write { what: "nodes" });
    }

    /// Handles a node's join confirmation with its operation history.
    pub fn confirmed(
        &mut self,
        cx: &mut Context,
        from: NodeId,
        round: u32,
        confirmation: Confirmation,
    ) {
        let finalized = cx.peers.get(from).is_some_and(|peer| peer.phase == Phase::Finalized);
        if round != cx.round || !finalized {
            return;
        }
        cx.peers.entry(from).phase = Phase::Confirmed;
        self.adopt_pending(cx, cx.peers.name(from), &confirmation);
        let Confirmation { state, mut remote, connected } = confirmation;
        // If all nodes have crashed, none remembers the tenure, and only the node's own word is left.
        let has_crashed = state.root().attribute(CRASHED).is_some() && !cx.tenures.was_fenced(from);
        if (self.join.interrupted.remove(&from) || has_crashed) && cx.options.fencing_enabled {
            fence_for_rust_resources(cx, from, &state);
        }
        if summary::is_one(&state) {
            let expression = format!("/cib/status/node_state[@id='{from}']");
            let query = CibOperation::Query {
                scope: Scope::XPath { expression, multiple: false },
                children: true,
            };
            return cx.await_cib(query, Call::Compared { node: from, round, summary: state });
        }
        self.join.written.insert(from, false);
        let name = cx.peers.name(from).to_owned();
        let mut updates = status::history_removal(cx, &name);
        if planted(Mutation::JoinWithoutRemoval) {
            updates.clear();
        }
        for node in &connected {
            updates.push(removal_of_unheard_of(node, &in_flight(node, &remote)));
        }
        remote.retain(|state| {
            // The node that has the connection now may have recorded the end of what this one knows as in flight.
            let node = state.root().attribute("uname").unwrap_or_default();
            let is_outdated = !connected.iter().any(|own| own == node)
                && cx.remotes.host(node).is_some_and(|host| host != from);
            updates.extend(is_outdated.then(|| removal_of_unheard_of(node, &[])));
            !is_outdated
        });
        let states = std::iter::once(state).chain(remote);
        updates.extend(states.map(|state| modify_status(state.into_document())));
        updates.extend(cx.peers.node_state(from).map(modify_status));
        cx.write_confirmation(from, updates);
    }

    pub fn confirm_written(
        &mut self,
        cx: &mut Context,
        nodes: &[NodeId],
        round: u32,
        error: Option<CibError>,
    ) {
        if round != cx.round {
            return;
        }
        if let Some(error) = error {
            log::error!(
                "controller: failed to write the resource history of joining nodes: {error}; restarting the join"
            );
            return self.offer_to_all(cx);
        }
        for &node in nodes {
            if self.join.written.remove(&node) == Some(true) {
                self.ask_once_more(cx, node);
            }
        }
    }

    pub fn summary_differs(&mut self, cx: &mut Context, node: NodeId, round: u32) {
        if round == cx.round
            && cx.peers.get(node).is_some_and(|peer| peer.phase == Phase::Confirmed)
        {
            self.ask_once_more(cx, node);
        }
    }

    /// Has nodes probe these resources of theirs, once, and then rejoin, so that the probes are adopted. Returns true if
    /// a join has begun.
    pub(super) fn probe_before_shutdown(
        &mut self,
        cx: &mut Context,
        resources: BTreeSet<(String, String)>,
    ) -> bool {
        let mut nodes = BTreeSet::new();
        for (name, id) in &resources - &self.join.probed {
            if let Some(node) = cx.peers.by_name(&name) {
                cx.out.send_to(node, ToController::ProbeDeleted(id));
                nodes.insert(node);
            }
        }
        self.join.probed = resources;
        for node in nodes {
            cx.peers.entry(node).phase = Phase::None;
            self.announced(cx, node);
        }
        !self.stage.is_joined()
    }

    fn ask_once_more(&mut self, cx: &mut Context, node: NodeId) {
        log::info!(
            "controller: the resource history of {} changed during its join; repeating the join",
            cx.peers.name(node)
        );
        cx.peers.entry(node).phase = Phase::None;
        self.announced(cx, node);
    }

    /// A node's controller has recorded something in a `node_state`.
    pub(super) fn recorded(&mut self, node: NodeId) {
        if let Some(is_outdated) = self.join.written.get_mut(&node) {
            *is_outdated = true;
        }
    }

    /// Everybody is in.
    fn joined(&mut self, cx: &mut Context) {
        let seen: Vec<_> =
            cx.peers.iter().filter(|(_, peer)| peer.seen).map(|(node, _)| node).collect();
        let mut updates = vec![status::node_entries(cx, &seen)];
        updates.extend(seen.iter().flat_map(|node| status::node_state(cx, *node)));
        self.enter(cx, Stage::Planning(Planning::Waiting));
        cx.write(updates, Call::Write { what: "node states" });
        cx.handover.is_due = true;
        self.told_quorum = None;
        self.tell_quorum(cx);
        self.cancel_transition();
        self.timers.cancel(&Timer::TransitionDelay);
        // The former DC, if this one leads because the other's controller has failed.
        self.await_controllers(cx);
        self.want_calculation();
    }
}

/// A new instance of a Rust resource cannot find what the last one has left running, so no probe helps. The node's
/// confirmation lists the resources that its last process had not stopped.
fn fence_for_rust_resources(cx: &mut Context, node: NodeId, state: &SharedDocument) {
    let mut listed = state.root().descendants();
    if let Some(resource) =
        listed.find(|it| it.attribute("provider") == Some(cib_text::rust::RESOURCE))
    {
        let (name, id) = (cx.peers.name(node).to_owned(), resource.xml_id().unwrap_or_default());
        log::warn!(
            "controller: {name} has restarted without a shutdown, and parts of {id} may still run there; requesting fencing"
        );
        attributes::set(cx, &name, "terminate", "true");
    }
}

fn offer(cx: &mut Context, node: NodeId) {
    let peer = cx.peers.entry(node);
    if !peer.is_active() {
        return;
    }
    peer.phase = Phase::Welcomed;
    let is_large = cx.peers.iter().count() > cx.summaries_above;
    let offer = ControllerPeer::JoinOffer {
        round: cx.round,
        leaving: cx.shutting_down,
        feature_set: cx.feature_set.clone() + if is_large { summary::WELCOME } else { "" },
    };
    cx.tell_node(node, offer);
}

/// Gives up on nodes that do not answer the offer. If none has, a DC is elected anew.
pub(super) fn go_on_without_the_silent(cx: &mut Context) -> Next {
    for (_, peer) in cx.peers.iter_mut().filter(|(_, peer)| peer.phase == Phase::Welcomed) {
        log::warn!(
            "controller: timeout waiting for {} to answer the join offer; continuing without it",
            peer.name
        );
        peer.phase = Phase::None;
    }
    if cx.peers.any_in(Phase::Integrated) { Next::Stay } else { Next::Elect }
}

/// Resources with an operation that is in flight on a Pacemaker Remote node, of parts of `node_state` elements.
fn in_flight<'d>(node: &str, states: &'d [SharedDocument]) -> Vec<&'d str> {
    let states = states.iter().map(|state| state.root());
    let there = states.filter(|state| state.attribute("uname") == Some(node));
    let operations = there.flat_map(|state| state.descendants());
    let pending = operations.filter(|operation| {
        ["op-status", "interval"].map(|name| operation.attribute(name)) == [Some("-1"), Some("0")]
    });
    pending.filter_map(|operation| operation.parent()?.attribute("id")).collect()
}
