//! A subset of a cluster's nodes and resources, for filtered status output.

use super::node_index::NodeIndex;
use crate::cluster::constraint::Location;
use crate::cluster::{Cluster, FailedOperation};
use crate::model::ids::{NodeId, ResourceId};
use std::collections::BTreeSet;

/// The effect of a filter on status listings.
#[derive(Debug, Clone, Default)]
pub(crate) struct Filtered {
    /// Members of listed groups, clones or bundles that the filter hides.
    pub unlisted: BTreeSet<ResourceId>,
    /// Resources that the filter names, which are listed even if they are inactive.
    pub named: BTreeSet<ResourceId>,
}

/// The part of a cluster that a filter selects.
#[derive(Debug)]
pub(crate) struct Excerpt<'d> {
    pub nodes: Vec<NodeId>,
    /// The top-level resources that the filter selects.
    pub resources: Vec<ResourceId>,
    pub filtered: Filtered,
    pub failed_operations: Vec<FailedOperation<'d>>,
    pub locations: Vec<Location<'d>>,
}

impl<'d> Cluster<'d> {
    /// Reduces the cluster to the nodes and resources in `excerpt`, for status output. The result cannot be scheduled.
    pub fn limited_to(self, excerpt: Excerpt<'d>) -> Cluster<'d> {
        let Excerpt { nodes, resources, filtered, failed_operations, locations } = excerpt;
        let node_index = NodeIndex::of(&self.nodes, &nodes);
        Cluster {
            node_order: nodes,
            node_index,
            order: resources,
            filtered,
            failed_operations,
            locations,
            ..self
        }
    }
}
