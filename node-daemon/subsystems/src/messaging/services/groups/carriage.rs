//! Wraps CPG client messages for multicast on the Totem ring, by prefixing a one-byte type tag.
//!
//! A client message may be as long as the ring's maximum message size, which leaves no space for the tag. Such a
//! message is sent as two ring messages.

use bytes::Bytes;
use cpg::group::MAX_MESSAGE;

use super::messages::Part;
use crate::messaging::services::Payload;

const WHOLE: u8 = 0;
/// The beginning of something that did not fit, and its rest. Between these marks are the numbers of a client's
/// parts, behind which the length of the whole message stands in four bytes.
const BEGINNING: u8 = 4;
const REST: u8 = 5;

/// What came over the ring.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Cargo {
    /// A whole message.
    Message(Bytes),
    /// A part that a client has sent as such.
    Fragment { total: u32, part: Part, payload: Bytes },
    /// Half of something; the next of the same sender is the rest.
    Beginning(Bytes),
    /// The end of a message whose beginning came before.
    Rest(Bytes),
}

/// A message for the ring, in one piece or two.
pub(super) fn message(payload: Payload) -> Vec<Bytes> {
    fitting(payload.behind(&[WHOLE]))
}

/// A client's part of a message, for the ring, in one piece or two.
pub(super) fn fragment(total: u32, part: Part, payload: Payload) -> Vec<Bytes> {
    let [a, b, c, d] = total.to_be_bytes();
    fitting(payload.behind(&[part as u8, a, b, c, d]))
}

fn fitting(bytes: Bytes) -> Vec<Bytes> {
    if bytes.len() <= MAX_MESSAGE {
        return vec![bytes];
    }
    let (beginning, rest) = bytes.split_at(bytes.len() / 2);
    vec![[&[BEGINNING], beginning].concat().into(), [&[REST], rest].concat().into()]
}

/// What a message of the ring is; nothing if no service of this kind has sent it.
pub(super) fn unload(bytes: &Bytes) -> Option<Cargo> {
    Some(match *bytes.first()? {
        WHOLE => Cargo::Message(bytes.slice(1..)),
        BEGINNING => Cargo::Beginning(bytes.slice(1..)),
        REST => Cargo::Rest(bytes.slice(1..)),
        mark => {
            let part = Part::of(mark.into())?;
            let total = u32::from_be_bytes(bytes.get(1..5)?.try_into().ok()?);
            Cargo::Fragment { total, part, payload: bytes.slice(5..) }
        }
    })
}
