//! Takes an instance that is not the primary towards streaming or, without a primary, towards an election.

use std::time::Duration;

use super::election::ELECTED;
use super::{Agent, GRACE, PENDING, PROMOTION, archive, attempt, rejoin};
use crate::error::{Result, failed};
use crate::host::cluster::Attribute;
use crate::host::command::{Run, SECOND, within};
use crate::host::queries::Peer;
use crate::host::server::{Mode, Upstream};
use crate::rules::facts::Facts;
use crate::rules::history::{Lsn, Timeline, Wal};
use crate::rules::integrity::{Found, Integrity};
use crate::rules::record::Past;
use crate::rules::{MIB, slots};

/// `TIMELINE POSITION`: a restored copy is intact again when it has reached this position of the primary.
pub const TARGET: &str = "target";
/// The promotion after which this replica has admitted itself.
const SLOTLESS: &str = "slotless";
/// The end of the WAL when the replica last noted what was acknowledged.
const FLUSHED: &str = "flushed";
/// A replica with more bytes to replay is not promoted, because that could time out.
pub const MAX_LAG: u64 = 256 * MIB;
/// How long a replica waits for its slot. The primary creates none while its node is in maintenance.
const ADMISSION: Duration = Duration::from_secs(12);

pub enum Progress {
    /// With its lag in bytes.
    Streaming(u64),
    /// With the reason.
    Waiting(String),
}

