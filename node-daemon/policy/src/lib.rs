#![doc = include_str!("../README.md")]
#![forbid(unsafe_code)]
#![warn(missing_debug_implementations)]

mod apply;
mod assume;
#[doc(hidden)]
pub mod catalog;
mod checks;
mod context;
#[doc(hidden)]
#[allow(missing_debug_implementations, reason = "internal")]
pub mod drill;
mod effects;
mod error;
mod export;
#[doc(hidden)]
#[allow(missing_debug_implementations, reason = "internal")]
pub mod health;
pub mod history;
#[cfg(feature = "input")]
#[doc(hidden)]
#[allow(missing_debug_implementations, reason = "internal")]
pub mod input;
#[doc(hidden)]
pub mod installed;
mod limits;
mod masks;
#[doc(hidden)]
pub mod metrics;
mod outcome;
mod plan;
mod policy;
#[doc(hidden)]
#[allow(missing_debug_implementations, reason = "internal")]
pub mod post_mortem;
#[doc(hidden)]
#[allow(missing_debug_implementations, reason = "internal")]
pub mod progress;
mod proposal;
mod retry;
mod simulation;
mod stop;
mod store;
#[doc(hidden)]
pub mod target;
#[doc(hidden)]
pub mod time;
mod trial;
mod verify;
mod wait;

pub use apply::ApplyOptions;
pub use context::Context;
pub use effects::StopStage;
pub use error::Error;
pub use outcome::{Applied, Outcome};
pub use plan::{Plan, Stranded, plan};
pub use policy::Policy;
#[doc(inline)]
pub use policy_engine::forecast::{Affected, Change, ChangeKind, Condition, Event, Impact, Topic};
pub use simulation::{Cause, Conclusion, Edit, Facts, Prediction, Simulation, Verdict};
pub use stop::undo_stop_stage;
pub use store::{Store, StoreError};
pub use verify::{Finding, Verification, verify};
#[doc(hidden)]
pub use {
    export::assume_as_recorded,
    masks::{mask_warning, masked_objects},
    outcome::Report,
    store::Ring,
    trial::abort_trial,
    wait::{Activity, poll},
};

// Crates whose types appear in public signatures.
pub use {cib_model, policy_engine};
