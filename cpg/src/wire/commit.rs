use super::codec::{Reader, put_count, put_ring};
use super::token::{SeqRange, put_ranges, read_ranges};
use super::{DecodeError, MAX_NODES};
use crate::identity::{NodeId, RingId};
use bytes::{BufMut, BytesMut};

pub(super) const KIND: u8 = 4;
/// The maximum number of received-packet ranges that one member reports in the commit token. Packets beyond these
/// ranges are treated as unknown.
pub const MAX_ENTRY_RANGES: usize = 8;

/// The state of its old ring that a member writes into the commit token.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CommitEntry {
    /// The last ring that the member installed.
    pub old_ring: RingId,
    /// The member has all old-ring packets up to this sequence number (all received up to).
    pub aru: u64,
    /// The highest old-ring sequence number that the member has delivered, or may deliver with the safe guarantee.
    pub delivered: u64,
    /// The ranges of old-ring packets above `aru` that the member has received, in ascending order.
    pub held: Vec<SeqRange>,
    /// `held` was cut at [`MAX_ENTRY_RANGES`].
    pub truncated: bool,
}

/// The Totem commit token. It circulates the new ring twice: first to collect the members' entries, then to distribute
/// them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CommitToken {
    /// The ring being formed.
    pub ring: RingId,
    /// A counter that is incremented each time the token is forwarded.
    pub hop: u64,
    /// The members of the new ring by ascending id, each with its [`CommitEntry`] once the token has visited that
    /// member.
    pub members: Vec<(NodeId, Option<CommitEntry>)>,
}

impl CommitToken {
    /// Whether every member has added its entry to the commit token.
    pub fn is_complete(&self) -> bool {
        self.members.iter().all(|(_, entry)| entry.is_some())
    }

    /// The members' ids, ascending.
    pub fn nodes(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.members.iter().map(|(node, _)| *node)
    }

    pub(super) fn read(reader: &mut Reader) -> Result<CommitToken, DecodeError> {
        let ring = reader.ring()?;
        if ring.sequence > u64::MAX / 2 {
            return Err(DecodeError::Value { what: "ring sequence", found: ring.sequence });
        }
        let hop = reader.u64()?;
        if hop > u64::MAX / 2 {
            return Err(DecodeError::Value { what: "hop", found: hop });
        }
        let count = reader.count("commit entries", MAX_NODES)?;
        let mut members: Vec<(NodeId, Option<CommitEntry>)> =
            Vec::with_capacity(count.min(reader.remaining() / 5));
        for _ in 0..count {
            let node = reader.node()?;
            if members.last().is_some_and(|(last, _)| *last >= node) {
                return Err(DecodeError::Unsorted { what: "commit entries" });
            }
            members.push((node, CommitEntry::read(reader)?));
        }
        if members.first().map(|(node, _)| *node) != Some(ring.representative) {
            return Err(DecodeError::Value {
                what: "representative that is not the lowest member",
                found: ring.representative.get().into(),
            });
        }
        Ok(CommitToken { ring, hop, members })
    }

    pub(super) fn write(&self, out: &mut BytesMut) {
        put_ring(out, &self.ring);
        out.put_u64(self.hop);
        put_count(out, self.members.len());
        for (node, entry) in &self.members {
            out.put_u32(node.get());
            match entry {
                None => out.put_u8(0),
                Some(entry) => entry.write(out),
            }
        }
    }
}

impl CommitEntry {
    fn read(reader: &mut Reader) -> Result<Option<CommitEntry>, DecodeError> {
        let truncated = match reader.u8()? {
            0 => return Ok(None),
            1 => false,
            2 => true,
            other => return Err(DecodeError::Value { what: "entry flag", found: other.into() }),
        };
        let old_ring = reader.ring()?;
        let (aru, delivered) = (reader.u64()?, reader.u64()?);
        if aru > u64::MAX / 2 {
            return Err(DecodeError::Value { what: "sequence number", found: aru });
        }
        let held = read_ranges(reader, "held packets", MAX_ENTRY_RANGES)?;
        if held.first().is_some_and(|range| range.first <= aru.saturating_add(1)) {
            return Err(DecodeError::Unsorted { what: "held packets" });
        }
        if delivered > aru {
            return Err(DecodeError::Value { what: "delivered beyond aru", found: delivered });
        }
        Ok(Some(CommitEntry { old_ring, aru, delivered, held, truncated }))
    }

    fn write(&self, out: &mut BytesMut) {
        out.put_u8(if self.truncated { 2 } else { 1 });
        put_ring(out, &self.old_ring);
        out.put_u64(self.aru);
        out.put_u64(self.delivered);
        put_ranges(out, &self.held);
    }
}
