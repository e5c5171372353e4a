//! Integration tests that share one executable, which builds and runs faster than several.

mod configurations;
mod connections;
mod groups;
mod scripts;
mod time_outs;
#[cfg(feature = "driver")]
mod weaknesses;
