//! Resolves deferred orderings, which were declared before their actions existed, into orderings between actions.

use crate::actions::Graph;
use crate::actions::order::Order;
use crate::actions::relations::{Deferred, End};
use crate::cluster::situation::Situation;
use crate::model::ids::{ActionId, ResourceId};
use crate::model::role::Role;
use crate::model::task::{Key, Task};

/// Resolves the deferred orderings into orderings between actions, in the order in which they were recorded.
pub fn materialise(graph: &mut Graph<'_, '_>, deferred: &[Deferred]) {
    let mut firsts = Vec::new();
    let mut thens = Vec::new();
    for (i, &relation) in deferred.iter().enumerate() {
        first_actions(graph, relation, &mut firsts);
        if firsts.is_empty() {
            continue;
        }
        existing(graph, relation.then, &mut thens);
        for first in &firsts {
            let mut flags = relation.flags;
            let f = &graph.actions[*first];
            if f.migration_abort && f.resource == graph.resource_of(relation.then) {
                flags.remove(Order::FIRST_REQ);
            }
            for then in &thens {
                if graph.actions.relate(*first, *then, flags) {
                    graph.trace.related(*first, *then, i);
                }
            }
        }
    }
    // Last, because a resource without node has a start only if an ordering has just made one.
    precede_starts(graph);
}

/// Orders the probes in [`Sweeps`](crate::actions::sweeps::Sweeps) before the starts of their
/// resources.
fn precede_starts(graph: &mut Graph<'_, '_>) {
    for r in (0..graph.cluster.resources.len()).map(ResourceId::from) {
        if graph.sweeps.column(r).is_some() {
            for start in graph.actions.with_key(r, Key::op(Task::Start)) {
                graph.sweeps.relate(r, start, Order::ORDER);
            }
        }
    }
}

/// Collects into `out` the existing actions that one side of a deferred ordering refers to, oldest first.
pub fn existing(graph: &Graph<'_, '_>, end: End, out: &mut Vec<ActionId>) {
    out.clear();
    match end {
        End::Action(id) => out.push(id),
        End::Key(r, key) => {
            out.extend(graph.actions.with_key(r, key));
        }
    }
}

/// The first side; a missing action is created, without node and thus not runnable, unless it would
/// mean nothing.
fn first_actions(graph: &mut Graph<'_, '_>, relation: Deferred, out: &mut Vec<ActionId>) {
    existing(graph, relation.first, out);
    let End::Key(r, key) = relation.first else {
        return;
    };
    if !out.is_empty() || graph.resource_of(relation.then) == Some(r) {
        return;
    }
    let Key::Op { task, .. } = key else {
        return;
    };
    let role = graph.current_role_of(r);
    if (task == Task::Stop && role == Role::Stopped)
        || (task == Task::Demote && role == Role::Unpromoted)
    {
        return;
    }
    out.push(graph.request_key(r, key, task, None, true));
}
