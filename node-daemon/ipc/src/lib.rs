//! Local connections between the daemons of a cluster node and their clients.
//!
//! Connections are made as in the classic stack, so that its unmodified programs can be clients of a new daemon, and
//! a new program a client of the old daemons. The crate knows how a connection begins, how messages travel and who
//! is at the other end; what is said is up to those who use it.
//!
//! The modules in the order in which data flows: an [`endpoint`] is what a client connects to; the [`handshake`]
//! settles sizes and names; [`identity`] is who the kernel says the client is. A [`frame`] is one message of text,
//! [`parts`] make whole texts of frames. [`server`] and [`client`] are the two ends on real sockets.
//!
//! Messages travel through datagram sockets, or through `ring`s in memory that both ends share, which is faster and
//! what clients of corosync's services expect. [`ring_client`] is a client of these.
//!
//! A daemon that answers every text with the same one is in `examples/echo.rs`. Its client:
//!
//! ```no_run
//! use cluster_ipc::client::{Client, ClientError};
//! use cluster_ipc::Place;
//! use std::time::Duration;
//!
//! let place = Place::Directory("/run/echo".into());
//! let mut client = Client::connect_to(&place, "echo")?;
//! assert_eq!(client.ask("<hello/>", Duration::from_secs(5))?, "<hello/>");
//! # Ok::<(), ClientError>(())
//! ```

#![deny(unsafe_code)] // except in `memory`

// The layout of the handshake and of the rings is that of 64-bit systems.
#[cfg(not(target_pointer_width = "64"))]
compile_error!("only 64-bit Linux is supported");

pub mod endpoint;

pub mod handshake;

pub mod identity;

mod packet;

pub mod frame;

pub mod parts;

mod memory;

#[doc(hidden)]
pub mod ring;

pub mod server;

pub mod client;

pub mod ring_client;

pub use endpoint::{Endpoint, Place};
pub use identity::{Access, Credentials};
pub use packet::Packet;
pub use server::Transport;

/// One of the two ways from a server to its client.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Channel {
    /// Answers to the request with the same number.
    Response,
    /// Events, and answers that come later.
    Event,
}
