//! A node's handling of a refused claim: it reports the refusal to the DC, and probes resources at the DC's request.

use cluster_messages::tenure::Terms;
use cluster_messages::{ActionRequest, ExecutorPlace, NodeId, Operation, ToController};
use cluster_tenure::{Holder, Refusal};
use cluster_types::log;

use super::Resources;
use crate::context::Context;
use crate::state::State;
use crate::status::delete_all;

impl Resources {
    /// Handles an operation that did not run because its claim was refused. This is not a resource failure, so nothing
    /// is recorded in the CIB.
    pub fn refused(
        &mut self,
        cx: &mut Context,
        place: &ExecutorPlace,
        operation: Operation,
        refusal: Refusal,
    ) {
        let Operation { resource, action, key, .. } = operation;
        let (node, reason) = (cx.name_at(place).to_owned(), describe(cx, &refusal));
        let is_routine = refusal == Refusal::MembershipChanged;
        let level = if is_routine { log::Level::Info } else { log::Level::Warn };
        log::log!(level, "controller: refused {action} of {resource} on {node}: {reason}");
        // Its monitors were cancelled for the operation. Without their records the scheduler starts them again.
        cx.change_history(delete_all(format!(
            "/cib/status/node_state[@uname='{node}']//lrm_resource[@id='{resource}']/lrm_rsc_op[@interval!='0']"
        )));
        if let Some(dc) = cx.ordered_by {
            cx.out.send_to(dc, ToController::ActionRefused { key, refusal });
        }
    }

    /// Erases a resource's operation history, so that the scheduler probes it again. A resource without history is one
    /// that the scheduler does not probe on this node (`resource-discovery`, `enable-startup-probes`); the probe action
    /// that the DC supplied is run instead.
    pub fn reprobe(
        &mut self,
        cx: &mut Context,
        from: NodeId,
        probe: ActionRequest,
        may_run: bool,
        state: State,
    ) {
        let place = cx.place_of(&probe.on_node);
        let Some((resource, _)) = probe.resource.as_ref().filter(|_| cx.dc == Some(from)) else {
            return;
        };
        let has_history = self.places.known(&place, resource).is_some_and(|it| it.has_history());
        if may_run && !has_history {
            self.invoked(cx, from, probe, Terms::STRICTEST, state);
        } else {
            self.delete_resource(cx, &place, resource);
        }
    }
}

/// The refusal with names in place of node ids.
fn describe(cx: &Context, refusal: &Refusal) -> String {
    let name = |node: &NodeId| cx.peers.name(*node);
    match refusal {
        Refusal::Held { holder: Holder::Node(node), claim, .. } => {
            format!("{} may still be {} on {}", claim.resource, claim.role, name(node))
        }
        Refusal::Unfenced(node) => {
            format!("{} is absent, and has neither shut down cleanly nor been fenced", name(node))
        }
        Refusal::NotOpen(node) => {
            format!("{} has not joined the cluster, or is leaving it", name(node))
        }
        _ => refusal.to_string(),
    }
}
