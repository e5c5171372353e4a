//! Integration tests that share one executable, which builds and runs faster than several.

#[cfg(feature = "driver")]
mod channel;
mod configurations;
mod connections;
mod groups;
mod scripts;
mod time_outs;
#[cfg(feature = "driver")]
mod weaknesses;
