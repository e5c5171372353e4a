//! This node's record of events. It lives here because messaging knows the ring's order, and outlives the crash of
//! every other subsystem.

use std::time::Duration;

use bytes::Bytes;
use cluster_incident::event::{DEVICE_LINK, Entry, Event, Position, Ring, RingId};
use cluster_incident::exchange::{self, Absence, Cursor, Message, Page};
use cluster_incident::journal::Journal;
use cluster_incident::millis;
use cluster_incident::ring_watch::{RingWatch, Sample};
use cluster_messages::{NodeId, NodeName, Now, SubsystemId, ToObserver};
use cluster_types::log;
use cpg::node::Node;
use cpg::protocol::{Configuration, ConfigurationKind};

use super::{Messaging, TENURES};

/// Queries travel in the group of tenures. Their first byte differs from that of
/// the group's other messages. The addressee's id and the message follow.
const MARK: u8 = 0xe0;
const _: () = assert!(MARK != super::reloading::MARK);

#[derive(Default)]
pub(super) struct Recorder {
    journal: Journal,
    run: u32,
    serial: u64,
    /// Events that wait for the next look at the ring, which gives them a time and a position.
    pending: Vec<Event>,
    watch: RingWatch,
    position: Position,
    uptime: Duration,
    /// The wall clock minus `uptime`.
    wall_offset: Duration,
    /// The nodes that the ring being installed has lost.
    left: Vec<cpg::NodeId>,
    /// The ring and quorum state that were recorded last.
    quorum: (u64, bool),
    /// Whether the quorum device votes; `None` until its first vote.
    has_device_vote: Option<bool>,
    /// The pages of other nodes; `None` unless the driver polls for them.
    pages: Option<Vec<Page>>,
}

impl Recorder {
    pub fn set_wall_clock(&mut self, now: Now) {
        self.wall_offset = now.wall.saturating_sub(now.elapsed);
    }
}

fn ring_id(ring: cpg::identity::RingId) -> RingId {
    RingId { sequence: ring.sequence, representative: ring.representative.get() }
}

impl Messaging {
    /// Continues a stored record. `run` must differ between starts; see [`Event::Started`] for `same_boot`.
    #[must_use]
    pub fn with_journal(mut self, journal: Journal, run: u32, same_boot: bool) -> Messaging {
        self.recorder = Recorder { journal, run, ..Recorder::default() };
        self.record(Event::Started { same_boot });
        self
    }

    /// Adds an event to the record at the next [`Messaging::watch_ring`].
    pub fn record(&mut self, event: Event) {
        if matches!(event, Event::Link { .. } | Event::SubsystemExited { .. }) {
            self.recorder.watch.disturb();
        }
        self.recorder.pending.push(event);
    }

    /// To be called whenever the ring protocol has run. [`Messaging::look`] includes it.
    pub fn watch_ring(&mut self, node: &Node, time: cpg::Time) {
        let before = self.recorder.has_device_vote;
        let vote = self
            .device
            .as_ref()
            .map(|device| device.casts)
            .filter(|casts| *casts || before.is_some());
        self.recorder.has_device_vote = vote;
        if let Some(up) = vote.filter(|up| before == Some(!up)) {
            self.record(Event::Link {
                peer: "the quorum device".to_owned(),
                link: DEVICE_LINK,
                up,
                working: 1,
            });
        }
        let (protocol, recorder) = (node.protocol(), &mut self.recorder);
        let since_start = |time: cpg::Time| time.since(cpg::Time::ZERO);
        let ring = protocol.ring().zip(protocol.token_deadline());
        let sample = Sample {
            now: since_start(time),
            token: protocol.configuration().timing.token,
            ring: ring.map(|((ring, _), deadline)| (ring.sequence, since_start(deadline))),
            due: node.poll_timeout().map(since_start),
        };
        recorder.uptime = sample.now;
        recorder.watch.sample(sample, &mut recorder.pending);
        if recorder.pending.is_empty() {
            return;
        }
        let ordering = protocol.ordering_state();
        if let Some(state) = ordering.filter(|state| ring_id(state.ring) == recorder.position.ring)
        {
            recorder.position.packet = state.delivered;
        }
        self.append_pending();
    }

    /// Events from before the first ring wait for it.
    fn append_pending(&mut self) {
        if self.recorder.position == Position::default() {
            return;
        }
        let name = self.name_of(self.me.get());
        let recorder = &mut self.recorder;
        let (uptime_ms, wall_ms) =
            (millis(recorder.uptime), millis(recorder.uptime + recorder.wall_offset));
        for event in recorder.pending.drain(..) {
            recorder.serial += 1;
            let (node, run, serial, position) =
                (name.clone(), recorder.run, recorder.serial, recorder.position);
            recorder.journal.append(&Entry {
                node,
                run,
                serial,
                position,
                uptime_ms,
                wall_ms,
                event,
            });
        }
    }

