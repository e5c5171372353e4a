//! Adds final probes to a transition before it stops connections to Pacemaker Remote nodes.
//!
//! When quorum is lost, the scheduler stops these connections and schedules no probes on the remote nodes. But a remote
//! node's operation history is erased on every reconnect, so a resource that was not probed since then would be left
//! running.

use std::sync::Arc;

use cib_model::{DateTime, Document};
use cluster_messages::is_connection;
use policy_engine::Options;
use policy_engine::transition::{GraphAction, Synapse, Transition};

/// Has the stop of each connection wait for the probes that a plan with quorum would have there.
pub(super) fn with_last_probes(
    transition: Transition,
    cib: &Document,
    now: DateTime,
) -> Transition {
    if cib.root().attribute("have-quorum") != Some("0")
        || !transition.synapses().iter().any(|step| disconnected(&step.action).is_some())
    {
        return transition;
    }
    let mut quorate = cib.clone();
    quorate.set_attribute(quorate.root_id(), "have-quorum", "1");
    let wanted = policy_engine::plan(&quorate, now, &Options::default()).transition;
    let mut steps = transition.synapses().to_vec();
    let heads = steps.iter().flat_map(|step| step.inputs.iter().chain([&step.action.head]));
    let mut last_id = heads.map(|head| head.id).max().unwrap_or(0);
    for probe in wanted.synapses().iter().filter(|step| is_probe_at_once(step)) {
        let head = &probe.action.head;
        let is_same = |step: &Synapse| {
            step.action.head.node == head.node
                && step.action.head.operation_key == head.operation_key
        };
        let ends_its_route = |step: &Synapse| {
            disconnected(&step.action) == node(&probe.action)
                && node(&step.action) == head.router_node.as_deref()
        };
        if let Some(stop) = steps.iter().position(ends_its_route)
            && !steps.iter().any(is_same)
        {
            let mut probe = Synapse { id: steps.len() as _, ..probe.clone() };
            last_id += 1;
            Arc::make_mut(&mut probe.action.head).id = last_id;
            steps[stop].inputs.push(probe.action.head.clone());
            steps.push(probe);
        }
    }
    Transition::new(transition.attributes, steps)
}

/// The node whose connection an action stops.
pub(super) fn disconnected(action: &GraphAction) -> Option<&str> {
    let resource = action.resource.as_ref().filter(|_| &*action.head.operation == "stop")?;
    is_connection(&resource.class, resource.provider.as_deref(), &resource.agent)
        .then_some(&resource.id)
}

fn node(action: &GraphAction) -> Option<&str> {
    action.head.node.as_deref().map(|(name, _)| name.as_str())
}

fn is_probe_at_once(step: &Synapse) -> bool {
    step.inputs.is_empty()
        && &*step.action.head.operation == "monitor"
        && step.action.interval().is_zero()
}
