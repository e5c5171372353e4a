//! Token-based ordering shared by all phases: token processing, token timers, and the state of the previous ring.

mod custody;
mod old_ring;
mod relay;
mod rotation;

pub(crate) use custody::Custody;
pub(crate) use old_ring::OldRing;
pub(crate) use rotation::{Acceptance, Rotation, Source};
