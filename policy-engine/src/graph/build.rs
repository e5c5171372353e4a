//! Builds the graph. The order in which actions are visited gives the steps their numbers.

use super::element::Elements;
use super::sweep::Sweeper;
use super::trigger::{Verdict, belongs, judge};
use crate::actions::notify;
use crate::cluster::Cluster;
use crate::cluster::resource::Variant;
use crate::model::ids::{ActionId, ResourceId};
use crate::model::task::Task;
use crate::ordering::effective;
use crate::transition::{Outline, Synapse, Transition};
use std::ops::Range;

struct Builder<'d> {
    outline: Outline,
    elements: Elements<'d>,
    sweeper: Sweeper,
}

impl<'d> Builder<'d> {
    fn add_probes(&mut self, cluster: &mut Cluster<'d>, r: ResourceId, rows: Range<usize>) {
        self.sweeper.add(cluster, &mut self.elements, &mut self.outline, r, rows);
    }
}

/// Builds the graph. `transition_id` is the number of the transition, which the caller counts.
pub fn build(cluster: &mut Cluster<'_>, transition_id: u32) -> Transition {
    let needed = cluster.actions.list.iter().filter(|a| a.required() && a.flags.runnable).count();
    let mut outline = Outline { steps: Vec::with_capacity(needed), ..Outline::default() };
    let sweeper = Sweeper::new(cluster, &mut outline);
    let mut builder = Builder { outline, elements: Elements::new(cluster), sweeper };
    for i in 0..cluster.order.len() {
        let r = cluster.order[i];
        visit_resource(cluster, r, &mut builder);
    }
    announce_maintenance(cluster);
    for id in cluster.actions.ids().rev() {
        visit(cluster, id, &mut builder);
    }
    builder.outline.numbers = cluster.sweeps.take_numbers();
    Transition::outlined(root(cluster, transition_id), builder.outline)
}

fn root(cluster: &Cluster<'_>, transition_id: u32) -> Vec<(String, String)> {
    let o = &cluster.options;
    let start_offset = if o.start_failure_is_fatal { "INFINITY" } else { "1" };
    let mut out: Vec<(&str, String)> = vec![
        ("cluster-delay", o.cluster_delay.clone()),
        ("fencing-timeout", o.fencing_timeout.clone()),
        ("failed-stop-offset", "INFINITY".to_owned()),
        ("failed-start-offset", start_offset.to_owned()),
        ("batch-limit", o.batch_limit.clone()),
        ("transition_id", transition_id.to_string()),
    ];
    let limit = cib_model::scalar::parse_integer(&o.migration_limit);
    if limit.is_some_and(|limit| limit > 0) {
        out.push(("migration-limit", o.migration_limit.clone()));
    }
    if let Some(by) = cluster.recheck_by {
        out.push(("recheck-by", by.to_string()));
    }
    out.into_iter().map(|(n, v)| (n.to_owned(), v)).collect()
}

/// Adds a resource's own actions, newest first.
fn visit_own<'d>(cluster: &mut Cluster<'d>, r: ResourceId, builder: &mut Builder<'d>) {
    // Probes in [`Sweeps`](crate::model::sweeps::Sweeps) are sorted in by their numbers.
    let column = cluster.sweeps.column(r);
    let mut left = column.map_or(0, |_| cluster.sweeps.nodes().len());
    for i in (0..cluster.actions.of(r).len()).rev() {
        let id = cluster.actions.of(r)[i];
        let older = |row: &usize| {
            column.is_some_and(|c| cluster.sweeps.number(c, *row) < cluster.actions[id].number)
        };
        let from = (0..left).rev().find(older).map_or(0, |row| row + 1);
        builder.add_probes(cluster, r, from..left);
        left = from;
        visit(cluster, id, builder);
    }
    builder.add_probes(cluster, r, 0..left);
}

