//! The subsystems of a cluster node, as state machines with mailboxes, and what they say to each other.
//!
//! A [`Subsystem`] takes [`Envelope`]s and fills [`Outputs`] with further ones. An [`Address`] is one subsystem of
//! one node. How an envelope travels is up to whoever runs the subsystems: in memory, as bytes ([`encode`]), or to all
//! nodes in one order. A [`Sealed`] envelope is passed on without being read.
//!
//! # Drain contract
//! After [`Subsystem::handle`] or [`Subsystem::handle_timeout`], take everything from the [`Outputs`] and
//! carry it out, then wait for an envelope, at most until [`Subsystem::poll_timeout`]. Spurious calls of
//! `handle_timeout` do nothing.
//!
//! # Example
//! A subsystem that says how it is, and what it answers:
//!
//! ```
//! use cluster_mailbox::{
//!     Address, Body, Ending, Envelope, HealthAnswer, HealthQuestion, NodeId, Now, Outputs, Room, Subsystem, Target,
//! };
//! use std::time::Duration;
//!
//! struct Observer;
//!
//! impl Subsystem for Observer {
//!     fn room(&self) -> Room {
//!         Room::Observer
//!     }
//!     fn start(&mut self, _: Now, _: &mut Outputs) {}
//!     fn handle(&mut self, _: Now, envelope: Envelope, out: &mut Outputs) {
//!         match envelope.body {
//!             Body::HealthQuestion(HealthQuestion { round }) => {
//!                 out.reply(envelope.from, HealthAnswer { round, is_fit: true });
//!             }
//!             Body::Stop => out.end(Ending::Done),
//!             _ => {}
//!         }
//!     }
//!     fn handle_timeout(&mut self, _: Now, _: &mut Outputs) {}
//!     fn poll_timeout(&self) -> Option<Duration> {
//!         None
//!     }
//! }
//!
//! let asker = Address { node: NodeId::new(1).unwrap(), room: Room::Watchdog };
//! let question = HealthQuestion { round: 7 }.into();
//! let mut out = Outputs::default();
//! let envelope = Envelope { from: asker, to: Target::Here(Room::Observer), body: question };
//! Observer.handle(Now::default(), envelope, &mut out);
//! let (to, answer) = out.envelopes.pop_front().unwrap();
//! assert_eq!(to, Target::Node(asker.node, asker.room));
//! assert!(matches!(answer, Body::HealthAnswer(HealthAnswer { round: 7, is_fit: true })));
//! ```

#![forbid(unsafe_code)]

mod address;
#[doc(hidden)]
pub mod census;
mod frame;
mod message;
#[cfg_attr(not(feature = "mutations"), doc(hidden))]
pub mod mutation;
pub mod operation;
mod sealed;
mod shared;

pub use address::{Address, Room, Target};
pub use cib_model::manager::{Certificate, NoCertificate, SharedDocument, SharedPatch};
pub use cluster_types::{NodeId, Now};
pub use frame::{FrameError, MAX_FRAME, decode, encode};
pub use message::*;
pub use sealed::{Parcel, Sealed};
pub use shared::SharedTransition;

use std::collections::VecDeque;
use std::time::Duration;

/// The release of Pacemaker that programs are to take this for: they compare versions.
pub const PACEMAKER: &str = "3.0.1";

/// Most nodes of a small cluster. A larger one joins, elects and stores histories differently.
pub const SMALL_CLUSTER: usize = 16;

/// An envelope: who sends what to whom.
#[derive(Debug, Clone, serde::Serialize, serde::Deserialize)]
pub struct Envelope {
    /// The subsystem that sends it.
    pub from: Address,
    /// The subsystem that gets it, at one node or at several.
    pub to: Target,
    /// What is said.
    pub body: Body,
}

/// What a subsystem wants done.
#[derive(Debug, Default)]
pub struct Outputs {
    /// Envelopes to be delivered, in order.
    pub envelopes: VecDeque<(Target, Body)>,
    /// The subsystem has ended, for this reason.
    pub ended: Option<Ending>,
}

/// Why a subsystem ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum Ending {
    /// It has ended in order.
    Done,
    /// It failed; start it again.
    Failed,
    /// It must not be started again: the node leaves the cluster.
    Fatal,
    /// The node must be taken down at once.
    Panic,
}

impl Outputs {
    /// Sends to a subsystem of this node.
    pub fn here(&mut self, room: Room, body: impl Into<Body>) {
        self.envelopes.push_back((Target::Here(room), body.into()));
    }

    /// Sends to a subsystem of one node.
    pub fn node(&mut self, node: NodeId, room: Room, body: impl Into<Body>) {
        self.envelopes.push_back((Target::Node(node, room), body.into()));
    }

    /// Sends to a subsystem of all nodes, this one included, in total order.
    pub fn all(&mut self, room: Room, body: impl Into<Body>) {
        self.envelopes.push_back((Target::All(room), body.into()));
    }

    /// Answers an envelope's sender.
    pub fn reply(&mut self, to: Address, body: impl Into<Body>) {
        self.envelopes.push_back((Target::Node(to.node, to.room), body.into()));
    }

    /// Ends the subsystem; the first reason counts.
    pub fn end(&mut self, ending: Ending) {
        self.ended.get_or_insert(ending);
    }
}

/// A state machine with a mailbox. See the [crate](self) for the drain contract.
pub trait Subsystem {
    /// Which one it is.
    fn room(&self) -> Room;

    /// Begins; called once, before any envelope.
    fn start(&mut self, now: Now, out: &mut Outputs);

    /// Takes one envelope; what it leads to is added to `out`.
    fn handle(&mut self, now: Now, envelope: Envelope, out: &mut Outputs);

    /// Does what is due.
    fn handle_timeout(&mut self, now: Now, out: &mut Outputs);

    /// When to call [`Subsystem::handle_timeout`] at the latest, on the clock of [`Now::elapsed`].
    fn poll_timeout(&self) -> Option<Duration>;
}