impl Agent<'_> {
    /// Returns warnings. Only a monitor reports, because a changed attribute aborts the transition.
    pub(super) fn monitor_replica(&self, facts: Option<&Facts>) -> Result<Option<String>> {
        if let Some(facts) = facts.filter(|facts| self.server.needs_restart(facts)) {
            self.server.unblock_replay(facts)?;
        }
        // The lag is rounded, because each new value runs the scheduler.
        let (summary, lag, waiting) = match self.converge(facts)? {
            Progress::Streaming(lag) => {
                (format!("replica, lag {} MiB", lag / MIB), Some(lag / MIB * MIB), None)
            }
            Progress::Waiting(reason) => {
                (format!("replica, waiting: {reason}"), None, Some(reason))
            }
        };
        self.cluster.report(Attribute::Lag, lag.map(|lag| lag.to_string()).as_deref());
        self.cluster.report(Attribute::Waiting, waiting.as_deref());
        self.cluster.report(Attribute::Summary, Some(&summary));
        let has_waited = self.runtime.lasting("waiting", waiting.is_some()) >= GRACE;
        Ok(if lag.is_some() {
            self.hold_after_failure(true)
        } else {
            waiting.filter(|_| has_waited)
        })
    }

    pub(super) fn converge(&self, facts: Option<&Facts>) -> Result<Progress> {
        let primary = self.cluster.other_primary();
        let vacancy = self.runtime.lasting("vacancy", primary.is_none());
        if self.runtime.runs(rejoin::JOB) {
            if vacancy < GRACE {
                return Ok(Progress::Waiting(self.parameters.see_log("rejoining")));
            }
            self.cancel_rejoin()?;
        }
        let is_full = self.lack_of_space().is_some();
        if is_full {
            attempt(self.runtime.spawn(archive::JOB, &[]));
        }
        let upstream = self.server.upstream().filter(|_| self.server.runs());
        let lag = facts.and_then(|facts| facts.lag);
        // A primary's score is also missing while its cluster services restart.
        let still_serves =
            |node: &String| lag.is_some() && vacancy < SECOND || self.server.primary(node).is_ok();
        let Some(primary) =
            primary.or_else(|| upstream.clone().map(|upstream| upstream.node).filter(still_serves))
        else {
            return self.stand_for_election(vacancy).map(Progress::Waiting);
        };
        let upstream = upstream
            .filter(|upstream| upstream.node == primary && upstream.mode != Mode::Unverified);
        if let (Some(upstream), Some(facts), Some(lag)) = (upstream, facts, lag)
            && self.state.is_current()
        {
            self.stream(&upstream, facts, lag)?;
            return Ok(Progress::Streaming(lag));
        }
        if let Some(reason) = self.runtime.get(rejoin::FAILURE) {
            return Err(failed(reason));
        }
        self.runtime.lasting(ELECTED, false);
        // The score outlasts the loss of the primary, so that the scheduler can promote this copy at once.
        if self.runtime.lasting("disconnected", true) >= GRACE {
            self.cluster.retract(&[Attribute::Score]);
        }
        // A rejoin would have to save those files first.
        if is_full
            && !self.data.unarchived().is_empty()
            && self.settings.value("archive_mode")? != "off"
        {
            return Ok(Progress::Waiting(
                "the disk is full of WAL that the archive lacks".to_owned(),
            ));
        }
        self.join(&primary).map(Progress::Waiting)
    }

    fn stream(&self, upstream: &Upstream, facts: &Facts, lag: u64) -> Result {
        let is_due = self.runtime.is_due("upkeep", GRACE);
        if is_due || self.runtime.age("disconnected").is_some() {
            attempt(self.note_acknowledgements(facts));
            self.report_needs(facts);
        }
        for timer in ["disconnected", "admission", PROMOTION] {
            self.runtime.lasting(timer, false);
        }
        attempt(self.state.advance(facts.flushed));
        self.send_heartbeat(upstream.timeline, true);
        let is_eligible = lag <= MAX_LAG && self.handicap(true).is_none();
        self.cluster.report(Attribute::Score, is_eligible.then(|| self.score(facts, lag)));
        attempt(self.tidy_replica_slots(facts));
        self.logical_slots().report(facts);
        if is_due && upstream.mode == Mode::Slot && self.runtime.has(SLOTLESS) {
            self.runtime.clear(SLOTLESS);
            attempt(self.cluster.set_slotless(None));
        }
        if is_due {
            self.cluster.retract(&[Attribute::Force]);
        }
        let is_redirected = facts.overridden.iter().any(|name| name.starts_with("primary_"));
        let has_slot =
            || self.server.primary(&upstream.node).is_ok_and(|source| self.has_slot(&source));
        if is_redirected || is_due && upstream.mode == Mode::NoSlot && has_slot() {
            self.join(&upstream.node)?;
        }
        Ok(())
    }

    /// If commits need further standbys, this one cannot know which were acknowledged. It assumes that of all that it
    /// had at the previous call.
    fn note_acknowledgements(&self, facts: &Facts) -> Result {
        let past = self.cluster.past()?;
        let count =
            past.record().map_or(0, |record| record.acknowledgements_with(&self.parameters.node));
        self.state.update(|state| state.acknowledges = count == 1)?;
        let previous = self.runtime.get(FLUSHED).and_then(|text| text.parse().ok());
        if let Some(position) = previous.filter(|_| count > 1) {
            self.state.note_acknowledged(position)?;
        }
        self.runtime.set(FLUSHED, &facts.flushed.to_string())
    }

    pub(super) fn send_heartbeat(&self, timeline: Timeline, streams: bool) {
        if let Some(postmaster) = self.server.postmaster() {
            self.cluster.send_heartbeat(timeline, &postmaster.started, streams);
        }
    }

    /// Starts the server of a copy that has been inspected.
    pub(super) fn resume(&self) -> Result {
        if !self.server.runs() {
            self.runtime.set(PENDING, "")?;
            self.server.launch(None, None)?;
            self.state.update(|state| state.is_promoted = false)?;
        }
        Ok(())
    }

    /// Streams from the primary, of whose WAL the copy has a prefix.
    pub(super) fn attach(
        &self,
        source: &Peer,
        past: &Past,
        mut found: Found,
        integrity: Integrity,
    ) -> Result<String> {
        self.state.adopt(false)?;
        if self.runtime.has(PENDING) {
            self.resume()?;
            within(self.parameters.timeout / 4, || !self.server.is_starting());
            self.server.require_running()?;
            self.runtime.clear(PENDING);
        }
        if integrity != Integrity::Intact {
            let target = self.target(source)?;
            let has_caught_up = || self.server.facts().is_ok_and(|facts| facts.flushed >= target);
            if !has_caught_up() {
                self.connect(source, &found.wal, Mode::Unverified)?;
                if !within(SECOND, has_caught_up) {
                    return Ok(format!("catching up with {}", source.node));
                }
            }
            found = self.data.find()?.ok_or_else(|| failed("the WAL is unreadable"))?;
            self.state.trust(&found, &source.wal.history, false)?;
            self.parameters.log("this copy has caught up, and counts in elections");
        }
        self.runtime.clear(TARGET);
        let mode = self.mode(source, past).unwrap_or(Mode::Slot);
        let facts = self.connect(source, &found.wal, mode)?;
        let is_current = source.wal.end.saturating_sub(found.wal.end) <= 16 * MIB;
        let is_new = self.runtime.lasting("disconnected", true) < GRACE / 2;
        if let Some(facts) = facts.filter(|_| is_current && is_new) {
            let lag = source.wal.end.saturating_sub(facts.replayed);
            if lag <= MAX_LAG && self.handicap(true).is_none() {
                self.cluster.report(Attribute::Score, Some(self.score(&facts, lag)));
            }
        }
        Ok(self.parameters.see_log(&format!("not streaming from {}", source.node)))
    }

    fn target(&self, source: &Peer) -> Result<Lsn> {
        let prefix = format!("{} ", source.wal.timeline());
        let stored =
            self.runtime.get(TARGET).and_then(|text| text.strip_prefix(&prefix)?.parse().ok());
        let target = stored.unwrap_or(source.wal.end);
        self.runtime.set(TARGET, &format!("{prefix}{target}")).map(|()| target)
    }

    pub(super) fn has_slot(&self, source: &Peer) -> bool {
        source.facts.slots.contains(&slots::name(&self.parameters.node))
    }

    /// With [`Mode::Slot`], the server retries until the primary has admitted it.
    fn mode(&self, source: &Peer, past: &Past) -> Result<Mode> {
        let has_slot = self.has_slot(source);
        let waited = self.runtime.lasting("admission", !has_slot);
        let Some(promotion) = past.promotion().filter(|_| !has_slot) else { return Ok(Mode::Slot) };
        if !past.may_be_mixed() && self.runtime.get(SLOTLESS) != Some(promotion.to_string()) {
            if waited < ADMISSION.max(2 * self.parameters.interval) {
                return Ok(Mode::Slot);
            }
            self.cluster.set_slotless(Some(&promotion))?;
            self.runtime.set(SLOTLESS, &promotion.to_string())?;
            self.parameters.log(&format!(
                "streaming without a slot, because {} has created none",
                source.node
            ));
        }
        Ok(Mode::NoSlot)
    }

    /// Returns what the server then reports.
    pub(super) fn connect(&self, source: &Peer, own: &Wal, mode: Mode) -> Result<Option<Facts>> {
        let upstream =
            Upstream { node: source.node.clone(), timeline: source.wal.timeline(), mode };
        self.runtime.clear(FLUSHED);
        if mode == Mode::Unverified {
            self.state.stop_acknowledging()?;
        }
        self.state.update(|state| state.history = source.wal.history.recent())?;
        if own.timeline() != upstream.timeline {
            self.erase_torn_record()?;
        }
        if own.timeline() + 1 < upstream.timeline {
            // A source that was cloned lacks the files of earlier timelines.
            self.data
                .write_histories(own.timeline() + 1..upstream.timeline + 1, &source.wal.history)?;
        }
        if mode != Mode::Unverified {
            self.send_heartbeat(upstream.timeline, false);
            self.cluster.retract_vote()?;
        }
        self.server.follow(Some(&upstream))?;
        let facts = self.server.facts().ok();
        if let Some(facts) = facts.as_ref().filter(|facts| !facts.errors.is_empty()) {
            attempt(self.watch_settings(facts));
        }
        if let Some(facts) = facts.as_ref().filter(|facts| facts.lag.is_none()) {
            attempt(self.server.unblock_replay(facts));
        }
        Ok(facts)
    }

    /// PostgreSQL would ask for the rest of that record, from a segment that the new timeline may never reach.
    fn erase_torn_record(&self) -> Result {
        let control = self.data.control()?;
        let torn = || {
            control.tail().map(|tail| tail.and_then(|tail| Some((tail.wal.timeline(), tail.torn?))))
        };
        if torn()?.is_none() || self.server.facts().is_ok_and(|facts| facts.lag.is_some()) {
            return Ok(());
        }
        self.server.halt()?;
        if let Some((timeline, position)) = torn()? {
            let mut dd = self.parameters.as_user("dd");
            dd.args(["if=/dev/zero", "bs=1", "count=4", "conv=notrunc,fsync"]);
            dd.arg(format!("of={}", control.wal.file(timeline, position).display()));
            dd.arg(format!("seek={}", position % control.wal.segment_size)).run()?;
        }
        self.server.launch(None, None)
    }
}
