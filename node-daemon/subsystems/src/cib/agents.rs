//! Records in the CIB what agents on this node write to the configuration, so that `apply` leaves it alone.

use cib_model::Document;
use cib_model::configuration::ownership::agents_entries;
use cib_model::manager::{CibOperation, CibRequest, CibUpdate, Scope, UpdateOrigin};
use cluster_mailbox::NodeId;

/// Marks an agent's change among the groups of its origin, where older releases ignore it. No real group has a colon.
pub(crate) const GROUP: &str = "understudy:agent";

/// The configuration before a change by an agent.
pub(super) struct AgentWrite(Document);

impl AgentWrite {
    pub fn begin(author: &UpdateOrigin, me: NodeId, cib: &Document) -> Option<AgentWrite> {
        let is_agent = author.node == me && author.groups.iter().any(|group| group == GROUP);
        let configuration = cib.root().child("configuration").filter(|_| is_agent)?;
        let mut before = Document::new("cib");
        before.copy_subtree(before.root_id(), configuration);
        Some(AgentWrite(before))
    }

    /// A change of its own, because replicas of older releases would not derive it from the agent's.
    pub fn record(&self, cib: &Document) -> Option<CibRequest> {
        let (scope, content) =
            (Scope::Section("crm_config".to_owned()), agents_entries(&self.0, cib)?.into());
        let update = CibUpdate::Modify { scope, content, create: true, scores: false };
        let operation = CibOperation::Update { update, dry_run: false };
        Some(CibRequest { token: 0, operation, client: "attributes".to_owned(), user: None })
    }
}
