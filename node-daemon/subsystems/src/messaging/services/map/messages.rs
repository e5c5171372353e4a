//! The requests of the cmap service.

use super::Value;
use crate::messaging::services::Code;
use crate::messaging::services::fields::{Fields, HEADER, Layout, Malformed};

/// A bit mask of the key changes that a tracker reports.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Changes(pub i32);

impl Changes {
    /// Notify the tracking client when a cmap key is deleted.
    pub const DELETED: i32 = 1;
    /// Notify the tracking client when the type or value of a cmap key changes.
    pub const CHANGED: i32 = 2;
    /// Notify the tracking client when a cmap key is added.
    pub const ADDED: i32 = 4;
    /// The tracker's name is a key prefix instead of a whole key.
    pub const PREFIX: i32 = 8;
}

/// The cmap database that a client has selected.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Which {
    /// The configuration and runtime keys.
    #[default]
    Configuration,
    /// The counters, under `stats.`.
    Statistics,
}

/// A request to the cmap service.
#[derive(Debug, Clone, PartialEq)]
pub enum Request {
    /// Set a key. The value is `None` if its bytes are invalid for its type.
    Set(String, Option<Value>),
    /// Delete the key of this name.
    Delete(String),
    /// Get the value of a key, if it fits in this many bytes. Zero requests only its type and length.
    Get(String, u64),
    /// Add a signed amount to the integer value of the named cmap key.
    Add(String, i32),
    /// Start an iteration over the keys with this prefix.
    Iterate(String),
    /// Get the next key of an iteration.
    Next(u64),
    /// End the iteration over cmap keys that has this handle.
    EndIteration(u64),
    /// Subscribe to changes of a key or key prefix.
    Track {
        /// The key or key prefix; empty for all keys.
        key: String,
        /// The kinds of change to report.
        changes: Changes,
        /// The client's context value, echoed in every event.
        context: u64,
    },
    /// Cancel the subscription to key changes that has this handle.
    StopTracking(u64),
    /// Select a database; `None` if the requested one does not exist.
    Select(Option<Which>),
}

impl Request {
    /// Decodes a request; `None` for an unknown request type.
    ///
    /// # Errors
    /// When the request is truncated or has an invalid field.
    pub fn decode(bytes: &[u8]) -> Result<Option<Request>, Malformed> {
        let fields = Fields(bytes);
        // Names that are no text are none of any key.
        let key =
            |at| Ok::<String, Malformed>(String::from_utf8_lossy(fields.key(at)?).into_owned());
        Ok(Some(match fields.u32(0)? {
            0 => {
                let length = usize::try_from(fields.u64(280)?).map_err(|_| Malformed(280))?;
                let value = Value::read(fields.u8(288)?, fields.bytes(296, length)?);
                Request::Set(key(16)?, value)
            }
            1 => Request::Delete(key(16)?),
            2 => Request::Get(key(16)?, fields.u64(280)?),
            3 => Request::Add(key(16)?, fields.u32(280)? as i32),
            4 => Request::Iterate(key(16)?),
            5 => Request::Next(fields.u64(16)?),
            6 => Request::EndIteration(fields.u64(16)?),
            7 => Request::Track {
                key: key(16)?,
                changes: Changes(fields.u32(280)? as i32),
                context: fields.u64(288)?,
            },
            8 => Request::StopTracking(fields.u64(16)?),
            9 => Request::Select(match fields.u32(16)? {
                0 => Some(Which::Configuration),
                1 => Some(Which::Statistics),
                _ => None,
            }),
            _ => return Ok(None),
        }))
    }

    /// The answer to a request that only says what came of it, or that has failed.
    pub(super) fn result(&self, code: Code) -> Layout {
        let (id, length) = match self {
            Request::Set(..) => (0, HEADER),
            Request::Delete(_) => (1, HEADER),
            Request::Get(..) => (2, 40),
            Request::Add(..) => (3, HEADER),
            Request::Iterate(_) => (4, 32),
            Request::Next(_) => (5, 304),
            Request::EndIteration(_) => (6, HEADER),
            Request::Track { .. } => (7, 32),
            Request::StopTracking(_) => (8, 32),
            Request::Select(_) => (10, HEADER),
        };
        Layout::new(id, length, code)
    }
}
