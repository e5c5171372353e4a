//! Submits requests to Raft, and passes Raft's output to the disk, the network and the state machine.

use bytes::Bytes;
use raft::eraftpb::{self, EntryType, MessageType};
use raft::{INVALID_ID, SnapshotStatus};

use super::{Core, Network};
use crate::durable::message::{Batch, Body, RaftMessage, Snapshot, to_bytes};
use crate::durable::replicated::{roster_of, undecodable};
use crate::durable::roster::{Instance, Step};
use crate::durable::storage::Disk;
use crate::durable::transport::MAX_MESSAGE;
use crate::durable::{Error, StateMachine};

fn has_step(entries: &[eraftpb::Entry]) -> bool {
    entries.iter().any(|entry| entry.entry_type == EntryType::EntryConfChange)
}

impl<S: StateMachine> Core<S> {
    pub(super) fn on_raft(&mut self, from: Instance, mut wire: RaftMessage) -> Result<(), Error> {
        let snapshot = wire.snapshot.take();
        let Some(mut message) = wire.into_raft(from, self.me) else { return Ok(()) };
        if self.is_barred_by_lease(&message) {
            return Ok(());
        }
        if let Some(Snapshot { index, term, data }) = snapshot {
            let Some(roster) = roster_of(&data) else { return Ok(()) };
            let metadata = message.mut_snapshot().mut_metadata();
            (metadata.index, metadata.term) = (index, term);
            metadata.set_conf_state(roster.conf_state());
            message.mut_snapshot().data = data;
        }
        // A heartbeat commits only what this node has acknowledged.
        if message.msg_type == MessageType::MsgHeartbeat
            && message.commit > self.raft.raft.raft_log.last_index()
        {
            let reason = "acknowledged entries are missing, as after restoring an old copy";
            return Err(Error::Corrupt(reason.to_owned()));
        }
        let (kind, term) = (message.msg_type, message.term);
        if let Err(error) = self.raft.step(message) {
            log::debug!("member: ignoring a message from node {}: {error}", from.node());
        }
        if matches!(kind, MessageType::MsgAppend | MessageType::MsgSnapshot) {
            self.note_leader(term);
        }
        Ok(())
    }

    pub(super) fn on_forwarded(&mut self, from: Instance, batch: Bytes) {
        // Once committed, an entry that cannot be decoded would stop every node.
        let is_valid = postcard::from_bytes(&batch).is_ok_and(|batch: Batch| batch.from == from);
        if is_valid && self.is_leader() {
            self.append(batch.into());
        }
    }

    fn append(&mut self, batch: Vec<u8>) {
        if let Err(error) = self.raft.propose(Vec::new(), batch) {
            log::debug!("member: dropped a proposal, which its sender repeats: {error}");
        }
    }

    /// Sends new requests to the leader, and all of them again if the leader changed or they seem lost.
    pub(super) fn send_requests(&mut self, mut repeat_reads: bool) {
        let route = (self.raft.raft.term, self.raft.raft.leader_id);
        if route.1 == INVALID_ID || self.applied() == 0 {
            return;
        }
        let floor = self.requests.floor();
        if self.oldest_write.0 != floor || !self.requests.has_sent_writes() {
            self.oldest_write = (floor, self.now);
        }
        if route != self.route || self.now >= self.oldest_write.1 + self.settings.timeout {
            (self.route, self.oldest_write.1, repeat_reads) = (route, self.now, true);
            self.requests.resend();
        }
        let boot = self.log().meta.boot;
        while let Some((first, operations)) = self.requests.next_batch() {
            let batch = to_bytes(&Batch { from: self.me, boot, floor, first, operations });
            if self.is_leader() {
                self.append(batch);
            } else {
                self.outbox.push((Instance(route.1), Body::Propose(batch.into())));
            }
        }
        if let Some(query) = self.requests.next_query(repeat_reads) {
            self.raft.read_index(to_bytes(&(self.me, boot, query)));
        }
    }

