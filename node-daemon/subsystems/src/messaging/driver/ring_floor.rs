//! Raises a node's ring sequence number to one that follows the clock.
//!
//! An embedded node's fencing tokens derive from that number. Two quorums need not share a node that remembers it: each of
//! two nodes can have quorum with an arbiter, and a node can lose its disk.

use std::path::Path;
use std::time::Duration;

use cluster_types::log;
use cpg::NodeId;
use cpg::driver::RingStore;

/// 2025-01-01, in seconds since 1970.
const EPOCH: u64 = 1_735_689_600;
/// A start skips up to 5120 numbers, so it puts the node ahead of the clock by at most 1.25 s.
const PER_SECOND: u64 = 4096;
/// Tokens have room for 34 years. A clock that is far ahead must not use that up, because the number never falls.
const LAST: u64 = EPOCH + 30 * 365 * 86_400;

fn at(wall: Duration) -> u64 {
    let is_plausible = (EPOCH..LAST).contains(&wall.as_secs());
    if is_plausible { (wall.as_secs() - EPOCH) * PER_SECOND } else { 0 }
}

/// `wall` is the time since 1970.
pub(super) fn raise(directory: &Path, node: NodeId, wall: Duration) {
    let raised = RingStore::open(directory, node).and_then(|mut store| {
        if store.sequence() < at(wall) { store.persist(at(wall)) } else { Ok(()) }
    });
    if let Err(error) = raised {
        log::warn!("{error}; fencing tokens may be lower than those of a node that is absent");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_number_follows_a_plausible_clock_and_never_falls() {
        let (directory, node) = (tempfile::tempdir().unwrap(), NodeId::new(1).unwrap());
        for (seconds, sequence) in [(0, 0), (EPOCH + 2, 8192), (EPOCH + 1, 8192), (LAST, 8192)] {
            raise(directory.path(), node, Duration::from_secs(seconds));
            assert_eq!(RingStore::open(directory.path(), node).unwrap().sequence(), sequence);
        }
    }
}
