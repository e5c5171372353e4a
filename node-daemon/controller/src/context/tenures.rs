//! Tracks each node's tenure, and derives the `expected` attribute of its `node_state` from it. No other code sets
//! `expected`.

use std::collections::BTreeMap;

use cluster_mailbox::NodeId;
use cluster_mailbox::mutation::{Mutation, planted};
use cluster_mailbox::tenure::TenureRequest;
use cluster_tenure::{State, Summary};

use super::{Context, Expected, Peer};

#[derive(Debug)]
pub(crate) struct Tenures {
    /// `None` in a wiring whose messaging keeps no tenures.
    summary: Option<Summary>,
    /// Takes the place of the summary in such a wiring.
    local: BTreeMap<NodeId, State>,
    /// The cluster option `startup-fencing`, as of the last transition.
    pub startup_fencing: bool,
}

impl Default for Tenures {
    fn default() -> Tenures {
        Tenures { summary: None, local: BTreeMap::new(), startup_fencing: true }
    }
}

impl Tenures {
    pub fn state(&self, node: NodeId) -> State {
        match &self.summary {
            Some(summary) => summary.state(node),
            None => self.local.get(&node).copied().unwrap_or_default(),
        }
    }

    /// Whether a cluster member runs a release that enforces claims and understands `ToController` messages.
    pub fn is_upgraded(&self, node: NodeId) -> bool {
        self.summary.as_ref().is_some_and(|summary| summary.members().contains(&node))
    }

    pub fn has_gate(&self) -> bool {
        self.summary.is_some()
    }

    /// The scheduler fences a node that is expected as a member and has no controller. One that is expected down is
    /// offline to it, so an active node never is: its resources would be started elsewhere.
    fn expected(&self, node: NodeId, peer: &Peer) -> Expected {
        let may_run_resources = match self.state(node) {
            _ if planted(Mutation::ExpectLossOfAll) => false,
            // A member has an unknown tenure only if it runs an older release and no controller yet.
            State::Unknown => self.startup_fencing && !peer.member,
            state => !state.has_ended(),
        };
        if may_run_resources || peer.is_active() { Expected::Member } else { Expected::Down }
    }
}

impl Context {
    /// Recalculates each node's expected state (`expected` in its `node_state`), and returns the nodes for which it
    /// changed.
    pub fn project(&mut self) -> Vec<NodeId> {
        let mut changed = Vec::new();
        for (node, peer) in self.peers.iter_mut() {
            let expected = Some(self.tenures.expected(node, peer));
            if std::mem::replace(&mut peer.expected, expected) != expected {
                changed.push(node);
            }
        }
        changed
    }

    pub fn take_tenures(&mut self, new: Summary) {
        self.tenures.summary = Some(new);
    }

    /// Marks a node as fenced, after a successful fencing operation that began after the node last joined. The fencer,
    /// not the controller, reports the success to the messaging subsystem.
    pub fn fencing_succeeded(&mut self, node: NodeId) {
        self.tenures.local.insert(node, State::Fenced);
    }

    /// Opens or closes the tenure of a node that cannot do so itself.
    pub fn vouch(&mut self, node: NodeId, is_open: bool) {
        let state = if is_open { State::Open } else { State::Closed };
        let previous = self.tenures.local.insert(node, state);
        if previous != Some(state) || self.tenures.state(node) != state {
            self.ask_tenures(TenureRequest::Vouch { node, is_open });
        }
    }

    /// Handles `crm_node --remove` of an absent node.
    pub fn purge(&mut self, node: NodeId) {
        self.tenures.local.insert(node, State::Closed);
        self.ask_tenures(TenureRequest::Purge(node));
    }

    pub fn ask_tenures(&mut self, request: TenureRequest) {
        if self.tenures.summary.is_some() {
            request.send(&mut self.out);
        }
    }

    /// Asks the messaging subsystem to confirm when all of this node's earlier reports are reflected in the tenures.
    /// Returns the request id; a confirmation also covers all earlier ids. Returns `None` if messaging has sent no
    /// tenures, so there is nothing to wait for.
    pub fn sync_tenures(&mut self) -> Option<u64> {
        self.tenures.summary.as_ref()?;
        let token = self.token();
        self.ask_tenures(TenureRequest::Sync(token));
        Some(token)
    }
}
