//! What all phases need to order packets by a token: its visits, its timers, and what is left of the last ring.

mod custody;
mod old_ring;
mod relay;
mod rotation;

pub(crate) use custody::Custody;
pub(crate) use old_ring::OldRing;
pub(crate) use rotation::{Acceptance, Rotation, Source};
