#![doc = include_str!("../README.md")]
//!
//! ## Entry points
//!
//! Besides [`plan()`]:
//!
//! - [`simulate`] is the equivalent of `crm_simulate`.
//! - [`status`] reports which nodes are up and which resources run.
//! - [`explain`] gives the reasons for the scheduler's decisions.
//! - [`survey`] simulates every failure, and [`expect`] checks assertions under failures.
//! - [`lint`] finds mistakes in a configuration, and [`forecast`] predicts the effect of a change.
//! - [`fence_devices()`] lists the fence devices that a node may use.
//! - [`transition::executor`] executes a transition, in both the simulator and the live controller.
//!
//! ## Stages
//!
//! Each stage is a folder of `src`. It borrows the results of the earlier stages and owns its own.
//!
//! | folder | from | makes | has the rules for |
//! |---|---|---|---|
//! | `cluster` | CIB, time | `Cluster` | what configuration and history mean: failures, lost nodes, changed definitions |
//! | `placement` | `&Cluster` | `Placement` | nodes and roles: colocation, capacity, instances, promotion |
//! | `actions` | `&Placement` | `Graph` | which actions there are; in `flags`, when one is optional or runnable |
//! | `ordering` | `Graph` | `Settled`, `Selected` | the fixed point over relations: blocking, interleaving, probes |
//! | [`transition`] | `&Selected` | [`Transition`](transition::Transition) | steps and their attributes |
//!
//! [`report`] and [`explain`] read these results. `model` has the types that all stages share.

#![warn(missing_debug_implementations)]

mod actions;
mod cluster;
mod estimate;
pub mod expect;
pub mod explain;
pub mod fence_devices;
pub mod forecast;
#[doc(hidden)]
#[allow(missing_debug_implementations, reason = "internal")]
pub mod healing;
pub mod lint;
mod model;
#[doc(hidden)]
pub mod options;
mod ordering;
mod placement;
mod plan;
mod related;
pub mod report;
pub mod simulate;
mod start_rules;
pub mod status;
pub mod survey;
pub mod transition;
#[doc(hidden)]
pub mod trial;
#[doc(hidden)]
pub mod units;
#[doc(hidden)]
pub mod unmanaged;

pub use cluster::is_native;
pub use fence_devices::fence_devices;
#[doc(hidden)]
pub use model::nearest::nearest;
pub use model::notes::{Level, Message};
pub use model::score_line::{AssignStage, ScoreLine};
pub use plan::{Options, Plan, plan};
pub use related::{Conflicts, conflicts, followers, related_resources};
pub use start_rules::allows_activity_without_quorum;
pub use start_rules::{StartRule, StartRules, start_rules};

// Crates whose types appear in public signatures.
pub use cib_model;
