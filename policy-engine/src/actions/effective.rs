//! Derives whether an action of a group, clone or bundle is optional and runnable from the actions of its members or
//! instances.

use crate::actions::Graph;
use crate::actions::flags::Event;
use crate::cluster::resource::Variant;
use crate::cluster::situation::Situation;
use crate::model::ids::{ActionId, NodeId, ResourceId};
use crate::model::task::{Key, Task};
use foldhash::HashMap;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Effective {
    pub optional: bool,
    pub runnable: bool,
    pub migratable: bool,
}

/// A cache of the results of [`effective`] for the actions of groups, clones and bundles. Each action has one cached
/// result for all nodes and one for a single node.
///
/// Many orderings query the same action before it changes. The cache saves 18 % of the instructions for a new cluster
/// of 32 nodes and 1000 resources.
#[derive(Debug, Default)]
pub(crate) struct Known {
    found: HashMap<ActionId, [Option<Found>; 2]>,
    parts: HashMap<ActionId, Parts>,
}

#[derive(Debug, Clone, Copy)]
struct Found {
    changes: u64,
    node: Option<NodeId>,
    effective: Effective,
}

/// The instances' actions behind an action of a clone, by node. Without this, the state for each
/// node of a large cluster would take a search through all instances.
#[derive(Debug)]
struct Parts {
    arrangements: u64,
    by_node: Vec<(NodeId, ActionId)>,
}

impl Known {
    fn get(&self, id: ActionId, node: Option<NodeId>) -> Option<Found> {
        self.found.get(&id)?[usize::from(node.is_some())].filter(|found| found.node == node)
    }

    fn put(&mut self, id: ActionId, found: Found) {
        self.found.entry(id).or_default()[usize::from(found.node.is_some())] = Some(found);
    }

    fn has_parts(&self, id: ActionId, arrangements: u64) -> bool {
        self.parts.get(&id).is_some_and(|parts| parts.arrangements == arrangements)
    }

    /// The `i`th action of an instance on a node.
    fn part_on(&self, id: ActionId, node: NodeId, i: usize) -> Option<ActionId> {
        let by_node = &self.parts.get(&id)?.by_node;
        let first = by_node.partition_point(|(other, _)| *other < node);
        by_node.get(first + i).filter(|(other, _)| *other == node).map(|(_, part)| *part)
    }
}

/// Whether an action is optional and runnable, on all nodes or only on `node`. For a group, clone or bundle, this is
/// derived from its members' actions; if the result is required or unrunnable, the action itself is also marked so.
pub fn effective(graph: &mut Graph<'_, '_>, id: ActionId, node: Option<NodeId>) -> Effective {
    let Some(r) = graph.actions[id].resource else {
        return stored(graph, id);
    };
    let group = match &graph.resource(r).variant {
        Variant::Primitive => return stored(graph, id),
        Variant::Group(_) => true,
        Variant::Clone(_) | Variant::Bundle(_) => false,
    };
    if let Some(found) = graph.effective.get(id, node)
        && is_unchanged(graph, r, found.changes)
    {
        return found.effective;
    }
    let effective =
        if group { of_group(graph, id, r, node) } else { of_instances(graph, id, r, node) };
    let changes = graph.actions.changes();
    graph.effective.put(id, Found { changes, node, effective });
    effective
}

/// Returns true if neither the actions of a collective nor those of its parts have changed.
fn is_unchanged(graph: &Graph<'_, '_>, r: ResourceId, since: u64) -> bool {
    if graph.actions.changes() == since {
        return true;
    }
    let res = graph.resource(r);
    let primitives = graph.children(r).first().is_some_and(|c| graph.resource(*c).is_primitive());
    let unchanged = |r: &ResourceId| graph.actions.last_change(*r) <= since;
    primitives && !res.is_bundle() && unchanged(&r) && graph.children(r).iter().all(unchanged)
}

/// Whether an action is optional and runnable for the purpose of an ordering. `node` is the node of the other action in
/// that ordering.
pub fn seen_from(graph: &mut Graph<'_, '_>, id: ActionId, node: Option<NodeId>) -> Effective {
    let clone = graph.actions[id].resource.is_some_and(|r| graph.resource(r).is_clone());
    let whole = effective(graph, id, None);
    if !clone || node.is_none() {
        return whole;
    }
    let mut there = effective(graph, id, node);
    there.runnable |= whole.runnable;
    there
}

fn stored(graph: &Graph<'_, '_>, id: ActionId) -> Effective {
    let f = graph.actions[id].flags;
    Effective { optional: f.optional(), runnable: f.runnable(), migratable: f.migratable() }
}

/// Maps a task of a group, clone or bundle to the corresponding task of its member `child`. For example, `running` maps
/// to `start` if the member is a primitive.
pub fn child_task(graph: &Graph<'_, '_>, child: ResourceId, task: Task) -> Task {
    if graph.resource(child).is_primitive() { task.plain() } else { task }
}

