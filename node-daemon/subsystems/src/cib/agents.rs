//! Records in the CIB what agents on this node write to the configuration, so that `apply` leaves it alone.

use cib_model::Document;
use cib_model::configuration::ownership::agents_entries;
use cib_model::manager::{CibOperation, CibRequest, CibUpdate, Scope, UpdateOrigin};
use cluster_messages::NodeId;

/// Marks an agent's change among the groups of its origin. No real group has a colon.
pub(crate) const GROUP: &str = "understudy:agent";

pub(super) fn is_local_agent(author: &UpdateOrigin, me: NodeId) -> bool {
    author.node == me && author.groups.iter().any(|group| group == GROUP)
}

/// A change of its own, because the replicas of 0.6.0 would not derive it from the agent's.
pub(super) fn record(before: &Document, after: &Document) -> Option<CibRequest> {
    let (scope, content) =
        (Scope::Section("crm_config".to_owned()), agents_entries(before, after)?.into());
    let update = CibUpdate::Modify { scope, content, create: true, scores: false };
    let operation = CibOperation::Update { update, dry_run: false };
    Some(CibRequest { token: 0, operation, client: "attributes".to_owned(), user: None })
}
