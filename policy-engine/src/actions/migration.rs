//! Live migration: `migrate_to` on the source, `migrate_from` on the target, then a stop on the
//! source.

use crate::actions::Graph;
use crate::actions::flags::Event;
use crate::actions::order::Order;
use crate::actions::relations::End;
use crate::cluster::situation::Situation;
use crate::model::ids::{NodeId, ResourceId};
use crate::model::task::Task;
use cib_model::settings::MetaAttribute;

/// May the resource be migrated instead of stopped and started? Orderings may still forbid it.
pub fn allowed(graph: &Graph<'_, '_>, r: ResourceId, current: Option<NodeId>) -> bool {
    let res = graph.resource(r);
    let clean = |n: Option<NodeId>| n.is_some_and(|n| !graph.presence(n).unclean);
    res.flags.migratable
        && graph.is_managed(r)
        && !graph.has_failed(r)
        && !res.flags.start_pending
        && clean(current)
        && clean(graph.assigned(r))
}

/// Creates the migration actions and their relations. The start on the target becomes a
/// pseudo-action; if the migration turns out to be impossible, it becomes a real one again.
pub fn create(graph: &mut Graph<'_, '_>, r: ResourceId, current: Option<NodeId>) {
    let assigned = graph.assigned(r);
    let (Some(source), Some(target)) = (current, assigned) else {
        return;
    };
    let partial = graph.partial_migration(r).is_some();
    let start = graph.request(r, Task::Start, 0, assigned, true);
    let stop = graph.request(r, Task::Stop, 0, current, true);
    let to = (!partial).then(|| graph.request(r, Task::MigrateTo, 0, current, true));
    let from = graph.request(r, Task::MigrateFrom, 0, assigned, true);
    for id in [Some(start), Some(stop), to, Some(from)].into_iter().flatten() {
        graph.update(id, Event::Migrates);
    }

    let needs = graph.actions[start].needs;
    graph.actions[to.unwrap_or(from)].needs = needs;

    let key = |task| End::of(r, task);
    let needs_then = Order::ORDER | Order::NEEDS_MIGRATABLE_THEN;
    if partial {
        graph.defer(key(Task::Monitor), key(Task::MigrateFrom), Order::ORDER);
    } else {
        graph.defer(key(Task::Monitor), key(Task::MigrateTo), Order::ORDER);
        graph.defer(key(Task::MigrateTo), key(Task::MigrateFrom), needs_then);
    }
    graph.defer(key(Task::MigrateFrom), key(Task::Stop), needs_then);
    graph.defer(key(Task::MigrateFrom), key(Task::Start), needs_then | Order::FALLBACK);

    let names = (graph.node(source).name.clone(), graph.node(target).name.clone());
    let connection = graph.resource(r).flags.remote_connection;
    for id in [to, Some(from)].into_iter().flatten() {
        graph.actions[id].set_meta("migrate_source", names.0.clone());
        graph.actions[id].set_meta("migrate_target", names.1.clone());
    }
    if let Some(to) = to
        && !connection
    {
        graph.actions[to].set_meta(MetaAttribute::RecordPending.name(), "true");
    }
}
