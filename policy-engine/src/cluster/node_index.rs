//! Nodes by id and by name, without regard to letter case.

use foldhash::HashMap;
use std::borrow::Cow;

use super::node::Node;
use crate::model::ids::NodeId;

/// A case-insensitive index of nodes by id and by name. If several nodes share an id or name, the first in the
/// cluster's node order is used.
#[derive(Debug, Clone, Default)]
pub(crate) struct NodeIndex {
    ids: HashMap<Box<str>, NodeId>,
    names: HashMap<Box<str>, NodeId>,
}

impl NodeIndex {
    /// Builds the index of `nodes`. For duplicate ids or names, the node that comes first in `order` is used.
    pub fn of(nodes: &[Node<'_>], order: &[NodeId]) -> NodeIndex {
        let mut index = NodeIndex::default();
        for node in order {
            let Node { id, name, .. } = &nodes[node.index()];
            index.ids.entry(folded(id).into()).or_insert(*node);
            index.names.entry(folded(name).into()).or_insert(*node);
        }
        index
    }

    /// Adds a node to the index. Returns `false` if another node has the same id or name; the index must then be
    /// rebuilt, so that the first of them in node order is used.
    pub fn add(&mut self, node: NodeId, id: &str, name: &str) -> bool {
        let before = [
            self.ids.insert(folded(id).into(), node),
            self.names.insert(folded(name).into(), node),
        ];
        before == [None, None]
    }

    /// The node of this id.
    pub fn by_id(&self, id: &str) -> Option<NodeId> {
        self.ids.get(&*folded(id)).copied()
    }

    /// The node of this name.
    pub fn by_name(&self, name: &str) -> Option<NodeId> {
        self.names.get(&*folded(name)).copied()
    }
}

/// In small letters; most are already.
fn folded(text: &str) -> Cow<'_, str> {
    if text.bytes().any(|byte| byte.is_ascii_uppercase()) {
        Cow::Owned(text.to_ascii_lowercase())
    } else {
        Cow::Borrowed(text)
    }
}
