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
//!
//! Without the feature `net`, only the settings are here.
#![cfg_attr(not(feature = "net"), allow(dead_code, rustdoc::broken_intra_doc_links))]

mod heuristics;
mod settings;

pub use heuristics::{CheckCommand, Checks};
pub use settings::{IpVersion, NetAlgorithm, NetError, NetSettings, PORT, TLS_FILE, TlsMode};

#[cfg(feature = "net")]
mod client;
#[cfg(feature = "net")]
mod commands;
#[cfg(feature = "net")]
#[doc(hidden)]
pub mod der;
#[cfg(feature = "net")]
mod driver;
#[cfg(feature = "net")]
mod embedded;
#[cfg(feature = "net")]
mod message;
#[cfg(feature = "net")]
mod nss;
#[cfg(feature = "net")]
#[doc(hidden)]
pub mod server;
#[cfg(feature = "net")]
mod socket;
#[cfg(feature = "net")]
mod tls;

#[cfg(feature = "net")]
pub use {
    client::{Client, DEVICE_NAME, Input, NetNotice, Output, Problem},
    driver::{NetDevice, NetDeviceError, Wake},
    embedded::EmbeddedDevice,
    message::{Complaint, HEADER, ListKind, MAX_LENGTH, Malformed, Message, Stream, Tls, Verdict},
    tls::{Credentials, TlsError},
};
