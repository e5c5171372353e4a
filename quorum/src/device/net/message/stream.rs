//! Splits the TCP byte stream into qnetd messages.

use super::{HEADER, MAX_LENGTH, Malformed, Message};

/// Splits a byte stream into messages. Buffers at most one incomplete message plus the most recently added data.
#[derive(Clone, Debug, Default)]
pub struct Stream {
    pub(super) bytes: Vec<u8>,
    taken: usize,
}

impl Stream {
    /// Appends received bytes.
    pub fn extend(&mut self, bytes: &[u8]) {
        self.bytes.drain(..self.taken);
        self.taken = 0;
        self.bytes.extend_from_slice(bytes);
    }

    /// Whether no partial message is buffered.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.bytes.len() == self.taken
    }

    /// Removes and returns the bytes after the last complete message.
    pub(in crate::device::net) fn take_rest(&mut self) -> Vec<u8> {
        self.bytes.split_off(self.taken)
    }

    /// Returns the next complete message.
    ///
    /// # Errors
    /// Fails if the data is malformed. The stream is unusable afterwards.
    pub fn next_message(&mut self) -> Result<Option<Message>, Malformed> {
        let rest = &self.bytes[self.taken..];
        let Some(([a, b, length @ ..], rest)) = rest.split_first_chunk::<HEADER>() else {
            return Ok(None);
        };
        let length = u32::from_be_bytes(*length);
        if length as usize > MAX_LENGTH {
            return Err(Malformed::TooLong(length));
        }
        let Some(body) = rest.get(..length as usize) else { return Ok(None) };
        let message = Message::parse(u16::from_be_bytes([*a, *b]), body)?;
        self.taken += HEADER + length as usize;
        Ok(Some(message))
    }
}
