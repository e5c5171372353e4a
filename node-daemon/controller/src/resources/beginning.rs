//! Operations that begin only when all cluster nodes know of them. Otherwise the others could take the service for
//! stopped, and start it elsewhere:
//!
//! - A Pacemaker Remote node goes on when the node that had the operation begun is lost.
//! - A cluster node that is lost together with the DC is fenced only if the CIB shows a service there.

use cluster_mailbox::operation::acceptance;
use cluster_mailbox::{
    CibOperation, ControllerPeer, ExecutorPlace, ExecutorRequest, NodeId, Operation,
};

use super::Resources;
use super::acknowledge::acknowledgement;
use super::history::{INVALID, history_document};
use crate::context::{Beginning, Call, Context};
use crate::state::State;
use crate::status::{delete_all, modify_status};

impl Resources {
    /// Tells all that something is about to begin there, also where operations under way are not to be shown.
    pub(super) fn announce(
        &mut self,
        cx: &mut Context,
        from: NodeId,
        place: ExecutorPlace,
        operation: Operation,
    ) {
        let node = cx.name_at(&place);
        let Some(accepted) = acceptance(cx.now, node, &operation, None) else {
            return cx.ask_executor(&place, ExecutorRequest::Execute(operation));
        };
        let (resource, agent) = (&accepted.resource, &accepted.agent);
        let id = if place == ExecutorPlace::Here { cx.me.to_string() } else { node.to_owned() };
        let state = history_document(&id, node, resource, agent, &[&accepted.entry], None);
        self.places.begun(&place, accepted);
        if let Some(known) = self.places.known(&place, &operation.resource) {
            known.announced = Some(operation.key.clone());
        }
        let ring = cx.ring();
        let call = Call::Begin(Box::new(Beginning { from, place, operation, ring }));
        let update = modify_status(state);
        cx.cib(CibOperation::Update { update, dry_run: false }, Some(call));
    }

    /// The members of the ring have been told, or not all of them.
    pub fn told_of_beginning(
        &mut self,
        cx: &mut Context,
        beginning: Beginning,
        is_told: bool,
        state: State,
    ) {
        let Beginning { from, place, operation, ring } = beginning;
        let node = cx.name_at(&place).to_owned();
        // A later order takes its place, and what was ordered through a connection ends with it.
        let known = self.places.known(&place, &operation.resource);
        let is_wanted = known
            .is_some_and(|known| known.announced.take_if(|key| *key == operation.key).is_some());
        let is_led = cx.dc == Some(from) && state.may_act();
        let all_know = is_told && cx.is_ring_settled() && cx.ring() == ring;
        if is_wanted && is_led && all_know {
            return cx.ask_executor(&place, ExecutorRequest::Execute(operation));
        }
        let Operation { resource, agent, action, key, .. } = operation;
        log::info!(
            "controller: {action} of {resource} on {node} is not begun: things have changed"
        );
        if let Some(known) = self.places.known(&place, &resource) {
            known.withdraw(&key);
        }
        // The resource is looked for there again. What is left of its history may tell of an earlier life.
        let announced = format!("lrm_rsc_op[@transition-key='{key}' and @op-status='-1']");
        let there =
            format!("/cib/status/node_state[@uname='{node}']//lrm_resource[@id='{resource}']");
        cx.change_history(delete_all(format!("{there}[{announced}]")));
        if let Some(dc) = cx.dc {
            let reason = Some("Things have changed since it was ordered");
            let record =
                acknowledgement(&node, &resource, agent, &action, &key, 1, INVALID, reason);
            cx.tell_node(dc, ControllerPeer::Acknowledge(record));
        }
    }
}
