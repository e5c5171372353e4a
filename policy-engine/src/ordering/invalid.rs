//! Removes action orderings that cannot be satisfied, after all orderings have been applied.

use super::trigger::is_trigger;
use crate::actions::Graph;
use crate::actions::order::Order;
use crate::cluster::situation::Situation;
use crate::model::ids::ActionId;
use crate::model::task::Task;

/// Removes orderings that put a resource inside a guest node before that guest's own VM or container, and utilization
/// orderings that would form a cycle with a live migration.
pub fn drop_invalid(graph: &mut Graph<'_, '_>) {
    for then in graph.actions.ids().rev() {
        let launches =
            graph.actions[then].resource.is_some_and(|r| !graph.resource(r).launched.is_empty());
        let migrates = graph.actions[then].task == Task::MigrateTo;
        if !launches && !migrates {
            continue;
        }
        for i in 0..graph.actions[then].before.len() {
            let relation = graph.actions[then].before[i];
            let against_guest = launches
                && !relation.flags.contains(Order::GUEST_OK)
                && inside_guest(graph, relation.other, then);
            let loops = migrates
                && relation.flags == Order::LOAD
                && leads_back(graph, relation.other, then);
            if against_guest || loops {
                graph.actions[then].before[i].flags = Order::empty();
            }
        }
    }
}

fn inside_guest(graph: &Graph<'_, '_>, first: ActionId, then: ActionId) -> bool {
    let f = &graph.actions[first];
    let (Some(_), Some(node)) = (f.resource, f.node) else {
        return false;
    };
    let launcher = graph.cluster.launcher_of(node);
    launcher.is_some() && launcher == graph.actions[then].resource
}

/// Returns true if the actions for which `from` waits include `to`, directly or through others.
fn leads_back(graph: &Graph<'_, '_>, from: ActionId, to: ActionId) -> bool {
    let mut visited = std::collections::HashSet::from([from]);
    let mut stack = vec![from];
    while let Some(id) = stack.pop() {
        for relation in &graph.actions[id].before {
            if !is_trigger(
                graph,
                &graph.actions[relation.other],
                relation.flags,
                &graph.actions[id],
            ) {
                continue;
            }
            if relation.other == to {
                return true;
            }
            if visited.insert(relation.other) {
                stack.push(relation.other);
            }
        }
    }
    false
}
