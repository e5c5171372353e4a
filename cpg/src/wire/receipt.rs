use super::codec::{Reader, put_ring};
use super::{CommitToken, DecodeError, WIRE_VERSION, framed};
use crate::identity::RingId;
use bytes::{BufMut, Bytes};

const KIND: u8 = 7;

/// An acknowledgement of the commit token, sent to the previous node in a large ring.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Receipt {
    ring: RingId,
    hop: u64,
}

impl Receipt {
    pub(crate) fn of(token: &CommitToken) -> Receipt {
        Receipt { ring: token.ring, hop: token.hop }
    }

    /// Decodes a commit token acknowledgement. Returns `None` for other packet types.
    pub fn decode(bytes: &Bytes) -> Option<Result<Receipt, DecodeError>> {
        bytes.starts_with(&[WIRE_VERSION, KIND]).then(|| {
            let mut reader = Reader::new(bytes.slice(2..));
            let receipt = Receipt { ring: reader.ring()?, hop: reader.u64()? };
            reader.finish().map(|()| receipt)
        })
    }

    pub(crate) fn encode(&self) -> Bytes {
        framed(KIND, |out| {
            put_ring(out, &self.ring);
            out.put_u64(self.hop);
        })
    }
}
