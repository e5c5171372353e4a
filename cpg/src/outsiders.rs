//! The state that a node keeps about nodes outside its ring.

use crate::identity::{NodeId, RingId};
use crate::time::Time;

/// A ring outside of ours, as one of its members announced it.
#[derive(Debug, Clone)]
pub(crate) struct Sighting {
    pub ring: RingId,
    pub members: Vec<NodeId>,
    pub vouched: Vec<NodeId>,
    pub at: Time,
}

/// How often a node came and went.
#[derive(Debug, Clone, Default)]
pub(crate) struct Flapping {
    pub step: u32,
    pub until: Time,
    /// The time of the last merge or merge attempt with this ring.
    pub tried: Time,
}

impl Flapping {
    pub(crate) fn is_penalised(&self, now: Time) -> bool {
        now < self.until
    }
}
