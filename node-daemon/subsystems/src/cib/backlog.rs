//! Other nodes' changes that wait on a node where nobody looks at the CIB.
//!
//! Every node of a large cluster makes every change. Made in a row they find the CIB in the cache, and share one write to the
//! disk. Any other input has them made first, so no answer is older for it.

use std::time::Duration;

use cluster_mailbox::{CibPeer, CibUpdate, NodeId};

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
    /// Keeps a message, or gives it back if it has to be handled now.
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

    /// When the changes have to be made.
    pub fn until(&self) -> Option<Duration> {
        self.until
    }

    /// All of them in their order, with their senders.
    pub fn take(&mut self) -> Vec<(NodeId, CibPeer)> {
        std::mem::take(self).changes
    }
}
