//! The resource agent `ocf:understudy:postgresql`. It has no supported Rust API.
//!
//! `rules` decides, without I/O. `host` reaches the server, its files and the cluster's CLI tools. `agent` joins them
//! into the OCF actions. `DESIGN.md` explains why no acknowledged commit is lost.

#![doc(hidden)]
#![forbid(unsafe_code)]

mod agent;
mod error;
mod host;
mod parameters;
mod rules;

pub use agent::{SUBCOMMAND, main};
