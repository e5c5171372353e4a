//! A binary message with a shareable body.

use bytes::Bytes;

/// A message in two pieces, so that many clients can get the same long body without copies of it.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Packet {
    /// The first bytes, made for one client.
    pub head: Vec<u8>,
    /// The bytes that follow, which many packets can share.
    pub body: Bytes,
}

impl Packet {
    /// The length of both pieces together, in bytes.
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
