//! Tests of the lab itself: a check that cannot fail would hide faults of the product.

mod agents;
mod differential;
mod machines;
