//! Parts of a small failover daemon. Your program owns the loop and decides what is planned.
//!
//! [`SharedCib`] keeps a CIB on all members and turns the leader's transition into an [`Order`] for each step.
//! [`Agents`] carries out the orders for this node and gives a [`Report`] on each.
//!
//! ```
//! use cluster_failover::policy_engine::{Options, plan};
//! use cluster_failover::{Agents, Error, SharedCib, now, wait};
//!
//! fn run(mut cib: SharedCib, mut agents: Agents) -> Result<(), Error> {
//!     loop {
//!         wait(&cib, &agents)?;
//!         cib.turn()?;
//!         agents.turn()?;
//!         while let Some(order) = cib.next_order() {
//!             agents.begin(order)?;
//!         }
//!         while let Some(report) = agents.next_report() {
//!             cib.report(report)?;
//!         }
//!         if cib.wants_plan() {
//!             cib.carry_out(plan(cib.document(), now(), &Options::default()).transition)?;
//!         }
//!     }
//! }
//! ```
//!
//! # What holds
//!
//! - An order is part of the shared state before it is begun, so the next leader waits for its result.
//! - An order counts only if nothing unplanned has happened since its transition was planned.
//! - A lost node is fenced before its resources start elsewhere. Until then it keeps them running.
//! - A start, promotion or migration needs a claim from `cluster-tenure`, whatever the transition says. A refusal is
//!   logged with the holder, which the next transition probes or fences.
//!
//! The configuration is fixed at the start, and there are no command lines. `docs/own-daemon.md` lists what else
//! needs `node-daemon`.

#![forbid(unsafe_code)]

mod agents;
mod claims;
mod configuration;
mod error;
mod ledger;
mod order;
mod run;
mod shared_cib;
mod system;

pub use agents::Agents;
pub use error::Error;
pub use order::{Order, Report};
pub use shared_cib::SharedCib;
pub use system::{now, wait};

// Crates whose types appear in public signatures.
pub use {cib_model, cluster_member, fencing, lrm, policy_engine};
