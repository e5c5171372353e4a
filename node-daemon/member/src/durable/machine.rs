//! The application's replicated state machine, and the encoding of its state and commands.

use std::io::{self, Read, Write};

use bytes::Bytes;
use ciborium::de;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_value::Value;

use super::RequestError;

/// Longest command, in bytes of CBOR.
pub const MAX_COMMAND: usize = 1 << 20;
const SOME_NULL: &str = "it has a value such as Some(None), which CBOR turns into None";
/// Most levels of nested maps, sequences and enums: the decoder's default, which applies to commands, and a state's.
const DEFAULT_DEPTH: usize = 256;
const STATE_DEPTH: usize = 4096;
/// Bytes of stack for a state of that depth. Only the pages that are used take memory.
pub(super) const STATE_STACK: usize = 64 << 20;

/// The state that all nodes replicate.
///
/// The state and its commands are stored as CBOR, so the next version of your program must be able to deserialize what
/// this one serialized. Give new fields `#[serde(default)]`, and propose a new command only once all nodes know it.
///
/// A value must be the same after serializing and deserializing it. CBOR cannot store `Some(None)` or `Some(())`, so a
/// command with such a value is refused.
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

/// No state, for a cluster that only elects a leader.
impl StateMachine for () {
    type Command = ();
    type Output = ();

    fn apply(&mut self, (): ()) {}
}

struct Counted<W>(W, usize);

impl<W: Write> Write for Counted<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.write(bytes).inspect(|length| self.1 += length)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

/// Returns the number of bytes written.
pub(super) fn encode(value: &impl Serialize, into: impl Write) -> Result<usize, String> {
    let mut counted = Counted(into, 0);
    ciborium::into_writer(value, &mut counted).map_err(|error| match error {
        ciborium::ser::Error::Value(reason) => reason,
        ciborium::ser::Error::Io(error) => error.to_string(),
    })?;
    Ok(counted.1)
}

fn explain(error: de::Error<io::Error>, depth: usize) -> String {
    match error {
        de::Error::Semantic(_, reason) => reason,
        de::Error::RecursionLimitExceeded => format!("nested more than {depth} levels deep"),
        de::Error::Syntax(_) | de::Error::Io(_) => "invalid CBOR".into(),
    }
}

/// `open` returns the bytes from their start.
///
/// A string that exceeds the decoder's buffer is grown by doubling, and keeps up to twice its size in memory. The decoder
/// takes either a larger buffer or a greater depth.
pub(super) fn decode_state<S: StateMachine, R: Read>(open: impl Fn() -> R) -> Result<S, String> {
    let decode = || match de::from_reader_with_buffer(open(), &mut vec![0; MAX_COMMAND]) {
        Err(de::Error::RecursionLimitExceeded) => {
            de::from_reader_with_recursion_limit(open(), STATE_DEPTH)
        }
        result => result,
    };
    stacker::maybe_grow(STATE_STACK / 2, STATE_STACK, decode)
        .map_err(|error| explain(error, STATE_DEPTH))
}

pub(super) fn decode_command<S: StateMachine>(bytes: &[u8]) -> Result<S::Command, String> {
    let buffer = &mut vec![0; bytes.len()];
    de::from_reader_with_buffer(bytes, buffer).map_err(|error| explain(error, DEFAULT_DEPTH))
}

pub(super) fn encode_command<S: StateMachine>(command: &S::Command) -> Result<Bytes, RequestError> {
    let mut bytes = Vec::new();
    if encode(command, &mut bytes).map_err(RequestError::Encoding)? > MAX_COMMAND {
        return Err(RequestError::TooLong(bytes.len()));
    }
    // Once committed, a command that cannot be decoded would stop every node.
    let copy = decode_command::<S>(&bytes).map_err(RequestError::Encoding)?;
    let sizes = Sizes::new(command, bytes.len());
    if sizes.postcard.is_none() && serde_value::to_value(command).is_ok_and(|it| has_some_null(&it))
    {
        return Err(RequestError::Encoding(SOME_NULL.into()));
    }
    sizes.compare(&copy).map_err(RequestError::Encoding)?;
    Ok(bytes.into())
}

/// Slower than [`Sizes`], but it needs no lengths in advance.
fn has_some_null(value: &Value) -> bool {
    fn is_null(value: &Value) -> bool {
        match value {
            Value::Newtype(inner) => is_null(inner),
            other => matches!(other, Value::Unit | Value::Option(None)),
        }
    }
    match value {
        Value::Option(Some(inner)) => is_null(inner) || has_some_null(inner),
        Value::Newtype(inner) => has_some_null(inner),
        Value::Seq(items) => items.iter().any(has_some_null),
        Value::Map(entries) => entries.keys().chain(entries.values()).any(has_some_null),
        _ => false,
    }
}

/// A value's size in two encodings, of which only postcard has a byte for each `Some`. Sizes do not depend on the order
/// of a hash map.
pub(super) struct Sizes {
    cbor: usize,
    /// `None` for a collection of unknown length, as with `#[serde(flatten)]`.
    postcard: Option<usize>,
}

fn postcard_size(state: &impl Serialize) -> Option<usize> {
    postcard::serialized_size(state).ok()
}

impl Sizes {
    pub fn new(state: &impl Serialize, cbor: usize) -> Sizes {
        Sizes { cbor, postcard: postcard_size(state) }
    }

    /// Fails if CBOR has lost part of the value. A copy that the application's own deserializer has changed passes.
    pub fn compare(&self, copy: &impl Serialize) -> Result<(), String> {
        if postcard_size(copy) < self.postcard && encode(copy, io::sink())? == self.cbor {
            return Err(SOME_NULL.into());
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(serde::Serialize, serde::Deserialize)]
    struct Text(String);

    impl StateMachine for Text {
        type Command = String;
        type Output = ();

        fn apply(&mut self, text: String) {
            self.0 = text;
        }
    }

    #[derive(serde::Serialize, serde::Deserialize)]
    struct Patch {
        key: Option<Option<u8>>,
    }

    #[derive(serde::Serialize, serde::Deserialize)]
    enum Edit {
        Plain(Patch),
        Flat {
            #[serde(flatten)]
            patch: Patch,
        },
    }

    impl StateMachine for Patch {
        type Command = Edit;
        type Output = ();

        fn apply(&mut self, _: Edit) {}
    }

    #[test]
    fn a_command_that_cbor_would_change_is_refused() {
        for key in [None, Some(None), Some(Some(1))] {
            for edit in [Edit::Plain(Patch { key }), Edit::Flat { patch: Patch { key } }] {
                assert_eq!(encode_command::<Patch>(&edit).is_err(), key == Some(None), "{key:?}");
            }
        }
    }

    #[test]
    fn a_decoded_string_takes_no_more_memory_than_it_needs() {
        for text in [String::new(), "é".to_owned(), "é".repeat(5000)] {
            let bytes = encode_command::<Text>(&text).unwrap();
            let state: Text = decode_state(|| &bytes[..]).unwrap();
            for decoded in [state.0, decode_command::<Text>(&bytes).unwrap()] {
                assert!(decoded == text && decoded.capacity() <= text.len() + 8);
            }
        }
    }
}