    pub(super) fn record_ring(&mut self, configuration: &Configuration) {
        if configuration.kind == ConfigurationKind::Transitional {
            self.recorder.left.clone_from(&configuration.left);
            return;
        }
        self.append_pending();
        let left = std::mem::take(&mut self.recorder.left);
        let has_same_members = left.is_empty() && configuration.joined.is_empty();
        let (silence, token) = self.recorder.watch.ring_installed(has_same_members);
        let names =
            |nodes: &[cpg::NodeId]| nodes.iter().map(|node| self.name_of(node.get())).collect();
        let ring = Ring {
            previous: self.recorder.position.ring,
            members: names(&configuration.members),
            left: names(&left),
            silence_ms: millis(silence),
            token_ms: millis(token),
        };
        self.recorder.position = Position { ring: ring_id(configuration.ring), packet: 0 };
        self.record(Event::Ring(ring));
        self.append_pending();
    }

    /// Follows a change of `self.membership`.
    pub(super) fn record_quorum(&mut self) {
        let (sequence, quorate) = (self.membership.sequence, self.membership.quorate);
        if self.membership.settled && self.recorder.quorum != (sequence, quorate) {
            self.recorder.quorum = (sequence, quorate);
            let members =
                self.membership.members.iter().map(|node| self.name_of(node.get())).collect();
            self.record(Event::Quorum { quorate, members });
        }
    }

    pub(super) fn record_exit(&mut self, subsystem_id: SubsystemId) {
        if !matches!(
            subsystem_id,
            SubsystemId::Observer | SubsystemId::Supervisor | SubsystemId::Watchdog
        ) {
            self.record(Event::SubsystemExited { subsystem: subsystem_id.name().to_owned() });
        }
    }

    /// Takes a message from a subsystem or a command on this node.
    pub(super) fn local_events_message(&mut self, message: Message) {
        if let Message::Record(event) = message {
            self.record(event);
        } else if let Some(answer) = self.query_events(&message) {
            self.notify(ToObserver::Events(Box::new(answer)));
        }
    }

    /// A page of another node comes later, from [`Messaging::poll_page`].
    pub(super) fn query_events(&mut self, query: &Message) -> Option<Message> {
        match *query {
            Message::ListNodes => {
                let state = |&NodeName { id, ref name }| {
                    (exchange::Node { id, name: name.clone() }, self.absence_of(id))
                };
                return Some(Message::Nodes(self.configured.iter().map(state).collect()));
            }
            Message::Read(cursor) if cursor.node == self.me => return Some(self.page(cursor)),
            Message::Read(cursor) => self.send_events_message(cursor.node, query),
            Message::Record(_) | Message::Nodes(_) | Message::Page(_) => {
                log::warn!("messaging: ignoring an invalid message about events")
            }
        }
        None
    }

    pub(super) fn poll_page(&mut self) -> Option<Page> {
        self.recorder.pages.get_or_insert_default().pop()
    }

    fn absence_of(&self, node: NodeId) -> Option<Absence> {
        let is_member = node == self.me || self.membership.members.contains(&node);
        (!is_member).then_some(Absence::NotAMember)
    }

    fn page(&self, cursor: Cursor) -> Message {
        let Recorder { journal, run, uptime, .. } = &self.recorder;
        let (lines, next) = journal.page(cursor.stream, cursor.line);
        Message::Page(Page { cursor, lines, next, run: *run, uptime_ms: millis(*uptime) })
    }

    fn send_events_message(&mut self, to: NodeId, message: &Message) {
        let bytes = [&[MARK][..], &to.get().to_be_bytes(), &message.encode()].concat();
        // Otherwise the command times out, and says so.
        if self.waiting.has_room(bytes.len()) {
            self.waiting.push(TENURES, vec![Bytes::from(bytes)]);
        }
    }

    /// Takes a message of the group of tenures if it is about events, and returns whether it was.
    pub(super) fn ring_events_message(&mut self, from: NodeId, payload: &[u8]) -> bool {
        let Some(addressed) = payload.strip_prefix(&[MARK]) else { return false };
        match addressed.strip_prefix(&self.me.get().to_be_bytes()).and_then(Message::decode) {
            Some(Message::Read(cursor)) => self.send_events_message(from, &self.page(cursor)),
            Some(Message::Page(page)) => {
                self.recorder.pages.iter_mut().for_each(|pages| pages.push(page.clone()));
                self.notify(ToObserver::Events(Box::new(Message::Page(page))));
            }
            _ => {}
        }
        true
    }
}
