//! Replaces the start of the log with a snapshot, once that is known to decode.
//!
//! The slow steps are jobs for the caller, so the protocol keeps running. No entry is applied while the state is
//! serialized.

use std::io::{BufWriter, Write};

use super::Core;
use crate::durable::machine::{Sizes, encode};
use crate::durable::replicated::decode_snapshot;
use crate::durable::storage::{CHUNK, COMPACTED, Draft};
use crate::durable::{Error, StateMachine};

/// Bytes that one turn copies to the new log, beyond those that it has added to the old one.
const COPIED_PER_TURN: u64 = 4 << 20;
/// For a member that is catching up, the log may grow to this multiple of its usual size.
const GROWTH_FOR_LAGGARDS: u64 = 4;

#[derive(Default)]
pub(super) struct Compaction {
    phase: Phase,
    /// The log was replaced after this compaction began.
    pub is_obsolete: bool,
    /// The size of the log's records at the last failure. They double before the next attempt.
    failed_at: u64,
}

#[derive(Default)]
enum Phase {
    #[default]
    Idle,
    Serializing,
    Checking,
    /// With the size of the log's records at the last turn.
    Copying(Box<Draft>, u64),
}

impl Compaction {
    pub fn holds_state(&self) -> bool {
        matches!(self.phase, Phase::Serializing)
    }

    pub fn is_copying(&self) -> bool {
        matches!(self.phase, Phase::Copying(..))
    }
}

pub(in crate::durable) struct SnapshotJob {
    draft: Draft,
    /// The part of the snapshot before the application's state.
    prefix: Vec<u8>,
}

pub(in crate::durable) struct UncheckedSnapshot {
    draft: Draft,
    sizes: Sizes,
}

impl SnapshotJob {
    /// Call [`Core::on_state_serialized`] afterwards.
    pub fn serialize<S: StateMachine>(mut self, state: &S) -> Result<UncheckedSnapshot, String> {
        let mut writer = BufWriter::with_capacity(CHUNK as usize, &mut self.draft);
        writer.write_all(&self.prefix).map_err(|error| error.to_string())?;
        let sizes = Sizes::new(state, encode(state, &mut writer)?);
        writer.into_inner().map_err(|error| error.to_string())?;
        Ok(UncheckedSnapshot { draft: self.draft, sizes })
    }
}

impl UncheckedSnapshot {
    /// Reads the snapshot back from its file. Pass the result to [`Core::on_snapshot_checked`].
    pub fn check<S: StateMachine>(self) -> Result<Draft, String> {
        let decoded = decode_snapshot::<S>(self.draft.image().snapshot);
        let (.., copy) = decoded
            .map_err(|error| error.to_string())?
            .map_err(|reason| format!("the state cannot be read back: {reason}"))?;
        self.sizes.compare(&copy).map(|()| self.draft)
    }
}

impl<S: StateMachine> Core<S> {
    /// Starts a compaction if one is due. Waiting for as many bytes as the last snapshot has keeps the cost of snapshots
    /// proportional to that of the log.
    pub fn next_snapshot_job(&mut self) -> Option<SnapshotJob> {
        let log = self.log();
        let (snapshot, records) = log.sizes();
        let usual = snapshot.max(self.settings.compaction as u64);
        let is_due = matches!(self.compaction.phase, Phase::Idle)
            && log.applied > log.snapshot_index()
            && records > usual.max(2 * self.compaction.failed_at)
            && !self.is_log_needed();
        if !is_due {
            return None;
        }
        let draft = log.draft(COMPACTED, log.applied_position());
        let draft = draft.map_err(|error| self.fail_compaction(&error.to_string())).ok()?;
        (self.compaction.phase, self.compaction.is_obsolete) = (Phase::Serializing, false);
        Some(SnapshotJob { draft, prefix: self.replicated.snapshot_prefix() })
    }

    /// Whether a compaction would make a member that is catching up start again.
    fn is_log_needed(&self) -> bool {
        let (snapshot, records) = self.log().sizes();
        let lags = |member| {
            self.is_reachable(member) && !self.log().caches_all_after(self.matched(member))
        };
        self.is_leader()
            && records < snapshot.max(self.settings.compaction as u64) * GROWTH_FOR_LAGGARDS
            && self.roster().members.keys().copied().any(lags)
    }

    pub fn on_state_serialized(&mut self) {
        self.compaction.phase = Phase::Checking;
    }

    pub fn on_snapshot_checked(&mut self, result: Result<Draft, String>) {
        match result {
            Ok(draft) => self.compaction.phase = Phase::Copying(draft.into(), self.log().sizes().1),
            Err(reason) => self.fail_compaction(&reason),
        }
    }

    fn fail_compaction(&mut self, reason: &str) {
        (self.compaction.phase, self.compaction.failed_at) = (Phase::Idle, self.log().sizes().1);
        // The next attempt reports a file that cannot be removed.
        drop(self.log().disk.remove(COMPACTED));
        self.warn(format!("failed to write a snapshot: {reason}; the log is kept, and will grow"));
    }

    /// Copies the entries after the snapshot to the new log, and switches to it.
    pub(super) fn continue_compaction(&mut self) -> Result<(), Error> {
        let (mut draft, before) = match std::mem::take(&mut self.compaction.phase) {
            Phase::Copying(draft, before) => (draft, before),
            other => {
                self.compaction.phase = other;
                return Ok(());
            }
        };
        let log = self.raft.mut_store();
        if self.compaction.is_obsolete {
            return log.disk.remove(COMPACTED);
        }
        let size = log.sizes().1;
        log.copy_to(&mut draft, COPIED_PER_TURN + size - before)?;
        if draft.last() < log.applied {
            self.compaction.phase = Phase::Copying(draft, size);
            return Ok(());
        }
        self.compaction.failed_at = 0;
        log.switch_to(COMPACTED, *draft)
    }
}
