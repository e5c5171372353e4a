//! A part of a cluster, for listings.

use super::node_index::NodeIndex;
use crate::cluster::constraint::Location;
use crate::cluster::{Cluster, FailedOperation};
use crate::model::ids::{NodeId, ResourceId};
use std::collections::BTreeSet;

/// The effect of a filter on status listings.
#[derive(Debug, Clone, Default)]
pub struct Filtered {
    /// Parts of listed resources that are left out themselves.
    pub unlisted: BTreeSet<ResourceId>,
    /// Resources that are listed even when they are not active.
    pub named: BTreeSet<ResourceId>,
}

/// The part of a cluster that a filter selects.
#[derive(Debug)]
pub struct Excerpt<'d> {
    pub nodes: Vec<NodeId>,
    /// Top-level resources.
    pub resources: Vec<ResourceId>,
    pub filtered: Filtered,
    pub failed_operations: Vec<FailedOperation<'d>>,
    pub locations: Vec<Location<'d>>,
}

impl<'d> Cluster<'d> {
    /// Limits the cluster to an excerpt, for listings. The result cannot be scheduled.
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
