//! Where a cluster is too large for every node to talk to every other all the time.
//!
//! In a large cluster links are watched by neighbours, joins go through one node, and rings announce themselves to
//! few. Only the choice of receivers differs, so nodes need not agree on whether their cluster is large.

/// Most nodes of a small cluster.
pub(crate) const SMALL: usize = 16;

pub(crate) const fn is_large(nodes: usize) -> bool {
    nodes > SMALL
}
