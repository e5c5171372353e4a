//! Sends an image of the state to a node whose next entries have been compacted, from disk to disk.
//!
//! The image travels in numbered pieces, and a transfer continues after a lost connection. Raft on the receiver sees one
//! snapshot when the last piece has arrived.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use bytes::Bytes;
use raft::eraftpb::{self, MessageType};
use raft::{ProgressState, SnapshotStatus};

use super::{Core, Lane, Network};
use crate::durable::message::{Body, Piece, Position};
use crate::durable::roster::{Instance, Roster};
use crate::durable::storage::{Draft, Image, RECEIVED};
use crate::durable::{Error, StateMachine};

/// Bytes that may be unacknowledged.
const WINDOW: usize = 2 << 20;
/// Failure timeouts without progress after which pieces are sent again, and after which a transfer is abandoned.
const REPEAT_AFTER: u32 = 2;
const ABANDON_AFTER: u32 = 60;

#[derive(Default)]
pub(super) struct Transfers {
    outgoing: BTreeMap<Instance, Outgoing>,
    incoming: Option<Incoming>,
    /// The image of the snapshot that Raft has accepted, until it is installed.
    accepted: Option<Draft>,
}

struct Outgoing {
    id: u64,
    term: u64,
    image: Image,
    /// Until the last piece is sent.
    roster: Option<Roster>,
    acknowledged: u64,
    unacknowledged: VecDeque<Bytes>,
    progressed_at: Duration,
    repeated_at: Duration,
}

struct Incoming {
    id: u64,
    received: u64,
    received_at: Duration,
    /// `None` after the last piece, whose acknowledgement may have to be repeated.
    draft: Option<Draft>,
}

impl Outgoing {
    fn next_piece(&mut self) -> Result<Option<Body>, Error> {
        let number = self.acknowledged + self.unacknowledged.len() as u64;
        let piece = if number == 0 {
            Some(Piece::Start(self.image.start))
        } else {
            self.image.read()?.map(Piece::Part).or_else(|| self.roster.take().map(Piece::End))
        };
        Ok(piece.map(|piece| Body::Piece { term: self.term, transfer: self.id, number, piece }))
    }
}

impl<S: StateMachine> Core<S> {
    /// Starts, continues and ends transfers to the members for which Raft wants a snapshot.
    pub(super) fn send_images(&mut self, network: &mut impl Network) -> Result<(), Error> {
        let mut running = std::mem::take(&mut self.transfers.outgoing);
        if !self.is_leader() {
            return Ok(());
        }
        let waits = |member: &Instance| {
            self.raft.raft.prs().get(member.0).is_some_and(|it| it.state == ProgressState::Snapshot)
        };
        for to in self.roster().members.keys().copied().filter(waits).collect::<Vec<_>>() {
            let mut transfer = match running.remove(&to) {
                Some(transfer) if transfer.term == self.raft.raft.term => transfer,
                _ if !self.is_reachable(to) => continue,
                _ => self.start_transfer(to),
            };
            self.send_pieces(to, &mut transfer, network)?;
            if transfer.unacknowledged.is_empty() {
                self.report_sent(to, transfer.image.end.index);
            } else if self.now > transfer.progressed_at + self.settings.timeout * ABANDON_AFTER {
                self.raft.report_snapshot(to.0, SnapshotStatus::Failure);
            } else {
                self.transfers.outgoing.insert(to, transfer);
            }
        }
        Ok(())
    }

    fn start_transfer(&mut self, to: Instance) -> Outgoing {
        log::info!(
            "member: sending the state as of entry {} to node {}",
            self.applied(),
            to.node()
        );
        Outgoing {
            id: self.random.u64(..),
            term: self.raft.raft.term,
            image: self.log().image(),
            roster: Some(self.roster().clone()),
            acknowledged: 0,
            unacknowledged: VecDeque::new(),
            progressed_at: self.now,
            repeated_at: self.now,
        }
    }

