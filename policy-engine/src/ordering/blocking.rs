//! Blocks the actions of a resource that has a mandatory colocation with a resource that cannot start or be promoted.

use super::propagate;
use crate::actions::Graph;
use crate::actions::flags::Event;
use crate::cluster::situation::Situation;
use crate::model::ids::{ActionId, ResourceId};
use crate::model::role::Role;
use crate::model::task::Task;
use crate::placement::with_this;
use cib_model::Score;

/// For every unrunnable action, newest first, blocks the resources that are colocated with the action's resource.
pub fn block_all(graph: &mut Graph<'_, '_>) {
    for id in graph.actions.ids().rev() {
        block_dependents(graph, id);
    }
}

/// Blocks the resources that are colocated with the resource of the unrunnable action `id`.
pub fn block_dependents(graph: &mut Graph<'_, '_>, id: ActionId) {
    let a = &graph.actions[id];
    let task = a.task;
    let Some(resource) = a.resource else {
        return;
    };
    if a.runnable() || !matches!(task, Task::Start | Task::Promote) {
        return;
    }
    let r = graph.cluster.outermost(resource);
    let held_back = |child: &ResourceId| {
        graph
            .actions
            .newest(*child, task, None)
            .is_some_and(|found| !graph.actions[found].runnable())
    };
    if !graph.children(r).iter().all(held_back) {
        return;
    }
    for c in with_this(graph.placement, r) {
        let c = graph.placement.colocation(c);
        if c.score < Score::INFINITY || (task == Task::Promote && c.primary_role != Role::Promoted)
        {
            continue;
        }
        let (dependent, role) = (c.dependent, c.dependent_role);
        let blocked = if role == Role::Promoted { Task::Promote } else { Task::Start };
        block(graph, dependent, blocked, resource);
    }
}

/// Blocks the starts (or promotions) of a resource and its children.
fn block(graph: &mut Graph<'_, '_>, dependent: ResourceId, task: Task, cause: ResourceId) {
    for i in (0..graph.actions.besides_probes(dependent).len()).rev() {
        let id = graph.actions.besides_probes(dependent)[i];
        if graph.actions[id].task != task || !graph.update(id, Event::PrimaryBlocked(cause)) {
            continue;
        }
        block_dependents(graph, id);
        propagate::update(graph, id);
    }
    for i in 0..graph.children(dependent).len() {
        let child = graph.children(dependent)[i];
        block(graph, child, task, cause);
    }
}
