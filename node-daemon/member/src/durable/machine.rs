//! The application's replicated state machine, and the encoding of its state and commands.

use bytes::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::RequestError;

/// Longest command, in bytes of CBOR.
pub const MAX_COMMAND: usize = 1 << 20;

/// The state that all nodes replicate.
///
/// The state and its commands are stored as CBOR, so the next version of your program must be able to deserialize what
/// this one serialized. Give new fields `#[serde(default)]`, and propose a new command only once all nodes know it.
pub trait StateMachine: Serialize + DeserializeOwned {
    /// A change of the state.
    type Command: Serialize + DeserializeOwned;
    /// What the proposer of a command receives. Use a `Result` for commands that can be rejected.
    type Output;

    /// Applies a committed command, on every node and again after a restart.
    ///
    /// It must be deterministic and must not panic: no clock, random numbers, I/O or `HashMap` iteration order.
    fn apply(&mut self, command: Self::Command) -> Self::Output;
}

pub(super) fn encode(value: &impl Serialize, mut into: Vec<u8>) -> Result<Bytes, String> {
    ciborium::into_writer(value, &mut into).map_err(|error| match error {
        ciborium::ser::Error::Value(reason) => reason,
        ciborium::ser::Error::Io(error) => error.to_string(),
    })?;
    Ok(into.into())
}

pub(super) fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, String> {
    ciborium::from_reader(bytes).map_err(|error| match error {
        ciborium::de::Error::Semantic(_, reason) => reason,
        ciborium::de::Error::RecursionLimitExceeded => "nested more than 256 levels deep".into(),
        ciborium::de::Error::Syntax(_) | ciborium::de::Error::Io(_) => "invalid CBOR".into(),
    })
}

pub(super) fn encode_command<S: StateMachine>(command: &S::Command) -> Result<Bytes, RequestError> {
    let bytes = encode(command, Vec::new()).map_err(RequestError::Encoding)?;
    if bytes.len() > MAX_COMMAND {
        return Err(RequestError::TooLong(bytes.len()));
    }
    // Once committed, a command that cannot be decoded would stop every node.
    decode::<S::Command>(&bytes).map_err(RequestError::Encoding)?;
    Ok(bytes)
}
