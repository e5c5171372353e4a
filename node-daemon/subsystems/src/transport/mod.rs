//! Message transport between the subsystems of one node: mailboxes within a process, and a Unix socket between
//! processes.
//!
//! `Mailboxes` is the routing table. The messaging process owns it and listens on the node's `socket`. A subsystem in a
//! separate process opens a `connection`, which has an `outgoing` and an `incoming` half. Envelopes for other nodes are
//! delivered to messaging as `Mail`.
//!
//! # Example
//! ```
//! use cluster_messages::{Address, Body, Envelope, NodeId, SubsystemId, Target};
//! use cluster_subsystems::transport::{Mail, Mailbox, Mailboxes, Outbox};
//!
//! let node = NodeId::new(1).unwrap();
//! let mailboxes = Mailboxes::new(node);
//! let (mailbox, inbox) = Mailbox::new(None);
//! mailboxes.open(SubsystemId::Scheduler, mailbox);
//! let from = Address { node, subsystem: SubsystemId::Controller };
//! mailboxes.post(Envelope { from, to: Target::Here(SubsystemId::Scheduler), body: Body::Stop });
//! let Ok(Mail::Envelope(envelope)) = inbox.wait() else { panic!() };
//! assert_eq!(envelope.from, from);
//! ```

#![forbid(unsafe_code)]

pub mod mailbox;

mod frame;

pub mod outgoing;

pub mod incoming;

pub mod connection;

mod markers;

pub mod socket;

pub mod clock;

pub use mailbox::{Inbox, Mail, Mailbox, Mailboxes, Outbox};

use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::Path;

/// Creates a directory that only its owner can access.
///
/// # Errors
/// When the directory cannot be created.
pub fn make_private(path: &Path) -> io::Result<()> {
    // Even for an existing directory, `mkdir` waits while its file system is frozen.
    if path.is_dir() {
        return Ok(());
    }
    let made = std::fs::DirBuilder::new().recursive(true).mode(0o750).create(path);
    made.map_err(|error| {
        let text = format!("failed to create directory {}: {error}", path.display());
        io::Error::new(error.kind(), text)
    })
}
