//! Integration tests that share one executable, which builds and runs faster than several.
//!
//! `processes` is separate: until its `exec`, a child would hold the sockets and locks of a node that these restart.

mod node_lists;
mod virtual_cluster;
