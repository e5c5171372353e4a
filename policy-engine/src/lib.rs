//! From a CIB snapshot to a transition: placement, actions, ordering, graph, and offline simulation.
//!
//! [`plan`] is the heart: a pure function from a CIB (a [`cib_model::Document`]) and a time to a [`Plan`]:
//! what has to be started, stopped, moved, promoted, fenced, and in which order. It takes the decisions of
//! Pacemaker 3.0 (feature set [`FEATURE_SET`](transition::FEATURE_SET)) down to the numbering of actions.
//! [`simulate()`] lets events happen and the cluster react until it comes to rest; the module of that name
//! has the classic simulator with its reports as well. [`explain`] tells why a plan is as it is,
//! and [`survey()`] what would come of every failure. [`lint`] finds mistakes in a configuration,
//! [`forecast`] predicts what a change will do, and [`expect`] checks what must hold under failures.
//! [`fence_devices()`] tells which fence devices a node may use.
//! [`transition::executor`] is the state machine that executes a transition, for the simulator as for a
//! live controller.
//!
//! # Stages
//!
//! Each stage is a folder of `src`. It gets the earlier results by shared reference and owns what it makes.
//!
//! | folder | from | makes | has the rules for |
//! |---|---|---|---|
//! | `cluster` | CIB, time | `Cluster` | what configuration and history mean: failures, lost nodes, changed definitions |
//! | `placement` | `&Cluster` | `Placement` | nodes and roles: colocation, capacity, instances, promotion |
//! | `actions` | `&Placement` | `Graph` | which actions there are; in `flags`, when one is optional or runnable |
//! | `ordering` | `Graph` | `Settled`, `Selected` | the fixed point over relations: blocking, interleaving, probes |
//! | [`transition`] | `&Selected` | [`Transition`](transition::Transition) | steps and their attributes |
//!
//! [`report`] and [`explain`] read these results. `model` has the words that all of them share.

mod actions;
mod cluster;
pub mod expect;
pub mod explain;
pub mod fence_devices;
pub mod forecast;
pub mod lint;
mod model;
#[doc(hidden)]
pub mod options;
mod ordering;
mod placement;
mod plan;
pub mod report;
pub mod simulate;
mod start_rules;
pub mod survey;
pub mod transition;

pub use fence_devices::fence_devices;
#[doc(hidden)]
pub use model::nearest::nearest;
pub use model::notes::{Level, Message};
pub use model::score_line::{AssignStage, ScoreLine};
pub use plan::{Options, Plan, plan};
pub use simulate::simulate;
pub use start_rules::{StartRule, StartRules, start_rules};
pub use survey::survey;

// Crates whose types appear in public signatures.
pub use cib_model;
