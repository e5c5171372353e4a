//! The Totem recovery phase: nodes from the same old ring exchange its packets until they all have the same set, and
//! the membership change is delivered in an order that preserves extended virtual synchrony.

mod install;

mod plan;
mod progress;

pub(crate) use plan::RecoveryPlan;
pub(crate) use progress::{Recovery, RecoveryStep};