fn visit_resource<'d>(cluster: &mut Cluster<'d>, r: ResourceId, builder: &mut Builder<'d>) {
    match cluster.resource(r).variant {
        Variant::Primitive => visit_own(cluster, r, builder),
        Variant::Group(_) => {
            visit_own(cluster, r, builder);
            visit_children(cluster, r, builder);
        }
        Variant::Clone(_) => {
            for i in 0..cluster.actions.of(r).len() {
                let id = cluster.actions.of(r)[i];
                effective(cluster, id, None);
            }
            notify::create_for_graph(cluster, r);
            visit_children(cluster, r, builder);
            visit_own(cluster, r, builder);
        }
        Variant::Bundle(_) => visit_bundle(cluster, r, builder),
    }
}

fn visit_children<'d>(cluster: &mut Cluster<'d>, r: ResourceId, builder: &mut Builder<'d>) {
    for i in 0..cluster.resource(r).children.len() {
        let child = cluster.resource(r).children[i];
        visit_resource(cluster, child, builder);
    }
}

fn visit_bundle<'d>(cluster: &mut Cluster<'d>, r: ResourceId, builder: &mut Builder<'d>) {
    let Some(bundle) = cluster.resource(r).as_bundle().cloned() else {
        return;
    };
    if let Some(inner) = bundle.inner {
        visit_resource(cluster, inner, builder);
    }
    for replica in &bundle.replicas {
        for part in [replica.ip, Some(replica.container), replica.connection].into_iter().flatten()
        {
            visit_resource(cluster, part, builder);
        }
    }
}

/// Creates the action that updates the maintenance state of Pacemaker Remote nodes, if it has
/// changed for any.
fn announce_maintenance(cluster: &mut Cluster<'_>) {
    let differs = |n: &crate::cluster::node::Node<'_>| {
        n.is_pacemaker_remote() && n.maintenance != n.was_in_maintenance
    };
    if cluster.nodes.iter().any(differs) {
        let (id, _) = cluster.named_action(Task::MaintenanceNodes, "maintenance_nodes", None);
        let flags = &mut cluster.actions[id].flags;
        (flags.pseudo, flags.runnable, flags.forced) = (true, true, true);
    }
}

/// Adds an action to the graph, if it belongs there and is not in it yet.
fn visit<'d>(cluster: &mut Cluster<'d>, id: ActionId, builder: &mut Builder<'d>) {
    if cluster.actions[id].in_graph || !belongs(cluster, id) {
        return;
    }
    deduplicate(cluster, id);
    cluster.actions[id].in_graph = true;
    let Builder { outline, elements, sweeper } = builder;
    let mut inputs = Vec::with_capacity(cluster.actions[id].before.len());
    for i in 0..cluster.actions[id].before.len() {
        let input = cluster.actions[id].before[i];
        match judge(cluster, &input, id) {
            Verdict::Trigger => {
                cluster.actions[id].before[i].in_graph = true;
                inputs.push(elements.head(cluster, input.other));
            }
            Verdict::Disabled => {
                cluster.actions[id].before[i].flags = crate::model::action::Order::NONE;
            }
            Verdict::Ignored => {}
        }
    }
    let a = &cluster.actions[id];
    let own = a.resource.map_or(0, |r| cluster.resource(r).priority.value());
    let priority = own.max(a.priority.value()).max(0);
    let head = elements.head(cluster, id);
    let action = elements.full(cluster, id, head);
    sweeper.await_probes(cluster, outline, id);
    let id = (outline.steps.len() + sweeper.steps) as u32;
    outline.steps.push(Synapse { id, priority, action, inputs });
}

/// Sorts the actions before this one by id, with one relation for each, which has the kinds of all.
pub(super) fn deduplicate(cluster: &mut Cluster<'_>, id: ActionId) {
    let a = &mut cluster.actions[id];
    if a.before.is_sorted_by(|x, y| x.other < y.other) {
        return;
    }
    a.before.sort_by_key(|input| input.other);
    a.before.dedup_by(|next, kept| {
        let same = next.other == kept.other;
        if same {
            kept.flags |= next.flags;
        }
        same
    });
}
