//! Orders probes so that a resource's dependents are not restarted before its probes have shown where it is active.

use super::interleave;
use super::materialise::existing;
use crate::actions::Graph;
use crate::actions::action::Action;
use crate::actions::order::Order;
use crate::actions::relations::{Deferred, End};
use crate::cluster::situation::Situation;
use crate::model::ids::{ActionId, ResourceId};
use crate::model::task::Task;

pub fn order_probes(graph: &mut Graph<'_, '_>, deferred: &[Deferred]) {
    let mut restarts = Restarts::new(graph);
    let blocked =
        |a: &Action<'_>| !a.runnable() && a.resource.is_some() && a.key.is_op(Task::Monitor);
    // In a new cluster nothing is restarted, and there are very many probes.
    if restarts.any() || graph.actions.list.iter().any(blocked) {
        for &top in graph.placement.order() {
            for leaf in graph.leaves(top) {
                order_leaf(graph, leaf, &mut restarts);
            }
        }
    }
    for &relation in deferred {
        probes_before_stop_followers(graph, relation);
    }
}

fn order_leaf(graph: &mut Graph<'_, '_>, leaf: ResourceId, restarts: &mut Restarts) {
    // The search depends only on the resource and on where it starts, so the probes of a resource
    // share it.
    let mut walks: Vec<(ActionId, Vec<ActionId>)> = Vec::new();
    for p in 0..graph.actions.probes(leaf).len() {
        let probe = graph.actions.probes(leaf)[p];
        for i in (0..graph.actions[probe].after.len()).rev() {
            let relation = graph.actions[probe].after[i];
            blocked_probe(graph, leaf, probe, relation.other, relation.flags);
            let at = match walks.iter().position(|(from, _)| *from == relation.other) {
                Some(at) => at,
                None => {
                    let targets = restarts.after(graph, leaf, relation.other);
                    walks.push((relation.other, targets));
                    walks.len() - 1
                }
            };
            for target in &walks[at].1 {
                graph.actions.relate(probe, *target, Order::ORDER);
            }
        }
    }
    for i in (0..graph.sweeps.after(leaf).len()).rev() {
        let then = graph.sweeps.after(leaf)[i];
        for target in restarts.after(graph, leaf, then) {
            graph.sweeps.relate(leaf, target, Order::ORDER);
        }
    }
}

/// If the probe of a clone instance cannot run, starts of inactive instances have to wait for it,
/// which blocks them.
fn blocked_probe(
    graph: &mut Graph<'_, '_>,
    leaf: ResourceId,
    probe: ActionId,
    then: ActionId,
    flags: Order,
) {
    let t = &graph.actions[then];
    let Some(r) = t.resource else {
        return;
    };
    let collective = graph.resource(r).is_clone() || graph.resource(r).is_bundle();
    if !collective
        || graph.actions[probe].runnable()
        || flags.contains(Order::FIRST_BLOCKS)
        || graph.cluster.top(leaf) != r
        || t.task != Task::Start
    {
        return;
    }
    let after: Vec<ActionId> = t.after.iter().rev().map(|a| a.other).collect();
    for id in after {
        let u = &graph.actions[id];
        let inactive_start = u.task == Task::Start
            && u.resource.is_some_and(|x| {
                graph.resource(x).active_on.is_empty() && graph.cluster.top(x) == r
            });
        if inactive_start {
            graph.actions.relate(probe, id, Order::ORDER | Order::FIRST_BLOCKS);
        }
    }
}

/// Finds stops and demotions that may become necessary because of an action.
struct Restarts {
    /// By action: false if the search finds nothing from there.
    worth_a_look: Vec<bool>,
    /// By action: number of the last search that came there.
    visited: Vec<u32>,
    walk: u32,
}

impl Restarts {
    fn new(graph: &Graph<'_, '_>) -> Restarts {
        let count = graph.actions.list.len();
        let mut worth_a_look = vec![false; count];
        let mut stack: Vec<ActionId> =
            graph.actions.ids().filter(|id| undoing(graph, *id).next().is_some()).collect();
        while let Some(id) = stack.pop() {
            if !std::mem::replace(&mut worth_a_look[id.index()], true) {
                stack.extend(graph.actions[id].before.iter().map(|relation| relation.other));
            }
        }
        Restarts { worth_a_look, visited: vec![0; count], walk: 0 }
    }

    fn any(&self) -> bool {
        self.worth_a_look.contains(&true)
    }

