//! The state of a collective's action, which follows from the actions of its members or instances.

use crate::cluster::Cluster;
use crate::cluster::resource::Variant;
use crate::model::ids::{ActionId, NodeId, ResourceId};
use crate::model::task::{Key, Task};
use crate::model::trace::By;
use foldhash::HashMap;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Effective {
    pub optional: bool,
    pub runnable: bool,
    pub migratable: bool,
}

/// The last results of [`effective`] for each action of a collective, one without node and one for
/// a node. Many orderings ask for the same before anything changes.
#[derive(Debug, Default)]
pub struct Known {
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

/// The state of an action, for all nodes or for one. For a collective it is computed from its
/// parts, and "required" and "not runnable" are stored in the collective's own action as well.
pub fn effective(cluster: &mut Cluster<'_>, id: ActionId, node: Option<NodeId>) -> Effective {
    let Some(r) = cluster.actions[id].resource else {
        return stored(cluster, id);
    };
    let group = match &cluster.resource(r).variant {
        Variant::Primitive => return stored(cluster, id),
        Variant::Group(_) => true,
        Variant::Clone(_) | Variant::Bundle(_) => false,
    };
    if let Some(found) = cluster.effective.get(id, node)
        && is_unchanged(cluster, r, found.changes)
    {
        return found.effective;
    }
    let effective =
        if group { of_group(cluster, id, r, node) } else { of_instances(cluster, id, r, node) };
    let changes = cluster.actions.changes();
    cluster.effective.put(id, Found { changes, node, effective });
    effective
}

/// Returns true if neither the actions of a collective nor those of its parts have changed.
fn is_unchanged(cluster: &Cluster<'_>, r: ResourceId, since: u64) -> bool {
    if cluster.actions.changes() == since {
        return true;
    }
    let res = cluster.resource(r);
    let primitives = res.children.first().is_some_and(|c| cluster.resource(*c).is_primitive());
    let unchanged = |r: &ResourceId| cluster.actions.last_change(*r) <= since;
    primitives && !res.is_bundle() && unchanged(&r) && res.children.iter().all(unchanged)
}

fn require(cluster: &mut Cluster<'_>, id: ActionId) {
    if cluster.actions[id].flags.optional {
        cluster.actions[id].flags.optional = false;
    }
}

fn forbid(cluster: &mut Cluster<'_>, id: ActionId) {
    if cluster.actions[id].flags.runnable {
        cluster.actions[id].flags.runnable = false;
    }
}

/// The state of an action as an ordering sees it from the node of the other action.
pub fn seen_from(cluster: &mut Cluster<'_>, id: ActionId, node: Option<NodeId>) -> Effective {
    let clone = cluster.actions[id].resource.is_some_and(|r| cluster.resource(r).is_clone());
    let whole = effective(cluster, id, None);
    if !clone || node.is_none() {
        return whole;
    }
    let mut there = effective(cluster, id, node);
    there.runnable |= whole.runnable;
    there
}

fn stored(cluster: &Cluster<'_>, id: ActionId) -> Effective {
    let f = cluster.actions[id].flags;
    Effective { optional: f.optional, runnable: f.runnable, migratable: f.migratable }
}

/// The task of a child that belongs to a task of its parent: `start` for `running` if the child is
/// a primitive.
pub fn child_task(cluster: &Cluster<'_>, child: ResourceId, task: Task) -> Task {
    if cluster.resource(child).is_primitive() { task.plain() } else { task }
}

/// The task on which a collective's action depends. For a notification, that is the operation that
/// it is about.
pub fn collective_task(cluster: &Cluster<'_>, id: ActionId) -> Task {
    match cluster.actions[id].key {
        Key::Notify { task, .. } => task,
        _ => cluster.actions[id].task,
    }
}

fn of_group(
    cluster: &mut Cluster<'_>,
    id: ActionId,
    r: ResourceId,
    node: Option<NodeId>,
) -> Effective {
    let mut out = Effective { optional: true, runnable: true, migratable: false };
    let task = cluster.actions[id].task;
    for i in 0..cluster.resource(r).children.len() {
        let member = cluster.resource(r).children[i];
        let member_task = child_task(cluster, member, task);
        match cluster.actions.newest(member, member_task, node) {
            Some(found) => {
                let flags = effective(cluster, found, node);
                let before = cluster.actions[id].flags;
                if !flags.optional {
                    out.optional = false;
                    require(cluster, id);
                }
                if member_task != task && !flags.runnable {
                    out.runnable = false;
                    forbid(cluster, id);
                }
                let after = cluster.actions[id].flags;
                cluster.trace.acted(id, before, after, By::Part(found));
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

/// The children whose actions decide about a collective's task. For a bundle these are the
/// containers, or the inner instances for promotions and notifications.
pub fn instances_for(
    cluster: &Cluster<'_>,
    r: ResourceId,
    task: Task,
) -> impl Iterator<Item = ResourceId> {
    (0..).map_while(move |i| instance_for(cluster, r, task, i))
}

/// The `i`th of [`instances_for`], for callers that change the cluster while they go through them.
fn instance_for(cluster: &Cluster<'_>, r: ResourceId, task: Task, i: usize) -> Option<ResourceId> {
    let children = |r| cluster.resource(r).children.get(i).copied();
    match &cluster.resource(r).variant {
        Variant::Bundle(bundle) => match task.plain() {
            Task::Start | Task::Stop => bundle.replicas.get(i).map(|replica| replica.container),
            _ => bundle.inner.and_then(children),
        },
        _ => children(r),
    }
}

fn of_instances(
    cluster: &mut Cluster<'_>,
    id: ActionId,
    r: ResourceId,
    node: Option<NodeId>,
) -> Effective {
    let own = cluster.actions[id].task;
    let task = collective_task(cluster, id);
    let by_task = if matches!(own, Task::Notify | Task::Notified) { own } else { task };
    let mut sum = Sum::of(id);
    let primitives = |cluster: &Cluster<'_>| {
        instance_for(cluster, r, by_task, 0).is_some_and(|i| cluster.resource(i).is_primitive())
    };
    if let Some(node) = node
        && primitives(cluster)
    {
        note_parts(cluster, id, r, (task, by_task));
        for i in 0.. {
            let Some(part) = cluster.effective.part_on(id, node, i) else { break };
            sum.add(cluster, part, Some(node));
        }
    } else {
        for i in 0.. {
            let Some(child) = instance_for(cluster, r, by_task, i) else { break };
            let wanted = child_task(cluster, child, task);
            if let Some(part) = cluster.actions.newest(child, wanted, None) {
                sum.add(cluster, part, node);
            }
        }
    }
    sum.finish(cluster, node)
}

/// Finds, for each node, the instances' actions behind an action of a clone.
fn note_parts(
    cluster: &mut Cluster<'_>,
    id: ActionId,
    r: ResourceId,
    (task, by_task): (Task, Task),
) {
    let arrangements = cluster.actions.arrangements();
    if cluster.effective.has_parts(id, arrangements) {
        return;
    }
    let mut by_node: Vec<(NodeId, ActionId)> = Vec::new();
    for child in instances_for(cluster, r, by_task) {
        let first = by_node.len();
        for part in cluster.actions.newest_first(child, child_task(cluster, child, task)) {
            if let Some(node) = cluster.actions[part].node
                && by_node[first..].iter().all(|(known, _)| *known != node)
            {
                by_node.push((node, part));
            }
        }
    }
    by_node.sort_by_key(|(node, _)| *node);
    cluster.effective.parts.insert(id, Parts { arrangements, by_node });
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

    fn add(&mut self, cluster: &mut Cluster<'_>, part: ActionId, node: Option<NodeId>) {
        let flags = effective(cluster, part, node);
        self.last = part;
        let before = cluster.actions[self.id].flags;
        if !flags.optional {
            self.optional = false;
            require(cluster, self.id);
        }
        let after = cluster.actions[self.id].flags;
        cluster.trace.acted(self.id, before, after, By::Part(part));
        self.runnable |= flags.runnable;
    }

    fn finish(self, cluster: &mut Cluster<'_>, node: Option<NodeId>) -> Effective {
        if !self.runnable && node.is_none() {
            let before = cluster.actions[self.id].flags;
            forbid(cluster, self.id);
            let after = cluster.actions[self.id].flags;
            cluster.trace.acted(self.id, before, after, By::Part(self.last));
        }
        Effective { optional: self.optional, runnable: self.runnable, migratable: false }
    }
}
