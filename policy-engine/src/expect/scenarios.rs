//! The failure scenarios of an expectation.

use super::{Failures, Fault};
use crate::cluster::Cluster;
use crate::model::ids::NodeId;
use crate::survey::scenario::{domains, nodes_up};

/// More scenarios would take hours.
const MOST: usize = 100_000;

/// All scenarios with at least one failure, the smallest first.
pub(super) fn of(cluster: &Cluster<'_>, failures: &Failures) -> Result<Vec<Vec<Fault>>, String> {
    let up: Vec<NodeId> = nodes_up(cluster).collect();
    if up.is_empty() {
        return Err("no node is configured and up".to_owned());
    }
    match failures {
        Failures::Domain(attribute) => {
            let faults = domains(cluster, &up, attribute).map_err(|error| error.to_string())?;
            // A node outside all domains would never fail, which could make the expectation hold.
            let mut nodes = up.iter().map(|node| cluster.node(*node));
            if let Some(node) = nodes.find(|node| !node.attributes.contains_key(&**attribute)) {
                return Err(format!("node {} has no attribute {attribute}", node.name));
            }
            Ok(faults.into_iter().map(|fault| vec![fault]).collect())
        }
        Failures::Nodes(most) => {
            let subsets = subsets(up.len(), *most)
                .ok_or_else(|| format!("{failures} makes more than {MOST} scenarios"))?;
            let fault = |index: &usize| Fault::Node(cluster.node(up[*index]).name.to_string());
            Ok(subsets.iter().map(|subset| subset.iter().map(fault).collect()).collect())
        }
    }
}

/// The non-empty subsets of `0..count` with up to `most` elements, by size; none if there are too many.
fn subsets(count: usize, most: usize) -> Option<Vec<Vec<usize>>> {
    let mut all = vec![Vec::new()];
    let mut next = 0;
    while let Some(subset) = all.get(next).filter(|subset| subset.len() < most).cloned() {
        let from = subset.last().map_or(0, |last| last + 1);
        all.extend((from..count).map(|added| [subset.as_slice(), &[added]].concat()));
        if all.len() > MOST {
            return None;
        }
        next += 1;
    }
    Some(all.split_off(1))
}

#[cfg(test)]
mod tests {
    use super::subsets;

    #[test]
    fn subsets_come_by_size_and_are_bounded() {
        let expected = [&[0][..], &[1], &[2], &[0, 1], &[0, 2], &[1, 2]];
        assert_eq!(subsets(3, 2).unwrap(), expected);
        assert_eq!(subsets(3, usize::MAX).unwrap().len(), 7);
        assert!(subsets(3, 0).unwrap().is_empty());
        assert_eq!(subsets(32, 16), None);
    }
}
