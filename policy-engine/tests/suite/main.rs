//! Integration tests that share one executable, which builds and runs faster than several.

mod advice;
mod answers;
mod damaged;
mod explain;
mod healing;
mod layers;
mod policy;
mod properties;
mod random;
mod recorded;
mod settings;
mod small_clusters;
