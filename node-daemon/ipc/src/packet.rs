//! A binary message with a shareable body.

use bytes::Bytes;

/// An IPC message split into a per-client head and a shared body, so that many clients can be sent the same large body
/// without copying it.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Packet {
    /// The start of the message, which is specific to one client.
    pub head: Vec<u8>,
    /// The rest of the message, which packets for many clients can share.
    pub body: Bytes,
}

impl Packet {
    /// The length of the whole message, head and body, in bytes.
    pub fn len(&self) -> usize {
        self.head.len() + self.body.len()
    }

    /// Whether the message has no bytes.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }
}

impl From<Vec<u8>> for Packet {
    fn from(head: Vec<u8>) -> Packet {
        Packet { head, body: Bytes::new() }
    }
}
