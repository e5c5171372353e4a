//! Frames on a local socket: a length in four bytes, little-endian, then an encoded value.

use std::io;
use std::ops::Range;

use cluster_messages::{FrameError, MAX_FRAME};

/// Bytes of the length.
const HEADER: usize = 4;

/// Encodes a value as a frame with a four-byte length prefix.
///
/// # Errors
/// When the encoded value exceeds the frame size limit.
pub fn frame<T: serde::Serialize>(value: &T) -> Result<Vec<u8>, FrameError> {
    let mut frame = vec![0; HEADER];
    postcard::to_extend(value, &mut frame).map_err(FrameError::Unencodable)?;
    let length = frame.len() - HEADER;
    if length > MAX_FRAME {
        return Err(FrameError::TooLong(length));
    }
    frame[..HEADER].copy_from_slice(&(length as u32).to_le_bytes());
    Ok(frame)
}

/// Where the value of the first frame is, once all of it is there.
///
/// # Errors
/// When the frame is too long.
pub(crate) fn first_value(bytes: &[u8]) -> io::Result<Option<Range<usize>>> {
    let Some((length, rest)) = bytes.split_first_chunk::<HEADER>() else { return Ok(None) };
    let length = u32::from_le_bytes(*length) as usize;
    if length > MAX_FRAME {
        return Err(io::Error::other(FrameError::TooLong(length)));
    }
    Ok((rest.len() >= length).then_some(HEADER..HEADER + length))
}
