//! Creates the actions of groups, clones and bundles: first the actions of their members, then pseudo-actions for the
//! whole resource, to which its ordering constraints apply.

use super::notify;
use crate::actions::Graph;
use crate::actions::flags::Event;
use crate::actions::order::Order;
use crate::cluster::resource::Variant;
use crate::cluster::situation::Situation;
use crate::model::ids::{ActionId, ResourceId};
use crate::model::task::Task;
use cib_model::Score;

/// Creates all actions of a resource of any kind.
pub fn create(graph: &mut Graph<'_, '_>, r: ResourceId) {
    match &graph.resource(r).variant {
        Variant::Primitive => super::roles::create(graph, r),
        Variant::Group(_) => create_group(graph, r),
        Variant::Clone(_) => create_clone(graph, r),
        Variant::Bundle(_) => create_bundle(graph, r),
    }
}

fn create_children(graph: &mut Graph<'_, '_>, r: ResourceId) {
    for i in 0..graph.children(r).len() {
        let child = graph.children(r)[i];
        create(graph, child);
    }
}

/// Requests a pseudo-action of the collective, which has no node.
fn pseudo(graph: &mut Graph<'_, '_>, r: ResourceId, task: Task, optional: bool) -> ActionId {
    let id = graph.request(r, task, 0, None, optional);
    graph.update(id, Event::Marker);
    id
}

fn create_group(graph: &mut Graph<'_, '_>, r: ResourceId) {
    create_children(graph, r);
    let promotable = graph.resource(r).flags.promotable;
    for task in [Task::Start, Task::Running, Task::Stop, Task::Stopped] {
        pseudo(graph, r, task, true);
    }
    if promotable {
        for task in [Task::Demote, Task::Demoted, Task::Promote, Task::Promoted] {
            pseudo(graph, r, task, true);
        }
    }
}

/// Whether any primitive of a collective is active, starting, stopping or restarting.
#[derive(Default)]
struct Doing {
    active: bool,
    starting: bool,
    stopping: bool,
    restarting: bool,
}

impl Doing {
    fn look(graph: &Graph<'_, '_>, parts: &[ResourceId]) -> Doing {
        let mut doing = Doing::default();
        for part in parts {
            for leaf in graph.leaves(*part) {
                let (mut starting, mut stopping) = (false, false);
                for id in graph.actions.besides_probes(leaf) {
                    let a = &graph.actions[*id];
                    match a.task {
                        Task::Start => starting |= a.required() && a.runnable(),
                        Task::Stop => {
                            stopping |= a.required() && (a.pseudo() || a.runnable());
                        }
                        _ => {}
                    }
                }
                doing.active |= !graph.resource(leaf).active_on.is_empty();
                doing.starting |= starting;
                doing.stopping |= stopping;
                doing.restarting |= starting && stopping;
            }
        }
        doing
    }
}

fn create_clone(graph: &mut Graph<'_, '_>, r: ResourceId) {
    create_children(graph, r);
    let instances = graph.children(r).to_vec();
    start_and_stop(graph, r, &instances);
    if graph.resource(r).flags.promotable {
        promote_and_demote(graph, r);
    }
}

/// Creates `start`, `running`, `stop` and `stopped` of a clone or bundle, with their notifications.
fn start_and_stop(graph: &mut Graph<'_, '_>, r: ResourceId, instances: &[ResourceId]) {
    let doing = Doing::look(graph, instances);
    let start = pseudo(graph, r, Task::Start, !doing.starting);
    let running = pseudo(graph, r, Task::Running, !doing.starting);
    graph.update(running, Event::Concludes { possible: doing.active || doing.starting });
    graph.actions[running].priority = Score::INFINITY;
    let stop = pseudo(graph, r, Task::Stop, !doing.stopping);
    let stopped = pseudo(graph, r, Task::Stopped, !doing.stopping);
    graph.actions[stopped].priority = Score::INFINITY;
    if !doing.restarting {
        graph.update(stop, Event::NothingRestarts);
    }
    if graph.resource(r).flags.notify && graph.resource(r).is_clone() {
        let started = notify::pseudo_actions(graph, r, Task::Start, Some(start), running);
        let stopped = notify::pseudo_actions(graph, r, Task::Stop, Some(stop), stopped);
        if let Some(pre) = started.pre {
            graph.actions.relate(stopped.confirmed_post, pre, Order::ORDER);
        }
        graph.notifications.insert(r, notify::Notifications::new(started, stopped));
    }
}

fn promote_and_demote(graph: &mut Graph<'_, '_>, r: ResourceId) {
    let (mut promoting, mut demoting) = (false, false);
    create_children(graph, r);
    for leaf in graph.leaves(r) {
        for id in graph.actions.besides_probes(leaf) {
            let a = &graph.actions[*id];
            promoting |= a.task == Task::Promote && a.required();
            demoting |= a.task == Task::Demote && a.required();
        }
    }
    let notifies = graph.resource(r).flags.notify;
    let promote = pseudo(graph, r, Task::Promote, !promoting);
    let promoted = pseudo(graph, r, Task::Promoted, !promoting);
    graph.actions[promoted].priority = Score::INFINITY;
    let promoted =
        notifies.then(|| notify::pseudo_actions(graph, r, Task::Promote, Some(promote), promoted));
    let demote = pseudo(graph, r, Task::Demote, !demoting);
    let demoted = pseudo(graph, r, Task::Demoted, !demoting);
    graph.actions[demoted].priority = Score::INFINITY;
    if let Some(promoted) = promoted {
        let demoted = notify::pseudo_actions(graph, r, Task::Demote, Some(demote), demoted);
        notify::order_role_changes(graph, r, promoted, demoted);
    }
}

fn create_bundle(graph: &mut Graph<'_, '_>, r: ResourceId) {
    let Some(bundle) = graph.cluster.resource(r).as_bundle() else {
        return;
    };
    let mut containers = Vec::new();
    for replica in &bundle.replicas {
        for part in [replica.ip, Some(replica.container), replica.connection].into_iter().flatten()
        {
            create(graph, part);
        }
        containers.push(replica.container);
    }
    for container in &containers {
        create(graph, *container);
    }
    start_and_stop(graph, r, &containers);
    let Some(inner) = bundle.inner else {
        return;
    };
    create(graph, inner);
    if graph.resource(inner).flags.promotable {
        for (task, completion) in [(Task::Promote, Task::Promoted), (Task::Demote, Task::Demoted)] {
            pseudo(graph, r, task, true);
            let done = pseudo(graph, r, completion, true);
            graph.actions[done].priority = Score::INFINITY;
        }
    }
}
