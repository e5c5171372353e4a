//! Drives the `raft` crate: checks its input, and passes its output to the disk, the network and the state machine.

use raft::eraftpb::{self, EntryType, MessageType};
use raft::{GetEntriesContext, INVALID_ID, ProgressState, RawNode};

use super::{Core, Network};
use crate::durable::message::{Body, Entry, RaftMessage};
use crate::durable::replicated::Outcome;
use crate::durable::roster::{Change, Instance};
use crate::durable::storage::Log;
use crate::durable::{Error, StateMachine};

/// Unacknowledged appends to one member.
const APPENDS_IN_FLIGHT: usize = 32;
/// No more entries are sent to a member while this many bytes wait for its connection.
const MAX_BACKLOG: usize = 2 << 20;

/// Passes the messages of `raft` to the `log` crate. They name instances, not nodes, so most are for debugging.
struct RaftLogger;

impl slog::Drain for RaftLogger {
    type Ok = ();
    type Err = slog::Never;

    fn log(&self, record: &slog::Record<'_>, _: &slog::OwnedKVList) -> Result<(), slog::Never> {
        let level = match record.level() {
            slog::Level::Critical | slog::Level::Error => log::Level::Error,
            slog::Level::Warning | slog::Level::Info => log::Level::Debug,
            // These contain users' commands.
            slog::Level::Debug | slog::Level::Trace => return Ok(()),
        };
        log::log!(target: "raft", level, "{}", record.msg());
        Ok(())
    }
}

pub(super) fn start_raft(log: Log) -> Result<RawNode<Log>, Error> {
    let config = raft::Config {
        id: log.instance().0,
        applied: log.applied,
        pre_vote: true,
        // `announce_commit` does that.
        skip_bcast_commit: true,
        max_size_per_msg: 512 << 10,
        max_inflight_msgs: APPENDS_IN_FLIGHT,
        max_uncommitted_size: 64 << 20,
        ..raft::Config::default()
    };
    RawNode::new(&config, log, &slog::Logger::root(RaftLogger, slog::o!()))
        .map_err(|error| Error::Corrupt(error.to_string()))
}

fn has_step(entries: &[eraftpb::Entry]) -> bool {
    entries.iter().any(|entry| entry.entry_type == EntryType::EntryConfChange)
}

impl<S: StateMachine> Core<S> {
    pub(super) fn on_raft(&mut self, from: Instance, wire: RaftMessage) -> Result<(), Error> {
        let Some(message) = wire.into_raft(from, self.me) else { return Ok(()) };
        if let Some(reason) = self.contradiction(&message) {
            return Err(self.log().mark_corrupt(reason));
        }
        // Only a member that has diverged acknowledges entries that the leader lacks.
        let is_impossible = message.msg_type == MessageType::MsgAppendResponse
            && message.term == self.raft.raft.term
            && message.index > self.raft.raft.raft_log.last_index();
        if !is_impossible && !self.is_barred_by_lease(&message) {
            self.step(message);
        }
        Ok(())
    }

