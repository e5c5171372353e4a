//! Nodes start.

use std::time::{Duration, Instant};

use crate::bed::Bed;

#[test]
#[ignore = "needs root, for namespaces; minutes of real time"]
fn three_nodes_start_and_agree() {
    let begun = Instant::now();
    let cluster = Bed::three().settled();
    let took = begun.elapsed();
    // An idle machine may take 30 s; one that has much else to do gets twice that.
    assert!(took < Duration::from_secs(60), "{took:?}");
    let status = cluster.settled_with("all runs where it should", |status| {
        status.quorum
            && status.online.len() == 3
            && status.places("d") == ["node2"]
            && status.places("s").len() == 3
            && status.promoted("s").len() == 1
    });
    for node in cluster.nodes() {
        cluster.wait("each knows the DC and three members", || {
            let dc = cluster.status_at(node.name()).and_then(|seen| seen.dc);
            let members = node.sh("crm_node -p").stdout;
            dc == status.dc && members.split_whitespace().count() == 3
        });
    }
    assert_eq!(cluster.fenced(), [] as [&str; 0]);
    cluster.finish();
}
