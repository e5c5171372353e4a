//! The interface of a cluster node's subsystems, which are state machines with mailboxes, and the messages between
//! them.
//!
//! **Internal to `node-daemon`.** To run a node in another program, use `cluster-node`.
//!
//! A [`Subsystem`] receives [`Envelope`]s and adds the envelopes that it sends to [`Outputs`]. An [`Address`] is one
//! subsystem of one node. The caller chooses the transport: in memory, as bytes ([`encode`]), or by totally ordered
//! multicast. A [`Sealed`] envelope is forwarded without decoding its body.
//!
//! # Drain contract
//! After [`Subsystem::handle`] or [`Subsystem::handle_timeout`], drain the [`Outputs`] and execute them. Then wait for
//! an envelope, at most until [`Subsystem::poll_timeout`]. Spurious calls of `handle_timeout` do nothing.

#![doc(hidden)]
#![forbid(unsafe_code)]
#![warn(missing_debug_implementations)]

mod address;
mod codec;
mod frame;
mod gate;
mod message;
pub mod mutation;
pub mod operation;
mod sealed;
mod shared;

pub use address::{Address, SubsystemId, Target};
pub use cib_model::manager::{InvalidQuorateVersion, QuorateVersion, SharedDocument, SharedPatch};
pub use cluster_types::{NodeId, Now};
pub use frame::{FrameError, MAX_FRAME, decode, encode};
pub use gate::{GateOutput, StartGate, TaskLeaseState};
pub use message::*;
pub use sealed::{Parcel, Sealed};
pub use shared::SharedTransition;

use std::collections::VecDeque;
use std::time::Duration;

/// The Pacemaker version that is reported to clients, which compare versions.
pub const PACEMAKER: &str = cib_text::pacemaker::VERSION;

/// The maximum number of nodes in a small cluster. Larger clusters use different procedures for joins, elections and
/// storing operation history.
pub const SMALL_CLUSTER: usize = 16;

/// A message between subsystems, with its sender and recipient addresses.
#[derive(Debug, Clone)]
pub struct Envelope {
    /// The node and subsystem that sent the message.
    pub from: Address,
    /// The subsystem that receives the message, on one node or on several.
    pub to: Target,
    /// The message itself.
    pub body: Body,
}

/// The effects that a subsystem requests: envelopes to send, and possibly its own exit.
#[derive(Debug, Default)]
pub struct Outputs {
    /// The messages that the subsystem wants sent, each with its recipient, in order.
    pub envelopes: VecDeque<(Target, Body)>,
    /// The exit reason, if the subsystem has exited.
    pub ended: Option<Ending>,
}

/// The exit reason of a subsystem.
#[doc(alias = "ExitReason")]
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum Ending {
    /// The subsystem exited cleanly.
    Done,
    /// The subsystem failed and should be restarted.
    Failed,
    /// The subsystem failed and must not be restarted; the node leaves the cluster.
    Fatal,
    /// The node must self-fence immediately.
    Panic,
}

impl Outputs {
    /// Sends a message to a subsystem of this node.
    pub fn here(&mut self, subsystem: SubsystemId, body: impl Into<Body>) {
        self.envelopes.push_back((Target::Here(subsystem), body.into()));
    }

    /// Sends a message to a subsystem of the given node.
    pub fn node(&mut self, node: NodeId, subsystem: SubsystemId, body: impl Into<Body>) {
        self.envelopes.push_back((Target::Node(node, subsystem), body.into()));
    }

    /// Sends a message to a subsystem on all nodes, including this one, in total order.
    pub fn all(&mut self, subsystem: SubsystemId, body: impl Into<Body>) {
        self.envelopes.push_back((Target::All(subsystem), body.into()));
    }

    /// Sends a message to the subsystem at `to`, usually the sender of the message being handled.
    pub fn reply(&mut self, to: Address, body: impl Into<Body>) {
        self.envelopes.push_back((Target::Node(to.node, to.subsystem), body.into()));
    }

    /// Makes the subsystem exit. If this is called several times, the first reason is used.
    pub fn end(&mut self, ending: Ending) {
        self.ended.get_or_insert(ending);
    }
}

/// One component of a cluster node, such as the fencer: a state machine that receives and sends messages. The
/// [crate](self) documentation describes how the caller must drive it and execute its outputs.
pub trait Subsystem {
    /// Identifies this subsystem.
    fn id(&self) -> SubsystemId;

    /// Starts the subsystem. Called once, before any envelope.
    fn start(&mut self, now: Now, out: &mut Outputs);

    /// Handles one envelope, and adds the resulting effects to `out`.
    fn handle(&mut self, now: Now, envelope: Envelope, out: &mut Outputs);

    /// Handles expired timers.
    fn handle_timeout(&mut self, now: Now, out: &mut Outputs);

    /// When to call [`Subsystem::handle_timeout`] at the latest, on the clock of [`Now::elapsed`].
    fn poll_timeout(&self) -> Option<Duration>;
}
