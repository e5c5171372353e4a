//! Parses corosync.conf into typed keys, without interpreting them.
//!
//! Use these items through `cpg::configuration`. They are a crate of their own so that offline tools can read the file
//! without building the ring's cryptography.

#![forbid(unsafe_code)]

mod address;
mod encoding;
mod grammar;
mod keys;
mod map;
mod reload;

pub use address::WrittenAddress;
#[doc(hidden)]
pub use encoding::decode;
pub use grammar::ParseError;
pub use keys::{Value, ValueError};
pub use map::{ConfigurationMap, Entry};
pub use reload::{FIXED_KEYS, Reload, reload};
