//! Ties each fencing operation to the target's tenure at the time the operation began, so that a late result is not
//! applied to a node that has since rejoined.
//!
//! Every fencer reports every success, so that the result survives the loss of the requesting node.

use std::collections::BTreeMap;

use cib_model::{Document, Element};
use cluster_messages::tenure::holder_named;
use cluster_messages::{NodeName, Outputs, ToMessaging};
use cluster_tenure::{Summary, Ticket};
use fencing::history::{History, Record};
use fencing::name::OperationId;

#[derive(Debug, Default)]
pub(super) struct Tickets {
    /// The state of each node's tenure; `None` until the messaging subsystem has reported it.
    pub tenures: Option<Summary>,
    pending: BTreeMap<OperationId, Ticket>,
    pub configured: Vec<NodeName>,
    /// The cluster nodes in the CIB.
    listed: Vec<NodeName>,
}

impl Tickets {
    /// For each newly started fencing operation, records a ticket that identifies the target's current tenure. Drops
    /// the tickets of completed operations.
    pub fn follow(&mut self, history: &History) {
        self.pending.retain(|id, _| history.get(*id).is_some_and(|one| one.state.is_pending()));
        for record in history.iter().filter(|record| record.state.is_pending()) {
            if !self.pending.contains_key(&record.id) {
                self.pending.extend(self.present(record).map(|ticket| (record.id, ticket)));
            }
        }
    }

    /// Removes and returns the ticket of a completed fencing operation, which identifies the target's tenure when the
    /// operation began. A manual confirmation completes immediately, so it uses the current tenure.
    pub fn take(&mut self, record: &Record) -> Option<Ticket> {
        self.pending.remove(&record.id).or_else(|| self.present(record))
    }

    /// Whether this fencer saw the operation begin.
    pub fn has(&self, operation: OperationId) -> bool {
        self.pending.contains_key(&operation)
    }

    fn present(&self, record: &Record) -> Option<Ticket> {
        let tenures = self.tenures.as_ref().filter(|_| !record.is_outdated())?;
        let nodes = self.configured.iter().chain(&self.listed);
        Some(tenures.ticket(holder_named(nodes, record.target.as_str())))
    }

    /// Only the CIB names an absent node that the node list leaves unnamed or no longer has.
    pub fn read_nodes(&mut self, configuration: &Document, out: &mut Outputs) {
        let entries = configuration.root().child("nodes").into_iter().flat_map(Element::children);
        let named = entries.filter_map(|it| {
            Some(NodeName {
                id: it.xml_id()?.parse().ok()?,
                name: it.attribute("uname")?.to_owned(),
            })
        });
        let listed: Vec<_> = named.collect();
        if self.listed != listed {
            self.listed = listed;
            self.send_nodes(out);
        }
    }

    pub fn send_nodes(&self, out: &mut Outputs) {
        if self.tenures.is_some() && !self.listed.is_empty() {
            out.send(ToMessaging::ListedNodes(self.listed.clone()));
        }
    }
}
