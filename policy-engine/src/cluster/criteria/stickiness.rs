//! Stickiness: resources prefer to stay on the node on which they are active.

use crate::cluster::Cluster;
use crate::cluster::situation::Situation;
use crate::model::score_trace::Cause;
use cib_model::Score;

/// Only for managed primitives that are active on exactly one node.
pub(super) fn apply(cluster: &mut Cluster<'_>) {
    for i in 0..cluster.order.len() {
        for leaf in cluster.leaves(cluster.order[i]) {
            let r = cluster.resource(leaf);
            let [node] = r.active_on[..] else { continue };
            let allowed = cluster.options.symmetric || r.table.contains(node);
            if r.flags.managed && r.stickiness > Score::ZERO && allowed {
                let stickiness = r.stickiness;
                cluster.add_score(leaf, node, stickiness, Cause::Stickiness);
            }
        }
    }
}
