//! A snapshot of each node's state (open, closed, fenced or unknown), without the resources that the nodes run.

use std::collections::BTreeMap;

use cluster_types::NodeId;
use serde::{Deserialize, Serialize};

use crate::claim::Holder;
use crate::table::{Stamp, State, Ticket};

/// A snapshot of the [state](crate::State) of every node, for processes that do not run a [`Replica`](crate::Replica)
/// themselves.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Summary {
    pub(crate) tenures: BTreeMap<NodeId, (State, Stamp)>,
    pub(crate) members: Vec<NodeId>,
    pub(crate) epoch: Stamp,
    /// Not earlier than any claim of a remote node.
    pub(crate) remotes: Stamp,
}

impl Summary {
    /// Whether the node may start resources, has stopped cleanly, was fenced, or is in an unknown state.
    pub fn state(&self, node: NodeId) -> State {
        self.tenures.get(&node).map_or(State::Unknown, |(state, _)| *state)
    }

    /// Whether the node has restarted with an open tenure, and has been neither fenced nor admitted since.
    pub fn is_interrupted(&self, node: NodeId) -> bool {
        // A restarted node has the stamp of a view, and opening a tenure is a change in one.
        self.tenures
            .get(&node)
            .is_some_and(|(state, since)| *state == State::Open && since.change == 0)
    }

    /// Whether this summary and `other` refer to the same [tenure](crate::State) of `node`, even if its state differs.
    pub fn has_same_tenure(&self, other: &Summary, node: NodeId) -> bool {
        let began = |summary: &Summary| summary.tenures.get(&node).map(|(_, since)| *since);
        began(self) == began(other)
    }

    /// The ids of the nodes whose replicas are current members, in ascending order.
    pub fn members(&self) -> &[NodeId] {
        &self.members
    }

    /// Returns the [`Ticket`] to take before fencing a node and to pass to [`Replica::fenced`](crate::Replica::fenced)
    /// on success. A ticket from an outdated summary is safe to use, but may fail to mark the node as fenced.
    pub fn ticket(&self, holder: Holder) -> Ticket {
        let tenure = match &holder {
            Holder::Node(node) => self.tenures.get(node).map(|(_, since)| *since),
            Holder::Remote(_) => Some(self.remotes),
        };
        Ticket { holder, tenure: tenure.unwrap_or_default(), epoch: self.epoch }
    }
}
