//! Node tables. Each resource has one, with an entry for every node on which it may be considered.

use super::ids::NodeId;
use cib_model::Score;

/// How a resource may be probed on a node. A constraint only raises it, in this order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub enum ProbeMode {
    /// Probe everywhere.
    #[default]
    Always,
    /// Do not probe there.
    Never,
    /// Probe and run the resource only on nodes with this mode.
    Exclusive,
}

/// One node's entry in a resource's table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Entry {
    /// Addition saturates at ±INFINITY.
    pub score: Score,
    /// Discovery mode of this resource on this node.
    pub probe: ProbeMode,
    /// Instances of a clone or bundle placed on this node; while roles are chosen, the promoted
    /// ones. Small, since cluster and placement each have an entry per resource and node.
    pub count: u16,
}

/// A resource's scores by node: dense by [`NodeId`], so look-ups cost one index.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NodeTable {
    entries: Vec<Option<Entry>>,
}

impl NodeTable {
    pub fn get(&self, node: NodeId) -> Option<&Entry> {
        self.entries.get(node.index()).and_then(Option::as_ref)
    }

    /// The entry of a node for changing it.
    pub fn get_mut(&mut self, node: NodeId) -> Option<&mut Entry> {
        self.entries.get_mut(node.index()).and_then(Option::as_mut)
    }

    pub fn contains(&self, node: NodeId) -> bool {
        self.get(node).is_some()
    }

    /// Puts an entry for each node id that has none and for which there is one.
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

    /// Puts an entry, replacing one that is there.
    pub fn insert(&mut self, node: NodeId, entry: Entry) {
        if self.entries.len() <= node.index() {
            self.entries.resize(node.index() + 1, None);
        }
        self.entries[node.index()] = Some(entry);
    }

    /// Adds to the score of a node; without entry it starts from `base`. Returns the score before,
    /// if there was one, and the new one.
    pub fn add(&mut self, node: NodeId, score: Score, base: Entry) -> (Option<Score>, Score) {
        let before = self.get(node).copied();
        let mut entry = before.unwrap_or(base);
        entry.score += score;
        self.insert(node, entry);
        (before.map(|e| e.score), entry.score)
    }

    /// Empties the table.
    pub fn clear(&mut self) {
        self.entries.clear();
    }

    /// Entries by node id (creation order of nodes, not node order).
    pub fn iter(&self) -> impl Iterator<Item = (NodeId, &Entry)> {
        self.entries
            .iter()
            .enumerate()
            .filter_map(|(i, e)| e.as_ref().map(|e| (NodeId::from(i), e)))
    }

    /// What there is for each node id, for changing it.
    pub fn by_id_mut(&mut self) -> impl Iterator<Item = Option<&mut Entry>> {
        self.entries.iter_mut().map(Option::as_mut)
    }

    /// Entries by node id, for changing them.
    pub fn iter_mut(&mut self) -> impl Iterator<Item = (NodeId, &mut Entry)> {
        self.entries
            .iter_mut()
            .enumerate()
            .filter_map(|(i, e)| e.as_mut().map(|e| (NodeId::from(i), e)))
    }

    /// What there is for each node id, up to the last that has an entry.
    pub fn by_id(&self) -> impl Iterator<Item = Option<&Entry>> {
        self.entries.iter().map(Option::as_ref)
    }

    /// How many nodes are in the table.
    pub fn len(&self) -> usize {
        self.iter().count()
    }

    /// Is no node in the table?
    pub fn is_empty(&self) -> bool {
        self.entries.iter().all(Option::is_none)
    }
}
