//! Fragmentation and reassembly of envelopes that exceed the ring's message size.

use std::collections::BTreeMap;

use bytes::Bytes;
use cluster_messages::{MAX_FRAME, NodeId, SubsystemId};
use cluster_types::log;

/// Maximum size of a fragment, in bytes.
pub const MAX_CHUNK: usize = 256 << 10;

/// Who has not heard the first piece, because it came to the group later, can do nothing with the others.
const FIRST: u8 = 1;
/// More pieces follow.
const MORE: u8 = 2;

/// Splits an encoded envelope into fragments, each prefixed with flags that mark the first and the last.
pub fn split(bytes: Vec<u8>) -> Vec<Bytes> {
    let count = bytes.len().div_ceil(MAX_CHUNK).max(1);
    let piece = |(index, part): (usize, &[u8])| {
        let first = if index == 0 { FIRST } else { 0 };
        let mark = if index + 1 == count { first } else { first | MORE };
        let mut piece = Vec::with_capacity(part.len() + 1);
        piece.push(mark);
        piece.extend_from_slice(part);
        Bytes::from(piece)
    };
    if bytes.is_empty() {
        return vec![piece((0, &[]))];
    }
    bytes.chunks(MAX_CHUNK).enumerate().map(piece).collect()
}

/// The envelope, if it has only this piece.
pub(crate) fn whole(piece: &[u8]) -> Option<&[u8]> {
    piece.strip_prefix(&[FIRST])
}

/// Reassembles fragments, per destination subsystem and sender.
#[derive(Debug, Default)]
pub struct Fragments {
    begun: BTreeMap<(SubsystemId, NodeId), Vec<u8>>,
}

impl Fragments {
    /// Adds a fragment, and returns the complete message after the last one. Oversized messages are dropped.
    pub fn accept(
        &mut self,
        subsystem: SubsystemId,
        sender: NodeId,
        piece: &[u8],
    ) -> Option<Vec<u8>> {
        let (mark, part) = piece.split_first()?;
        let key = (subsystem, sender);
        if mark & FIRST != 0 {
            self.begun.remove(&key);
        } else if !self.begun.contains_key(&key) {
            return None;
        }
        let begun = self.begun.get(&key).map_or(0, Vec::len);
        if begun + part.len() > MAX_FRAME {
            log::warn!(
                "messaging: dropping a message from node {sender} to {subsystem}: it exceeds the limit of {MAX_FRAME} bytes"
            );
            self.begun.remove(&key);
            return None;
        }
        if mark & MORE != 0 {
            self.begun.entry(key).or_default().extend_from_slice(part);
            return None;
        }
        let mut whole = self.begun.remove(&key).unwrap_or_default();
        whole.extend_from_slice(part);
        Some(whole)
    }

    /// Discards the incomplete message of a sender that has left.
    pub fn forget(&mut self, subsystem: SubsystemId, sender: NodeId) {
        self.begun.remove(&(subsystem, sender));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_messages_arrive_whole_and_a_dead_senders_beginning_is_dropped() {
        let [a, b] = [1, 2].map(|n| NodeId::new(n).unwrap());
        let long: Vec<u8> = (0..2 * MAX_CHUNK + 7).map(|i| i as u8).collect();
        let pieces = split(long.clone());
        assert_eq!(pieces.len(), 3);
        let mut fragments = Fragments::default();
        assert_eq!(fragments.accept(SubsystemId::Cib, a, &pieces[0]), None);
        assert_eq!(fragments.accept(SubsystemId::Cib, b, &pieces[0]), None);
        assert_eq!(fragments.accept(SubsystemId::Cib, a, &pieces[1]), None);
        assert_eq!(fragments.accept(SubsystemId::Cib, a, &pieces[2]), Some(long));
        fragments.forget(SubsystemId::Cib, b);
        // Of a message whose beginning was not heard nothing is made.
        assert_eq!(fragments.accept(SubsystemId::Cib, b, &pieces[1]), None);
        assert_eq!(fragments.accept(SubsystemId::Cib, b, &pieces[2]), None);
        assert_eq!(fragments.accept(SubsystemId::Cib, b, &split(vec![9])[0]), Some(vec![9]));
        assert_eq!(split(Vec::new()).len(), 1);
        assert_eq!(fragments.accept(SubsystemId::Cib, b, &[]), None);
    }
}
