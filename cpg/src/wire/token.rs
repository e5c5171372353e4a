use super::codec::{Reader, put_count, put_node, put_nodes, put_ring};
use super::{DecodeError, MAX_NODES};
use crate::identity::{NodeId, RingId};
use bytes::{BufMut, BytesMut};

pub(super) const KIND: u8 = 0;
/// The maximum number of retransmission request ranges in a token, chosen so that the token fits the smallest path MTU.
pub const MAX_REQUESTS: usize = 48;

/// An inclusive range of sequence numbers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct SeqRange {
    /// The first sequence number in the range.
    pub first: u64,
    /// The last sequence number in the range, inclusive; never below `first`.
    pub last: u64,
}

/// The ordering token: only its holder may originate packets.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Token {
    /// The ring to which the token belongs.
    pub ring: RingId,
    /// A counter that is incremented each time the token is forwarded. A token whose value is not higher than the last
    /// is a duplicate.
    pub hop: u64,
    /// The highest sequence number assigned to a packet on this ring. The token may overtake packets, so some may still
    /// be in flight.
    pub seq: u64,
    /// Totem's "all received up to" sequence number. All members have every packet up to a value that `aru` has reached
    /// on two consecutive rotations.
    pub aru: u64,
    /// The node that lowered `aru`.
    pub aru_owner: Option<NodeId>,
    /// The total number of packets waiting to be sent on all members, as of each member's last token visit.
    pub backlog: u32,
    /// The total number of packets that the members sent during their last token visits.
    pub sent: u32,
    /// The total size in bytes of the packets counted in `sent`.
    pub sent_bytes: u32,
    /// The number of bytes that all members together may send in this rotation: the smallest window that any member
    /// advertised in the previous rotation.
    pub window: u32,
    /// The smallest byte window advertised so far in this rotation. It becomes `window` for the next rotation.
    pub offer: u32,
    /// Recovery only: some member still has old-ring packets to re-originate.
    pub recovering: bool,
    /// The retransmission requests: ranges of missing sequence numbers, in ascending order.
    pub requests: Vec<SeqRange>,
    /// The non-members with which every member visited so far in this rotation has two-way connectivity. Used to decide
    /// on ring merges.
    pub vouched: Vec<NodeId>,
}

impl Token {
    pub(super) fn read(reader: &mut Reader) -> Result<Token, DecodeError> {
        let ring = reader.ring()?;
        let (hop, seq, aru) = (reader.u64()?, reader.u64()?, reader.u64()?);
        let found = hop.max(seq);
        if found > u64::MAX / 2 {
            return Err(DecodeError::Value { what: "hop or sequence number", found });
        }
        if aru > seq {
            return Err(DecodeError::Value { what: "aru beyond seq", found: aru });
        }
        let aru_owner = reader.optional_node()?;
        let (backlog, sent, sent_bytes) = (reader.u32()?, reader.u32()?, reader.u32()?);
        let (window, offer) = (reader.u32()?, reader.u32()?);
        let recovering = match reader.u8()? {
            0 => false,
            1 => true,
            other => {
                return Err(DecodeError::Value { what: "recovering flag", found: other.into() });
            }
        };
        let requests = read_ranges(reader, "retransmit requests", MAX_REQUESTS)?;
        if requests.last().is_some_and(|range| range.last > seq) {
            return Err(DecodeError::Unsorted { what: "retransmit requests" });
        }
        let vouched = reader.nodes("vouched nodes")?;
        Ok(Token {
            ring,
            hop,
            seq,
            aru,
            aru_owner,
            backlog,
            sent,
            sent_bytes,
            window,
            offer,
            recovering,
            requests,
            vouched,
        })
    }

    pub(super) fn write(&self, out: &mut BytesMut) {
        put_ring(out, &self.ring);
        out.put_u64(self.hop);
        out.put_u64(self.seq);
        out.put_u64(self.aru);
        put_node(out, self.aru_owner);
        out.put_u32(self.backlog);
        out.put_u32(self.sent);
        out.put_u32(self.sent_bytes);
        out.put_u32(self.window);
        out.put_u32(self.offer);
        out.put_u8(u8::from(self.recovering));
        put_ranges(out, &self.requests);
        let vouched = &self.vouched[..self.vouched.len().min(MAX_NODES)];
        put_nodes(out, vouched.iter());
    }
}

pub(super) fn put_ranges(out: &mut BytesMut, ranges: &[SeqRange]) {
    put_count(out, ranges.len());
    for range in ranges {
        out.put_u64(range.first);
        out.put_u64(range.last);
    }
}

pub(super) fn read_ranges(
    reader: &mut Reader,
    what: &'static str,
    limit: usize,
) -> Result<Vec<SeqRange>, DecodeError> {
    let count = reader.count(what, limit)?;
    let mut ranges: Vec<SeqRange> = Vec::with_capacity(count.min(reader.remaining() / 16));
    for _ in 0..count {
        let range = SeqRange { first: reader.u64()?, last: reader.u64()? };
        let ordered = ranges.last().is_none_or(|before| before.last < range.first);
        if !ordered || range.first > range.last || range.first == 0 {
            return Err(DecodeError::Unsorted { what });
        }
        ranges.push(range);
    }
    Ok(ranges)
}
