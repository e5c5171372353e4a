//! Ties each fencing operation to the target's tenure (the period in which it may be running resources) at the time the
//! operation began, so that a late result is not applied to a node that has since rejoined.
//!
//! Every fencer reports every success, so that the result survives the loss of the requesting node.

use std::collections::BTreeMap;

use cluster_mailbox::NodeId;
use cluster_tenure::{Holder, Summary, Ticket};
use fencing::history::{History, Record};
use fencing::name::OperationId;

#[derive(Debug, Default)]
pub(super) struct Tickets {
    /// The state of each node's tenure (the period in which it may be running resources); `None` until the messaging
    /// subsystem has reported it.
    pub tenures: Option<Summary>,
    pending: BTreeMap<OperationId, Ticket>,
}

impl Tickets {
    /// For each newly started fencing operation, records a ticket that identifies the target's current tenure (the
    /// period in which it may be running resources). Drops the tickets of completed operations.
    pub fn follow(&mut self, history: &History, names: &BTreeMap<NodeId, String>) {
        self.pending.retain(|id, _| history.get(*id).is_some_and(|one| one.state.is_pending()));
        for record in history.iter().filter(|record| record.state.is_pending()) {
            if !self.pending.contains_key(&record.id) {
                self.pending.extend(self.present(record, names).map(|ticket| (record.id, ticket)));
            }
        }
    }

    /// Removes and returns the ticket of a completed fencing operation, which identifies the target's tenure (the
    /// period in which it may be running resources) when the operation began. A manual confirmation completes
    /// immediately, so it uses the current tenure.
    pub fn take(&mut self, record: &Record, names: &BTreeMap<NodeId, String>) -> Option<Ticket> {
        self.pending.remove(&record.id).or_else(|| self.present(record, names))
    }

    fn present(&self, record: &Record, names: &BTreeMap<NodeId, String>) -> Option<Ticket> {
        let tenures = self.tenures.as_ref().filter(|_| !record.is_outdated())?;
        let target = record.target.as_str();
        let node = names.iter().find(|(_, name)| name.eq_ignore_ascii_case(target));
        let holder =
            node.map_or_else(|| Holder::Remote(target.into()), |(id, _)| Holder::Node(*id));
        Some(tenures.ticket(holder))
    }
}
