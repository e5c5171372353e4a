//! Ties each fence operation to the tenure that its target had when the operation began.
//!
//! Every fencer reports every success, so that the result outlives the node that asked for it.

use std::collections::BTreeMap;

use cluster_mailbox::NodeId;
use cluster_tenure::{Holder, Summary, Ticket};
use fencing::history::{History, Record};
use fencing::name::OperationId;

#[derive(Debug, Default)]
pub(super) struct Tickets {
    /// `None` until messaging has sent one.
    pub tenures: Option<Summary>,
    pending: BTreeMap<OperationId, Ticket>,
}

impl Tickets {
    /// Takes a ticket for each operation that has just begun, and drops those of operations that have ended.
    pub fn follow(&mut self, history: &History, names: &BTreeMap<NodeId, String>) {
        self.pending.retain(|id, _| history.get(*id).is_some_and(|one| one.state.is_pending()));
        for record in history.iter().filter(|record| record.state.is_pending()) {
            if !self.pending.contains_key(&record.id) {
                self.pending.extend(self.present(record, names).map(|ticket| (record.id, ticket)));
            }
        }
    }

    /// The ticket of an operation that has ended. A manual confirmation ends as it begins.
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
