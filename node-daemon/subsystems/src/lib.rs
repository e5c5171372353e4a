//! The subsystems of a cluster node other than the controller, and the [`transport`] between them.
//!
//! **Internal to `node-daemon`.** To run a node in another program, use `cluster-node`.
//!
//! Each is a [`Subsystem`](cluster_messages::Subsystem): a state machine that receives envelopes and returns envelopes
//! to send. The subsystems of many nodes can therefore run in one thread on virtual time, or each in its own process.
//!
//! In data flow order: [`messaging`] connects the nodes; `clients` serves the CLI tools and agents of a node; the [`cib`] manager holds the
//! replica of configuration and status; [`attributes`] holds the transient node attributes; the [`scheduler`]
//! calculates transitions; [`executor`] and [`fencer`] run agents. A `remote_node` has only an executor. I/O
//! is behind traits: [`cib::Store`] is the disk, [`executor::LocalExecutor`] runs resource agents, and
//! [`fencer::FenceAgents`] runs fence agents.

#![doc(hidden)]
#![deny(unsafe_code)]

pub mod clients;

pub mod cib;

pub mod attributes;

pub mod scheduler;

pub mod executor;

pub mod fencer;

#[cfg(feature = "remote")]
pub mod remote_node;

pub mod messaging;
mod ownership;
pub mod transport;
