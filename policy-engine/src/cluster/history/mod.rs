//! Derives the current state from the operation history: where resources are active, which operations failed or are
//! pending, and which no longer match their definition.
//!
//! [`unpack`] reads all node states in several passes. Each `lrm_resource` is matched to a resource, and its entries
//! are sorted, interpreted and applied. After the constraints are read, [`definition_changes`] compares active
//! resources with the configuration.

mod active;
pub mod definition_changes;
pub mod digest;
pub mod entry;
#[cfg(test)]
mod examples;
mod expiry;
pub mod fail_count;
mod failure;
pub mod folded;
mod interpret;
pub mod matching;
mod migration;
mod passes;
mod remap;
mod remote_state;
mod removed;
pub mod sort;
mod state;
pub mod status;
mod success;
mod window;

pub(super) use passes::unpack;

use crate::model::ids::{NodeId, ResourceId};
use cib_model::ElementId;
use foldhash::HashSet;

/// State collected while reading the operation history, for use by later steps of reading the cluster.
#[derive(Debug, Default)]
pub(crate) struct Memory<'d> {
    /// Digests that were computed once and are needed again.
    digests: digest::Cache<'d>,
    /// Resources of which a stop was demanded.
    pub(super) stopped: HashSet<ResourceId>,
    /// Fail counts of which the clearing was demanded.
    pub(super) cleared: HashSet<(ResourceId, NodeId)>,
    /// Entries of recurring operations whose failure expired. They are treated as changed, so that
    /// the operation is scheduled again.
    expired_recurring: HashSet<ElementId>,
}
