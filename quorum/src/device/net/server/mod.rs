//! The arbiter as a network server, for Understudy's nodes and for `corosync-qdevice`.
//!
//! [`Server`] is the state machine without I/O, and [`Listener`] runs it on TCP connections. A client must use TLS and
//! present the certificate that is enrolled for its cluster's name.
//!
//! The votes go to a ring only when no node can still count them in another ring. A node stops counting them when it
//! acknowledges their withdrawal, when it ends its TLS session, or when its lease expires. The end of a TCP connection
//! proves nothing, and neither does a restart of the server: the lease has to expire then.

mod cluster;
mod connection;
mod driver;
mod machine;
mod report;
mod sni;
mod tls;

pub use driver::Listener;
pub use machine::{Closure, ConnectionId, Input, Output, Server};
pub use report::{NodeReport, Notice, Reason};
pub use tls::Identity;

/// The common name that clients expect in the server's certificate.
pub const SERVER_NAME: &str = "Qnetd Server";
/// The ALPN name by which Understudy's client and server recognise each other. Such a client has a shorter lease than
/// `corosync-qdevice`, and may keep its vote while it reconnects. It then sends `VoteInfo` before its members.
pub(super) const NATIVE_PROTOCOL: &[u8] = b"understudy-qdevice/2";

/// Most connections that have not identified a node yet. A further one replaces one of them.
pub const MAX_PENDING: usize = 256;
/// Most connected nodes.
pub const MAX_NODES: usize = 1024;
/// Most connected nodes of one cluster.
pub const MAX_CLUSTER_NODES: usize = 384;

#[cfg(test)]
mod tests;
