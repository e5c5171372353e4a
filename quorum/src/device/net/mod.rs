//! The quorum device of model `net`: a client for the arbiter daemon `corosync-qnetd`.
//!
//! [`NetSettings`] reads the configuration, [`Message`] is the wire format, [`Client`] is the state machine without
//! I/O, and [`NetDevice`] runs it on a TCP connection. The arbiter decides with the algorithm that the client requests
//! (`ffsplit`, `lms`); the client reports its rings and applies the decision.
//!
//! With `tls: on` (the default) or `tls: required` the connection is encrypted and both sides present certificates.
//! [`Credentials::read`] loads the node's certificate from the NSS database created by `pcs` or
//! `corosync-qdevice-net-certutil`, or from a PEM file.
//!
//! The heuristics ([`Checks`]) run on membership changes, on connecting, and periodically with `mode: on`. The arbiter
//! prefers partitions whose nodes pass them.

mod client;
mod commands;
#[doc(hidden)]
pub mod der;
mod driver;
mod embedded;
mod heuristics;
mod message;
mod nss;
#[doc(hidden)]
pub mod server;
mod settings;
mod socket;
mod tls;

pub use client::{Client, DEVICE_NAME, Input, NetNotice, Output, Problem};
pub use driver::{NetDevice, NetDeviceError, Wake};
pub use embedded::EmbeddedDevice;
pub use heuristics::{CheckCommand, Checks};
pub use message::{
    Complaint, HEADER, ListKind, MAX_LENGTH, Malformed, Message, Stream, Tls, Verdict,
};
pub use settings::{IpVersion, NetAlgorithm, NetError, NetSettings, PORT, TlsMode};
pub use tls::{Credentials, TLS_FILE, TlsError};
