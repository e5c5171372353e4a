//! The services that programs written for corosync expect of a cluster daemon.
//!
//! Pacemaker, DLM, Proxmox's cluster file system, sbd and corosync's own tools speak with the daemon of their node
//! through five client libraries. [`Services`] answers them. It is a state machine without I/O: its owner lends it
//! the [`cpg::node::Node`] whose groups the clients join, hands it their requests and the news of ring and votes,
//! and carries out what it gives back.
//!
//! # How to run it
//!
//! [`cluster_ipc::Transport`] listens at the [`Service::name`]s and carries the messages; a client is whatever number
//! the owner gives it.
//!
//! 1. A client asks to be let in: [`Services::admits`], then [`Services::connect`].
//! 2. While [`Services::takes`] says so, its requests go to [`Services::request`]. One that has to wait for the ring
//!    or for an [`Order`] is not read from meanwhile: what it sends stays in its own memory.
//! 3. After every call, drain [`Services::poll_output`]: what is to be sent to clients, and what they order of the
//!    daemon. An order has one answer, [`Services::answer`] or [`Services::show`].
//! 4. Events of the node for connections that are not the owner's go to [`Services::group_event`]; what the votes say
//!    of each ring, in their order, to [`Services::members`] and [`Services::verdict`].
//!
//! What is read from clients is checked before it is used. Lists, iterations and trackers have limits; how much may
//! wait for a client that does not read is the transport's business.
//!
//! # Where it goes beyond corosync
//!
//! - A connection can join again after it has left.
//! - What needs the ring waits while the ring forms; clients do not have to try again.
//! - The 129th member of a group is refused; client libraries have no place for more.
//! - The parts of a long message are counted: nobody can make receivers set aside too little for the whole.
//!
//! Not offered: buffers that clients share with the daemon to send without a copy (old load tests alone use them).
//!
//! The modules in the order in which data flows: [`access`] is who may connect; [`services`] dispatches requests to
//! [`map`], [`configuration`], `groups`, [`quorum`] and `votes`, each with its messages and its clients;
//! results have a [`Code`].

#![forbid(unsafe_code)]

pub mod access;

pub mod services;

pub mod map;

pub mod configuration;

#[doc(hidden)]
pub mod groups;

pub mod quorum;

#[doc(hidden)]
pub mod votes;

mod code;
mod fields;
mod outputs;
mod payload;

pub use code::Code;
pub use fields::Malformed;
pub(crate) use outputs::Outputs;
pub use outputs::{Order, Output};
pub use payload::Payload;
pub use services::{Client, Service, Services};
