//! Selects the actions of the transition and the inputs of each. Actions appear in the transition graph in the order in
//! which they are visited here.

use super::trigger::{Verdict, belongs, judge};
use crate::actions::action::Relations;
use crate::actions::effective::effective;
use crate::actions::flags::Event;
use crate::actions::order::Order;
use crate::actions::{Graph, notify};
use crate::cluster::resource::Variant;
use crate::cluster::situation::Situation;
use crate::model::ids::{ActionId, ResourceId};
use crate::model::task::Task;
use std::ops::Range;

/// One or more steps of the transition.
#[derive(Debug, Clone)]
pub(crate) enum Pick {
    Action(ActionId),
    /// A resource's initial probes on a range of nodes, given as rows of the compact probe table.
    Probes(ResourceId, Range<usize>),
}

pub(super) fn select(graph: &mut Graph<'_, '_>) -> Vec<Pick> {
    let mut picks = Vec::new();
    for r in graph.placement.order() {
        visit_resource(graph, *r, &mut picks);
    }
    announce_maintenance(graph);
    for id in graph.actions.ids().rev() {
        visit(graph, id, &mut picks);
    }
    picks
}

fn add_probes(r: ResourceId, rows: Range<usize>, picks: &mut Vec<Pick>) {
    if !rows.is_empty() {
        picks.push(Pick::Probes(r, rows));
    }
}

/// Adds a resource's own actions, newest first.
fn visit_own(graph: &mut Graph<'_, '_>, r: ResourceId, picks: &mut Vec<Pick>) {
    // Probes in [`Sweeps`](crate::actions::sweeps::Sweeps) are sorted in by their numbers.
    let column = graph.sweeps.column(r);
    let mut left = column.map_or(0, |_| graph.sweeps.nodes().len());
    for i in (0..graph.actions.of(r).len()).rev() {
        let id = graph.actions.of(r)[i];
        let older = |row: &usize| {
            column.is_some_and(|c| graph.sweeps.number(c, *row) < graph.actions[id].number)
        };
        let from = (0..left).rev().find(older).map_or(0, |row| row + 1);
        add_probes(r, from..left, picks);
        left = from;
        visit(graph, id, picks);
    }
    add_probes(r, 0..left, picks);
}

fn visit_resource(graph: &mut Graph<'_, '_>, r: ResourceId, picks: &mut Vec<Pick>) {
    match graph.resource(r).variant {
        Variant::Primitive => visit_own(graph, r, picks),
        Variant::Group(_) => {
            visit_own(graph, r, picks);
            visit_children(graph, r, picks);
        }
        Variant::Clone(_) => {
            for i in 0..graph.actions.of(r).len() {
                let id = graph.actions.of(r)[i];
                effective(graph, id, None);
            }
            notify::create_for_graph(graph, r);
            visit_children(graph, r, picks);
            visit_own(graph, r, picks);
        }
        Variant::Bundle(_) => visit_bundle(graph, r, picks),
    }
}

fn visit_children(graph: &mut Graph<'_, '_>, r: ResourceId, picks: &mut Vec<Pick>) {
    for i in 0..graph.children(r).len() {
        let child = graph.children(r)[i];
        visit_resource(graph, child, picks);
    }
}

fn visit_bundle(graph: &mut Graph<'_, '_>, r: ResourceId, picks: &mut Vec<Pick>) {
    let Some(bundle) = graph.cluster.resource(r).as_bundle() else {
        return;
    };
    if let Some(inner) = bundle.inner {
        visit_resource(graph, inner, picks);
    }
    for replica in &bundle.replicas {
        for part in [replica.ip, Some(replica.container), replica.connection].into_iter().flatten()
        {
            visit_resource(graph, part, picks);
        }
    }
}

/// Creates the action that updates the maintenance state of Pacemaker Remote nodes, if it has
/// changed for any.
fn announce_maintenance(graph: &mut Graph<'_, '_>) {
    let differs = |n: &crate::cluster::node::Node<'_>| {
        n.is_pacemaker_remote() && n.maintenance != n.was_in_maintenance
    };
    if graph.cluster.nodes.iter().any(differs) {
        let (id, _) = graph.named_action(Task::MaintenanceNodes, "maintenance_nodes", None);
        graph.update(id, Event::Marker);
        graph.update(id, Event::Announced);
    }
}

/// Adds an action, if it belongs in the transition and is not in it yet.
fn visit(graph: &mut Graph<'_, '_>, id: ActionId, picks: &mut Vec<Pick>) {
    if graph.actions[id].in_graph || !belongs(graph, &graph.actions[id]) {
        return;
    }
    let mut inputs = std::mem::take(&mut graph.actions[id].before);
    deduplicate(&mut inputs);
    for input in &mut inputs {
        match judge(graph, &graph.actions[input.other], input.flags, &graph.actions[id]) {
            Verdict::Trigger => input.in_graph = true,
            Verdict::Disabled => input.flags = Order::empty(),
            Verdict::Ignored => {}
        }
    }
    let action = &mut graph.actions[id];
    (action.before, action.in_graph) = (inputs, true);
    picks.push(Pick::Action(id));
}

/// Sorts an action's `before` list by action id, and merges multiple orderings with the same action into one that has
/// all their flags.
pub fn deduplicate(before: &mut Relations) {
    if before.is_sorted_by(|x, y| x.other < y.other) {
        return;
    }
    before.sort_by_key(|input| input.other);
    before.dedup_by(|next, kept| {
        let same = next.other == kept.other;
        if same {
            kept.flags |= next.flags;
        }
        same
    });
}
