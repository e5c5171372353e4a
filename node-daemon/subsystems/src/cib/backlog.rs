//! Batches other nodes' CIB changes on a node where no client is reading the CIB.
//!
//! Every node of a large cluster applies every change. A batch benefits from the CPU cache and shares one disk write.
//! Any other input flushes the backlog first, so no answer is stale.

use std::time::Duration;

use cluster_messages::{CibPeer, CibUpdate, NodeId};

/// Longest wait of a change.
const LONGEST: Duration = Duration::from_millis(250);
/// Most elements in all changes that wait.
const MOST_ELEMENTS: usize = 2000;

#[derive(Default)]
pub(super) struct Backlog {
    changes: Vec<(NodeId, CibPeer)>,
    elements: usize,
    until: Option<Duration>,
}

impl Backlog {
    /// Queues a CIB replication message from another node, or returns the message if it must be handled immediately.
    pub fn keep(&mut self, now: Duration, from: NodeId, message: CibPeer) -> Option<CibPeer> {
        let CibPeer::Apply { updates, .. } = &message else { return Some(message) };
        let elements = updates.iter().try_fold(self.elements + 1, |sum, update| match update {
            CibUpdate::Modify { content, .. } => Some(sum + content.id_bound()),
            CibUpdate::Delete { content: None, .. } => Some(sum + 1),
            _ => None,
        });
        let Some(elements) = elements.filter(|sum| *sum <= MOST_ELEMENTS) else {
            return Some(message);
        };
        self.elements = elements;
        self.until.get_or_insert(now + LONGEST);
        self.changes.push((from, message));
        None
    }

    /// The deadline for applying the queued changes.
    pub fn until(&self) -> Option<Duration> {
        self.until
    }

    /// Removes and returns all queued messages in order, with their senders.
    pub fn take(&mut self) -> Vec<(NodeId, CibPeer)> {
        std::mem::take(self).changes
    }
}