    fn send_pieces(
        &self,
        to: Instance,
        transfer: &mut Outgoing,
        network: &mut impl Network,
    ) -> Result<(), Error> {
        let since = transfer.progressed_at.max(transfer.repeated_at);
        if self.now > since + self.settings.timeout * REPEAT_AFTER && network.backlog(to) == 0 {
            transfer.repeated_at = self.now;
            transfer
                .unacknowledged
                .iter()
                .for_each(|old| network.send(to, Lane::Data, old.clone()));
        }
        while transfer.unacknowledged.iter().map(Bytes::len).sum::<usize>() < WINDOW
            && let Some(body) = transfer.next_piece()?
        {
            let message = self.encode(body);
            transfer.unacknowledged.push_back(message.clone());
            network.send(to, Lane::Data, message);
        }
        Ok(())
    }

    /// If the member has not installed the state after all, it rejects the next append, and Raft asks again.
    fn report_sent(&mut self, to: Instance, index: u64) {
        if let Some(progress) = self.raft.raft.mut_prs().get_mut(to.0) {
            progress.pending_snapshot = index;
        }
        self.raft.report_snapshot(to.0, SnapshotStatus::Finish);
    }

    pub(super) fn on_pieces_received(&mut self, from: Instance, id: u64, count: u64) {
        let Some(transfer) = self.transfers.outgoing.get_mut(&from).filter(|it| it.id == id) else {
            return;
        };
        while transfer.acknowledged < count && transfer.unacknowledged.pop_front().is_some() {
            (transfer.acknowledged, transfer.progressed_at) = (transfer.acknowledged + 1, self.now);
        }
        // The receiver has restarted.
        if count == 0 && transfer.acknowledged > 0 {
            self.transfers.outgoing.remove(&from);
        }
    }

    fn takes_state_of(&self, term: u64) -> bool {
        term >= self.raft.raft.term && self.transfers.accepted.is_none()
    }

    pub(super) fn on_piece(
        &mut self,
        from: Instance,
        term: u64,
        (id, number): (u64, u64),
        piece: Piece,
    ) -> Result<(), Error> {
        if !self.takes_state_of(term) {
            return Ok(());
        }
        let known = self.transfers.incoming.as_mut().filter(|incoming| incoming.id == id);
        let mut count = known.as_ref().map_or(0, |incoming| incoming.received);
        if number == count {
            let draft = match (piece, known.and_then(|incoming| incoming.draft.take())) {
                (Piece::Start(start), _) => Some(self.log().draft(RECEIVED, start)?),
                (Piece::Part(part), Some(mut draft)) => draft.add(&part).map(|()| Some(draft))?,
                (Piece::End(roster), Some(draft)) => {
                    self.offer_to_raft(from, term, draft, &roster).map(|()| None)?
                }
                (_, None) => return Ok(()),
            };
            count += 1;
            self.transfers.incoming =
                Some(Incoming { id, received: count, received_at: self.now, draft });
        }
        self.outbox.push((from, Body::PiecesReceived { transfer: id, count }));
        Ok(())
    }

    fn offer_to_raft(
        &mut self,
        from: Instance,
        term: u64,
        draft: Draft,
        roster: &Roster,
    ) -> Result<(), Error> {
        let (msg_type, from, to) = (MessageType::MsgSnapshot, from.0, self.me.0);
        let mut message = eraftpb::Message { msg_type, from, to, term, ..Default::default() };
        let metadata = message.mut_snapshot().mut_metadata();
        Position { index: metadata.index, term: metadata.term } = draft.image().end;
        metadata.set_conf_state(roster.conf_state());
        self.step(message);
        if self.raft.snap().is_none() {
            return self.log().disk.remove(RECEIVED);
        }
        self.transfers.accepted = Some(draft);
        Ok(())
    }

    /// Replaces the state and the log with the accepted image. The old log stays if the image does not decode.
    pub(super) fn install(&mut self, entries: Vec<eraftpb::Entry>) -> Result<(), Error> {
        let draft = self.transfers.accepted.take().expect("Raft has accepted a snapshot");
        self.compaction.is_obsolete = true;
        self.replicated.load(draft.image())?;
        let log = self.raft.mut_store();
        log.install(draft, entries)?;
        self.requests.skipped(self.replicated.last_applied(self.me, log.meta.boot));
        Ok(())
    }

    pub(super) fn drop_abandoned_image(&mut self) -> Result<(), Error> {
        let limit = self.settings.timeout * ABANDON_AFTER;
        match self.transfers.incoming.take_if(|incoming| self.now > incoming.received_at + limit) {
            Some(Incoming { draft: Some(_), .. }) => self.log().disk.remove(RECEIVED),
            _ => Ok(()),
        }
    }
}