    /// The stops and demotions that may become necessary because of the actions after `from`.
    fn after(&mut self, graph: &Graph<'_, '_>, leaf: ResourceId, from: ActionId) -> Vec<ActionId> {
        self.walk += 1;
        let mut stack = Vec::new();
        self.push(from, &mut stack);
        let mut out = Vec::new();
        while let Some(id) = stack.pop() {
            let r = graph.actions[id].resource;
            if r.is_some_and(|r| r != leaf) {
                out.extend(undoing(graph, id));
            }
            self.push_followers(graph, leaf, id, &mut stack);
        }
        out
    }

    fn push(&mut self, id: ActionId, stack: &mut Vec<ActionId>) {
        let index = id.index();
        if self.worth_a_look[index] && self.visited[index] != self.walk {
            self.visited[index] = self.walk;
            stack.push(id);
        }
    }

    fn push_followers(
        &mut self,
        graph: &Graph<'_, '_>,
        leaf: ResourceId,
        id: ActionId,
        stack: &mut Vec<ActionId>,
    ) {
        let collective = graph.actions[id].resource.filter(|r| {
            !graph.resource(*r).is_primitive() && graph.resource(leaf).parent != Some(*r)
        });
        let mut compatible: Option<Option<ResourceId>> = None;
        for relation in &graph.actions[id].after {
            if !relation.flags.contains(Order::FIRST_REQ) {
                let Some(r) = collective else {
                    continue;
                };
                let Some(child) = graph.actions[relation.other].resource else {
                    continue;
                };
                let c = graph.resource(child);
                if c.parent != Some(r) || c.is_clone() || c.is_bundle() {
                    continue;
                }
                let interleaved =
                    !graph.resource(r).is_group() && interleave::is_interleaved(graph, r);
                if interleaved {
                    let partner = *compatible
                        .get_or_insert_with(|| interleave::partner(graph, leaf, r, false));
                    if partner != Some(child) {
                        continue;
                    }
                }
            }
            self.push(relation.other, stack);
        }
    }
}

/// The stops that a start of a primitive may make necessary, or the demotions for a promotion.
fn undoing(graph: &Graph<'_, '_>, id: ActionId) -> impl Iterator<Item = ActionId> {
    let a = &graph.actions[id];
    let undone = match a.task {
        Task::Start => Some(Task::Stop),
        Task::Promote => Some(Task::Demote),
        _ => None,
    };
    let r = a.resource.filter(|r| undone.is_some() && graph.resource(*r).is_primitive());
    let ids = r.map_or(&[][..], |r| graph.actions.besides_probes(r));
    ids.iter()
        .copied()
        .filter(move |x| Some(graph.actions[*x].task) == undone && !graph.actions[*x].pseudo())
}

/// What has to wait for the stop of a resource also waits for its probes.
fn probes_before_stop_followers(graph: &mut Graph<'_, '_>, relation: Deferred) {
    let first_is_stop = match relation.first {
        End::Key(_, key) => key.is_op(Task::Stop),
        End::Action(id) => graph.actions[id].task == Task::Stop,
    };
    if !first_is_stop || relation.flags.is_empty() {
        return;
    }
    let Some(f) = graph.resource_of(relation.first) else {
        return;
    };
    let t = graph.resource_of(relation.then);
    if t == Some(f) {
        return;
    }
    let then_is_stop = match relation.then {
        End::Key(_, key) => key.is_op(Task::Stop),
        End::Action(id) => graph.actions[id].task == Task::Stop,
    };
    if then_is_stop && t.is_some() && graph.resource(f).launcher == t {
        return;
    }
    let flags = if relation.flags == Order::REQ_SAME_NODE || relation.flags == Order::LOAD {
        relation.flags
    } else {
        Order::ORDER | (relation.flags & (Order::IF_FIRST_UNMIGRATABLE | Order::SAME_NODE))
    };
    let probes = graph.actions.probes(f).to_vec();
    if probes.is_empty() && graph.sweeps.column(f).is_none() {
        return;
    }
    let mut thens = Vec::new();
    existing(graph, relation.then, &mut thens);
    for then in &thens {
        graph.sweeps.relate(f, *then, flags);
    }
    for probe in probes {
        for then in &thens {
            if !unnecessary(graph, probe, *then) {
                graph.actions.relate(probe, *then, flags);
            }
        }
    }
}

fn unnecessary(graph: &Graph<'_, '_>, probe: ActionId, then: ActionId) -> bool {
    let (p, t) = (&graph.actions[probe], &graph.actions[then]);
    match t.task {
        Task::Stonith => t.meta("stonith_action") == Some("on") && t.node == p.node,
        Task::DoShutdown => p.node.is_some() && t.node.is_some() && p.node != t.node,
        _ => false,
    }
}
