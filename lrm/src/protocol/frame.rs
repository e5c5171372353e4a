//! Framing of Pacemaker Remote messages: a header, then the XML text and a NUL byte. Remote CIB access uses the same
//! framing.
//!
//! | offset | type | meaning |
//! |---|---|---|
//! | 0 | u32 | `0xBADADBBD` in the sender's byte order, which all numbers have |
//! | 4 | u32 | version, 1 |
//! | 8 | u64 | number of the message, counted by its sender |
//! | 16 | u64 | flags, none |
//! | 24 | u32 | bytes in all |
//! | 28 | u32 | where the text begins, 40 |
//! | 32 | u32 | size of the text as it is compressed; 0, as it never is |
//! | 36 | u32 | size of the text with its NUL byte |

use thiserror::Error;

use super::MAX_TEXT;

const MAGIC: u32 = 0xBADA_DBBD;

/// Bytes before the text.
pub(crate) const HEADER: usize = 40;

/// An invalid frame. The start of the next frame is unknown after this, so the connection must be closed.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum FrameError {
    /// The frame does not start with the magic number.
    #[error(
        "invalid frame magic {0:#010x} (expected {MAGIC:#010x}); the peer may not be using the Pacemaker Remote protocol"
    )]
    Magic(u32),
    /// The frame version is not supported.
    #[error("unsupported frame version {0}; only version 1 is supported")]
    Version(u32),
    /// The payload is compressed, which is not supported.
    #[error("received a compressed frame; compression is not supported")]
    Compressed,
    /// The sizes in the header are inconsistent or too large.
    #[error(
        "invalid frame size: {total} bytes with the payload at offset {offset} (payload limit {MAX_TEXT} bytes)"
    )]
    Size {
        /// The length that the header gives, in bytes.
        total: u32,
        /// The offset of the payload.
        offset: u32,
    },
    /// The text is not UTF-8.
    #[error("the frame payload is not valid UTF-8")]
    Encoding,
}

/// Encodes a message for a remote connection: a header and the text.
#[must_use]
pub fn frame(number: u64, text: &str) -> Vec<u8> {
    let size = |bytes: usize| u32::try_from(bytes).unwrap_or(u32::MAX).to_ne_bytes();
    let mut bytes = Vec::with_capacity(HEADER + text.len() + 1);
    bytes.extend_from_slice(&MAGIC.to_ne_bytes());
    bytes.extend_from_slice(&1u32.to_ne_bytes());
    bytes.extend_from_slice(&number.to_ne_bytes());
    bytes.extend_from_slice(&0u64.to_ne_bytes());
    bytes.extend_from_slice(&size(HEADER + text.len() + 1));
    bytes.extend_from_slice(&size(HEADER));
    bytes.extend_from_slice(&0u32.to_ne_bytes());
    bytes.extend_from_slice(&size(text.len() + 1));
    bytes.extend_from_slice(text.as_bytes());
    bytes.push(0);
    bytes
}

/// Reassembles frames from a byte stream. Buffers one partial frame and any data pushed after it.
#[derive(Debug, Default)]
pub struct Frames {
    bytes: Vec<u8>,
}

/// The header's numbers that matter.
struct Header {
    offset: usize,
    total: usize,
}

impl Frames {
    /// Creates an empty decoder for a new connection.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Appends received bytes. Drain the complete frames before pushing more, to keep memory bounded.
    pub fn push(&mut self, bytes: &[u8]) {
        self.bytes.extend_from_slice(bytes);
    }

    /// Returns the text of the next complete frame.
    ///
    /// # Errors
    /// Fails if the data is not a valid frame; every later call returns the same error.
    pub fn next_text(&mut self) -> Result<Option<String>, FrameError> {
        let Some(first) = self.bytes.first_chunk::<HEADER>() else { return Ok(None) };
        let Header { offset, total } = read(first)?;
        if self.bytes.len() < total {
            return Ok(None);
        }
        let text = &self.bytes[offset..total];
        let text = text.strip_suffix(&[0]).unwrap_or(text);
        let text = std::str::from_utf8(text).map_err(|_| FrameError::Encoding)?.to_owned();
        self.bytes.drain(..total);
        if self.bytes.is_empty() && self.bytes.capacity() > 1 << 20 {
            self.bytes = Vec::new();
        }
        Ok(Some(text))
    }
}

fn read(header: &[u8; HEADER]) -> Result<Header, FrameError> {
    let number = |at: usize| {
        let bytes = [header[at], header[at + 1], header[at + 2], header[at + 3]];
        u32::from_ne_bytes(bytes)
    };
    let is_foreign = match number(0) {
        MAGIC => false,
        other if other.swap_bytes() == MAGIC => true,
        other => return Err(FrameError::Magic(other)),
    };
    let number = |at| if is_foreign { number(at).swap_bytes() } else { number(at) };
    if number(4) != 1 {
        return Err(FrameError::Version(number(4)));
    }
    if number(32) != 0 {
        return Err(FrameError::Compressed);
    }
    let (total, offset) = (number(24), number(28));
    let header = Header { offset: offset as usize, total: total as usize };
    // A later header may be longer.
    if header.offset < HEADER
        || header.total < header.offset
        || header.total - header.offset > MAX_TEXT
        || header.offset > 1024
    {
        return Err(FrameError::Size { total, offset });
    }
    Ok(header)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frames_come_in_any_pieces_and_in_both_byte_orders() {
        let mut bytes = frame(1, "<a/>");
        let mut foreign = frame(2, "<b/>");
        for (at, size) in [(0, 4), (4, 4), (8, 8), (16, 8), (24, 4), (28, 4), (32, 4), (36, 4)] {
            foreign[at..at + size].reverse();
        }
        bytes.append(&mut foreign);
        for size in 1..bytes.len() {
            let (mut frames, mut texts) = (Frames::new(), Vec::new());
            for piece in bytes.chunks(size) {
                frames.push(piece);
                while let Some(text) = frames.next_text().unwrap() {
                    texts.push(text);
                }
            }
            assert_eq!(texts, ["<a/>", "<b/>"], "pieces of {size}");
        }
    }

    /// The first message of a cluster node of Pacemaker 2.1.5 on a little-endian machine.
    #[test]
    fn a_classic_header_is_read() {
        let mut bytes = vec![0xbd, 0xdb, 0xda, 0xba, 1, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0];
        bytes.extend([0, 0, 0, 0, 0, 0, 0, 0, 45, 0, 0, 0, 40, 0, 0, 0, 0, 0, 0, 0, 5, 0, 0, 0]);
        bytes.extend(b"<a/>\0");
        let mut frames = Frames::new();
        frames.push(&bytes);
        assert_eq!(frames.next_text(), Ok(Some("<a/>".into())));
    }

    #[test]
    fn what_is_no_frame_is_refused_before_its_text_comes() {
        let changed = |at: usize, value: u32| {
            let mut bytes = frame(1, "");
            bytes[at..at + 4].copy_from_slice(&value.to_ne_bytes());
            let mut frames = Frames::new();
            frames.push(&bytes[..HEADER]);
            frames.next_text().unwrap_err()
        };
        assert_eq!(changed(0, 7), FrameError::Magic(7));
        assert_eq!(changed(4, 2), FrameError::Version(2));
        assert_eq!(changed(32, 9), FrameError::Compressed);
        for (at, value) in [(24, 39), (24, u32::MAX), (28, 39), (28, 42)] {
            assert!(matches!(changed(at, value), FrameError::Size { .. }), "{at}: {value}");
        }
    }
}
