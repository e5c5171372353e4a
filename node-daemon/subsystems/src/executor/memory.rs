//! The state that the executor reports to a restarted controller: the completed local operations that are still
//! relevant, and the operations in flight on this node and on connected Pacemaker Remote nodes.

use std::collections::BTreeMap;

use cluster_messages::{Acceptance, ExecutorPlace, Operation, OperationEnd};
use lrm::history;
use lrm::outcome::ExecStatus;

/// The completed and pending operations that the executor reports to a restarted controller. See the [module](self).
#[derive(Debug, Default)]
pub struct Memory {
    ended: Vec<OperationEnd>,
    /// By place, resource and key.
    in_flight: BTreeMap<(ExecutorPlace, String, String), Acceptance>,
}

impl Memory {
    /// Records that the executor has accepted an operation, which is now pending.
    pub fn begun(&mut self, place: &ExecutorPlace, operation: &Operation, accepted: &Acceptance) {
        let id = (place.clone(), operation.resource.clone(), operation.key.clone());
        self.in_flight.insert(id, accepted.clone());
    }

    /// Records that an accepted operation failed to start.
    pub fn refused(&mut self, place: &ExecutorPlace, operation: &Operation) {
        let id = (place.clone(), operation.resource.clone(), operation.key.clone());
        self.in_flight.remove(&id);
    }

    /// Records a completed operation. A local result replaces the results that it makes obsolete.
    pub fn ended(&mut self, place: &ExecutorPlace, end: &OperationEnd) {
        self.in_flight.remove(&(place.clone(), end.resource.clone(), end.key.clone()));
        if *place != ExecutorPlace::Here || !history::is_recordable(&end.action) || end.deleted {
            return;
        }
        let failed = |end: &OperationEnd| {
            let id = end.entries.first().and_then(|entry| entry.first());
            id.is_some_and(|(_, id)| id.ends_with("_last_failure_0"))
        };
        let cancelled = end.status == ExecStatus::Cancelled.code();
        let once = end.interval_ms == 0;
        let changes = once && end.action != "monitor" && !cancelled;
        self.ended.retain(|old| {
            let same = old.action == end.action && old.interval_ms == end.interval_ms;
            old.resource != end.resource
                || (failed(old) && !failed(end))
                || match (once, old.interval_ms == 0) {
                    (true, true) => false,
                    (true, false) => !changes,
                    (false, _) => !same,
                }
        });
        if !cancelled {
            self.ended.push(end.clone());
        }
    }

    /// Drops the recorded operations of a resource on the local node.
    pub fn forget(&mut self, resource: &str) {
        self.ended.retain(|end| end.resource != resource);
    }

    /// Drops the pending operations of a Pacemaker Remote node whose connection was lost or replaced; their results
    /// will not arrive.
    pub fn disconnected(&mut self, node: &str) {
        let there =
            |place: &ExecutorPlace| matches!(place, ExecutorPlace::Remote(at) if at == node);
        self.in_flight.retain(|(place, _, _), _| !there(place));
    }

    /// Returns the recorded operations for a restarted controller. Pacemaker Remote nodes that are no longer
    /// `connected` are left out, because another node has newer state for them. This call also treats all remote
    /// connections as dropped.
    pub fn recall(
        &mut self,
        connected: impl Fn(&str) -> bool,
    ) -> (Vec<OperationEnd>, Vec<(ExecutorPlace, Acceptance)>) {
        let counts = |place: &ExecutorPlace| match place {
            ExecutorPlace::Here => true,
            ExecutorPlace::Remote(node) => connected(node),
        };
        let known = self.in_flight.iter().filter(|((place, _, _), _)| counts(place));
        let in_flight = known.map(|((place, _, _), accepted)| (place.clone(), accepted.clone()));
        let in_flight = in_flight.collect();
        self.in_flight.retain(|(place, _, _), _| *place == ExecutorPlace::Here);
        (self.ended.clone(), in_flight)
    }
}
