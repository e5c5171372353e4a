//! The requests, responses and events of the CPG service.

use bytes::Bytes;
use cluster_ipc::Packet;
use cpg::group::{ChangeReason, ProcessId, RingView, View};
use cpg::{GroupName, Member};

use crate::messaging::services::fields::{Fields, HEADER, Layout, Malformed};
use crate::messaging::services::{Code, Payload};

/// The maximum number of members in each list of an event; client libraries copy them to an array of this size.
pub const MAX_MEMBERS: usize = 128;

/// The position of a fragment in a fragmented message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Part {
    /// The first fragment.
    First = 1,
    /// A middle fragment.
    Middle = 2,
    /// The last fragment.
    Last = 3,
}

impl Part {
    pub(super) fn of(number: u32) -> Option<Part> {
        [Part::First, Part::Middle, Part::Last].into_iter().find(|part| *part as u32 == number)
    }
}

/// Which process groups and members a CPG iteration lists.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Selection {
    /// The names of all groups.
    Names,
    /// The members of one group.
    Group(GroupName),
    /// The members of all groups.
    All,
}

/// A request to the CPG service.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Request {
    /// Join a group, as the member with this process id.
    Join {
        /// The name of the group.
        group: GroupName,
        /// The process id that the client reports.
        process: ProcessId,
        /// Whether the client wants the current ring membership after its first group view.
        wants_ring: bool,
    },
    /// Leave the group that the connection is in.
    Leave,
    /// Multicast a message to the client's process group. This request gets no response.
    Multicast(Payload),
    /// Multicast one fragment of a large message to the client's process group.
    Fragment {
        /// The size of the whole fragmented message, in bytes.
        total: u32,
        /// Whether this is the first, a middle or the last fragment of the message.
        part: Part,
        /// The bytes of this message fragment.
        payload: Payload,
    },
    /// Query the members of a group.
    Members(GroupName),
    /// Query the id of the local node.
    LocalId,
    /// Start an iteration over process groups. The response contains the iteration's handle.
    Iterate(Selection),
    /// Get the next entry of an iteration.
    Next(u64),
    /// End the iteration over process groups that has this handle.
    EndIteration(u64),
    /// The client is disconnecting and wants no further events.
    Finalize,
}

impl Request {
    /// Decodes a request; `None` for an unknown request type.
    ///
    /// # Errors
    /// When the request is truncated or has an invalid field.
    pub fn decode(bytes: Vec<u8>) -> Result<Option<Request>, Malformed> {
        let fields = Fields(&bytes);
        Ok(Some(match fields.u32(0)? {
            0 => Request::Join {
                group: fields.group(16)?,
                process: ProcessId(fields.u32(152)?),
                wants_ring: fields.u32(160)? & 1 != 0,
            },
            1 => Request::Leave,
            2 => {
                let length = fields.u32(32)? as usize;
                Request::Multicast(Payload::within(bytes, 40, length).ok_or(Malformed(32))?)
            }
            3 => Request::Members(fields.group(16)?),
            4 => Request::LocalId,
            5 => Request::Iterate(match fields.u32(152)? {
                1 => Selection::Names,
                2 => Selection::Group(fields.group(16)?),
                3 => Selection::All,
                _ => return Ok(None),
            }),
            6 => Request::Next(fields.u64(16)?),
            7 => Request::EndIteration(fields.u64(16)?),
            8 => Request::Finalize,
            12 => {
                let (total, length) = (fields.u32(32)?, fields.u32(40)? as usize);
                let Some(part) = Part::of(fields.u32(48)?) else { return Ok(None) };
                let payload = Payload::within(bytes, 56, length).ok_or(Malformed(40))?;
                Request::Fragment { total, part, payload }
            }
            _ => return Ok(None),
        }))
    }
}

/// A response of the CPG service.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Answer {
    /// The result of a request to join a process group.
    Joined(Code),
    /// The result of a request to leave a process group.
    Left(Code),
    /// The response to a message fragment.
    Fragment(Code),
    /// The members of a group.
    Members(Vec<Member>),
    /// The id of this node.
    LocalId(u32),
    /// The handle of a newly started iteration over process groups, or an error code.
    Iteration(Result<u64, Code>),
    /// The next entry of an iteration: a group name and one member. The member is `None` if the iteration lists only
    /// group names.
    Next(Result<(GroupName, Option<Member>), Code>),
    /// The result of a request to end an iteration; an error if its handle is unknown.
    IterationEnded(Code),
    /// The response to a client's announcement that it is disconnecting (`cpg_finalize`).
    Finalized,
}

