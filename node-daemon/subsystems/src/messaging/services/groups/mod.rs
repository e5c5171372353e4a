//! The CPG (closed process group) service. Each connection can be in one group.
//!
//! A request that needs the ring waits while the membership is forming or the send queue is full. The client's next
//! request is not read until then.

mod carriage;
mod iteration;
mod messages;

pub use messages::{Answer, Event, MAX_MEMBERS, Part, Request, Selection};

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bytes::Bytes;
use cpg::group::{ClientId, Message, ProcessId, Refusal};
use cpg::node::Node;
use cpg::{GroupName, Guarantee, Member, NodeId, Time};

use self::carriage::Cargo;
use self::iteration::Iterations;
use crate::messaging::services::{Client, Code, Outputs, Payload};

/// What a client waits for.
#[derive(Debug)]
enum Held {
    /// The ring cannot take this yet.
    Request(Request),
    /// Nor these pieces of a message, after which the answer is due.
    Pieces(VecDeque<Bytes>, Option<Answer>),
}

/// A long message that a client sends in parts.
#[derive(Debug, Clone, Copy)]
struct Sending {
    total: usize,
    sent: usize,
}

/// A client of this service.
#[derive(Debug)]
struct Seat {
    /// Its connection with the groups.
    ring: ClientId,
    process: ProcessId,
    /// From the join to the view that shows it as left.
    joined: bool,
    sending: Option<Sending>,
    /// Members whose long message it hears from the first part on.
    heard: BTreeSet<Member>,
    /// Beginnings of what members have sent as two messages.
    halves: BTreeMap<Member, Bytes>,
    iterations: Iterations,
    held: Option<Held>,
}

/// See the [module](self).
#[derive(Debug, Default)]
pub(crate) struct Groups {
    seats: BTreeMap<Client, Seat>,
    clients: BTreeMap<ClientId, Client>,
    /// Those that wait for the ring.
    waiting: BTreeSet<Client>,
    /// Groups of the daemon itself, which clients neither see nor join.
    hidden: BTreeSet<GroupName>,
}

impl Groups {
    pub(crate) fn new(hidden: impl IntoIterator<Item = GroupName>) -> Groups {
        Groups { hidden: hidden.into_iter().collect(), ..Groups::default() }
    }

    pub(crate) fn connect(
        &mut self,
        client: Client,
        process: u32,
        node: &mut Node,
    ) -> Result<(), Refusal> {
        let process = ProcessId(process);
        let ring = node.connect(process)?;
        let seat = Seat {
            ring,
            process,
            joined: false,
            sending: None,
            heard: BTreeSet::new(),
            halves: BTreeMap::new(),
            iterations: Iterations::default(),
            held: None,
        };
        self.clients.insert(ring, client);
        self.seats.insert(client, seat);
        Ok(())
    }

    pub(crate) fn disconnect(&mut self, client: Client, node: &mut Node, time: Time) {
        self.waiting.remove(&client);
        if let Some(seat) = self.seats.remove(&client)
            && self.clients.remove(&seat.ring).is_some()
        {
            node.close(seat.ring, time);
        }
    }

    /// Whether the client waits for the ring.
    pub(crate) fn is_waiting(&self, client: Client) -> bool {
        self.waiting.contains(&client)
    }

    /// Whether any client waits for the ring.
    pub(crate) fn are_waiting(&self) -> bool {
        !self.waiting.is_empty()
    }

    /// Tries again what waited for the ring.
    pub(crate) fn resume(&mut self, node: &mut Node, time: Time, out: &mut Outputs) {
        for client in std::mem::take(&mut self.waiting) {
            let Some(held) = self.seats.get_mut(&client).and_then(|seat| seat.held.take()) else {
                continue;
            };
            match held {
                Held::Request(request) => self.request(client, request, (node, time), out),
                Held::Pieces(pieces, answer) => {
                    self.send(client, pieces, answer, (node, time), out)
                }
            }
        }
    }

    fn hold(&mut self, client: Client, held: Held) {
        if let Some(seat) = self.seats.get_mut(&client) {
            seat.held = Some(held);
            self.waiting.insert(client);
        }
    }

    pub(crate) fn request(
        &mut self,
        client: Client,
        request: Request,
        (node, time): (&mut Node, Time),
        out: &mut Outputs,
    ) {
        let Some(seat) = self.seats.get_mut(&client) else { return };
        let answer = match request {
            Request::Join { .. } | Request::Leave if !node.is_ready() => {
                return self.hold(client, Held::Request(request));
            }
            Request::Join { ref group, process, wants_ring } => {
                match self.join(client, (group, process, wants_ring), node, time) {
                    Err(Refusal::TryAgain | Refusal::Busy) => {
                        return self.hold(client, Held::Request(request));
                    }
                    Err(refusal) => Answer::Joined(refusal.into()),
                    Ok(code) => Answer::Joined(code),
                }
            }
            Request::Leave => match node.leave(seat.ring, time) {
                Err(Refusal::TryAgain | Refusal::Busy) => {
                    return self.hold(client, Held::Request(request));
                }
                Err(refusal) => Answer::Left(refusal.into()),
                Ok(()) => Answer::Left(Code::Ok),
            },
            Request::Multicast(payload) => {
                let pieces = carriage::message(payload).into();
                return self.send(client, pieces, None, (node, time), out);
            }
            Request::Fragment { total, part, payload } => match seat.part(total, part, &payload) {
                Err(code) => Answer::Fragment(code),
                Ok(()) => {
                    let pieces = carriage::fragment(total, part, payload).into();
                    let answer = Some(Answer::Fragment(Code::Ok));
                    return self.send(client, pieces, answer, (node, time), out);
                }
            },
            Request::Members(group) => {
                let mut members = node.groups().members(&group);
                members.truncate(MAX_MEMBERS);
                Answer::Members(members)
            }
            Request::LocalId => Answer::LocalId(node.id().get()),
            Request::Iterate(selection) => {
                Answer::Iteration(seat.iterations.begin(&selection, node.groups(), &self.hidden))
            }
            Request::Next(number) => Answer::Next(seat.iterations.next(number)),
            Request::EndIteration(number) => Answer::IterationEnded(seat.iterations.end(number)),
            Request::Finalize => {
                if self.clients.remove(&seat.ring).is_some() {
                    node.close(seat.ring, time);
                }
                Answer::Finalized
            }
        };
        out.answer(client, answer.encode());
    }

