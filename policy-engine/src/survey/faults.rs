//! What can fail in a cluster.

use super::{Fault, UnknownDomain};
use crate::cluster::Cluster;
use crate::cluster::situation::Situation;
use crate::model::ids::NodeId;
use crate::model::nearest::nearest;
use crate::simulate::faults::monitor_interval;
use std::collections::BTreeMap;

/// Cluster nodes and remote nodes that can fail. Guest nodes are resources, and fail with their hosts.
pub fn nodes_up<'c>(cluster: &'c Cluster<'_>) -> impl Iterator<Item = NodeId> + 'c {
    let is_up = |n: &NodeId| cluster.presence(*n).is_sound() && !cluster.is_guest(*n);
    cluster.node_order.iter().copied().filter(is_up)
}

/// One fault for each value that an attribute has on these nodes.
pub fn domains(
    cluster: &Cluster<'_>,
    nodes: &[NodeId],
    attribute: &str,
) -> Result<Vec<Fault>, UnknownDomain> {
    let nodes = || nodes.iter().map(|node| cluster.node(*node));
    let mut domains: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for node in nodes() {
        if let Some(value) = node.attributes.get(attribute) {
            domains.entry(value.to_string()).or_default().push(node.name.to_string());
        }
    }
    if domains.is_empty() {
        let known = nodes().flat_map(|node| node.attributes.keys()).map(|name| &**name);
        let nearest = nearest(attribute, known).map(str::to_owned);
        return Err(UnknownDomain { attribute: attribute.to_owned(), nearest });
    }
    let domain = |(value, nodes)| Fault::Domain { attribute: attribute.to_owned(), value, nodes };
    Ok(domains.into_iter().map(domain).collect())
}

/// One fault per active instance.
pub fn resource_faults(cluster: &Cluster<'_>) -> Vec<Fault> {
    let mut out = Vec::new();
    for top in &cluster.order {
        for leaf in cluster.leaves(*top) {
            let r = cluster.resource(leaf);
            if r.flags.removed || !r.flags.managed {
                continue;
            }
            for node in &r.active_on {
                let n = cluster.node(*node);
                if n.online && !n.unclean {
                    out.push(Fault::Resource {
                        resource: r.history_name().to_owned(),
                        shown: r.printable_id().to_owned(),
                        node: n.name.to_string(),
                        interval_ms: monitor_interval(cluster, leaf),
                    });
                }
            }
        }
    }
    out
}
