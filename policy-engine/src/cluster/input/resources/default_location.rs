//! Sets the initial allowed nodes and scores of each resource.

use crate::cluster::Cluster;
use crate::cluster::node::Node;
use crate::model::ids::ResourceId;
use crate::model::score_trace::Cause;
use crate::model::table::{Entry, ProbeMode};
use cib_model::settings::MetaAttribute;

/// In a symmetric cluster a resource is allowed on every node, with the node's base score; in an
/// asymmetric one only connections of guests are. Descendants are created first and have their
/// entries already.
pub(super) fn add(cluster: &mut Cluster<'_>, id: ResourceId) {
    let r = cluster.resource(id);
    if cluster.options.symmetric {
        if r.flags.exclusive_discovery {
            return;
        }
    } else if !r.flags.remote_connection || r.meta(MetaAttribute::Container).is_none() {
        return;
    }
    let Cluster { nodes, node_order, resources, options, trace, .. } = cluster;
    let table = &mut resources[id.index()].table;
    let entry = |n: &Node<'_>| {
        let allowed = !options.symmetric || n.probe != ProbeMode::Never;
        allowed.then_some(Entry { score: n.score, probe: n.probe, count: 0 })
    };
    if trace.enabled {
        for node in node_order.iter().copied().filter(|node| !table.contains(*node)) {
            if let Some(entry) = entry(&nodes[node.index()]) {
                trace.note(id, node, None, entry.score, Cause::Symmetric);
            }
        }
    }
    table.add_missing(nodes.iter().map(entry));
}
