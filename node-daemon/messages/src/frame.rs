//! The binary encoding of envelopes (addressed messages between subsystems) and their parts.

use std::convert::Infallible;

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::SubsystemId;

/// The maximum size of an encoded message between subsystems, in bytes. It is enough for a CIB of tens of megabytes; a
/// longer message is a sender error.
pub const MAX_FRAME: usize = 64 << 20;

/// Why an envelope could not be encoded or decoded.
#[derive(Debug, thiserror::Error)]
pub enum FrameError {
    /// The encoded envelope is longer than [`MAX_FRAME`].
    #[error("message too large: {0} bytes (limit {MAX_FRAME})")]
    TooLong(usize),
    /// Decoding failed.
    #[error("undecodable message of {length} bytes: {source}")]
    Undecodable {
        /// The size of the envelope that could not be decoded, in bytes.
        length: usize,
        /// The decoder's error.
        source: postcard::DeserializerError<postcard::UnexpectedEnd, Infallible>,
    },
    /// The message has an unknown version or kind.
    #[error("unknown message format; it may come from a newer release")]
    UnknownFormat,
    /// The message is not one that this sender may send to this receiver.
    #[error("{sender} may not send this message to {receiver}")]
    Misaddressed {
        /// The subsystem that sent it.
        sender: SubsystemId,
        /// The subsystem to which it is addressed.
        receiver: SubsystemId,
    },
    /// Encoding failed.
    #[error("failed to encode message: {0}")]
    Unencodable(postcard::SerializerError<Infallible, Infallible>),
}

/// Encodes a value.
///
/// # Errors
/// When encoding fails or the result exceeds [`MAX_FRAME`].
pub fn encode<T: Serialize>(value: &T) -> Result<Vec<u8>, FrameError> {
    let bytes = postcard::to_vec(value).map_err(FrameError::Unencodable)?;
    if bytes.len() > MAX_FRAME { Err(FrameError::TooLong(bytes.len())) } else { Ok(bytes) }
}

/// Decodes a value.
///
/// # Errors
/// When the bytes are malformed or exceed [`MAX_FRAME`].
pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, FrameError> {
    if bytes.len() > MAX_FRAME {
        return Err(FrameError::TooLong(bytes.len()));
    }
    postcard::from_bytes(bytes)
        .map_err(|source| FrameError::Undecodable { length: bytes.len(), source })
}
