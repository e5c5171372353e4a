#![doc = include_str!("../README.md")]
#![forbid(unsafe_code)]

mod apply;
mod checks;
mod context;
mod error;
mod outcome;
mod plan;
mod policy;
mod verify;

pub use apply::Store;
pub use context::Context;
pub use error::Error;
pub use outcome::{Applied, Outcome};
pub use plan::{Plan, Stranded, plan};
pub use policy::{Policy, is_xml};
pub use verify::{Finding, Verification, verify};

// Crates whose types appear in public signatures.
pub use {cib_model, cluster_client, policy_engine};
