//! How envelopes travel between the subsystems of one node: through mailboxes within a process, and through a Unix socket
//! between processes.
//!
//! **Internal to `node-daemon`.** Released items keep working, but none is supported for new programs.
//!
//! `Mailboxes` know who is where. The process that speaks with the other nodes has them, and opens the `socket` of
//! the node. A subsystem that is a process of its own makes a `connection`: it sends through its `outgoing` half and
//! reads what is `incoming`. What is for other nodes arrives as `Mail` for messaging.
//!
//! # Example
//! ```
//! use cluster_mailbox::{Address, Body, Envelope, NodeId, Room, Target};
//! use cluster_transport::{Mail, Mailbox, Mailboxes, Outbox};
//!
//! let node = NodeId::new(1).unwrap();
//! let mailboxes = Mailboxes::new(node);
//! let (mailbox, inbox) = Mailbox::new(None);
//! mailboxes.open(Room::Scheduler, mailbox);
//! let from = Address { node, room: Room::Controller };
//! mailboxes.post(Envelope { from, to: Target::Here(Room::Scheduler), body: Body::Stop });
//! let Ok(Mail::Envelope(envelope)) = inbox.wait() else { panic!() };
//! assert_eq!(envelope.from, from);
//! ```

#![doc(hidden)]
#![forbid(unsafe_code)]

pub mod mailbox;

mod frame;

pub mod outgoing;

pub mod incoming;

pub mod connection;

mod markers;

pub mod socket;

pub use mailbox::{Inbox, Mail, Mailbox, Mailboxes, Outbox};

use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::Path;

/// Makes a directory for its owner only.
///
/// # Errors
/// As the system says.
pub fn make_private(path: &Path) -> io::Result<()> {
    let made = std::fs::DirBuilder::new().recursive(true).mode(0o750).create(path);
    made.map_err(|error| {
        let text = format!("the directory {} cannot be made: {error}", path.display());
        io::Error::new(error.kind(), text)
    })
}
