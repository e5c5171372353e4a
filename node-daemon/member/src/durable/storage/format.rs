//! Format 1 of the log file. Numbers are little-endian.
//!
//! ```text
//! header   magic (8), format (4), instance (8), CRC-32 of these (4)
//! record   length (8), CRC-32 of the length (4), CRC-32 of the content (4), content
//! content  `Head`, the snapshot's bytes if it announces any, index of the first entry, entries (postcard)
//! ```
//!
//! Only the first record has a snapshot. A file is complete before it becomes the log, and each later record is synced
//! before the next is written, so only the last can be torn. The checksums of records start from that of the header, so
//! that a command cannot imitate a record.

use crc32fast::Hasher;
use serde::{Deserialize, Serialize};

use crate::durable::Error;
use crate::durable::message::{ClusterId, Position, to_bytes};
use crate::durable::roster::Instance;

const MAGIC: [u8; 8] = *b"USTDYLOG";
const FORMAT: u32 = 1;
pub(super) const HEADER: u64 = 24;
pub(super) const FRAME: u64 = 16;
/// The length and its checksum.
const LENGTH: u64 = 12;
/// No encoded [`Head`] is longer.
pub(super) const MAX_HEAD: u64 = 96;
/// The smallest unit that a disk writes.
pub(in crate::durable) const SECTOR: u64 = 512;
/// A snapshot's size is a varint that is padded to this many bytes, so that it can be filled in afterwards.
const SIZE_BYTES: u32 = 5;
pub(super) const MAX_SNAPSHOT: u64 = (1 << (7 * SIZE_BYTES)) - 1;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub(in crate::durable) struct Meta {
    pub cluster: Option<ClusterId>,
    /// The node's start counter: the number of times its state directory has been opened.
    pub boot: u64,
    pub term: u64,
    pub vote: u64,
    pub commit: u64,
}

impl Meta {
    /// For the records of a new file before its last: a file that ends with one of them lacks committed entries.
    pub(super) const INCOMPLETE: Meta =
        Meta { cluster: None, boot: 0, term: 0, vote: 0, commit: u64::MAX };
}

#[derive(Serialize, Deserialize)]
pub(super) struct Head {
    /// That of the last record counts.
    pub meta: Meta,
    /// With its size in bytes.
    pub snapshot: Option<(Position, u64)>,
}

/// An encoded [`Head`] whose length does not depend on `size`.
pub(super) fn snapshot_head(position: Position, size: u64) -> Vec<u8> {
    let mut bytes = to_bytes(&(Meta::INCOMPLETE, Some(position)));
    let digit = |at| ((size >> (7 * at)) as u8 & 0x7f) | (u8::from(at + 1 < SIZE_BYTES) << 7);
    bytes.extend((0..SIZE_BYTES).map(digit));
    bytes
}

#[derive(Clone, Copy)]
pub(super) struct Codec {
    pub instance: Instance,
    salt: u32,
}

fn header_fields(instance: Instance) -> Vec<u8> {
    [&MAGIC[..], &FORMAT.to_le_bytes(), &instance.0.to_le_bytes()].concat()
}

fn parse_header(bytes: &[u8]) -> Option<(u32, Instance)> {
    let (fields, sum) = bytes.split_last_chunk()?;
    let (format, instance) = fields.strip_prefix(&MAGIC)?.split_first_chunk()?;
    let instance = Instance(u64::from_le_bytes(instance.try_into().ok()?));
    (u32::from_le_bytes(*sum) == crc32fast::hash(fields))
        .then(|| (u32::from_le_bytes(*format), instance))
}

impl Codec {
    pub fn new(instance: Instance) -> Codec {
        Codec { instance, salt: crc32fast::hash(&header_fields(instance)) }
    }

    pub fn from_header(bytes: &[u8]) -> Result<Codec, Error> {
        match parse_header(bytes) {
            Some((FORMAT, instance)) => Ok(Codec::new(instance)),
            Some((format, _)) => Err(Error::Incompatible(format!(
                "the log has format {format}, and this release reads {FORMAT}"
            ))),
            None => Err(Error::Corrupt("invalid header".to_owned())),
        }
    }

    pub fn header(&self) -> Vec<u8> {
        [&header_fields(self.instance)[..], &self.salt.to_le_bytes()].concat()
    }

    pub fn hasher(&self, start: &[u8]) -> Hasher {
        let mut hasher = Hasher::new_with_initial(self.salt);
        hasher.update(start);
        hasher
    }

    pub fn frame(&self, length: u64, checksum: u32) -> Vec<u8> {
        let length = length.to_le_bytes();
        let sums = [self.hasher(&length).finalize(), checksum].map(u32::to_le_bytes);
        [&length[..], &sums[0], &sums[1]].concat()
    }

    /// The length and checksum of the content, if `bytes` start with a valid frame.
    pub fn parse_frame(&self, bytes: &[u8]) -> Option<(u64, u32)> {
        let (length, rest) = bytes.split_first_chunk()?;
        let (length_sum, rest) = rest.split_first_chunk()?;
        let frame = (u64::from_le_bytes(*length), u32::from_le_bytes(*rest.first_chunk()?));
        (frame.0 > 0 && self.hasher(length).finalize().to_le_bytes() == *length_sum)
            .then_some(frame)
    }

    fn starts_with_record(&self, bytes: &[u8]) -> bool {
        self.parse_frame(bytes).is_some_and(|(length, checksum)| {
            let content = bytes[FRAME as usize..].get(..length as usize);
            content.is_some_and(|content| self.hasher(content).finalize() == checksum)
        })
    }

    /// Whether an interrupted write explains the invalid record at `offset`. `rest` is the file from there on.
    pub fn is_torn(&self, offset: u64, rest: &[u8]) -> bool {
        let is_blank = |part: &[u8]| part.iter().all(|byte| *byte == 0);
        let lacks_part = match self.parse_frame(rest) {
            Some((length, _)) => rest
                .get(..length.saturating_add(FRAME) as usize)
                .is_none_or(|record| losable_parts(offset, record).any(is_blank)),
            None => {
                let touched = (offset % SECTOR + LENGTH).div_ceil(SECTOR) as usize;
                // No record's content has only one byte that is not zero.
                rest.iter().skip(FRAME as usize).filter(|byte| **byte != 0).nth(1).is_none()
                    || sectors(offset, rest).take(touched).any(is_blank)
            }
        };
        lacks_part && !(1..rest.len()).any(|at| self.starts_with_record(&rest[at..]))
    }
}

fn sectors(offset: u64, bytes: &[u8]) -> impl Iterator<Item = &[u8]> {
    let (first, rest) = bytes.split_at(bytes.len().min((SECTOR - offset % SECTOR) as usize));
    std::iter::once(first).chain(rest.chunks(SECTOR as usize))
}

/// The parts of a record that an interrupted write can leave as zeros: any sector, and its end.
fn losable_parts(offset: u64, record: &[u8]) -> impl Iterator<Item = &[u8]> {
    sectors(offset, record).chain(record.rchunks(8).next())
}

/// Whether this record would pass for a torn one after a bit has flipped, because it contains zeros.
pub(super) fn could_seem_torn(offset: u64, record: &[u8]) -> bool {
    let set_bits = |sum: u32, byte: &u8| Some(sum + byte.count_ones()).filter(|sum| *sum <= 1);
    losable_parts(offset, record).any(|part| part.iter().try_fold(0, set_bits).is_some())
}
