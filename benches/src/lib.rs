//! Inputs for measuring Understudy. Internal to the benchmarks.

#![doc(hidden)]

pub mod cluster;
pub mod compare;
pub mod executor;
pub mod live;
pub mod messaging;

pub mod process;
pub mod recovery;
pub mod scale;

// Only for its features; see the manifest.
use smallvec as _;

#[cfg(feature = "criterion")]
pub use criterion;
