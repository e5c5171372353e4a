//! The claims of [tasks](Claim::task).

use cluster_types::NodeId;

use super::Replica;
use crate::claim::{Claim, Holder, Refusal, Request};

impl Replica {
    /// Whether a member of the last view may run a task. Call it before [`Replica::install`].
    pub fn may_run_task(&self, node: NodeId) -> bool {
        let is_known =
            self.view.as_ref().is_some_and(|it| it.is_merged() && it.members.contains(&node));
        !is_known || self.task_claims().any(|(holder, _)| holder == node)
    }

    /// Releases the claims of tasks that absent nodes hold. Call it when their leases have ended. Their tenures and
    /// other claims stay.
    pub fn release_expired_tasks(&mut self) {
        let expired = self.task_claims().filter(|(node, _)| !self.members().contains(node));
        for (node, claim) in Vec::from_iter(expired.map(|(node, claim)| (node, claim.clone()))) {
            self.revoke(Holder::Node(node), claim);
        }
    }

    fn task_claims(&self) -> impl Iterator<Item = (NodeId, &Claim)> {
        self.table.claims().filter_map(|(holder, claim)| match holder {
            Holder::Node(node) => claim.task_id().map(|_| (*node, claim)),
            Holder::Remote(_) => None,
        })
    }

    /// A resource that has become a task, or the reverse, may still run as what it was. No lease ends the former.
    pub(super) fn check_other_kind(&self, request: &Request) -> Result<(), Refusal> {
        let task = request.claim.task_id();
        let claim = task.map_or_else(|| Claim::task(&request.claim.resource), Claim::active);
        let is_member =
            |holder: &Holder| matches!(holder, Holder::Node(node) if self.members().contains(node));
        let mut rivals = self.table.entries.iter().filter(|(holder, entry)| {
            **holder != request.holder
                && entry.claims.contains_key(&claim)
                && (task.is_some() || is_member(holder))
        });
        match rivals.next().filter(|_| request.limit.is_some()) {
            Some((holder, _)) => Err(Refusal::Held { holder: holder.clone(), claim }),
            None => Ok(()),
        }
    }
}
