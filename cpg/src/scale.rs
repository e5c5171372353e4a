//! The size threshold above which a cluster avoids all-to-all traffic.
//!
//! In a large cluster, links are monitored by neighbours, join messages go through one node, and rings are announced to
//! only a few nodes. Only the choice of recipients differs, so nodes need not agree on whether the cluster is large.

/// Most nodes of a small cluster.
pub(crate) const SMALL: usize = 16;

pub(crate) const fn is_large(nodes: usize) -> bool {
    nodes > SMALL
}
