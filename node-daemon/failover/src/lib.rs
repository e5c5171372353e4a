//! A small failover daemon, and its parts.
//!
//! [`Daemon`] runs resources, written in Rust ([`Resource`]) or as OCF agents, and fences lost nodes. It is the loop
//! below around two parts. A [`DurableCib`] turns the leader's transition into one [`Order`] per action. [`Agents`]
//! executes this node's actions and returns a [`Report`] for each. Write the loop yourself to replace a part.
//!
//! ```
//! use cluster_failover::policy_engine::{Options, plan};
//! use cluster_failover::{Agents, DurableCib, Error, now};
//!
//! /// Call it when a descriptor is readable or a timeout has passed.
//! fn turn(cib: &mut DurableCib, agents: &mut Agents) -> Result<(), Error> {
//!     let epoch = cib.epoch();
//!     cib.turn()?;
//!     if cib.epoch() != epoch {
//!         agents.configure(&cib.document())?;
//!     }
//!     agents.turn()?;
//!     while let Some(order) = cib.next_order() {
//!         agents.begin(order)?;
//!     }
//!     while let Some(report) = agents.next_report() {
//!         cib.report(report)?;
//!     }
//!     if cib.wants_plan() {
//!         let transition = plan(&cib.document(), now(), &Options::default()).transition;
//!         cib.carry_out(transition)?;
//!     }
//!     Ok(())
//! }
//! ```
//!
//! # Guarantees
//!
//! - An order is part of the shared state before it is begun, so the next leader waits for its result.
//! - An order counts only if nothing unplanned has happened since its transition was planned.
//! - A lost node is fenced before its resources start elsewhere. Until then it keeps them running.
//! - A start, promotion or migration needs a claim from `cluster-tenure`, whatever the transition says. A refusal is
//!   logged with the holder, which the next transition probes or fences.
//!
//! `docs/tutorial/own-daemon.md` lists what needs `node-daemon`. Without default features, neither D-Bus nor TLS is built.

#![forbid(unsafe_code)]

mod agents;
mod attributes;
mod claims;
mod configuration;
mod coordinator;
mod daemon;
mod durable_cib;
mod error;
mod ledger;
mod order;
mod report;
mod resource;
mod run;
mod shared_cib;
mod system;
mod workers;

pub use agents::Agents;
pub use daemon::{Daemon, Event};
pub use durable_cib::{DurableCib, PendingChange};
pub use error::{ConfigureError, Error};
pub use order::{Order, OrderKind};
pub use report::Report;
pub use resource::{Activity, Context, Failure, Resource};
pub use shared_cib::SharedCib;
pub use system::{now, wait};

// Crates whose types appear in public signatures.
pub use {cib_model, cluster_member, fencing, lrm, policy_engine};
