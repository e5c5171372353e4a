//! The votequorum service: vote counts and the quorum device.

use std::collections::BTreeMap;

use quorum::status::{NodeStatus, Status};
use quorum::votes::{DeviceRequest, NodeState, Request as VotesRequest};
use quorum::{NodeId, RingId};

use crate::messaging::services::fields::{Fields, HEADER, Layout, Malformed};
use crate::messaging::services::quorum::{Members, Tracking, Verdict, numbers, put_ring};
use crate::messaging::services::{Client, Code, Order, Outputs};

/// Bytes for the name of a quorum device.
const NAME: usize = 255;

/// A request to the votequorum service.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Request {
    /// Query the vote information of a node; `None` for the local node.
    Info(Option<NodeId>),
    /// Subscribe to changes; the context value is echoed in every event.
    Track(Tracking, u64),
    /// Unsubscribe from changes.
    StopTracking,
    /// A request that changes votes or the quorum device, which is passed on to the daemon's quorum service.
    Ask(VotesRequest),
}

impl Request {
    /// Decodes a request; `None` for an unknown request type.
    ///
    /// # Errors
    /// When the request is truncated or has an invalid field.
    pub fn decode(bytes: &[u8]) -> Result<Option<Request>, Malformed> {
        let fields = Fields(bytes);
        let name = |at| fields.text(at, NAME).map(str::to_owned);
        let device = |request| Request::Ask(VotesRequest::Device(request));
        Ok(Some(match fields.u32(0)? {
            0 => Request::Info(NodeId::new(fields.u32(16)?)),
            1 => Request::Ask(VotesRequest::SetExpected(fields.u32(16)?)),
            2 => {
                let (votes, node) = (fields.u32(16)?, NodeId::new(fields.u32(20)?));
                Request::Ask(VotesRequest::SetVotes { node, votes })
            }
            3 => Request::Track(Tracking(fields.u32(24)?), fields.u64(16)?),
            4 => Request::StopTracking,
            5 => device(DeviceRequest::Register { name: name(16)? }),
            6 => device(DeviceRequest::Unregister { name: name(16)? }),
            7 => device(DeviceRequest::Rename { old: name(16)?, new: name(16 + NAME)? }),
            8 => {
                let representative = NodeId::new(fields.u32(280)?).ok_or(Malformed(280))?;
                let ring = RingId { sequence: fields.u64(288)?, representative };
                device(DeviceRequest::Poll { name: name(16)?, cast: fields.u32(272)? != 0, ring })
            }
            9 => {
                device(DeviceRequest::MasterWins { name: name(16)?, allow: fields.u32(272)? != 0 })
            }
            _ => return Ok(None),
        }))
    }
}

/// The answer to requests that have no other.
fn status(code: Code) -> Layout {
    Layout::new(0, HEADER, code)
}

fn info(votes: &Status, node: &NodeStatus) -> Layout {
    let flags = [
        (votes.flags.two_node, 1),
        (votes.flags.quorate, 2),
        (votes.flags.wait_for_all, 4),
        (votes.flags.last_man_standing, 8),
        (votes.flags.auto_tie_breaker, 16),
        (votes.flags.allow_downscale, 32),
        (node.device.registered, 64),
        (node.device.alive, 128),
        (node.device.casts, 256),
        (node.device.master_wins, 512),
    ];
    let flags = flags.into_iter().filter(|(set, _)| *set).map(|(_, bit)| bit).sum();
    // The device counts where the node that is asked about has its votes.
    let device = votes.device.as_ref().map_or(0, |device| device.votes);
    let own = votes.nodes.iter().find(|other| other.id == votes.me);
    let cast = |node: &NodeStatus| if node.device.casts { device } else { 0 };
    let total = votes.total - own.map_or(0, cast).min(votes.total) + cast(node);
    let name = votes.device.as_ref().map_or("", |device| device.name.as_str());
    let values = [
        node.id.get(),
        node.state.number(),
        node.votes,
        votes.expected,
        votes.expected,
        total,
        votes.quorum,
        flags,
        device,
    ];
    Layout::new(1, 320, Code::Ok).numbers(24, values).text(60, NAME, name)
}

