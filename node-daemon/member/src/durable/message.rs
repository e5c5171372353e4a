//! Messages between nodes, and the entries of the log. Both are postcard, so fields and variants keep their order.

use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use raft::eraftpb::{self, EntryType, MessageType};
use serde::{Deserialize, Serialize};

use super::roster::{Change, Instance, Roster};
use crate::cluster::Address;

/// Drawn when a cluster is created. It separates clusters that share a key.
pub(super) type ClusterId = u64;

pub(super) fn to_bytes(value: &impl Serialize) -> Vec<u8> {
    postcard::to_vec(value).expect("our own types are serializable")
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Message {
    /// The id of the sender's cluster; `None` if its state directory belongs to no cluster yet.
    pub cluster: Option<ClusterId>,
    pub body: Body,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Body {
    Hello(Hello),
    Raft(RaftMessage),
    /// An encoded [`Batch`] for the leader to append.
    Propose(Bytes),
    /// `sent` is on the leader's clock.
    LeaseRequest {
        term: u64,
        sent: Duration,
    },
    /// The sender votes for nobody until `duration` after it received the request.
    LeaseGrant {
        term: u64,
        sent: Duration,
        duration: Duration,
    },
    /// `term` is the leader's.
    Piece {
        term: u64,
        transfer: u64,
        number: u64,
        piece: Piece,
    },
    PiecesReceived {
        transfer: u64,
        count: u64,
    },
}

/// Each lane has its own connection, so that heartbeats, leases and votes never wait behind data.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Lane {
    Control,
    Data,
}

impl Body {
    pub fn lane(&self) -> Lane {
        use MessageType::{MsgAppend, MsgAppendResponse, MsgSnapshot};
        match self {
            Body::Propose(_) | Body::Piece { .. } => Lane::Data,
            // The response carries TCP's acknowledgement of the append, which saves a packet.
            Body::Raft(message)
                if matches!(message.kind(), Some(MsgAppend | MsgAppendResponse | MsgSnapshot)) =>
            {
                Lane::Data
            }
            _ => Lane::Control,
        }
    }
}

/// An image travels as a start, its parts and an end.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Piece {
    /// With the position of the image's snapshot.
    Start(Position),
    Part(Part),
    /// With the membership after the image's last entry.
    End(Roster),
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Part {
    Snapshot(Bytes),
    Entries(Vec<Entry>),
}

/// Sent to all connected nodes at each heartbeat, members or not.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Hello {
    /// The ids and addresses of the nodes that the sender was configured with at startup, by ascending id.
    pub listed: Vec<(u32, SocketAddr)>,
    pub applied: u64,
    /// The cluster members as of the sender's last applied log entry (`applied`).
    pub members: Vec<Instance>,
    /// The node list as configured, with host names.
    pub configured: Vec<(u32, Address)>,
    /// The position of the backup that the sender was opened with.
    pub backup: Option<Position>,
    /// Whether the sender is ready to run a singleton task.
    pub offers_task: bool,
}

impl Hello {
    /// Whether a message starts as a greeting. That of a release which is too old lacks the last fields.
    pub fn is_start_of(message: &[u8]) -> bool {
        matches!(postcard::from_bytes::<(Option<ClusterId>, u32)>(message), Ok((_, 0)))
    }
}

/// The content of a normal log entry: consecutive requests of one process.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Batch {
    pub from: Instance,
    /// The sender's start counter: the number of times it has opened its state directory.
    pub boot: u64,
    /// The sequence number of the sender's oldest pending request; it no longer waits for any lower number.
    pub floor: u64,
    /// The sender's sequence number for the first operation in this batch.
    pub first: u64,
    pub operations: Vec<Operation>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) enum Operation {
    /// The user's command as CBOR.
    Command(Bytes),
    Change(Change),
}

/// A log entry. Its index follows from its position.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Entry {
    pub term: u64,
    /// The content is a `Step`. Otherwise it is a [`Batch`], or empty at the start of a term.
    pub is_step: bool,
    pub content: Bytes,
}

impl From<&eraftpb::Entry> for Entry {
    fn from(entry: &eraftpb::Entry) -> Entry {
        let is_step = entry.entry_type == EntryType::EntryConfChange;
        let content = if is_step { &entry.context } else { &entry.data };
        Entry { term: entry.term, is_step, content: content.clone() }
    }
}

