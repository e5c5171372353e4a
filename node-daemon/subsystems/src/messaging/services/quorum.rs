//! The quorum service: reports whether this node's partition is quorate, and its members.

use std::collections::BTreeMap;

use quorum::{NodeId, RingId};

use crate::messaging::services::fields::{Fields, HEADER, Layout, Malformed};
use crate::messaging::services::{Client, Code, Outputs};

/// The notification model that a quorum client supports.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Model {
    /// The client is notified only of the quorum state, with the sequence number of the ring.
    #[default]
    Verdict,
    /// The client is notified of each ring's members and then of its quorum state, both with the full ring id.
    Members,
}

/// The tracking flags with which a client subscribes to notifications.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Tracking(pub u32);

impl Tracking {
    /// Whether the client wants the current state immediately.
    pub fn now(self) -> bool {
        self.0 & 3 != 0
    }

    /// Whether the client wants a notification of every future change.
    pub fn changes(self) -> bool {
        self.0 & 6 != 0
    }
}

/// A request to the quorum service.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Request {
    /// Query whether the partition is quorate.
    Quorate,
    /// Request a notification now, on each change, or both.
    Track(Tracking),
    /// Unsubscribe from notifications.
    StopTracking,
    /// Query whether a quorum provider is configured. The client may also declare its notification model.
    Kind(Option<Model>),
}

impl Request {
    /// Decodes a request; `None` for an unknown request type.
    ///
    /// # Errors
    /// When the request is truncated or has an invalid field.
    pub fn decode(bytes: &[u8]) -> Result<Option<Request>, Malformed> {
        let fields = Fields(bytes);
        Ok(Some(match fields.u32(0)? {
            0 => Request::Quorate,
            1 => Request::Track(Tracking(fields.u32(16)?)),
            2 => Request::StopTracking,
            3 => Request::Kind(None),
            4 => Request::Kind(Some(match fields.u32(16)? {
                0 => Model::Verdict,
                1 => Model::Members,
                _ => return Ok(None),
            })),
            _ => return Ok(None),
        }))
    }
}

/// The members of a ring, and the nodes that joined or left since the previous ring.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Members {
    /// The ring id; `None` until the first ring has formed.
    pub ring: Option<RingId>,
    /// All nodes of the ring.
    pub members: Vec<NodeId>,
    /// The nodes that joined or restarted since the previous ring.
    pub joined: Vec<NodeId>,
    /// The nodes that left or restarted since the previous ring.
    pub left: Vec<NodeId>,
}

/// The quorum state of a ring.
#[doc(alias = "QuorumState")]
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Verdict {
    /// Whether the ring has quorum.
    pub quorate: bool,
    /// The ring id; `None` until the first ring has formed.
    pub ring: Option<RingId>,
    /// All nodes of the ring.
    pub members: Vec<NodeId>,
}

pub(crate) fn numbers(nodes: &[NodeId]) -> impl Iterator<Item = u32> {
    nodes.iter().map(|node| node.get())
}

pub(crate) fn put_ring(layout: Layout, at: usize, ring: Option<RingId>) -> Layout {
    let Some(ring) = ring else { return layout };
    layout.u32(at, ring.representative.get()).u64(at + 8, ring.sequence)
}

impl Members {
    fn encode(&self) -> Layout {
        let count = self.members.len() + self.joined.len() + self.left.len();
        let layout = put_ring(Layout::new(7, 64 + 4 * count, Code::Ok), 24, self.ring);
        let layout = layout.u32(40, self.members.len() as u32).u32(48, self.joined.len() as u32);
        let lists = [&self.members, &self.joined, &self.left];
        layout
            .u32(56, self.left.len() as u32)
            .numbers(60, lists.into_iter().flat_map(|list| numbers(list)))
    }
}

impl Verdict {
    fn encode(&self, model: Model) -> Layout {
        let (count, quorate) = (self.members.len(), u32::from(self.quorate));
        match model {
            Model::Verdict => {
                let layout = Layout::new(3, 48 + 4 * count, Code::Ok).u32(24, quorate);
                let layout = layout.u64(32, self.ring.map_or(0, |ring| ring.sequence));
                layout.u32(40, count as u32).numbers(44, numbers(&self.members))
            }
            Model::Members => {
                let layout = Layout::new(6, 56 + 4 * count, Code::Ok).u32(24, quorate);
                let layout = put_ring(layout, 32, self.ring).u32(48, count as u32);
                layout.numbers(52, numbers(&self.members))
            }
        }
    }
}

#[derive(Debug, Clone, Copy, Default)]
struct Seat {
    model: Model,
    tracks: bool,
}

/// The clients of the service, and what they are told.
#[derive(Debug, Default)]
pub(crate) struct Quorum {
    seats: BTreeMap<Client, Seat>,
    members: Members,
    verdict: Verdict,
}

impl Quorum {
    pub(crate) fn connect(&mut self, client: Client) {
        self.seats.insert(client, Seat::default());
    }

    pub(crate) fn disconnect(&mut self, client: Client) {
        self.seats.remove(&client);
    }

    pub(crate) fn request(&mut self, client: Client, request: Request, out: &mut Outputs) {
        let Some(seat) = self.seats.get_mut(&client) else { return };
        let answer = match request {
            Request::Quorate => Layout::new(0, 32, Code::Ok).u32(24, self.verdict.quorate.into()),
            Request::Track(tracking) => {
                let again = tracking.changes() && std::mem::replace(&mut seat.tracks, true);
                if tracking.now() {
                    if seat.model == Model::Members {
                        out.event(client, self.members.encode());
                    }
                    out.event(client, self.verdict.encode(seat.model));
                }
                Layout::new(1, HEADER, if again { Code::Exist } else { Code::Ok })
            }
            Request::StopTracking => {
                seat.tracks = false;
                Layout::new(2, HEADER, Code::Ok)
            }
            Request::Kind(model) => {
                seat.model = model.unwrap_or_default();
                let id = if model.is_some() { 5 } else { 4 };
                Layout::new(id, 32, Code::Ok).u32(24, 1)
            }
        };
        out.answer(client, answer);
    }

    /// A ring has been synchronised.
    pub(crate) fn take_members(&mut self, members: Members, out: &mut Outputs) {
        let concerned = |seat: &Seat| seat.tracks && seat.model == Model::Members;
        for (client, _) in self.seats.iter().filter(|(_, seat)| concerned(seat)) {
            out.event(*client, members.encode());
        }
        let (joined, left) = (Vec::new(), Vec::new());
        self.members = Members { joined, left, ..members };
    }

    /// There is a verdict on the ring.
    pub(crate) fn take_verdict(&mut self, verdict: Verdict, out: &mut Outputs) {
        self.verdict = verdict;
        for (client, seat) in self.seats.iter().filter(|(_, seat)| seat.tracks) {
            out.event(*client, self.verdict.encode(seat.model));
        }
    }
}
