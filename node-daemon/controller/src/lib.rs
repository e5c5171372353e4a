//! The controller of a cluster: it elects a DC, joins nodes, and carries out what the scheduler plans.
//!
//! A [`Controller`] is a state machine without I/O. Every node runs one. What it has to know of the ring, the CIB, the
//! executor and the fencer comes in envelopes, and so goes out what it wants of them; the crate `cluster-mailbox` has
//! their types and the drain contract. Whoever has other such subsystems can use it with those.
//!
//! A controller has one role at a time, and the DC one phase. Each holds its own data and time-outs, which end with it:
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
//! `controller` hands each input to the role and changes roles. `context` has what all roles know, and `resources`
//! carries out the DC's orders in any of them.
//!
//! The classic controller waits for fixed times where this one waits for events. It elects a DC at
//! once when all configured nodes are there and none of them has one; `dc-deadtime` applies
//! otherwise. It plans as soon as its own changes of the CIB are applied. It starts nothing between
//! the news of a changed ring and the result of the votes on it.
//!
//! At a join the highest version does not decide alone which CIB wins: that of a node that was more
//! recently in a partition with quorum has precedence. So a minority that changed more does not
//! undo what a majority has acknowledged.
//!
//! # Example
//! What a controller wants first. `examples/one_node.rs` gives it all it wants, until a service runs.
//!
//! ```
//! use cluster_controller::{Controller, State};
//! use cluster_mailbox::{NodeId, Now, Outputs, Room, Subsystem};
//!
//! let mut controller = Controller::new(NodeId::new(1).unwrap(), "alice", 7);
//! let mut out = Outputs::default();
//! controller.start(Now::default(), &mut out);
//! let asked: Vec<Room> = out.envelopes.iter().map(|(to, _)| to.room()).collect();
//! assert_eq!(asked, [Room::Executor, Room::Cib, Room::Cib]);
//! assert_eq!(controller.state(), State::Starting);
//! ```

#![forbid(unsafe_code)]

mod state;
mod summary;
mod task;

mod context;
mod options;

mod alerts;
mod attributes;
mod older_release;
mod recorder;
mod remote;
mod start_state;
mod status;

mod requests;
mod resources;

mod joiner;
mod leader;
mod role;

mod controller;

pub use context::{Expected, Meter, Peer, Peers, Phase};
pub use controller::Controller;
pub use options::Options;
pub use state::State;