impl Entry {
    pub fn at(self, index: u64) -> eraftpb::Entry {
        let entry = eraftpb::Entry { term: self.term, index, ..Default::default() };
        if self.is_step {
            let entry_type = EntryType::EntryConfChange;
            eraftpb::Entry { entry_type, context: self.content, ..entry }
        } else {
            eraftpb::Entry { data: self.content, ..entry }
        }
    }
}

/// Identifies a log entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub(super) struct Position {
    pub index: u64,
    pub term: u64,
}

/// The Raft messages that travel. The position is the code on the wire.
const KINDS: [MessageType; 12] = [
    MessageType::MsgAppend,
    MessageType::MsgAppendResponse,
    MessageType::MsgRequestPreVote,
    MessageType::MsgRequestPreVoteResponse,
    MessageType::MsgRequestVote,
    MessageType::MsgRequestVoteResponse,
    MessageType::MsgSnapshot,
    MessageType::MsgHeartbeat,
    MessageType::MsgHeartbeatResponse,
    MessageType::MsgTimeoutNow,
    MessageType::MsgReadIndex,
    MessageType::MsgReadIndexResp,
];

/// Our own form of a Raft message, so that no format depends on the library and no input reaches its protobuf parser.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct RaftMessage {
    kind: u8,
    term: u64,
    log_term: u64,
    index: u64,
    commit: u64,
    commit_term: u64,
    reject: bool,
    reject_hint: u64,
    context: Bytes,
    entries: Vec<Entry>,
    /// Always `None`. It keeps its byte on the wire.
    reserved: Option<()>,
}

impl RaftMessage {
    fn kind(&self) -> Option<MessageType> {
        KINDS.get(usize::from(self.kind)).copied()
    }

    /// Converts a message of the `raft` crate to the wire form. Snapshots travel as [`Piece`]s.
    pub fn new(message: &eraftpb::Message) -> Option<RaftMessage> {
        Some(RaftMessage {
            kind: KINDS.iter().position(|kind| *kind == message.msg_type)? as u8,
            term: message.term,
            log_term: message.log_term,
            index: message.index,
            commit: message.commit,
            commit_term: message.commit_term,
            reject: message.reject,
            reject_hint: message.reject_hint,
            context: message.context.clone(),
            entries: message.entries.iter().map(Entry::from).collect(),
            reserved: None,
        })
    }

    /// Converts the wire form back to a message of the `raft` crate; `None` if it is malformed.
    pub fn into_raft(self, from: Instance, to: Instance) -> Option<eraftpb::Message> {
        let msg_type = self.kind()?;
        if msg_type == MessageType::MsgSnapshot
            || msg_type == MessageType::MsgReadIndex && self.entries.is_empty()
        {
            return None;
        }
        let last = self.index.checked_add(self.entries.len() as u64)?;
        let indices = (self.index..last).map(|before| before + 1);
        Some(eraftpb::Message {
            msg_type,
            from: from.0,
            to: to.0,
            term: self.term,
            log_term: self.log_term,
            index: self.index,
            commit: self.commit,
            commit_term: self.commit_term,
            reject: self.reject,
            reject_hint: self.reject_hint,
            context: self.context,
            entries: self.entries.into_iter().zip(indices).map(|(one, at)| one.at(at)).collect(),
            ..Default::default()
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `raft` parses protobuf only in proposals. The exception for RUSTSEC-2024-0437 rests on this.
    #[test]
    fn no_raft_proposal_is_accepted_from_the_network() {
        assert!(!KINDS.contains(&MessageType::MsgPropose));
    }

    #[test]
    fn a_shorter_greeting_is_distinguished_from_an_unknown_message() {
        let (listed, members, configured) = Default::default();
        let hello =
            Hello { listed, applied: 1, members, configured, backup: None, offers_task: false };
        let whole = to_bytes(&Message { cluster: None, body: Body::Hello(hello) });
        let shorter = &whole[..whole.len() - 1];
        assert!(postcard::from_bytes::<Message>(shorter).is_err() && Hello::is_start_of(shorter));
        assert!(!Hello::is_start_of(&to_bytes(&(None::<ClusterId>, 99u32))));
    }
}
