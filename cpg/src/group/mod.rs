//! Process groups: named sets of processes that see the same messages and the same changes of
//! membership in the same order.

mod inbox;
mod message;
mod service;
mod synchronisation;
mod table;

pub use inbox::{INBOX_BYTES, Inbox, Overrun};
pub(crate) use message::{GroupMessage, KeyStep};
pub use service::{ClientId, Refusal};
pub(crate) use service::{Groups, Submit};
pub use table::GroupTable;

use crate::identity::{NodeId, RingId};
use crate::wire::Guarantee;
use bytes::Bytes;
use std::fmt;
use std::sync::Arc;

/// Longest group name in bytes.
pub const MAX_NAME: usize = 128;
/// The maximum message size: 1 MiB minus 1024 bytes, the same as in corosync.
pub const MAX_MESSAGE: usize = (1 << 20) - 1024;
/// The maximum number of client connections per node.
pub const MAX_CLIENTS: usize = 4096;

/// The name of a group: 0 to 128 bytes, compared byte by byte.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct GroupName(Arc<[u8]>);

/// A group name of more than 128 bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("group name too long: {0} bytes (limit 128)")]
pub struct NameTooLong(pub usize);

impl GroupName {
    /// Takes a name of at most 128 bytes.
    pub fn new(name: impl AsRef<[u8]>) -> Result<GroupName, NameTooLong> {
        let name = name.as_ref();
        if name.len() > MAX_NAME {
            Err(NameTooLong(name.len()))
        } else {
            Ok(GroupName(name.into()))
        }
    }

    /// The name as it was given; it need not be text.
    pub fn as_bytes(&self) -> &[u8] {
        &self.0
    }
}

impl fmt::Display for GroupName {
    /// Printable characters as they are, others as `\xHH`, a backslash doubled.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for byte in self.0.iter() {
            match byte {
                b'\\' => f.write_str("\\\\")?,
                0x20..=0x7e => write!(f, "{}", *byte as char)?,
                _ => write!(f, "\\x{byte:02X}")?,
            }
        }
        Ok(())
    }
}

impl fmt::Debug for GroupName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self}")
    }
}

/// A process id, unique on its node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ProcessId(pub u32);

/// One member of a group.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Member {
    /// The node the process runs on.
    pub node: NodeId,
    /// The id of the member process on its node.
    pub process: ProcessId,
}

/// Why a member joined or left a group. The values are those of corosync's CPG API.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ChangeReason {
    /// The process joined the group.
    Join = 1,
    /// The process left the group.
    Leave = 2,
    /// The process's node left the ring.
    NodeDown = 3,
    /// The process's node joined the ring in a merge.
    NodeUp = 4,
    /// The process exited or disconnected without leaving the group.
    ProcessDown = 5,
}

/// A change of a group's membership.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct View {
    /// Name of the group.
    pub group: GroupName,
    /// Members after the change, by node and process.
    pub members: Vec<Member>,
    /// Members that left, each with the reason.
    pub left: Vec<(Member, ChangeReason)>,
    /// Members that joined, each with the reason.
    pub joined: Vec<(Member, ChangeReason)>,
}

/// A message to a group, as its members receive it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Message {
    /// The group to which the message was sent.
    pub group: GroupName,
    /// The sending process.
    pub sender: Member,
    /// The message payload. It shares memory with the received packet where possible.
    pub payload: Bytes,
    /// The delivery guarantee (agreed or safe) with which the message was sent.
    pub guarantee: Guarantee,
}

/// A change of the ring (node) membership.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RingView {
    /// Identity of the new ring.
    pub ring: RingId,
    /// The members of the new ring, by ascending node id.
    pub nodes: Vec<NodeId>,
}

/// An event delivered to a connected process, in the total order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Event {
    /// A message to the group.
    Message(Message),
    /// A change of the group's membership.
    View(View),
    /// The ring membership changed. Delivered to every client connection, even one that has joined no group.
    Ring(RingView),
    /// The given number of further messages sent by this connection, counted in delivery order, have now been received
    /// by every ring member. Delivered only if enabled with [`Node::tell_stable`](crate::node::Node::tell_stable).
    Stable(usize),
}
