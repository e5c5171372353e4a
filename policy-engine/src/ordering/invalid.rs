//! Drops relations that cannot hold, after propagation.

use crate::cluster::Cluster;
use crate::graph::is_trigger;
use crate::model::action::Order;
use crate::model::ids::ActionId;
use crate::model::task::Task;

/// Drops orderings of a resource inside a guest node before that guest's own launcher, and
/// orderings by capacity that would form a loop with a migration.
pub fn drop_invalid(cluster: &mut Cluster<'_>) {
    for then in cluster.actions.ids().rev() {
        let launches = cluster.actions[then]
            .resource
            .is_some_and(|r| !cluster.resource(r).launched.is_empty());
        let migrates = cluster.actions[then].task == Task::MigrateTo;
        if !launches && !migrates {
            continue;
        }
        for i in 0..cluster.actions[then].before.len() {
            let relation = cluster.actions[then].before[i];
            let against_guest = launches
                && !relation.flags.has(Order::GUEST_OK)
                && inside_guest(cluster, relation.other, then);
            let loops = migrates
                && relation.flags == Order::LOAD
                && leads_back(cluster, relation.other, then);
            if against_guest || loops {
                cluster.actions[then].before[i].flags = Order::NONE;
            }
        }
    }
}

fn inside_guest(cluster: &Cluster<'_>, first: ActionId, then: ActionId) -> bool {
    let f = &cluster.actions[first];
    let (Some(_), Some(node)) = (f.resource, f.node) else {
        return false;
    };
    let launcher = cluster.node(node).connection.and_then(|c| cluster.resource(c).launcher);
    launcher.is_some() && launcher == cluster.actions[then].resource
}

/// Returns true if the actions for which `from` waits include `to`, directly or through others.
fn leads_back(cluster: &Cluster<'_>, from: ActionId, to: ActionId) -> bool {
    let mut visited = std::collections::HashSet::from([from]);
    let mut stack = vec![from];
    while let Some(id) = stack.pop() {
        for relation in &cluster.actions[id].before {
            if !is_trigger(cluster, relation, id) {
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
