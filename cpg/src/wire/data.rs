use super::codec::{Reader, put_ring};
use super::{DecodeError, WIRE_VERSION};
use crate::identity::{NodeId, RingId};
use bytes::{BufMut, Bytes, BytesMut};

pub(super) const KIND: u8 = 1;
pub(super) const HEADER: usize = 2 + 20 + 8 + 4 + 1;

const RECOVERED: u8 = 1;
const SAFE: u8 = 2;
const POST_TOKEN: u8 = 4;

/// The delivery guarantee of a message: agreed or safe.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub enum Guarantee {
    /// Deliver the message as soon as all earlier messages in the total order have been delivered.
    #[default]
    Agreed,
    /// Deliver the message in the total order, but only once every ring member is known to have received it.
    Safe,
}

/// The payload of a data packet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Body {
    /// Whole client messages or fragments of them, in the format described in [`crate::packing`].
    Chunks(Bytes),
    /// A whole encoded data packet of the old ring, re-originated in recovery.
    Recovered(Bytes),
}

/// A data packet with a sequence number in the ring's total order. It keeps its encoded bytes for retransmission and
/// recovery.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Data {
    /// The ring on which the packet is ordered.
    pub ring: RingId,
    /// The packet's sequence number on its ring, from 1.
    pub seq: u64,
    /// The node that first sent the packet.
    pub originator: NodeId,
    /// The delivery guarantee: agreed or safe.
    pub guarantee: Guarantee,
    /// Whether the packet was sent after its originator had passed the token on. This tells the next node in the ring
    /// that the token is in flight.
    pub post_token: bool,
    /// Client messages, or a packet of the old ring.
    pub body: Body,
    encoded: Bytes,
}

impl Data {
    /// Builds and encodes a packet.
    pub fn new(
        ring: RingId,
        seq: u64,
        originator: NodeId,
        guarantee: Guarantee,
        post_token: bool,
        body: Body,
    ) -> Data {
        let (payload, recovered) = match &body {
            Body::Chunks(payload) => (payload, 0),
            Body::Recovered(payload) => (payload, RECOVERED),
        };
        let safe = if guarantee == Guarantee::Safe { SAFE } else { 0 };
        let post = if post_token { POST_TOKEN } else { 0 };
        let mut out = BytesMut::with_capacity(HEADER + payload.len());
        out.put_u8(WIRE_VERSION);
        out.put_u8(KIND);
        put_ring(&mut out, &ring);
        out.put_u64(seq);
        out.put_u32(originator.get());
        out.put_u8(recovered | safe | post);
        out.put_slice(payload);
        let encoded = out.freeze();
        let payload = encoded.slice(HEADER..);
        let body = match body {
            Body::Chunks(_) => Body::Chunks(payload),
            Body::Recovered(_) => Body::Recovered(payload),
        };
        Data { ring, seq, originator, guarantee, post_token, body, encoded }
    }

    /// The packet in its wire format.
    pub fn encoded(&self) -> Bytes {
        self.encoded.clone()
    }

    pub(super) fn read(reader: &mut Reader, encoded: Bytes) -> Result<Data, DecodeError> {
        let ring = reader.ring()?;
        let seq = reader.u64()?;
        if seq == 0 || seq == u64::MAX {
            return Err(DecodeError::Value { what: "sequence number", found: seq });
        }
        let originator = reader.node()?;
        let flags = reader.u8()?;
        if flags & !(RECOVERED | SAFE | POST_TOKEN) != 0 {
            return Err(DecodeError::Value { what: "data flags", found: flags.into() });
        }
        let guarantee = if flags & SAFE != 0 { Guarantee::Safe } else { Guarantee::Agreed };
        let payload = reader.rest();
        let body =
            if flags & RECOVERED != 0 { Body::Recovered(payload) } else { Body::Chunks(payload) };
        let post_token = flags & POST_TOKEN != 0;
        Ok(Data { ring, seq, originator, guarantee, post_token, body, encoded })
    }
}
