//! A replica's tenures without its claims.

use std::collections::BTreeMap;

use cluster_types::NodeId;
use serde::{Deserialize, Serialize};

use crate::claim::Holder;
use crate::table::{Stamp, State, Ticket};

/// The tenures of all nodes at one moment, for processes that have no replica of their own.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Summary {
    pub(crate) tenures: BTreeMap<NodeId, (State, Stamp)>,
    pub(crate) members: Vec<NodeId>,
    pub(crate) epoch: Stamp,
    /// Not earlier than any claim of a remote node.
    pub(crate) remotes: Stamp,
}

impl Summary {
    /// The state of a node's latest tenure.
    pub fn state(&self, node: NodeId) -> State {
        self.tenures.get(&node).map_or(State::Unknown, |(state, _)| *state)
    }

    /// Whether both show the same tenure of a node, in whatever state.
    pub fn has_same_tenure(&self, other: &Summary, node: NodeId) -> bool {
        let began = |summary: &Summary| summary.tenures.get(&node).map(|(_, since)| *since);
        began(self) == began(other)
    }

    /// The nodes whose replicas are in the view, ascending.
    pub fn members(&self) -> &[NodeId] {
        &self.members
    }

    /// Names the present tenure of a node that is about to be fenced, for [`Replica::fenced`](crate::Replica::fenced).
    /// A ticket from an old summary is safe, but may end nothing.
    pub fn ticket(&self, holder: Holder) -> Ticket {
        let tenure = match &holder {
            Holder::Node(node) => self.tenures.get(node).map(|(_, since)| *since),
            Holder::Remote(_) => Some(self.remotes),
        };
        Ticket { holder, tenure: tenure.unwrap_or_default(), epoch: self.epoch }
    }
}