impl Answer {
    /// Encodes the response in the wire format of corosync's CPG library.
    pub fn encode(&self) -> Packet {
        let only = |id, code| Layout::new(id, HEADER, code);
        match self {
            Answer::Joined(code) => only(0, *code),
            Answer::Left(code) => only(1, *code),
            Answer::Fragment(code) => only(18, *code),
            Answer::Members(members) => {
                let layout = Layout::new(3, 32 + 24 * members.len(), Code::Ok);
                put_members(
                    layout.u32(24, members.len() as u32),
                    32,
                    members.iter().map(|m| (*m, 0)),
                )
            }
            Answer::LocalId(id) => Layout::new(7, 32, Code::Ok).u32(24, *id),
            Answer::Iteration(Ok(handle)) => Layout::new(9, 32, Code::Ok).u64(24, *handle),
            Answer::Iteration(Err(code)) => Layout::new(9, 32, *code),
            Answer::Next(Ok((group, member))) => {
                let (node, process) = member.map_or((0, 0), |m| (m.node.get(), m.process.0));
                let layout = Layout::new(10, 168, Code::Ok).group(24, group);
                layout.u32(160, node).u32(164, process)
            }
            Answer::Next(Err(code)) => Layout::new(10, 168, *code),
            Answer::IterationEnded(code) => only(11, *code),
            Answer::Finalized => only(12, Code::Ok),
        }
        .into()
    }
}

fn put_members(layout: Layout, at: usize, members: impl Iterator<Item = (Member, u32)>) -> Layout {
    let put = |layout: Layout, (index, (member, reason)): (usize, (Member, u32))| {
        let at = at + 24 * index;
        layout.u32(at, member.node.get()).u32(at + 8, member.process.0).u32(at + 16, reason)
    };
    members.enumerate().fold(layout, put)
}

/// An event that the CPG service delivers to a member of a process group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Event {
    /// The membership of the client's process group has changed.
    View(View),
    /// A message that was multicast to the client's process group.
    Message {
        /// The name of the process group to which the message was sent.
        group: GroupName,
        /// The group member that sent the message.
        sender: Member,
        /// The message bytes, as the sender multicast them.
        payload: Bytes,
    },
    /// One fragment of a large message that was multicast to the client's process group.
    Fragment {
        /// The name of the process group to which the message was sent.
        group: GroupName,
        /// The group member that sent the message.
        sender: Member,
        /// The size of the whole fragmented message, in bytes.
        total: u32,
        /// Whether this is the first, a middle or the last fragment of the message.
        part: Part,
        /// The bytes of this message fragment.
        payload: Bytes,
    },
    /// The current ring membership, initially and after each change.
    Ring(RingView),
}

impl Event {
    /// Encodes the event in the wire format of corosync's CPG library.
    pub fn encode(self) -> Packet {
        match self {
            Event::View(view) => {
                let changes = |changes: &[(Member, ChangeReason)]| -> Vec<(Member, u32)> {
                    changes
                        .iter()
                        .take(MAX_MEMBERS)
                        .map(|(m, reason)| (*m, *reason as u32))
                        .collect()
                };
                let (left, joined) = (changes(&view.left), changes(&view.joined));
                let members = view.members.iter().take(MAX_MEMBERS).map(|member| (*member, 0));
                let count = members.len();
                let all: Vec<(Member, u32)> =
                    members.chain(left.clone()).chain(joined.clone()).collect();
                let layout = Layout::new(4, 184 + 24 * all.len(), Code::Ok).group(24, &view.group);
                let layout = layout.u32(160, count as u32);
                let layout = layout.u32(168, joined.len() as u32).u32(176, left.len() as u32);
                put_members(layout, 184, all.into_iter()).into()
            }
            Event::Message { group, sender, payload } => {
                let layout = Layout::new(5, 184, Code::Ok).group(24, &group);
                let layout = layout.u32(160, payload.len() as u32);
                layout.u32(168, sender.node.get()).u32(176, sender.process.0).before(payload)
            }
            Event::Fragment { group, sender, total, part, payload } => {
                let layout = Layout::new(17, 200, Code::Ok).group(24, &group).u32(160, total);
                let layout = layout.u32(168, payload.len() as u32).u32(176, sender.node.get());
                layout.u32(184, sender.process.0).u32(192, part as u32).before(payload)
            }
            Event::Ring(RingView { ring, nodes }) => {
                let nodes: Vec<u32> =
                    nodes.iter().take(MAX_MEMBERS).map(|node| node.get()).collect();
                let layout = Layout::new(13, 48 + 4 * nodes.len(), Code::Ok);
                let layout = layout.u32(24, ring.representative.get()).u64(32, ring.sequence);
                layout.u32(40, nodes.len() as u32).numbers(44, nodes).into()
            }
        }
    }
}
