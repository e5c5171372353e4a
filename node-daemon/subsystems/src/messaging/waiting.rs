//! The ring's send queue, bounded in messages and in bytes.

use std::collections::VecDeque;

use bytes::Bytes;

use super::{MAX_WAITING, Speaker};

/// Most bytes that may wait for the ring.
const MAX_WAITING_BYTES: usize = 256 << 20;

/// Pieces of messages, first come, first served.
#[derive(Debug, Default)]
pub(super) struct Waiting {
    pieces: VecDeque<(Speaker, Bytes)>,
    bytes: usize,
}

impl Waiting {
    /// Whether there is room for another message of so many bytes.
    pub(super) fn has_room(&self, bytes: usize) -> bool {
        self.pieces.len() < MAX_WAITING && self.bytes + bytes <= MAX_WAITING_BYTES
    }

    pub(super) fn push(&mut self, speaker: Speaker, pieces: Vec<Bytes>) {
        self.bytes += pieces.iter().map(Bytes::len).sum::<usize>();
        self.pieces.extend(pieces.into_iter().map(|piece| (speaker, piece)));
    }

    pub(super) fn front(&self) -> Option<&(Speaker, Bytes)> {
        self.pieces.front()
    }

    pub(super) fn pop(&mut self) {
        if let Some((_, piece)) = self.pieces.pop_front() {
            self.bytes -= piece.len();
        }
    }

    /// Drops what a speaker that is gone had to say.
    pub(super) fn forget(&mut self, speaker: Speaker) {
        self.pieces.retain(|(other, _)| *other != speaker);
        self.bytes = self.pieces.iter().map(|(_, piece)| piece.len()).sum();
    }

    pub(super) fn is_empty(&self) -> bool {
        self.pieces.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use cluster_messages::SubsystemId;

    use super::*;

    #[test]
    fn few_large_messages_fill_it_as_many_small_ones_do() {
        let (cib, fencer) =
            (Speaker::Subsystem(SubsystemId::Cib), Speaker::Subsystem(SubsystemId::Fencer));
        let mut waiting = Waiting::default();
        let large = Bytes::from(vec![0; 64 << 20]);
        for _ in 0..4 {
            assert!(waiting.has_room(large.len()));
            waiting.push(cib, vec![large.clone()]);
        }
        assert!(!waiting.has_room(1));
        waiting.pop();
        assert!(waiting.has_room(large.len()));
        waiting.forget(cib);
        waiting.push(fencer, vec![Bytes::from_static(b"x"); MAX_WAITING]);
        assert!(!waiting.has_room(1));
        assert_eq!(waiting.bytes, MAX_WAITING);
    }
}