    /// Why a leader's message shows that this node or a majority has lost synced data.
    fn contradiction(&self, message: &eraftpb::Message) -> Option<&'static str> {
        let log = &self.raft.raft.raft_log;
        let conflicts = |(index, term): (u64, u64)| match log.term(index) {
            _ if index > log.committed => false,
            Ok(own) if own > 0 => own != term,
            _ => term > log.commit_info().1,
        };
        match message.msg_type {
            // A heartbeat commits only what this node has acknowledged.
            MessageType::MsgHeartbeat if message.commit > log.last_index() => {
                Some("acknowledged entries are missing, as after restoring an old copy")
            }
            MessageType::MsgAppend if message.term >= self.raft.raft.term => {
                let entries = message.entries.iter().map(|entry| (entry.index, entry.term));
                (entries.chain([(message.index, message.log_term)]).any(conflicts)
                    || self.has_committed_others(&message.entries))
                .then_some(
                    "it has committed entries that the leader lacks, so another node has lost data \
                     (keep a copy of this log to recover them)",
                )
            }
            _ => None,
        }
    }

    /// A node that has lost its votes can elect a second leader of one term, so equal terms prove nothing.
    fn has_committed_others(&self, entries: &[eraftpb::Entry]) -> bool {
        let log = &self.raft.raft.raft_log;
        let known =
            || entries.iter().filter(|it| (log.first_index()..=log.committed).contains(&it.index));
        let Some((first, last)) = known().next().zip(known().next_back()) else { return false };
        let own = log.slice(first.index, last.index + 1, None, GetEntriesContext::empty(true));
        own.is_ok_and(|own| own.iter().zip(known()).any(|(a, b)| Entry::from(a) != Entry::from(b)))
    }

    pub(super) fn step(&mut self, message: eraftpb::Message) {
        let (kind, term, from) = (message.msg_type, message.term, Instance(message.from));
        if let Err(error) = self.raft.step(message) {
            log::debug!("member: ignoring a message from node {}: {error}", from.node());
        }
        // After a late rejection, `raft` 0.7 can probe below the matched index for ever.
        if let Some(progress) = self.raft.raft.mut_prs().get_mut(from.0) {
            progress.next_idx = progress.next_idx.max(progress.matched + 1);
        }
        if matches!(kind, MessageType::MsgAppend | MessageType::MsgSnapshot) {
            self.note_leader(term);
        }
    }

    /// Raft counts messages, not bytes, and sends one more after each heartbeat however slow the link is.
    pub(super) fn limit_appends(&mut self, network: &impl Network) {
        for member in self.replicated.roster.members.keys() {
            let limit = if network.backlog(*member) < MAX_BACKLOG { APPENDS_IN_FLIGHT } else { 0 };
            self.raft.raft.adjust_max_inflight_msgs(member.0, limit);
        }
    }

    /// Raft must not be stepped between `ready` and `advance_append`.
    pub(super) fn handle_ready(&mut self, network: &mut impl Network) -> Result<(), Error> {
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
            self.transmit(std::mem::take(&mut messages), network);
            network.flush();
        }
        if !ready.snapshot().is_empty() {
            self.install(ready.take_entries())?;
        } else if ready.must_sync() || commits_step {
            self.raft.mut_store().append(ready.take_entries())?;
        }
        messages.append(&mut ready.take_persisted_messages());
        self.transmit(messages, network);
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

        let committed = ready.committed_entries().last().map(|entry| entry.index);
        let mut rest = self.raft.advance_append(ready);
        if let Some(commit) = rest.commit_index() {
            self.raft.mut_store().meta.commit = commit;
        }
        if has_step(rest.committed_entries()) {
            self.raft.mut_store().append(Vec::new())?;
        }
        let committed = rest.committed_entries().last().map(|entry| entry.index).or(committed);
        self.applicable = committed.unwrap_or(self.applicable);
        self.transmit(rest.take_messages(), network);
        Ok(())
    }

    fn transmit(&self, messages: Vec<eraftpb::Message>, network: &mut impl Network) {
        for message in messages {
            let (to, progress) = (Instance(message.to), self.raft.raft.prs().get(message.to));
            // Raft repeats a probe after each heartbeat, with its entries.
            let is_repeated = message.msg_type == MessageType::MsgAppend
                && progress.is_some_and(|progress| progress.state == ProgressState::Probe)
                && network.backlog(to) > 0;
            if !is_repeated
                && message.msg_type != MessageType::MsgSnapshot
                && let Some(wire) = RaftMessage::new(&message)
            {
                self.send(network, to, Body::Raft(wire));
            }
        }
    }

    /// Call it outside `handle_ready`: `advance_append` panics in a leader that has applied its own removal.
    pub(super) fn apply_committed(&mut self) -> Result<(), Error> {
        // An accepted snapshot has already replaced Raft's configuration.
        if self.raft.snap().is_some() {
            return Ok(());
        }
        let process = (self.me, self.log().meta.boot);
        while self.applied() < self.applicable && !self.compaction.holds_state() {
            let entry = self.log().next_to_apply();
            let step = self.replicated.apply(&entry, |sender, number, outcome| {
                if let Outcome::Change(Change::CancelReplacement(node), Ok(())) = outcome {
                    self.requests.cancelled(node);
                }
                if sender == process {
                    self.requests.applied(self.now, number, outcome);
                }
            })?;
            if let Some(step) = step {
                let changed = self.raft.apply_conf_change(&step.conf_change());
                changed.map_err(|error| Error::Corrupt(format!("{step:?}: {error}")))?;
            }
            self.raft.mut_store().applied += 1;
        }
        self.raft.advance_apply_to(self.applied());
        self.raft.mut_store().trim_cache(self.settings.compaction);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::durable::testing::TestCluster;

    #[test]
    fn a_late_rejection_does_not_move_the_probe_below_the_matched_index() {
        let mut core = TestCluster::new(3, 1, || ()).into_leader().unwrap();
        let from = core.roster().members.keys().find(|it| **it != core.me).unwrap().0;
        let progress = core.raft.raft.mut_prs().get_mut(from).unwrap();
        progress.become_probe();
        let (index, term) = (progress.matched, core.raft.raft.term);
        assert!(index > 0);
        let (msg_type, reject) = (MessageType::MsgAppendResponse, true);
        core.step(eraftpb::Message { msg_type, from, term, index, reject, ..Default::default() });
        assert_eq!(core.raft.raft.prs().get(from).unwrap().next_idx, index + 1);
    }
}
