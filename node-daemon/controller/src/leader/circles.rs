//! Circles that the connections to Pacemaker Remote nodes make in a plan, as they do in the reference's. Nothing in a
//! circle ever runs, and the next plan has it again.

use std::collections::BTreeSet;
use std::sync::Arc;

use petgraph::algo::kosaraju_scc;
use petgraph::graph::DiGraph;
use policy_engine::transition::{ActionRef, GraphAction, Synapse, Transition};

use super::precautions::with_followers;
use super::run::{connection, task};
use crate::task::Task;

/// Lets the stops in such circles go first, which starts nothing twice.
pub(super) fn untie(transition: &mut Transition) {
    let actions = transition.synapses().iter().map(|step| &step.action);
    let remotes: BTreeSet<String> = actions.filter_map(connection).map(str::to_owned).collect();
    let tied = if remotes.is_empty() { Vec::new() } else { circles(transition) };
    if tied.is_empty() {
        return;
    }
    for circle in tied {
        for Synapse { action, inputs, .. } in transition.synapses_mut() {
            if task(action) == Task::Stop && circle.contains(&action.head.id) {
                inputs.retain(|input| {
                    !(circle.contains(&input.id) && is_dispensable(action, input, &remotes))
                });
            }
        }
    }
    remotes.iter().for_each(|remote| route_through_next_host(transition, remote));
    for circle in circles(transition) {
        let heads = transition.synapses().iter().map(|step| &step.action.head);
        let keys = heads.filter(|head| circle.contains(&head.id)).map(|head| &*head.operation_key);
        log::warn!("controller: these wait for each other: {}", Vec::from_iter(keys).join(", "));
    }
}

/// A stop can do without a connection that it does not use, and without a probe through one. The stop of a connection
/// can do without an arrival that needs the next connection.
fn is_dispensable(stop: &GraphAction, input: &ActionRef, remotes: &BTreeSet<String>) -> bool {
    let is_unused = |name: &str| remotes.contains(name) && node(&stop.head) != Some(name);
    match Task::named(&input.operation) {
        // The start that ends a migration is a pseudo action, which names no resource.
        Task::Start => input.operation_key.strip_suffix("_start_0").is_some_and(is_unused),
        Task::Monitor => node(input).is_some_and(is_unused),
        Task::MigrateFrom => connection(stop).is_some_and(|name| node(input) == Some(name)),
        _ => false,
    }
}

/// What now follows the start of a connection may have been planned through the one before.
fn route_through_next_host(transition: &mut Transition, remote: &str) {
    let connects = |step: &Synapse| {
        connection(&step.action) == Some(remote)
            && matches!(task(&step.action), Task::Start | Task::MigrateFrom)
    };
    let start = transition.synapses().iter().find(|step| connects(step));
    let Some(host) = start.and_then(|step| node(&step.action.head)).map(str::to_owned) else {
        return;
    };
    let later = with_followers(transition, connects);
    for Synapse { action: GraphAction { head, .. }, .. } in transition.synapses_mut() {
        if node(head) == Some(remote) && head.router_node.is_some() && later.contains(&head.id) {
            Arc::make_mut(head).router_node = Some(host.clone());
        }
    }
}

fn node(action: &ActionRef) -> Option<&str> {
    action.node.as_deref().map(|(name, _)| name.as_str())
}

/// The numbers of the actions that wait for each other.
fn circles(transition: &Transition) -> Vec<BTreeSet<u32>> {
    let steps = transition.synapses().iter();
    let waits =
        steps.flat_map(|step| step.inputs.iter().map(|input| (input.id, step.action.head.id)));
    let parts = kosaraju_scc(&DiGraph::<(), ()>::from_edges(waits)).into_iter();
    let circles = parts.filter(|part| part.len() > 1);
    circles.map(|circle| circle.iter().map(|node| node.index() as u32).collect()).collect()
}
