//! The cluster controller (Pacemaker's controld): it elects a DC, joins nodes, and executes the scheduler's
//! transitions.
//!
//! **Internal to `node-daemon`.** To run a node in another program, use `cluster-node`.
//!
//! A [`Controller`] is a state machine without I/O. Every node runs one. It communicates with the membership layer, the
//! CIB manager, the executor and the fencer through envelopes; the crate `cluster-messages` defines their types and the
//! drain contract.
//!
//! A controller has one role at a time, and the DC one phase. Each owns its data and timeouts, which are dropped with
//! it:
//!
//! ```text
//! Starting ──► Pending ──► Follower          any role ──► Stopping ──► Ended
//!               ▲  │          │
//!          lost │  ▼          │ the DC is gone
//!             Candidate ◄─────┘
//!                  │ won
//!                  ▼
//! Leader: Integration ──► Finalization ──► Planning ──► Executing ──► Idle
//! ```
//!
//! `controller` dispatches each input to the role and switches roles. `context` holds the state that all roles share,
//! and `resources` executes the DC's actions in any role.
//!
//! Where Pacemaker's controller waits for fixed times, this one waits for events. It elects a DC immediately when all
//! configured nodes are present and none has a DC; otherwise `dc-deadtime` applies. It runs the scheduler as soon as
//! its own CIB changes are applied. It starts no action after a membership change until quorum has been recalculated.
//!
//! In a join, the highest version alone does not decide which CIB wins: the CIB of a node that was in a quorate
//! partition more recently takes precedence. So after a split brain, a minority that made more changes does not undo
//! changes that a majority acknowledged.

#![doc(hidden)]
#![forbid(unsafe_code)]
#![warn(missing_debug_implementations)]

mod state;
mod summary;
mod task;

mod context;
mod options;

mod alerts;
mod attributes;
mod recorder;
mod remote;
mod reports;
mod start_state;
mod status;

mod requests;
mod resources;

mod health_checks;
mod joiner;
mod leader;
mod role;

mod controller;

pub use context::Meter;
pub use controller::Controller;
pub use state::State;
