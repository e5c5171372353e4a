//! Node tables: each resource's allowed nodes, with its score on each of them.

use super::ids::NodeId;
use cib_model::Score;

/// The `resource-discovery` mode of a resource on a node. A constraint can only change it to a variant that is declared
/// later.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub(crate) enum ProbeMode {
    /// Always probe the resource on the node.
    #[default]
    Always,
    /// Never probe the resource on the node.
    Never,
    /// Probe and run the resource only on nodes with this mode.
    Exclusive,
}

/// A resource's score and discovery mode on one of its allowed nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Entry {
    /// The resource's score on the node. Addition saturates at ±INFINITY.
    pub score: Score,
    /// Discovery mode of this resource on this node.
    pub probe: ProbeMode,
    /// The number of clone or bundle instances assigned to this node; during promotion, the number of promoted
    /// instances. A `u16` saves memory, because there is an entry for every resource and node.
    pub count: u16,
}

/// A resource's allowed nodes with their scores, stored as a vector indexed by [`NodeId`].
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct NodeTable {
    entries: Vec<Option<Entry>>,
}

impl NodeTable {
    pub fn get(&self, node: NodeId) -> Option<&Entry> {
        self.entries.get(node.index()).and_then(Option::as_ref)
    }

    /// Mutable access to the resource's score entry for `node`; `None` if the node is not allowed.
    pub fn get_mut(&mut self, node: NodeId) -> Option<&mut Entry> {
        self.entries.get_mut(node.index()).and_then(Option::as_mut)
    }

    pub fn contains(&self, node: NodeId) -> bool {
        self.get(node).is_some()
    }

    /// Adds score entries for nodes that have none yet. `entries` yields one optional entry per node id, in id order.
    pub fn add_missing(&mut self, entries: impl ExactSizeIterator<Item = Option<Entry>>) {
        if self.entries.len() < entries.len() {
            self.entries.reserve_exact(entries.len() - self.entries.len());
            self.entries.resize(entries.len(), None);
        }
        for (slot, entry) in self.entries.iter_mut().zip(entries) {
            if slot.is_none() {
                *slot = entry;
            }
        }
    }

    /// Sets the resource's score entry for `node`, replacing any existing entry.
    pub fn insert(&mut self, node: NodeId, entry: Entry) {
        if self.entries.len() <= node.index() {
            self.entries.resize(node.index() + 1, None);
        }
        self.entries[node.index()] = Some(entry);
    }

    /// Adds `score` to the resource's score on `node`, starting from `base` if the node has no entry yet. Returns the
    /// previous score, if any, and the new score.
    pub fn add(&mut self, node: NodeId, score: Score, base: Entry) -> (Option<Score>, Score) {
        let before = self.get(node).copied();
        let mut entry = before.unwrap_or(base);
        entry.score += score;
        self.insert(node, entry);
        (before.map(|e| e.score), entry.score)
    }

    /// Iterates over the allowed nodes and their score entries, in order of node id rather than node name.
    pub fn iter(&self) -> impl Iterator<Item = (NodeId, &Entry)> {
        self.entries
            .iter()
            .enumerate()
            .filter_map(|(i, e)| e.as_ref().map(|e| (NodeId::from(i), e)))
    }

    /// Iterates mutably over the score entries in order of node id, yielding `None` for nodes that are not allowed.
    pub fn by_id_mut(&mut self) -> impl Iterator<Item = Option<&mut Entry>> {
        self.entries.iter_mut().map(Option::as_mut)
    }

    /// Iterates mutably over the allowed nodes and their score entries, in order of node id.
    pub fn iter_mut(&mut self) -> impl Iterator<Item = (NodeId, &mut Entry)> {
        self.entries
            .iter_mut()
            .enumerate()
            .filter_map(|(i, e)| e.as_mut().map(|e| (NodeId::from(i), e)))
    }

    /// Iterates over the score entries in order of node id, up to the last allowed node, yielding `None` for nodes that
    /// are not allowed.
    pub fn by_id(&self) -> impl Iterator<Item = Option<&Entry>> {
        self.entries.iter().map(Option::as_ref)
    }

    /// Whether the resource has no allowed nodes.
    pub fn is_empty(&self) -> bool {
        self.entries.iter().all(Option::is_none)
    }
}