    pub(super) fn handle_ready(
        &mut self,
        network: &mut impl Network,
        disk: &mut impl Disk,
    ) -> Result<(), Error> {
        let mut ready = self.raft.ready();
        let meta = &mut self.raft.mut_store().meta;
        let before = (meta.term, meta.vote);
        if let Some(state) = ready.hs() {
            (meta.term, meta.vote, meta.commit) = (state.term, state.vote, state.commit);
        }
        let has_voted = before != (meta.term, meta.vote);
        // A node that forgot a committed step would count votes by a configuration that no longer exists.
        let commits_step = has_step(ready.committed_entries());
        let mut messages = ready.take_messages();
        if !has_voted && !commits_step {
            // The followers write while the leader does.
            self.transmit(std::mem::take(&mut messages), network)?;
            network.flush();
        }
        if !ready.snapshot().is_empty() {
            self.install(ready.snapshot(), ready.entries().clone(), disk)?;
        } else if ready.must_sync() || commits_step {
            self.raft.mut_store().append(disk, ready.take_entries())?;
        }
        messages.append(&mut ready.take_persisted_messages());
        self.transmit(messages, network)?;
        network.flush();
        if has_voted && self.log().meta.vote != INVALID_ID {
            self.wait_for_leader();
        }
        for state in ready.take_read_states() {
            if let Ok((instance, boot, query)) = postcard::from_bytes(&state.request_ctx)
                && (self.me, self.log().meta.boot) == (instance, boot)
            {
                self.requests.answered(query, state.index);
            }
        }

        // Entries are applied last: `advance_append` panics in a leader that has applied its own removal.
        let mut committed = ready.take_committed_entries();
        let mut rest = self.raft.advance_append(ready);
        if let Some(commit) = rest.commit_index() {
            self.raft.mut_store().meta.commit = commit;
        }
        if has_step(rest.committed_entries()) {
            self.raft.mut_store().append(disk, Vec::new())?;
        }
        committed.append(&mut rest.take_committed_entries());
        self.apply(committed)?;
        self.raft.advance_apply();
        self.transmit(rest.take_messages(), network)
    }

    fn transmit(
        &mut self,
        messages: Vec<eraftpb::Message>,
        network: &mut impl Network,
    ) -> Result<(), Error> {
        for message in messages {
            let Some(mut wire) = RaftMessage::new(&message) else { continue };
            if message.msg_type == MessageType::MsgSnapshot {
                let snapshot = self.snapshot()?;
                // If it is lost, the follower rejects the next append and is sent another.
                self.raft.report_snapshot(message.to, SnapshotStatus::Finish);
                if snapshot.data.len() > MAX_MESSAGE - 1024 {
                    let node = Instance(message.to).node();
                    self.warn(format!("node {node} cannot catch up: the state exceeds 1 GiB"));
                    continue;
                }
                wire.snapshot = Some(snapshot);
            }
            network.send(Instance(message.to), self.encode(Body::Raft(wire)));
        }
        Ok(())
    }

    pub(super) fn snapshot(&self) -> Result<Snapshot, Error> {
        let (index, term) = (self.applied(), self.log().applied_term());
        Ok(Snapshot { index, term, data: self.replicated.snapshot()? })
    }

    fn install(
        &mut self,
        snapshot: &eraftpb::Snapshot,
        entries: Vec<eraftpb::Entry>,
        disk: &mut impl Disk,
    ) -> Result<(), Error> {
        self.replicated.restore(&snapshot.data)?;
        let (index, term) = (snapshot.get_metadata().index, snapshot.get_metadata().term);
        let log = self.raft.mut_store();
        log.install(disk, Snapshot { index, term, data: snapshot.data.clone() }, entries)?;
        self.requests.skipped(self.replicated.last_applied(self.me, log.meta.boot));
        Ok(())
    }

    fn apply(&mut self, entries: Vec<eraftpb::Entry>) -> Result<(), Error> {
        let invalid = |error| undecodable("a log entry", error);
        for entry in entries {
            if entry.entry_type == EntryType::EntryConfChange {
                let step: Step = postcard::from_bytes(&entry.context).map_err(invalid)?;
                let changed = self.raft.apply_conf_change(&step.conf_change());
                changed.map_err(|error| Error::Corrupt(format!("{step:?}: {error}")))?;
                self.replicated.step(step);
            } else if !entry.data.is_empty() {
                let batch: Batch = postcard::from_bytes(&entry.data).map_err(invalid)?;
                let is_own = (batch.from, batch.boot) == (self.me, self.log().meta.boot);
                self.replicated.apply(batch, |number, outcome| {
                    if is_own {
                        self.requests.applied(number, outcome);
                    }
                })?;
            }
            self.raft.mut_store().applied = entry.index;
        }
        Ok(())
    }
}
