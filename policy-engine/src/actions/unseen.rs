//! Selects the probes that are stored as a table instead of as individual actions: see [`crate::actions::sweeps`].

use crate::actions::Graph;
use crate::actions::relations::End;
use crate::cluster::Leaves;
use crate::cluster::situation::Situation;
use crate::model::ids::{NodeId, ResourceId};
use crate::model::table::ProbeMode;
use crate::model::task::{Key, Task};
use foldhash::{HashSet, HashSetExt};

/// Selects the resources whose initial probes are stored in a compact table. Call it before any probe is created.
/// Returns the number of selected primitives for each top-level resource.
pub fn choose(graph: &mut Graph<'_, '_>) -> Vec<usize> {
    // Rules have each operation looked at when it is created.
    let none = graph.cluster.switches.all_actions || graph.cluster.operation_rules;
    let awaited = if none { HashSet::new() } else { awaited(graph) };
    let mut out = Vec::with_capacity(graph.order().len());
    for &top in graph.placement.order() {
        let res = graph.resource(top);
        let plain = res.is_primitive() || (res.is_group() && !res.flags.exclusive_discovery);
        let leaves = if plain && !none { graph.leaves(top) } else { Leaves::new() };
        if leaves.iter().all(|leaf| !awaited.contains(leaf) && is_unseen(graph, *leaf)) {
            out.push(leaves.len());
            for leaf in leaves {
                graph.sweeps.add_resource(leaf);
            }
        } else {
            out.push(0);
        }
    }
    out
}

/// Resources whose probes other resources wait for, or that wait for others.
fn awaited(graph: &Graph<'_, '_>) -> HashSet<ResourceId> {
    let mut out = HashSet::new();
    for relation in &graph.deferred {
        let probed = |end| match end {
            End::Key(r, key) if key.is_op(Task::Monitor) => Some(r),
            _ => None,
        };
        for r in [relation.first, relation.then].into_iter().filter_map(probed) {
            if graph.resource_of(relation.first) != graph.resource_of(relation.then) {
                out.extend(graph.leaves(r));
            }
        }
    }
    out
}

/// Has no node seen the resource, will its probes do nothing but to precede others, and is the same done
/// on each node?
fn is_unseen(graph: &mut Graph<'_, '_>, r: ResourceId) -> bool {
    let res = graph.resource(r);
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
        || graph.table(r).iter().any(|(_, entry)| entry.probe != ProbeMode::Always)
        || !graph.actions.probes(r).is_empty()
        || graph.actions.with_key(r, Key::op(Task::ReloadAgent)).next().is_some()
        || graph.actions.with_key(r, Key::op(Task::LrmDelete)).next().is_some()
        || !graph.cluster.has_plain_parameters(r)
    {
        return false;
    }
    let operation = graph.cluster.operation(r, "monitor", 0, true);
    operation.is_none_or(|o| o.element.child("instance_attributes").is_none())
        && !graph
            .cluster
            .parameters(r, None, &mut graph.notes)
            .iter()
            .any(|(name, _)| name.starts_with("CRM_meta_"))
}

/// Whether probes on the node need no special handling: it is a cluster node, is not pending, and always allows
/// resource discovery.
pub fn is_plain(graph: &Graph<'_, '_>, node: NodeId) -> bool {
    let n = graph.node(node);
    !n.pending && !n.is_pacemaker_remote() && n.probe == ProbeMode::Always
}
