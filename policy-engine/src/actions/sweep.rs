//! Which probes are kept together instead of becoming actions of their own: see [`crate::model::sweeps`].

use crate::cluster::constraint::End;
use crate::cluster::history::entry::rc;
use crate::cluster::{Cluster, Leaves};
use crate::model::ids::{ActionId, NodeId, ResourceId};
use crate::model::table::ProbeMode;
use crate::model::task::{Key, Task};
use foldhash::{HashSet, HashSetExt};

/// Decides whose probes are kept together, before there are any: for each top-level resource how many.
pub fn choose(cluster: &mut Cluster<'_>) -> Vec<usize> {
    // Rules have each operation looked at when it is created.
    let none = cluster.switches.all_actions || cluster.operation_rules;
    let awaited = if none { HashSet::new() } else { awaited(cluster) };
    let mut out = Vec::with_capacity(cluster.order.len());
    for i in 0..cluster.order.len() {
        let top = cluster.order[i];
        let res = cluster.resource(top);
        let plain = res.is_primitive() || (res.is_group() && !res.flags.exclusive_discovery);
        let leaves = if plain && !none { cluster.leaves(top) } else { Leaves::new() };
        if leaves.iter().all(|leaf| !awaited.contains(leaf) && is_unseen(cluster, *leaf)) {
            out.push(leaves.len());
            for leaf in leaves {
                cluster.sweeps.add_resource(leaf);
            }
        } else {
            out.push(0);
        }
    }
    out
}

/// Resources whose probes other resources wait for, or that wait for others.
fn awaited(cluster: &Cluster<'_>) -> HashSet<ResourceId> {
    let mut out = HashSet::new();
    for relation in &cluster.deferred {
        let probed = |end| match end {
            End::Key(r, key) if key.is_op(Task::Monitor) => Some(r),
            _ => None,
        };
        for r in [relation.first, relation.then].into_iter().filter_map(probed) {
            if cluster.resource_of(relation.first) != cluster.resource_of(relation.then) {
                out.extend(cluster.leaves(r));
            }
        }
    }
    out
}

/// Has no node seen the resource, will its probes do nothing but to precede others, and is the same done
/// on each node?
fn is_unseen(cluster: &mut Cluster<'_>, r: ResourceId) -> bool {
    let res = cluster.resource(r);
    let special = res.flags.exclusive_discovery
        || res.flags.removed
        || res.flags.remote_connection
        || res.flags.fence_device
        || res.requires.unfencing
        || res.lock.is_some()
        || res.launcher.is_some()
        || !res.launched.is_empty();
    if special
        || !res.known_on.is_empty()
        || !res.active_on.is_empty()
        || res.table.iter().any(|(_, entry)| entry.probe != ProbeMode::Always)
        || !cluster.actions.probes(r).is_empty()
        || cluster.actions.with_key(r, Key::op(Task::ReloadAgent)).next().is_some()
        || !cluster.has_plain_parameters(r)
    {
        return false;
    }
    let operation = cluster.operation(r, "monitor", 0, true);
    operation.is_none_or(|o| o.element.child("instance_attributes").is_none())
        && !cluster.parameters(r, None).iter().any(|(name, _)| name.starts_with("CRM_meta_"))
}

/// Is there nothing special about probing on the node?
pub fn is_plain(cluster: &Cluster<'_>, node: NodeId) -> bool {
    let n = cluster.node(node);
    !n.pending && !n.is_pacemaker_remote() && n.probe == ProbeMode::Always
}

/// An action that can stand for each of the probes that are kept together, one after the other.
pub fn stand_in(cluster: &mut Cluster<'_>) -> ActionId {
    let mut action = super::request::blank(Key::op(Task::Monitor), Task::Monitor, None, false);
    action.target_rc = Some(rc::NOT_RUNNING);
    action.in_graph = true;
    cluster.actions.list.push(action);
    ActionId::from(cluster.actions.list.len() - 1)
}
