//! Local IPC between the daemons of a cluster node and their clients, compatible with libqb.
//!
//! Unmodified Pacemaker and corosync clients can therefore connect to a new daemon, and new clients to the existing
//! daemons. The crate implements the handshake, the message transport and peer authentication; message contents are up
//! to the caller.
//!
//! In data flow order: a client connects to an [`endpoint`]; the [`handshake`] negotiates sizes and names; [`identity`]
//! holds the client's credentials. A [`frame`] is one text message on the wire, and [`parts`] reassembles and splits
//! long messages. [`server`] and [`client`] are the two sides on real sockets.
//!
//! Messages travel over datagram sockets, or over shared-memory ring buffers (`ring`), which are faster and which
//! corosync's clients expect. [`ring_client`] is a client for the latter.
//!
//! `examples/echo.rs` has an echo server. Its client:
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

#![deny(unsafe_code)] // except in `memory`, and for `SO_PEERGROUPS`
#![warn(missing_debug_implementations)]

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

#[doc(hidden)]
pub mod accounts;

pub mod client;

pub mod ring_client;

#[doc(hidden)]
pub mod check;
#[doc(hidden)]
#[allow(missing_debug_implementations, reason = "internal")]
pub mod control;

pub use endpoint::{Endpoint, Place};
pub use identity::{Access, Credentials};
pub use packet::Packet;
pub use server::Transport;

/// One of the two channels from a server to its client.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Channel {
    /// Responses, which carry the id of their request.
    Response,
    /// Events and asynchronous replies.
    Event,
}
