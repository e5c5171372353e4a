//! A transition as steps: each action is in the first step after all the actions that it waits for.

use crate::board::Seen;
use crate::change::Change;
use crate::picture::is_masked;
use crate::whatif::{WhatIfError, changed_from, predict};
use policy_engine::Options;
use policy_engine::simulate::Step;
use policy_engine::transition::{ActionKind, ClusterTask, FenceTask, GraphAction, Synapse};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

/// Of a what-if. More than two are rare, unless they loop.
const MAX_TRANSITIONS: usize = 4;

/// The steps of one transition, each with actions that may run at the same time.
type Steps = Vec<Vec<Action>>;

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub(crate) struct Action {
    /// An operation of an agent, `fence`, `unfence` or `shut down`.
    action: String,
    resource: Option<String>,
    node: String,
}

/// The steps of the next transition; with changes, those of each transition until the cluster is stable.
pub(crate) fn of(seen: &Seen, changes: &[Change]) -> Result<Vec<Steps>, WhatIfError> {
    let mut all = Vec::new();
    if changes.is_empty() {
        let options = Options { sanitized: is_masked(&seen.cib), ..Options::of(&seen.cib) };
        all.push(steps(
            policy_engine::plan(&seen.cib, seen.now, &options).transition.synapses(),
            &|_| true,
        ));
    } else {
        let prediction = predict(changed_from(seen, changes)?, seen.now, &seen.environment)?;
        for (graph, round) in
            prediction.graphs().iter().zip(prediction.transitions()).take(MAX_TRANSITIONS)
        {
            // A transition that gets stuck executes only some of its actions.
            let executed: BTreeSet<Action> =
                round.steps.iter().filter_map(Action::executed).collect();
            all.push(steps(graph.synapses(), &|action| executed.contains(action)));
        }
    }
    all.retain(|steps| !steps.is_empty());
    Ok(all)
}

/// A topological walk. Actions that are not shown pass their inputs on without taking a step.
fn steps(synapses: &[Synapse], runs: &dyn Fn(&Action) -> bool) -> Steps {
    let index: BTreeMap<u32, usize> =
        synapses.iter().enumerate().map(|(at, synapse)| (synapse.action.head.id, at)).collect();
    let mut followers = vec![Vec::new(); synapses.len()];
    let mut waiting = vec![0_usize; synapses.len()];
    for (at, synapse) in synapses.iter().enumerate() {
        for input in synapse.inputs.iter().filter_map(|input| index.get(&input.id)) {
            followers[*input].push(at);
            waiting[at] += 1;
        }
    }
    let mut ready: Vec<usize> = (0..synapses.len()).rev().filter(|at| waiting[*at] == 0).collect();
    let (mut earliest, mut steps) = (vec![0; synapses.len()], Steps::new());
    while let Some(at) = ready.pop() {
        let mut next = earliest[at];
        if let Some(action) = Action::of(&synapses[at].action).filter(runs) {
            steps.resize_with(steps.len().max(next + 1), Vec::new);
            steps[next].push(action);
            next += 1;
        }
        for follower in followers[at].iter().copied() {
            earliest[follower] = earliest[follower].max(next);
            waiting[follower] -= 1;
            if waiting[follower] == 0 {
                ready.push(follower);
            }
        }
    }
    steps
}

impl Action {
    fn executed(step: &Step) -> Option<Action> {
        let (action, resource, node) = match step {
            Step::Resource { resource, op, node, .. } => {
                (op.as_str(), Some(resource.clone()), node)
            }
            Step::Fencing { target, op: FenceTask::On } => ("unfence", None, target),
            Step::Fencing { target, .. } => ("fence", None, target),
            Step::Cluster { task: ClusterTask::ShutDown, node, .. } => ("shut down", None, node),
            _ => return None,
        };
        Some(Action { action: action.to_owned(), resource, node: node.clone() })
    }

    /// `None` for monitors, notifications and bookkeeping.
    fn of(action: &GraphAction) -> Option<Action> {
        let name = match (action.head.kind, action.cluster_task(), &*action.head.operation) {
            (_, Some(ClusterTask::Fence(FenceTask::On)), _) => "unfence",
            (_, Some(ClusterTask::Fence(_)), _) => "fence",
            (_, Some(ClusterTask::ShutDown), _) => "shut down",
            (_, _, "monitor" | "notify" | "cancel" | "delete") => return None,
            (ActionKind::Resource, _, operation) => operation,
            _ => return None,
        };
        Some(Action {
            action: name.to_owned(),
            resource: action.resource.as_ref().map(|resource| resource.id.clone()),
            node: action.head.node.as_ref()?.0.clone(),
        })
    }
}
