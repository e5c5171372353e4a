//! Breaks dependency cycles that connections to Pacemaker Remote nodes cause in a transition graph, as they do in
//! Pacemaker. Otherwise no action in such a cycle would ever run, and the next transition would have the same cycle.

use std::collections::BTreeSet;

use cluster_types::log;
use petgraph::algo::kosaraju_scc;
use petgraph::graph::DiGraph;
use policy_engine::transition::{ActionRef, GraphAction, Synapse, Transition};

use crate::leader::run::{connection, node, task};
use crate::task::Task;

/// Lets the stops in such circles go first, which starts nothing twice.
pub(super) fn untie(transition: &mut Transition) {
    let actions = transition.synapses().iter().map(|step| &step.action);
    let remotes: BTreeSet<String> = actions.filter_map(connection).map(str::to_owned).collect();
    let tied = if remotes.is_empty() { Vec::new() } else { cycles(transition) };
    if tied.is_empty() {
        return;
    }
    for cycle in tied {
        for Synapse { action, inputs, .. } in transition.synapses_mut() {
            if task(action) == Task::Stop && cycle.contains(&action.head.id) {
                inputs.retain(|input| {
                    !(cycle.contains(&input.id) && is_dispensable(action, input, &remotes))
                });
            }
        }
    }
    for cycle in cycles(transition) {
        let heads = transition.synapses().iter().map(|step| &step.action.head);
        let keys = heads.filter(|head| cycle.contains(&head.id)).map(|head| &*head.operation_key);
        log::warn!(
            "controller: ordering cycle: these actions wait for each other and cannot run: {}",
            Vec::from_iter(keys).join(", ")
        );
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

/// The numbers of the actions that wait for each other.
fn cycles(transition: &Transition) -> Vec<BTreeSet<u32>> {
    let steps = transition.synapses().iter();
    let waits =
        steps.flat_map(|step| step.inputs.iter().map(|input| (input.id, step.action.head.id)));
    let parts = kosaraju_scc(&DiGraph::<(), ()>::from_edges(waits)).into_iter();
    let cycles = parts.filter(|part| part.len() > 1);
    cycles.map(|cycle| cycle.iter().map(|node| node.index() as u32).collect()).collect()
}
