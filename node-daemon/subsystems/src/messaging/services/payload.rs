//! A buffer for a CPG client's message, with spare space in front for a header.

use bytes::Bytes;

/// The bytes of a client's message, with headroom so that the ring's header can be prepended without copying.
#[derive(Debug, Clone)]
pub struct Payload {
    buffer: Vec<u8>,
    start: usize,
}

impl Payload {
    /// The bytes of a request from `start` on, `length` of them; nothing if they are not there.
    pub(crate) fn within(mut request: Vec<u8>, start: usize, length: usize) -> Option<Payload> {
        let end = start.checked_add(length).filter(|end| *end <= request.len())?;
        request.truncate(end);
        Some(Payload { buffer: request, start })
    }

    /// The length of the message in bytes.
    pub fn len(&self) -> usize {
        self.buffer.len() - self.start
    }

    /// Whether the message is empty.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The bytes of the message, without the headroom.
    pub fn as_slice(&self) -> &[u8] {
        &self.buffer[self.start..]
    }

    /// The bytes behind a mark.
    pub(crate) fn behind(mut self, mark: &[u8]) -> Bytes {
        match self.start.checked_sub(mark.len()) {
            Some(from) => {
                self.buffer[from..self.start].copy_from_slice(mark);
                Bytes::from(self.buffer).slice(from..)
            }
            None => [mark, self.as_slice()].concat().into(),
        }
    }
}

impl From<Vec<u8>> for Payload {
    fn from(buffer: Vec<u8>) -> Payload {
        Payload { buffer, start: 0 }
    }
}

impl PartialEq for Payload {
    fn eq(&self, other: &Payload) -> bool {
        self.as_slice() == other.as_slice()
    }
}

impl Eq for Payload {}