    fn join(
        &mut self,
        client: Client,
        (group, process, wants_ring): (&GroupName, ProcessId, bool),
        node: &mut Node,
        time: Time,
    ) -> Result<Code, Refusal> {
        let seat = self.seats.get_mut(&client).ok_or(Refusal::NotExist)?;
        if self.hidden.contains(group) {
            return Ok(Code::Access);
        }
        if node.groups().members(group).len() >= MAX_MEMBERS {
            return Ok(Code::NoResources);
        }
        // A process in another namespace has another number there than the system says.
        if process != seat.process && !seat.joined {
            let ring = node.connect(process)?;
            self.clients.remove(&seat.ring);
            node.close(std::mem::replace(&mut seat.ring, ring), time);
            self.clients.insert(ring, client);
            seat.process = process;
        }
        if wants_ring {
            node.tell_ring_after_join(seat.ring)?;
        }
        node.join(seat.ring, group.clone(), time)?;
        seat.joined = true;
        Ok(Code::Ok)
    }

    /// Gives the pieces of a message to the ring, as far as it takes them.
    fn send(
        &mut self,
        client: Client,
        mut pieces: VecDeque<Bytes>,
        answer: Option<Answer>,
        (node, time): (&mut Node, Time),
        out: &mut Outputs,
    ) {
        let Some(seat) = self.seats.get_mut(&client) else { return };
        while let Some(piece) = pieces.front() {
            match node.multicast(seat.ring, Guarantee::Agreed, piece.clone(), time) {
                Ok(()) => drop(pieces.pop_front()),
                Err(Refusal::TryAgain | Refusal::Busy) => {
                    return self.hold(client, Held::Pieces(pieces, answer));
                }
                // Of a whole message nobody hears that it was not sent.
                Err(refusal) => {
                    if answer.is_some() {
                        seat.sending = None;
                        out.answer(client, Answer::Fragment(refusal.into()).encode());
                    }
                    return;
                }
            }
        }
        if let Some(answer) = answer {
            out.answer(client, answer.encode());
        }
    }

    /// Something for a connection with the groups; it is given back if it belongs to no client here.
    pub(crate) fn event(
        &mut self,
        me: NodeId,
        (ring, event): (ClientId, cpg::Event),
        out: &mut Outputs,
    ) -> Option<cpg::Event> {
        let Some(client) = self.clients.get(&ring).copied() else { return Some(event) };
        let seat = self.seats.get_mut(&client)?;
        let event = match event {
            cpg::Event::Message(message) => seat.hear(message),
            cpg::Event::View(view) => {
                seat.sending = None;
                for (member, _) in &view.left {
                    seat.heard.remove(member);
                    seat.halves.remove(member);
                    seat.joined &= *member != Member { node: me, process: seat.process };
                }
                Some(Event::View(view))
            }
            cpg::Event::Ring(ring) => Some(Event::Ring(ring)),
            cpg::Event::Stable(_) => None,
        };
        if let Some(event) = event {
            out.event(client, event.encode());
        }
        None
    }
}

impl Seat {
    /// Whether a part continues what was sent before it.
    fn part(&mut self, total: u32, part: Part, payload: &Payload) -> Result<(), Code> {
        let total = total as usize;
        let before = match (part, self.sending.take()) {
            (Part::First, _) => 0,
            // The membership has changed since: the client begins again.
            (_, None) => return Err(Code::Interrupt),
            (_, Some(sending)) if sending.total == total => sending.sent,
            _ => return Err(Code::InvalidParam),
        };
        // Receivers set aside as much as the whole is said to have.
        let sent = before + payload.len();
        if sent > total || (part == Part::Last && sent < total) {
            return Err(Code::InvalidParam);
        }
        self.sending = (part != Part::Last).then_some(Sending { total, sent });
        Ok(())
    }

    /// What a message of the ring is to the client.
    fn hear(&mut self, message: Message) -> Option<Event> {
        let Message { group, sender, payload, .. } = message;
        let mut cargo = carriage::unload(&payload)?;
        if let Cargo::Rest(rest) = cargo {
            let whole = Bytes::from([self.halves.remove(&sender)?, rest].concat());
            cargo = carriage::unload(&whole)?;
        }
        match cargo {
            Cargo::Message(payload) => Some(Event::Message { group, sender, payload }),
            Cargo::Fragment { total, part, payload } => {
                if part == Part::First {
                    self.heard.insert(sender);
                }
                let known = match part {
                    Part::First | Part::Middle => self.heard.contains(&sender),
                    Part::Last => self.heard.remove(&sender),
                };
                known.then_some(Event::Fragment { group, sender, total, part, payload })
            }
            Cargo::Beginning(half) => {
                self.halves.insert(sender, half);
                None
            }
            Cargo::Rest(_) => None,
        }
    }
}
