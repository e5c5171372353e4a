//! Schedules restarts, reloads, cancellations and clean-ups for resources whose configuration has changed since their
//! operations were recorded.

use super::demanded::clear_failcount;
use crate::actions::Graph;
use crate::actions::order::Order;
use crate::actions::relations::End;
use crate::cluster::demand::{Clearing, Site};
use crate::cluster::history::definition_changes::{Redefinition, Remedy};
use crate::cluster::history::entry::Entry;
use crate::cluster::situation::Situation;
use crate::model::ids::{NodeId, ResourceId};
use crate::model::task::{Key, Task};

const CHANGED: &str = "resource definition change";

/// Creates the actions that the detected resource definition changes require. `at` is the cluster state in which the
/// changes were detected.
pub fn create<'d>(graph: &mut Graph<'_, 'd>, at: &impl Situation<'d>, found: &[Redefinition<'d>]) {
    for &Redefinition { resource: r, node, element, remedy } in found {
        let (site, entry) = (Site::of(at, r, node), Entry::read(element));
        let task = graph.names.task(entry.task);
        if !matches!(remedy, Remedy::CleanUp | Remedy::Cancel(_) | Remedy::ClearFailures(_)) {
            graph.trace.redefines(r, element.xml_id());
        }
        match remedy {
            Remedy::CleanUp => {
                if !at.has_failed(r) && at.presence(node).is_sound() {
                    clean_up(graph, r, site);
                }
            }
            Remedy::Replace => {
                unfence(graph, at, r, node, "Device definition changed");
                graph.request_at(site, r, Task::Stop, 0, false);
            }
            Remedy::Cancel(reason) => {
                let id = graph.cancel(r, task, entry.interval_ms, site, entry.call_id_text());
                graph.set_reason(id, reason, true);
                graph.defer(End::of(r, Task::Stop), End::Action(id), Order::ORDER);
            }
            Remedy::Repeat => {
                // Orderings turn a required start into a restart.
                let starts = entry.is_probe() || matches!(task, Task::MigrateFrom | Task::Promote);
                let (task, interval_ms) =
                    if starts { (Task::Start, 0) } else { (task, entry.interval_ms) };
                let id = graph.require_anywhere(at, r, task, interval_ms);
                graph.set_reason(id, CHANGED, true);
                unfence(graph, at, r, node, "Device parameters changed");
            }
            Remedy::Reschedule => {
                unfence(graph, at, r, node, "Device parameters changed (reschedule)");
                let id = graph.request_at(site, r, task, entry.interval_ms, true);
                graph.actions[id].reschedule = true;
            }
            Remedy::Reload { start_pending } => {
                unfence(graph, at, r, node, "Device parameters changed (reload)");
                if site.managed && !at.has_failed(r) {
                    reload(graph, r, site, start_pending);
                }
            }
            Remedy::ClearFailures(reason) => {
                let clearing = Clearing::of(at, r, node, reason, &mut graph.notes);
                clear_failcount(graph, &clearing);
            }
        }
    }
}

/// Removes a resource's history on a node, after its stop and before its start.
fn clean_up(graph: &mut Graph<'_, '_>, r: ResourceId, site: Site) {
    graph.request_at(site, r, Task::Delete, 0, false);
    graph.defer(End::of(r, Task::Stop), End::of(r, Task::Delete), Order::ORDER);
    graph.defer(End::of(r, Task::Delete), End::of(r, Task::Start), Order::ORDER);
}

/// Reloads a resource unless it is stopped or demoted anyway. One that is starting is restarted.
fn reload(graph: &mut Graph<'_, '_>, r: ResourceId, site: Site, start_pending: bool) {
    if start_pending {
        graph.request_at(site, r, Task::Stop, 0, false);
        return;
    }
    let id = graph.request_at(site, r, Task::ReloadAgent, 0, false);
    graph.set_reason(id, CHANGED, true);
    let cancelled = Order::ORDER | Order::THEN_CANCELS_FIRST;
    for task in [Task::Stop, Task::Demote] {
        graph.defer(End::of(r, Task::ReloadAgent), End::of(r, task), cancelled);
    }
}

/// For a fence device, requires the unfencing of its node; if that is leaving or lost, of every
/// node on which the device may run.
fn unfence<'d>(
    graph: &mut Graph<'_, 'd>,
    at: &impl Situation<'d>,
    r: ResourceId,
    node: NodeId,
    reason: &'static str,
) {
    let cluster = graph.cluster;
    if !cluster.unfencing || !cluster.resource(r).flags.fence_device {
        return;
    }
    let stays = |n: NodeId| at.presence(n).stays();
    let concerned =
        |n: &NodeId| if stays(node) { *n == node } else { at.table(r).contains(*n) && stays(*n) };
    for target in cluster.node_order.iter().copied().filter(concerned) {
        graph.unfencing_as(at, target);
        graph.require_fencing(target, Some("on"), reason);
    }
}

impl Graph<'_, '_> {
    pub fn is_reloading(&self, r: ResourceId) -> bool {
        self.actions.with_key(r, Key::op(Task::ReloadAgent)).any(|id| self.actions[id].required())
    }
}
