//! The subsystems of a cluster node other than the controller: CIB manager, attribute manager, scheduler, executor and
//! fencer.
//!
//! Each is a [`Subsystem`](cluster_mailbox::Subsystem): a state machine that receives envelopes and returns envelopes
//! to send. The subsystems of many nodes can therefore run in one thread on virtual time, or each in its own process.
//!
//! In data flow order: `clients` (internal) serves the CLI tools and agents of a node; the [`cib`] manager holds the
//! replica of configuration and status; [`attributes`] holds the transient node attributes; the [`scheduler`]
//! calculates transitions; [`executor`] and [`fencer`] run agents. A `remote_node` (internal) has only an executor. I/O
//! is behind traits: [`cib::Store`] is the disk, [`executor::LocalExecutor`] runs resource agents, and
//! [`fencer::FenceAgents`] runs fence agents.
//!
//! # Example
//! The scheduler calculates an empty transition for a CIB without nodes.
//!
//! ```
//! use cluster_mailbox::{Address, Body, Envelope, NodeId, Now, Outputs, Room, ScheduleRequest, Subsystem, Target};
//! use cluster_subsystems::scheduler::Scheduler;
//!
//! let cib = "<cib validate-with='pacemaker-3.9' admin_epoch='0' epoch='1' num_updates='0'><configuration>\
//!     <crm_config/><nodes/><resources/><constraints/></configuration><status/></cib>";
//! let cib = cib_model::Document::parse(cib).unwrap().into();
//! let from = Address { node: NodeId::new(1).unwrap(), room: Room::Controller };
//! let body = ScheduleRequest { token: 7, cib }.into();
//! let mut out = Outputs::default();
//! let envelope = Envelope { from, to: Target::Here(Room::Scheduler), body };
//! Scheduler::new(0).handle(Now::default(), envelope, &mut out);
//! let Some((_, Body::ScheduleAnswer(answer))) = out.envelopes.pop_front() else { panic!() };
//! assert!(answer.transition.unwrap().synapses().is_empty());
//! ```

#![deny(unsafe_code)]
#![warn(missing_debug_implementations)]

#[doc(hidden)]
#[allow(missing_debug_implementations, reason = "internal")]
pub mod clients;

pub mod cib;

pub mod attributes;

pub mod scheduler;

pub mod executor;

pub mod fencer;

#[doc(hidden)]
#[allow(missing_debug_implementations, reason = "internal")]
pub mod remote_node;

mod ownership;
