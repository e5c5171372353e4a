//! Extracts the snapshot and the later commands from a log of `cluster-member`, format 1. That crate's
//! `durable::storage::format` describes the framing. The content is postcard, so unused fields keep their places.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use serde::Deserialize;

use super::Error;

pub(super) const MAGIC: &[u8] = b"USTDYLOG";
const HEADER: usize = 24;
const FRAME: usize = 16;

/// The identity of one state directory.
type Instance = u64;
/// The requested nodes, and the members with whether they vote.
type Roster =
    (BTreeMap<u32, (SocketAddr, Option<Instance>)>, BTreeMap<Instance, (SocketAddr, bool)>);
/// Each member's start counter, and its last applied request.
type Sessions = BTreeMap<Instance, (u64, u64)>;

#[derive(Clone, Copy, Default, Deserialize)]
pub(super) struct Position {
    pub index: u64,
    pub term: u64,
}

#[derive(Deserialize)]
struct Head {
    /// The cluster, start counter, term and vote.
    _node: (Option<u64>, u64, u64, u64),
    commit: u64,
    snapshot: Option<(Position, usize)>,
}

#[derive(Deserialize)]
struct Entry<'b> {
    term: u64,
    is_step: bool,
    content: &'b [u8],
}

#[derive(Deserialize)]
enum Step {
    AddLearner(Instance, SocketAddr),
    Promote { _instance: Instance },
    Remove(Instance),
}

#[derive(Deserialize)]
struct Batch<'b> {
    from: Instance,
    boot: u64,
    floor: u64,
    first: u64,
    #[serde(borrow)]
    operations: Vec<Operation<'b>>,
}

#[derive(Deserialize)]
enum Operation<'b> {
    Command(&'b [u8]),
    Change { _change: Change },
}

#[derive(Deserialize)]
#[expect(dead_code, reason = "only decoded to find the next operation")]
enum Change {
    Add(u32, SocketAddr),
    Replace(u32, SocketAddr),
    Remove(u32),
    CancelReplacement(u32),
    Move(Instance, SocketAddr),
}

pub(super) struct Command<'b> {
    pub bytes: &'b [u8],
    pub is_committed: bool,
}

pub(super) struct Log<'b> {
    pub state: &'b [u8],
    /// Each once, although a sender may have repeated it.
    pub commands: Vec<Command<'b>>,
    pub end: Position,
    pub is_torn: bool,
}

fn decode<'b, T: Deserialize<'b>>(bytes: &'b [u8]) -> Result<(T, &'b [u8]), Error> {
    postcard::take_from_bytes(bytes).map_err(|error| Error::Damaged(error.to_string()))
}

fn checksum(salt: u32, bytes: &[u8]) -> [u8; 4] {
    let mut hasher = crc32fast::Hasher::new_with_initial(salt);
    hasher.update(bytes);
    hasher.finalize().to_le_bytes()
}

/// The content of the record with which `bytes` start, if it is intact.
fn record(salt: u32, bytes: &[u8]) -> Option<&[u8]> {
    let (frame, rest) = bytes.split_first_chunk::<FRAME>()?;
    let length = u64::from_le_bytes(*frame.first_chunk()?);
    if length == 0 || frame[8..12] != checksum(salt, &frame[..8]) {
        return None;
    }
    rest.get(..length.try_into().ok()?).filter(|content| frame[12..] == checksum(salt, content))
}

/// The length that the log is known to have had, by the file `synced`.
fn synced_length(log: &[u8], synced: &[u8]) -> Option<u64> {
    let (length, sum) = synced.split_first_chunk()?;
    let salt = crc32fast::hash(log.get(..HEADER + FRAME)?);
    (sum == checksum(salt, length)).then_some(u64::from_le_bytes(*length))
}

impl<'b> Log<'b> {
    pub fn parse(bytes: &'b [u8], synced: &[u8]) -> Result<Log<'b>, Error> {
        let damaged = |text: &str| Error::Damaged(text.to_owned());
        let (header, mut rest) =
            bytes.split_first_chunk::<HEADER>().ok_or_else(|| damaged("it has no header"))?;
        let salt = crc32fast::hash(&header[..20]);
        if header[20..] != salt.to_le_bytes() {
            return Err(damaged("its header is invalid"));
        }
        if header[8..12] != 1_u32.to_le_bytes() {
            return Err(Error::OtherProgram("it has a later format".to_owned()));
        }
        let (mut start, mut snapshot, mut commit) = (Position::default(), &[][..], u64::MAX);
        let mut entries = Vec::new();
        while let Some(content) = record(salt, rest) {
            rest = &rest[FRAME + content.len()..];
            let (head, mut content) = decode::<Head>(content)?;
            if let Some((position, size)) = head.snapshot {
                let parts = content.split_at_checked(size);
                (snapshot, content) = parts.ok_or_else(|| damaged("its snapshot is truncated"))?;
                start = position;
            }
            commit = head.commit;
            let ((first, new), _) = decode::<(u64, Vec<Entry>)>(content)?;
            if !new.is_empty() {
                // A later leader's entries replace those that were never committed.
                let kept = first.checked_sub(start.index).and_then(|count| count.checked_sub(1));
                let kept = kept.filter(|count| *count <= entries.len() as u64);
                entries.truncate(kept.ok_or_else(|| damaged("entries are missing"))? as usize);
                entries.extend(new);
            }
        }
        let (length, is_torn) = (bytes.len() - rest.len(), rest.iter().any(|byte| *byte != 0));
        let index = start.index.saturating_add(entries.len() as u64);
        if commit > index
            || synced_length(bytes, synced).is_some_and(|synced| synced > length as u64)
            || is_torn && (1..rest.len()).any(|at| record(salt, &rest[at..]).is_some())
        {
            return Err(Error::Damaged(format!("it is unreadable from byte {length} on")));
        }
        if index == 0 {
            return Err(Error::NeverJoined);
        }
        let end = Position { index, term: entries.last().map_or(start.term, |entry| entry.term) };
        let ((roster, sessions), state) = decode(snapshot)?;
        let commands = commands(roster, sessions, &entries, commit.saturating_sub(start.index))?;
        Ok(Log { state, commands, end, is_torn })
    }
}

/// The commands that `cluster-member` applies: those of members, in the sequence of each sender.
fn commands<'b>(
    (_, mut members): Roster,
    mut sessions: Sessions,
    entries: &[Entry<'b>],
    committed: u64,
) -> Result<Vec<Command<'b>>, Error> {
    let mut commands = Vec::new();
    for (entry, at) in entries.iter().zip(0..).filter(|(entry, _)| !entry.content.is_empty()) {
        if entry.is_step {
            match decode(entry.content)?.0 {
                Step::AddLearner(instance, address) => {
                    _ = members.insert(instance, (address, false))
                }
                Step::Promote { .. } => {}
                Step::Remove(instance) => _ = members.remove(&instance),
            }
            continue;
        }
        let (batch, _) = decode::<Batch>(entry.content)?;
        let (boot, last) = sessions.entry(batch.from).or_default();
        if !members.contains_key(&batch.from) || batch.boot < *boot {
            continue;
        }
        if batch.boot > *boot {
            (*boot, *last) = (batch.boot, 0);
        }
        for (operation, number) in batch.operations.into_iter().zip(batch.first..u64::MAX) {
            if number == batch.floor.max(last.saturating_add(1)) {
                *last = number;
                if let Operation::Command(bytes) = operation {
                    commands.push(Command { bytes, is_committed: at < committed });
                }
            }
        }
    }
    Ok(commands)
}
