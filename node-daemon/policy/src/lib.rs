#![doc = include_str!("../README.md")]
#![forbid(unsafe_code)]

mod apply;
mod assume;
#[doc(hidden)]
pub mod catalog;
mod checks;
mod context;
mod effects;
mod error;
pub mod history;
#[doc(hidden)]
pub mod installed;
mod outcome;
mod plan;
mod policy;
#[doc(hidden)]
pub mod post_mortem;
mod proposal;
mod retry;
mod stop;
mod store;
#[doc(hidden)]
pub mod target;
mod trial;
mod verify;
mod wait;

pub use apply::ApplyOptions;
pub use context::Context;
pub use effects::StopStage;
pub use error::Error;
pub use outcome::{Applied, Outcome};
pub use plan::{Plan, Stranded, plan};
pub use policy::{Policy, is_xml};
pub use stop::undo_stop_stage;
pub use store::{Store, StoreError};
pub use verify::{Finding, Verification, verify};
#[doc(hidden)]
pub use {
    outcome::Report,
    trial::abort_trial,
    wait::{Activity, poll},
};

// Crates whose types appear in public signatures.
#[cfg(target_os = "linux")]
pub use cluster_client;
pub use {cib_model, policy_engine};
