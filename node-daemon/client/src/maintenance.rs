//! The check before a maintenance ends. The DC then probes every online node, but it cannot look on the others.

use std::time::Duration;

use cib_model::Document;
use cib_model::operation::Operation;
use cib_model::records::{ProbeRequest, Record};
use policy_engine::status::{NodeKind, NodeState, Status};
use policy_engine::unmanaged::Unmanaged;

use crate::edit::Edit;
use crate::{Cluster, Result, now};

fn places<'s>(status: &'s Status, id: &'s str) -> impl Iterator<Item = &'s String> {
    status.instances().filter(move |part| part.primitive == id).flat_map(|part| &part.nodes)
}

impl Cluster {
    /// Why the configuration must not become that of `after`, if it makes something managed. While a node is offline,
    /// this has the DC probe first, and objects once to a resource that has vanished: it may have been moved there.
    pub fn objection_to_managing(
        &self,
        after: &Document,
        timeout: Duration,
    ) -> Result<Option<String>> {
        let (mut cib, before) = self.open()?;
        let released = Unmanaged::at(before.cib(), now()).without(&Unmanaged::at(after, now()));
        let before = before.typed();
        let absent = before
            .nodes()
            .iter()
            .filter(|it| it.state == NodeState::Offline && it.kind != NodeKind::Guest);
        let absent = Vec::from_iter(absent.map(|node| &*node.name)).join(", ");
        if absent.is_empty() || released.is_empty() {
            return Ok(None);
        }
        let mut status = Document::new("status");
        status.copy_subtree(
            status.root_id(),
            ProbeRequest { requester: "client".to_owned() }.stored().element().root(),
        );
        cib.apply(&[Edit::new(Operation::Modify, "status", status)])?;
        let probed =
            self.wait_until(timeout, |now| ProbeRequest::read(now.cib()).next().is_none())?;
        let mut ids = before.instances().map(|part| &part.primitive);
        let vanished = ids.find(|id| {
            (released.resources.contains(*id)
                || places(before, id).any(|node| released.nodes.contains(node)))
                && places(probed.typed(), id).count() < places(before, id).count()
        });
        Ok(vanished.map(|id| {
            format!("{id} has stopped, and cannot be probed on {absent}. If it does not run there, repeat this command")
        }))
    }
}
