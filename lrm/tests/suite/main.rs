//! Integration tests that share one executable, which builds and runs faster than several.

mod call_sequences;
#[cfg(feature = "remote")]
mod remote;
mod scripts;
mod serialised;
