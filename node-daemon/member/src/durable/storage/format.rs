//! Format 1 of the log file. Numbers are little-endian.
//!
//! ```text
//! header  magic (8), format (4), instance (8), CRC-32 of these (4)
//! record  length (8), CRC-32 of the length (4), CRC-32 of the content (4), content (postcard)
//! ```
//!
//! The header and the first record are written atomically, and each later record is synced before the next. So only
//! the last can be torn, and an invalid record before a valid one is corruption. The checksums of records start from
//! that of the header, so that a command cannot imitate a record.

use serde::{Deserialize, Serialize};

use crate::durable::Error;
use crate::durable::message::{ClusterId, Entry, Snapshot};
use crate::durable::replicated::undecodable;
use crate::durable::roster::Instance;

const MAGIC: [u8; 8] = *b"USTDYLOG";
const FORMAT: u32 = 1;
const HEADER: usize = 24;
const FRAME: usize = 16;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub(in crate::durable) struct Meta {
    pub cluster: Option<ClusterId>,
    /// The node's start counter: the number of times its state directory has been opened.
    pub boot: u64,
    pub term: u64,
    pub vote: u64,
    pub commit: u64,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Record {
    pub meta: Meta,
    pub snapshot: Option<Snapshot>,
    /// The Raft log index of the first element of `entries`.
    pub first: u64,
    pub entries: Vec<Entry>,
}

#[derive(Clone)]
pub(super) struct Codec {
    pub instance: Instance,
    salt: u32,
}

impl Codec {
    pub fn new(instance: Instance) -> Codec {
        Codec { instance, salt: crc32fast::hash(&header_fields(instance)) }
    }

    pub fn header(&self) -> Vec<u8> {
        [&header_fields(self.instance)[..], &self.salt.to_le_bytes()].concat()
    }

    fn checksum(&self, bytes: &[u8]) -> [u8; 4] {
        let mut hasher = crc32fast::Hasher::new_with_initial(self.salt);
        hasher.update(bytes);
        hasher.finalize().to_le_bytes()
    }

    /// Appends a record to `bytes`.
    pub fn record(&self, record: &Record, mut bytes: Vec<u8>) -> Vec<u8> {
        let start = bytes.len();
        bytes.resize(start + FRAME, 0);
        let mut bytes = postcard::to_extend(record, bytes).expect("a record is serializable");
        let (frame, content) = bytes[start..].split_at_mut(FRAME);
        let length = (content.len() as u64).to_le_bytes();
        frame[..8].copy_from_slice(&length);
        frame[8..12].copy_from_slice(&self.checksum(&length));
        frame[12..].copy_from_slice(&self.checksum(content));
        bytes
    }

    /// The content of the valid record at the start of `bytes`.
    fn content<'b>(&self, bytes: &'b [u8]) -> Option<&'b [u8]> {
        let (length, rest) = bytes.split_first_chunk::<8>()?;
        let (sums, rest) = rest.split_first_chunk::<8>()?;
        let content = rest.get(..usize::try_from(u64::from_le_bytes(*length)).ok()?)?;
        let is_valid = !content.is_empty()
            && sums[..4] == self.checksum(length)
            && sums[4..] == self.checksum(content);
        is_valid.then_some(content)
    }
}

fn header_fields(instance: Instance) -> Vec<u8> {
    [&MAGIC[..], &FORMAT.to_le_bytes(), &instance.0.to_le_bytes()].concat()
}

pub(super) struct Contents {
    pub codec: Codec,
    pub records: Vec<Record>,
    /// The length of the log file's valid part, up to the end of its last valid record, in bytes.
    pub length: usize,
}

fn parse_header(bytes: &[u8]) -> Option<(u32, Instance)> {
    let (format, rest) = bytes.strip_prefix(&MAGIC)?.split_first_chunk()?;
    let (instance, rest) = rest.split_first_chunk()?;
    let sum = u32::from_le_bytes(*rest.first_chunk()?);
    (sum == crc32fast::hash(&bytes[..HEADER - 4]))
        .then(|| (u32::from_le_bytes(*format), Instance(u64::from_le_bytes(*instance))))
}

pub(super) fn parse(bytes: &[u8]) -> Result<Contents, Error> {
    let header = parse_header(bytes);
    let (format, instance) = header.ok_or_else(|| Error::Corrupt("invalid header".to_owned()))?;
    if format != FORMAT {
        let reason = format!("the log has format {format}, and this release reads {FORMAT}");
        return Err(Error::Incompatible(reason));
    }
    let (codec, mut records, mut length) = (Codec::new(instance), Vec::new(), HEADER);
    while let Some(content) = codec.content(&bytes[length..]) {
        records.push(postcard::from_bytes(content).map_err(|why| undecodable("a record", why))?);
        length += FRAME + content.len();
    }
    // The rest is mostly preallocated zeros, and no record starts with those.
    let end = bytes.iter().rposition(|byte| *byte != 0).unwrap_or(0);
    if records.is_empty() || (length + 1..end).any(|at| codec.content(&bytes[at..]).is_some()) {
        return Err(Error::Corrupt(format!("invalid record at byte {length}")));
    }
    Ok(Contents { codec, records, length })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A file of three records, and where each ends.
    fn file() -> (Vec<u8>, Vec<usize>) {
        let codec = Codec::new(Instance::new(1, 7));
        let (mut bytes, mut ends) = (codec.header(), Vec::new());
        for boot in 1..=3 {
            let meta = Meta { boot, ..Meta::default() };
            bytes =
                codec.record(&Record { meta, snapshot: None, first: 0, entries: vec![] }, bytes);
            ends.push(bytes.len());
        }
        (bytes, ends)
    }

    #[test]
    fn a_torn_last_record_is_dropped() {
        let (bytes, ends) = file();
        for cut in ends[1]..ends[2] {
            let contents = parse(&bytes[..cut]).unwrap();
            assert_eq!((contents.records.len(), contents.length), (2, ends[1]), "cut at {cut}");
        }
    }

    #[test]
    fn damage_before_the_last_record_is_an_error() {
        let (bytes, ends) = file();
        for at in 0..ends[1] {
            let mut damaged = bytes.clone();
            damaged[at] ^= 0x10;
            assert!(matches!(parse(&damaged), Err(Error::Corrupt(_))), "byte {at}");
        }
    }
}