/// The task that an action of a group, clone or bundle depends on. For a notification, this is the operation being
/// notified.
pub fn collective_task(graph: &Graph<'_, '_>, id: ActionId) -> Task {
    match graph.actions[id].key {
        Key::Notify { task, .. } => task,
        _ => graph.actions[id].task,
    }
}

fn of_group(
    graph: &mut Graph<'_, '_>,
    id: ActionId,
    r: ResourceId,
    node: Option<NodeId>,
) -> Effective {
    let mut out = Effective { optional: true, runnable: true, migratable: false };
    let task = graph.actions[id].task;
    for i in 0..graph.children(r).len() {
        let member = graph.children(r)[i];
        let member_task = child_task(graph, member, task);
        match graph.actions.newest(member, member_task, node) {
            Some(found) => {
                let (state, awaited) = (effective(graph, found, node), member_task != task);
                out.optional &= state.optional;
                out.runnable &= state.runnable || !awaited;
                graph.update(id, Event::Part { part: found, state, awaited });
            }
            None => {
                if !matches!(member_task, Task::Stop | Task::Demote) {
                    out.runnable = false;
                }
            }
        }
    }
    out
}

/// The members whose actions determine the state of a group's, clone's or bundle's action. For a bundle these are its
/// containers or, for promotions and notifications, the instances of the bundled resource.
pub fn instances_for(
    graph: &Graph<'_, '_>,
    r: ResourceId,
    task: Task,
) -> impl Iterator<Item = ResourceId> {
    (0..).map_while(move |i| instance_for(graph, r, task, i))
}

/// The `i`th of [`instances_for`], for callers that change the graph while they go through them.
fn instance_for(graph: &Graph<'_, '_>, r: ResourceId, task: Task, i: usize) -> Option<ResourceId> {
    let children = |r| graph.children(r).get(i).copied();
    match &graph.resource(r).variant {
        Variant::Bundle(bundle) => match task.plain() {
            Task::Start | Task::Stop => bundle.replicas.get(i).map(|replica| replica.container),
            _ => bundle.inner.and_then(children),
        },
        _ => children(r),
    }
}

fn of_instances(
    graph: &mut Graph<'_, '_>,
    id: ActionId,
    r: ResourceId,
    node: Option<NodeId>,
) -> Effective {
    let own = graph.actions[id].task;
    let task = collective_task(graph, id);
    let by_task = if matches!(own, Task::Notify | Task::Notified) { own } else { task };
    let mut sum = Sum::of(id);
    let primitives = |graph: &Graph<'_, '_>| {
        instance_for(graph, r, by_task, 0).is_some_and(|i| graph.resource(i).is_primitive())
    };
    if let Some(node) = node
        && primitives(graph)
    {
        note_parts(graph, id, r, (task, by_task));
        for i in 0.. {
            let Some(part) = graph.effective.part_on(id, node, i) else { break };
            sum.add(graph, part, Some(node));
        }
    } else {
        for i in 0.. {
            let Some(child) = instance_for(graph, r, by_task, i) else { break };
            let wanted = child_task(graph, child, task);
            if let Some(part) = graph.actions.newest(child, wanted, None) {
                sum.add(graph, part, node);
            }
        }
    }
    sum.finish(graph, node)
}

/// Finds, for each node, the instances' actions behind an action of a clone.
fn note_parts(
    graph: &mut Graph<'_, '_>,
    id: ActionId,
    r: ResourceId,
    (task, by_task): (Task, Task),
) {
    let arrangements = graph.actions.arrangements();
    if graph.effective.has_parts(id, arrangements) {
        return;
    }
    let mut by_node: Vec<(NodeId, ActionId)> = Vec::new();
    for child in instances_for(graph, r, by_task) {
        let first = by_node.len();
        for part in graph.actions.newest_first(child, child_task(graph, child, task)) {
            if let Some(node) = graph.actions[part].node
                && by_node[first..].iter().all(|(known, _)| *known != node)
            {
                by_node.push((node, part));
            }
        }
    }
    by_node.sort_by_key(|(node, _)| *node);
    graph.effective.parts.insert(id, Parts { arrangements, by_node });
}

/// The state that follows from the actions of all parts.
#[derive(Debug)]
struct Sum {
    id: ActionId,
    optional: bool,
    runnable: bool,
    last: ActionId,
}

impl Sum {
    fn of(id: ActionId) -> Sum {
        Sum { id, optional: true, runnable: false, last: id }
    }

    fn add(&mut self, graph: &mut Graph<'_, '_>, part: ActionId, node: Option<NodeId>) {
        let state = effective(graph, part, node);
        self.last = part;
        self.optional &= state.optional;
        self.runnable |= state.runnable;
        graph.update(self.id, Event::Part { part, state, awaited: false });
    }

    fn finish(self, graph: &mut Graph<'_, '_>, node: Option<NodeId>) -> Effective {
        if !self.runnable && node.is_none() {
            graph.update(self.id, Event::NoPartRuns(self.last));
        }
        Effective { optional: self.optional, runnable: self.runnable, migratable: false }
    }
}