/// The clients of the service, and what they are told.
#[derive(Debug, Default)]
pub(crate) struct Votes {
    /// The numbers of those that track.
    seats: BTreeMap<Client, Option<u64>>,
    members: Members,
    verdict: Verdict,
    nodes: Vec<(u32, NodeState)>,
}

impl Votes {
    pub(crate) fn connect(&mut self, client: Client) {
        self.seats.insert(client, None);
    }

    pub(crate) fn disconnect(&mut self, client: Client) {
        self.seats.remove(&client);
    }

    pub(crate) fn request(
        &mut self,
        client: Client,
        request: Request,
        votes: Option<&Status>,
        out: &mut Outputs,
    ) {
        let Some(seat) = self.seats.get_mut(&client) else { return };
        let answer = match request {
            Request::Info(node) => {
                let known = votes.and_then(|votes| {
                    let wanted = node.unwrap_or(votes.me);
                    Some((votes, votes.nodes.iter().find(|node| node.id == wanted)?))
                });
                known.map_or_else(
                    || Layout::new(1, 320, Code::NotExist),
                    |(votes, node)| info(votes, node),
                )
            }
            Request::Track(tracking, context) => {
                let again = tracking.changes() && seat.replace(context).is_some();
                if tracking.now() {
                    out.event(client, self.list(context));
                    out.event(client, self.judgement(context));
                }
                status(if again { Code::Exist } else { Code::Ok })
            }
            Request::StopTracking => status(seat.take().map_or(Code::NotExist, |_| Code::Ok)),
            Request::Ask(request) => return out.order(client, Order::Votes(request)),
        };
        out.answer(client, answer);
    }

    /// The votes have decided on a request.
    pub(crate) fn answer(client: Client, code: Code, out: &mut Outputs) {
        out.answer(client, status(code));
    }

    fn list(&self, context: u64) -> Layout {
        let members = &self.members.members;
        let layout = Layout::new(5, 56 + 4 * members.len(), Code::Ok).u64(24, context);
        let layout = put_ring(layout, 32, self.members.ring).u32(48, members.len() as u32);
        layout.numbers(56, numbers(members))
    }

    fn judgement(&self, context: u64) -> Layout {
        let layout = Layout::new(3, 48 + 8 * self.nodes.len(), Code::Ok);
        let layout = layout.u32(24, self.verdict.quorate.into()).u64(32, context);
        let pairs = self.nodes.iter().flat_map(|(node, state)| [*node, state.number()]);
        layout.u32(40, self.nodes.len() as u32).numbers(48, pairs)
    }

    fn tracking(&self) -> impl Iterator<Item = (Client, u64)> {
        self.seats.iter().filter_map(|(client, context)| Some((*client, (*context)?)))
    }

    /// A ring has been synchronised.
    pub(crate) fn take_members(&mut self, members: Members, out: &mut Outputs) {
        self.members = members;
        for (client, context) in self.tracking() {
            out.event(client, self.list(context));
        }
    }

    /// There is a verdict on the ring; `nodes` are all that were ever seen.
    pub(crate) fn take_verdict(
        &mut self,
        verdict: Verdict,
        nodes: Vec<(u32, NodeState)>,
        out: &mut Outputs,
    ) {
        (self.verdict, self.nodes) = (verdict, nodes);
        for (client, context) in self.tracking() {
            out.event(client, self.judgement(context));
        }
    }

    /// The votes of the complete cluster are another number.
    pub(crate) fn take_expected(&self, expected: u32, out: &mut Outputs) {
        for (client, context) in self.tracking() {
            out.event(client, Layout::new(4, 40, Code::Ok).u64(24, context).u32(32, expected));
        }
    }
}
