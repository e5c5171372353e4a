//! Tracks each node's tenure, and derives the `expected` attribute of its `node_state` from it. No other code sets
//! `expected`.

use std::collections::BTreeSet;

use cluster_messages::NodeId;
use cluster_messages::mutation::{Mutation, planted};
use cluster_messages::tenure::TenureRequest;
use cluster_tenure::{State, Summary};

use super::{Context, Expected, Peer};

#[derive(Debug)]
pub(crate) struct Tenures {
    summary: Summary,
    /// The nodes that any summary has shown as fenced.
    fenced: BTreeSet<NodeId>,
    /// The cluster option `startup-fencing`, as of the last transition.
    pub startup_fencing: bool,
}

impl Default for Tenures {
    fn default() -> Tenures {
        Tenures { summary: Summary::default(), fenced: BTreeSet::new(), startup_fencing: true }
    }
}

impl Tenures {
    pub fn state(&self, node: NodeId) -> State {
        self.summary.state(node)
    }

    pub fn was_fenced(&self, node: NodeId) -> bool {
        self.fenced.contains(&node)
    }

    pub fn is_interrupted(&self, node: NodeId) -> bool {
        self.summary.is_interrupted(node)
    }

    /// The scheduler fences a node that is expected as a member and has no controller. One that is expected down is
    /// offline to it, so an active node never is: its resources would be started elsewhere.
    fn expected(&self, node: NodeId, peer: &Peer) -> Expected {
        let may_run_resources = match self.state(node) {
            _ if planted(Mutation::ExpectLossOfAll) => false,
            // A member's tenure is unknown only until its replica has merged with this one.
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
        let nodes = self.peers.iter().map(|(node, _)| node);
        self.tenures.fenced.extend(nodes.filter(|node| new.state(*node) == State::Fenced));
        self.tenures.summary = new;
    }

    /// Handles `crm_node --remove` of an absent node.
    pub fn purge(&mut self, node: NodeId) {
        self.ask_tenures(TenureRequest::Purge(node));
    }

    pub fn ask_tenures(&mut self, request: TenureRequest) {
        request.send(&mut self.out);
    }

    /// Asks the messaging subsystem to confirm when all of this node's earlier reports are reflected in the tenures.
    /// Returns the request id; a confirmation also covers all earlier ids.
    pub fn sync_tenures(&mut self) -> u64 {
        let token = self.token();
        self.ask_tenures(TenureRequest::Sync(token));
        token
    }
}
