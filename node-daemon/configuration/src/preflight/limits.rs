//! The size of the cluster.

use cpg::wire::MAX_NODES;

use super::Findings;

pub(super) fn check(configured_nodes: usize, findings: &mut Findings) {
    if configured_nodes > MAX_NODES {
        findings.error(format!(
            "the nodelist has {configured_nodes} nodes, but at most {MAX_NODES} can form a cluster; \
             add further hosts as remote nodes"
        ));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn more_nodes_than_a_ring_holds_are_an_error() {
        for (nodes, errors) in [(384, 0), (385, 1)] {
            let mut findings = Findings::default();
            check(nodes, &mut findings);
            assert_eq!(findings.errors().len(), errors);
        }
    }
}
