//! The IPC services that corosync's clients expect of a cluster daemon: cpg, cmap, cfg, quorum and votequorum.
//!
//! Pacemaker, DLM, Proxmox's cluster file system, sbd and corosync's own tools talk to the local daemon through these
//! five client libraries. [`Services`] answers them. It is a state machine without I/O: its owner lends it the
//! [`cpg::node::Node`] whose groups the clients join, passes it client requests and membership and quorum changes, and
//! executes its outputs.
//!
//! # How to run it
//!
//! [`cluster_ipc::Transport`] listens at the [`Service::name`]s and carries the messages; the owner assigns each client
//! a number.
//!
//! - When a client connects, call [`Services::admits`], then [`Services::connect`].
//! - While [`Services::takes`] is true, pass its requests to [`Services::request`]. A client that is waiting for the
//!   ring or for an [`Order`] is not read from meanwhile; its messages stay in its own buffer.
//! - After every call, drain [`Services::poll_output`] for messages to clients and commands for the daemon. Answer each
//!   command once, with [`Services::answer`] or [`Services::show`].
//! - Pass node events for connections other than the owner's to [`Services::group_event`], and the membership and
//!   quorum state of each ring, in order, to [`Services::members`] and [`Services::verdict`].
//!
//! All client input is validated before use. Lists, iterations and trackers have limits; the transport limits the
//! backlog of a client that does not read.
//!
//! # Differences from corosync
//!
//! - A connection can join a group again after it has left.
//! - Requests that need the ring wait while the membership forms; clients do not have to retry.
//! - The 129th member of a group is refused, because client libraries have no space for more.
//! - The fragments of a long message are counted, so a sender cannot make receivers allocate too little for it.
//!
//! Zero-copy buffers are not supported (only old load tests use them).
//!
//! In data flow order: [`access`] decides who may connect; [`dispatch`] dispatches requests to [`map`] (cmap),
//! [`configuration`] (cfg), `groups` (cpg), [`quorum`] and `votes` (votequorum); results have a [`Code`].

#![forbid(unsafe_code)]

pub mod access;

pub mod map;

pub mod configuration;

pub mod groups;

pub mod quorum;

pub mod votes;

mod code;
pub mod dispatch;
mod fields;
mod outputs;
mod payload;

pub use crate::messaging::services::dispatch::{Client, Service, Services};
pub use code::Code;
pub use fields::Malformed;
pub(crate) use outputs::Outputs;
pub use outputs::{Order, Output};
pub use payload::Payload;
